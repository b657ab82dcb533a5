import {
  JoinWindows,
  Serdes,
  SessionWindows,
  SlidingWindows,
  Stores,
  StreamsBuilder,
  Suppressed,
  TimestampExtractors,
  TimeWindows,
  TopologyTestDriver,
  UnlimitedWindows,
} from './index.js';
import type { KeyValueStore, ProcessorContext, TimestampExtractor, Topology } from './index.js';

const text = Serdes.string;

async function listOf<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}
const longSerdes = { key: text, value: Serdes.long };

test('a word count topology counts words', () => {
  const builder = new StreamsBuilder();
  builder
    .stream('lines')
    .flatMapValues((line) => line.toLowerCase().split(/\W+/))
    .groupBy((_key, word) => word, { key: text, value: text })
    .count({ name: 'counts' })
    .toStream()
    .to('words', longSerdes);
  const driver = new TopologyTestDriver(builder.build());
  const lines = driver.createInputTopic('lines');
  const words = driver.createOutputTopic('words', longSerdes);
  lines.pipeInput(null, 'to be or not');
  lines.pipeInput(null, 'To be');
  expect(words.readKeyValuesToList()).toEqual([
    ['to', 1],
    ['be', 1],
    ['or', 1],
    ['not', 1],
    ['to', 2],
    ['be', 2],
  ]);
  expect(driver.getKeyValueStore<string, number>('counts').get('be')).toBe(2);
});

test('a stream-stream join matches records within the join window', () => {
  const builder = new StreamsBuilder();
  const leftStream = builder.stream('left');
  leftStream
    .leftJoin(builder.stream('right'), (a, b) => `${a}+${b}`, JoinWindows.ofTimeDifferenceWithNoGrace(10))
    .to('out');
  const driver = new TopologyTestDriver(builder.build());
  const [l, r] = [driver.createInputTopic('left'), driver.createInputTopic('right')];
  l.pipeInput('k', 'a', 0);
  r.pipeInput('k', 'b', 5);
  l.pipeInput('k', 'c', 100);
  l.pipeInput('k', 'd', 200);
  expect(
    driver
      .createOutputTopic('out')
      .readRecordsToList()
      .map(({ value, timestamp }) => [value, timestamp]),
  ).toEqual([
    ['a+b', 5],
    ['c+null', 100],
  ]);
});

test('asynchronous processing steps keep the order of the records of each key', async () => {
  const builder = new StreamsBuilder();
  const waits: (() => void)[] = [];
  builder
    .stream('in')
    .mapValues(async (value) => {
      if (value.startsWith('slow')) await new Promise<void>((resolve) => waits.push(resolve));
      return `${value}!`;
    })
    .to('out');
  const driver = new TopologyTestDriver(builder.build());
  const input = driver.createInputTopic('in');
  input.pipeInput('a', 'slow');
  input.pipeInput('a', 'next');
  input.pipeInput('b', 'other');
  await Promise.resolve().then(() => undefined);
  await new Promise(setImmediate);
  const outputTopic = driver.createOutputTopic('out');
  expect(outputTopic.readKeyValuesToList()).toEqual([['b', 'other!']]);
  waits[0]?.();
  await driver.settled();
  expect(outputTopic.readKeyValuesToList()).toEqual([
    ['a', 'slow!'],
    ['a', 'next!'],
  ]);
});

test('emits the final results of time windows and sessions', () => {
  const builder = new StreamsBuilder();
  const grouped = builder.stream('in').groupByKey();
  grouped
    .windowedBy(TimeWindows.ofSizeWithNoGrace(10))
    .count()
    .suppress(Suppressed.untilWindowCloses())
    .toStream((w) => w.toString())
    .to('windows', longSerdes);
  grouped
    .windowedBy(SessionWindows.ofInactivityGapWithNoGrace(5))
    .count()
    .toStream((w) => w.toString())
    .to('sessions', longSerdes);
  grouped
    .windowedBy(SlidingWindows.ofTimeDifferenceWithNoGrace(5))
    .count()
    .toStream((w) => w.toString())
    .to('sliding', longSerdes);
  const driver = new TopologyTestDriver(builder.build());
  const input = driver.createInputTopic('in');
  for (const timestamp of [1, 3, 9, 12, 30]) input.pipeInput('k', 'v', timestamp);
  expect(driver.createOutputTopic('windows', longSerdes).readKeyValuesToList()).toEqual([
    ['[k@0/10]', 3],
    ['[k@10/20]', 1],
  ]);
  expect(driver.createOutputTopic('sessions', longSerdes).readKeyValuesToList()).toMatchInlineSnapshot(`
[
  [
    "[k@1/1]",
    1,
  ],
  [
    "[k@1/1]",
    null,
  ],
  [
    "[k@1/3]",
    2,
  ],
  [
    "[k@9/9]",
    1,
  ],
  [
    "[k@9/9]",
    null,
  ],
  [
    "[k@9/12]",
    2,
  ],
  [
    "[k@30/30]",
    1,
  ],
]
`);
});

test('joins tables by a foreign key, including shared and missing foreign keys', () => {
  const builder = new StreamsBuilder();
  const customers = builder.table('customers');
  const orders = builder.table('orders');
  const customerOf = (order: string) => (order.startsWith('-') ? null : order.slice(0, 2));
  orders
    .leftJoin(customers, customerOf, (order, name) => `${order} ${name}`)
    .toStream()
    .to('named');
  orders.join(customers, customerOf, (order, name) => `${order} ${name}`, { name: 'matched' });
  const driver = new TopologyTestDriver(builder.build());
  const [order, customer] = [driver.createInputTopic('orders'), driver.createInputTopic('customers')];
  const named = () => driver.createOutputTopic('named').readKeyValuesToList();
  order.pipeInput('1', 'c1 tea');
  order.pipeInput('2', 'c1 cups');
  order.pipeInput('3', '- gift');
  expect(named()).toEqual([
    ['1', 'c1 tea null'],
    ['2', 'c1 cups null'],
    ['3', '- gift null'],
  ]);
  customer.pipeInput('c1', 'Ada');
  expect(named()).toEqual([
    ['1', 'c1 tea Ada'],
    ['2', 'c1 cups Ada'],
  ]);
  order.pipeInput('1', 'c2 tea');
  order.pipeInput('2', null);
  customer.pipeInput('c1', 'Eve');
  customer.pipeInput('c2', 'Bob');
  expect(named()).toEqual([
    ['1', 'c2 tea null'],
    ['2', null],
    ['1', 'c2 tea Bob'],
  ]);
  const matched = driver.getKeyValueStore<string, string>('matched');
  expect([matched.get('1'), matched.get('2'), matched.get('3')]).toEqual(['c2 tea Bob', null, null]);
});

test('cogroups streams into one table', () => {
  const builder = new StreamsBuilder();
  const views = builder.stream('views').groupByKey();
  const purchases = builder.stream('purchases').groupBy((_key, buyer) => buyer, { key: text, value: text });
  views
    .cogroup<string[]>((_key, page, seen) => [...seen, page])
    .cogroup(purchases, (_key, _buyer, seen) => [...seen, 'bought'])
    .aggregate(() => [], { name: 'journeys', value: Serdes.json() });
  const driver = new TopologyTestDriver(builder.build());
  driver.createInputTopic('views').pipeInput('ada', 'shoes');
  driver.createInputTopic('purchases').pipeInput(null, 'ada');
  expect(driver.getKeyValueStore('journeys').get('ada')).toEqual(['shoes', 'bought']);
});

test('joins a stream record with the value of a versioned table at the record’s timestamp', () => {
  const builder = new StreamsBuilder();
  const prices = builder.table('prices', { key: text, value: text }, { name: 'prices', historyRetentionMs: 1_000 });
  builder
    .stream('orders')
    .join(prices, (order, price) => `${order} at ${price}`)
    .to('out');
  const driver = new TopologyTestDriver(builder.build());
  const [price, order] = [driver.createInputTopic('prices'), driver.createInputTopic('orders')];
  price.pipeInput('tea', '5', 100);
  price.pipeInput('tea', '6', 200);
  order.pipeInput('tea', 'late', 150);
  order.pipeInput('tea', 'new', 250);
  expect(driver.createOutputTopic('out').readKeyValuesToList()).toEqual([
    ['tea', 'late at 5'],
    ['tea', 'new at 6'],
  ]);
  expect(driver.getVersionedKeyValueStore('prices').get('tea', 199)).toBe('5');
});

test('a join with a versioned table includes table updates that arrive within the grace period', () => {
  const build = (historyRetentionMs?: number) => {
    const builder = new StreamsBuilder();
    const serdes = { key: text, value: text };
    const prices = builder.table('prices', serdes, { ...serdes, historyRetentionMs });
    const join = (order: string, price: string) => `${order}@${price}`;
    builder.stream('orders').join(prices, join, { gracePeriodMs: 10 }).to('out');
    return builder.build();
  };
  expect(() => build()).toThrow('requires a versioned table');
  const driver = new TopologyTestDriver(build(100));
  const [orders, prices] = [driver.createInputTopic('orders'), driver.createInputTopic('prices')];
  prices.pipeInput('k', 'old', 0);
  orders.pipeInput('k', 'first', 5, [{ key: 'h', value: Buffer.from('v') }]);
  prices.pipeInput('k', 'late', 4);
  expect(driver.createOutputTopic('out').isEmpty()).toBe(true);
  orders.pipeInput('k', 'second', 15);
  expect(driver.createOutputTopic('out').readRecordsToList()).toMatchObject([
    { key: 'k', value: 'first@late', timestamp: 5, headers: [{ key: 'h', value: Buffer.from('v') }] },
  ]);
});

test('the test driver pipes in and reads lists of records, with advancing timestamps', () => {
  const builder = new StreamsBuilder();
  builder.stream('in').to('out');
  const driver = new TopologyTestDriver(builder.build(), { initialWallClockTime: 100 });
  const [input, output] = [driver.createInputTopic('in'), driver.createOutputTopic('out')];
  const outputTimestamps = () => output.readRecordsToList().map(({ timestamp }) => timestamp);
  input.advanceTime(5);
  input.pipeInput('a', '1');
  input.pipeValueList(['2', '3'], 7, 10);
  expect(outputTimestamps()).toEqual([105, 7, 17]);
  input.pipeKeyValueList([
    ['a', '1'],
    ['b', '2'],
    ['a', '3'],
  ]);
  expect(Object.fromEntries(output.readKeyValuesToMap())).toEqual({ a: '3', b: '2' });
  input.pipeValueList(['4', '5']);
  expect(output.readValuesToList()).toEqual(['4', '5']);
  expect(() => input.advanceTime(-1)).toThrow('negative amount: -1');
});

test('state stores can be queried by key prefix, by time range over all keys, and by session', async () => {
  const builder = new StreamsBuilder();
  const grouped = builder.stream('in').groupByKey();
  grouped.count({ name: 'counts' });
  grouped.windowedBy(TimeWindows.ofSizeWithNoGrace(10)).count({ name: 'windows', retentionMs: 1_000 });
  grouped.windowedBy(SessionWindows.ofInactivityGapWithNoGrace(10)).count({ name: 'sessions', retentionMs: 1_000 });
  const driver = new TopologyTestDriver(builder.build());
  const input = driver.createInputTopic('in');
  for (const [key, time] of [
    ['a1', 5],
    ['a2', 15],
    ['b', 25],
    ['a1', 30],
    ['a1', 35],
  ] as const) {
    input.pipeInput(key, 'v', time);
  }
  expect([...driver.getAllStateStores().keys()].sort()).toEqual(['counts', 'sessions', 'windows']);
  const counts = driver.getKeyValueStore<string, number>('counts');
  expect(await listOf(counts.prefixScan('a'))).toEqual([
    ['a1', 3],
    ['a2', 1],
  ]);
  expect(await listOf(counts.prefixScan('c'))).toEqual([]);
  const windows = driver.getWindowStore<string, number>('windows');
  expect((await listOf(windows.fetchAll(10, 20))).sort()).toEqual([
    ['a2', 10, 1],
    ['b', 20, 1],
  ]);
  expect(await listOf(windows.all())).toHaveLength(4);
  const sessions = driver.getSessionStore<string, number>('sessions');
  expect(sessions.fetch('a1').map(([{ window }, value]) => [window, value])).toEqual([
    [{ start: 5, end: 5 }, 1],
    [{ start: 30, end: 35 }, 2],
  ]);
  const all = (await listOf(sessions.all())).map(([{ key }]) => key);
  expect(all.sort()).toEqual(['a1', 'a1', 'a2', 'b']);
});

test('state stores can be iterated in reverse order', async () => {
  const builder = new StreamsBuilder();
  const grouped = builder.stream('in').groupByKey();
  grouped.count({ name: 'counts' });
  grouped.windowedBy(TimeWindows.ofSizeWithNoGrace(10)).count({ name: 'windows', retentionMs: 1_000 });
  grouped.windowedBy(SessionWindows.ofInactivityGapWithNoGrace(10)).count({ name: 'sessions', retentionMs: 1_000 });
  const driver = new TopologyTestDriver(builder.build());
  const input = driver.createInputTopic('in');
  for (const [index, key] of ['a', 'b', 'c', 'a'].entries()) input.pipeInput(key, 'v', index * 20);
  const counts = driver.getKeyValueStore<string, number>('counts');
  const keysOf = async (entries: AsyncIterable<[string, number]>) => (await listOf(entries)).map(([key]) => key);
  expect(await keysOf(counts.reverseRange('a', 'b'))).toEqual(['b', 'a']);
  // These entries are uncommitted, so they come from memory. The others come from the store.
  counts.putAll([
    ['d', 1],
    ['ab', 1],
    ['b', null],
  ]);
  expect(await keysOf(counts.reverseAll())).toEqual(['d', 'c', 'ab', 'a']);
  expect(await keysOf(counts.all())).toEqual(['a', 'ab', 'c', 'd']);
  expect(await counts.approximateNumEntries()).toBe(4);
  const windows = driver.getWindowStore<string, number>('windows');
  expect(windows.backwardFetch('a', 0, 100).map(({ start }) => start)).toEqual([60, 0]);
  expect(await listOf(windows.backwardAll())).toEqual((await listOf(windows.all())).toReversed());
  expect((await listOf(windows.backwardFetchAll(20, 40))).map(([key]) => key)).toEqual(['c', 'b']);
  const sessions = driver.getSessionStore<string, number>('sessions');
  expect(sessions.backwardFetch('a').map(([{ window }]) => window.start)).toEqual([60, 0]);
  expect(sessions.backwardFindSessions('a', 0, 50).map(([{ window }]) => window.start)).toEqual([0]);
  expect([sessions.fetchSession('a', 60, 60), sessions.fetchSession('a', 0, 60)]).toEqual([1, null]);
});

test('an unlimited window includes all records from its start time', () => {
  const builder = new StreamsBuilder();
  const windowed = builder.stream('in').groupByKey().windowedBy(UnlimitedWindows.of().startOn(10));
  windowed
    .count()
    .toStream((w) => w.toString())
    .to('out', longSerdes);
  const driver = new TopologyTestDriver(builder.build());
  const input = driver.createInputTopic('in');
  for (const timestamp of [9, 10, 4e12, 11]) input.pipeInput('k', 'v', timestamp);
  const name = '[k@10/8640000000000000]';
  expect(driver.createOutputTopic('out', longSerdes).readKeyValuesToList()).toEqual([
    [name, 1],
    [name, 2],
    [name, 3],
  ]);
  expect(() => windowed.emitStrategy('on-window-close')).toThrow('never closes');
});

test('session and sliding windows emit one result when they close', () => {
  const builder = new StreamsBuilder();
  const grouped = builder.stream('in').groupByKey();
  grouped
    .windowedBy(SessionWindows.ofInactivityGapAndGrace(5, 3))
    .emitStrategy('on-window-close')
    .count()
    .toStream((w) => w.toString())
    .to('sessions', longSerdes);
  grouped
    .windowedBy(SlidingWindows.ofTimeDifferenceWithNoGrace(5))
    .emitStrategy('on-window-close')
    .count()
    .toStream((w) => w.toString())
    .to('sliding', longSerdes);
  const driver = new TopologyTestDriver(builder.build());
  const input = driver.createInputTopic('in');
  for (const timestamp of [10, 13, 20, 17, 28, 1_000]) input.pipeInput('k', 'v', timestamp);
  expect(driver.createOutputTopic('sessions', longSerdes).readKeyValuesToList()).toEqual([
    ['[k@10/20]', 4],
    ['[k@28/28]', 1],
  ]);
  const sliding = driver.createOutputTopic('sliding', longSerdes).readRecordsToList();
  expect(sliding.map(({ key, value, timestamp }) => [key, value, timestamp])).toMatchInlineSnapshot(`
[
  [
    "[k@5/10]",
    1,
    10,
  ],
  [
    "[k@8/13]",
    2,
    13,
  ],
  [
    "[k@11/16]",
    1,
    13,
  ],
  [
    "[k@15/20]",
    2,
    20,
  ],
  [
    "[k@18/23]",
    1,
    20,
  ],
  [
    "[k@23/28]",
    1,
    28,
  ],
]
`);
});

test('an exception handler can return its own dead-letter records', () => {
  const builder = new StreamsBuilder();
  builder
    .stream('in')
    .mapValues((value) => JSON.parse(value) as string)
    .to('out');
  const driver = new TopologyTestDriver(builder.build(), {
    deadLetterTopic: 'bad',
    onFailure: ({ input }) => {
      if (input?.offset === 0) return 'continue';
      return { decision: 'continue', deadLetters: [{ topic: 'worse', value: Buffer.from('gone') }] };
    },
  });
  const input = driver.createInputTopic('in');
  for (const value of ['x', 'y', '"z"']) input.pipeInput('k', value, 7);
  expect(driver.createOutputTopic('out').readValuesToList()).toEqual(['z']);
  const { value, timestamp, headers } = driver.createOutputTopic('bad').readRecord();
  expect([value, timestamp]).toEqual(['x', 7]);
  expect(headers.map(({ key, value: of }) => [key, String(of)])).toContainEqual(['__streams.errors.topic', 'in']);
  expect(driver.createOutputTopic('worse').readRecordsToList()).toMatchObject([
    { key: null, value: 'gone', timestamp: 7 },
  ]);
});

test('a global store is populated by its processor and readable by all processors', () => {
  const builder = new StreamsBuilder();
  const prices = Stores.keyValueStore('prices', text, Serdes.number);
  builder.addGlobalStore(prices, 'prices', { key: text, value: text }, () => {
    let store: KeyValueStore<string, number> | undefined;
    return {
      init: (context) => void (store = context.getStateStore('prices')),
      process: ({ key, value }) => store?.put(key, Number(value)),
    };
  });
  builder
    .stream('orders')
    .process(() => {
      let context: ProcessorContext<string, string> | undefined;
      return {
        init: (given) => void (context = given),
        process: (record) => {
          const price = context?.getStateStore<KeyValueStore<string, number>>('prices').get(record.value);
          context?.forward(record.withValue(`${record.value} ${price}`));
        },
      };
    })
    .to('out');
  const driver = new TopologyTestDriver(builder.build());
  driver.createInputTopic('prices').pipeInput('tea', '5');
  driver.createInputTopic('orders').pipeInput('k', 'tea');
  expect(driver.createOutputTopic('out').readValuesToList()).toEqual(['tea 5']);
});

test('a cached table emits only the latest update of each key at the next commit', () => {
  const build = (caching?: boolean) => {
    const builder = new StreamsBuilder();
    const counts = builder.stream('in').groupByKey().count({ name: 'counts', caching });
    counts.toStream().to('out', longSerdes);
    // Retracts the value that it received earlier.
    const byCount = counts.groupBy((key, count) => [String(count), key]).count({ caching });
    byCount.toStream().to('of-count', longSerdes);
    return builder.build();
  };
  const run = (topology: Topology, statestoreCacheMaxBytes: number) => {
    const driver = new TopologyTestDriver(topology, { statestoreCacheMaxBytes, commitsEachRecord: false });
    const input = driver.createInputTopic('in');
    for (const key of ['a', 'b', 'a', 'a', 'c']) input.pipeInput(key, 'v');
    const outputTopic = driver.createOutputTopic('out', longSerdes);
    const early = outputTopic.readKeyValuesToList();
    const stored = driver.getKeyValueStore<string, number>('counts').get('a');
    driver.commit();
    const countRecords = driver.createOutputTopic('of-count', longSerdes).readKeyValuesToMap();
    return { early, late: outputTopic.readKeyValuesToList(), stored, ofCount: Object.fromEntries(countRecords) };
  };
  const waitForLatest = [
    ['b', 1],
    ['a', 3],
    ['c', 1],
  ];
  const all = [['a', 1], ['b', 1], ['a', 2], ...waitForLatest.slice(1)];
  const common = { stored: 3 };
  expect(run(build(), 10_000)).toEqual({ ...common, early: [], late: waitForLatest, ofCount: { 0: null, 1: 2, 3: 1 } });
  for (const uncached of [run(build(), 0), run(build(false), 10_000)])
    expect(uncached).toEqual({ ...common, early: all, late: [], ofCount: { 0: null, 1: 2, 2: 0, 3: 1 } });
  // The cache has capacity for one key.
  expect(run(build(), 150).early).toEqual([
    ['a', 1],
    ['b', 1],
    ['a', 3],
  ]);
});

test('the default timestamp extractor applies to source topics, but not to internal topics', () => {
  const builder = new StreamsBuilder();
  const timestampExtractor = ({ timestamp }: { readonly timestamp: number }) => timestamp + 1;
  builder.stream('own', { key: text, value: text, timestampExtractor }).to('out');
  builder
    .stream('in')
    .selectKey((_key, value) => value)
    .repartition()
    .to('out');
  const defaultTimestampExtractor = ({ value }: { readonly value: unknown }) => Number(value);
  const driver = new TopologyTestDriver(builder.build(), { defaultTimestampExtractor });
  driver.createInputTopic('in').pipeInput('k', '7', 100);
  driver.createInputTopic('own').pipeInput('k', '7', 100);
  const times = driver
    .createOutputTopic('out')
    .readRecordsToList()
    .map(({ timestamp }) => timestamp);
  expect(times).toEqual([7, 101]);
});

test('print() writes a stream’s records, with windows in Kafka’s format', () => {
  const builder = new StreamsBuilder();
  const lines: string[] = [];
  const write = (line: string) => void lines.push(line);
  const stream = builder.stream('in');
  stream.print({ write, name: 'input' });
  const windows = stream.groupByKey().windowedBy(TimeWindows.ofSizeWithNoGrace(10));
  windows.count().toStream().print({ write, label: 'counts' });
  stream.print({ write, label: 'values', keyValueMapper: (_key, value) => value.toUpperCase() });
  new TopologyTestDriver(builder.build()).createInputTopic('in').pipeInput('k', 'v', 5);
  expect(lines).toEqual(['[input]: k, v\n', '[counts]: [k@0/10], 1\n', '[values]: V\n']);
});

test('timestamp extractors decide how to handle records without a timestamp', () => {
  const { failOnInvalidTimestamp, usePartitionTimeOnInvalidTimestamp, wallclockTimestampExtractor } =
    TimestampExtractors;
  const run = (defaultTimestampExtractor?: TimestampExtractor) => {
    const builder = new StreamsBuilder();
    builder.stream('in').to('out');
    const options = defaultTimestampExtractor === undefined ? {} : { defaultTimestampExtractor };
    const driver = new TopologyTestDriver(builder.build(), options);
    for (const timestamp of [5, -1]) driver.createInputTopic('in').pipeInput('k', 'v', timestamp);
    return driver.createOutputTopic('out').readRecordsToList();
  };
  expect(run().map(({ timestamp }) => timestamp)).toEqual([5]);
  expect(run(usePartitionTimeOnInvalidTimestamp).map(({ timestamp }) => timestamp)).toEqual([5, 5]);
  expect(() => run(failOnInvalidTimestamp)).toThrow('timestamp -1');
  const before = Date.now();
  for (const { timestamp } of run(wallclockTimestampExtractor)) expect(timestamp).toBeGreaterThanOrEqual(before);
});

test('a versioned store returns the earlier values of a key', () => {
  const builder = new StreamsBuilder();
  const serdes = { key: text, value: text };
  builder.table('prices', serdes, { ...serdes, name: 'prices', historyRetentionMs: 100 });
  const driver = new TopologyTestDriver(builder.build());
  const input = driver.createInputTopic('prices');
  for (const [value, time] of [
    ['5', 10],
    ['6', 20],
    [null, 30],
    ['7', 40],
    ['5.5', 15],
  ] as const)
    input.pipeInput('tea', value, time);
  const store = driver.getVersionedKeyValueStore<string, string>('prices');
  const all = [
    { value: '5', timestamp: 10, validTo: 15 },
    { value: '5.5', timestamp: 15, validTo: 20 },
    { value: '6', timestamp: 20, validTo: 30 },
    { value: '7', timestamp: 40, validTo: undefined },
  ];
  expect(store.getVersions('tea')).toEqual(all);
  expect(store.getVersions('tea', 15, 20)).toEqual(all.slice(1, 3));
  expect(store.getVersions('tea', 30, 39)).toEqual([]);
  input.pipeInput('milk', '1', 125);
  expect(store.getVersions('tea')).toEqual(all.slice(2));
});
