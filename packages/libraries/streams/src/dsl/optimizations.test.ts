import { JoinWindows, Serdes, StreamsBuilder, TopologyTestDriver } from '../index.js';
import type { StreamsBuilderOptions, Topology } from '../index.js';

const text = { key: Serdes.string, value: Serdes.string };

function results(topology: Topology, records: readonly (readonly [string, string, number])[], ...topics: string[]) {
  const driver = new TopologyTestDriver(topology);
  const input = driver.createInputTopic('orders', text);
  for (const [key, value, time] of records) input.pipeInput(key, value, time);
  return topics.map((topic) => driver.createOutputTopic(topic, text).readKeyValuesToList());
}

const RECORDS = ['ann tea', 'bob rye', 'ann rye', 'eve tea', 'ann tea', 'bob -', 'eve rye'].map(
  (line, index) => [String(index), line, index * 400] as const,
);

/** Three operators on the same new key, after different steps. */
function byCustomer(options?: StreamsBuilderOptions): Topology {
  const builder = new StreamsBuilder(options);
  const orders = builder.stream('orders', text).selectKey((_key, line) => line.slice(0, 3));
  const goods = orders.mapValues((line) => line.slice(4)).filter((_key, name) => name !== '-');
  goods.groupByKey(text).count({ name: 'goods' }).toStream().mapValues(String).to('counts', text);
  goods.to('goods', text);
  orders
    .groupByKey(text)
    .reduce((_old, line) => line, { name: 'latest' })
    .toStream()
    .to('latest', text);
  const prices = builder.table('prices', text);
  orders
    .peek(() => undefined)
    .leftJoin(prices, (line, price) => `${line} ${String(price)}`, text)
    .to('priced', text);
  return builder.build();
}

test('operators after key-preserving steps share one repartition topic when optimized, with unchanged results', () => {
  const topologyOptimization = ['merge.repartition.topics.across.steps'] as const;
  const outputs = ['counts', 'goods', 'latest', 'priced'];
  const [plain, merged] = [byCustomer(), byCustomer({ topologyOptimization })];
  const topicNames = (topology: Topology) => topology.internalTopics.map(({ name }) => name);
  expect([topicNames(plain).length, topicNames(merged)]).toEqual([3, ['goods-repartition']]);
  expect(results(merged, RECORDS, ...outputs)).toEqual(results(plain, RECORDS, ...outputs));
  // The joined input has as many partitions as the shared topic.
  expect(merged.copartitionedTopics).toContainEqual(['goods-repartition', 'prices']);
  // Running applications keep their topics.
  expect(topicNames(byCustomer({ topologyOptimization: 'all' }))).toEqual(topicNames(plain));
});

test('the optimizer does not move a repartition before the step that makes its values serializable', () => {
  const build = () => {
    const builder = new StreamsBuilder({ topologyOptimization: ['merge.repartition.topics.across.steps'] });
    const dates = builder.stream('orders', text).map((_key, line) => [line, new Date(line.length)]);
    for (const name of ['one', 'two']) {
      const times = dates.mapValues((date) => String(date.getTime()));
      times.groupByKey(text).count({ name }).toStream().mapValues(String).to(name, text);
    }
    return builder.build();
  };
  expect(build().internalTopics).toHaveLength(2);
  expect(results(build(), [['k', 'abc', 0]], 'one', 'two')).toEqual([[['abc', '1']], [['abc', '1']]]);
});

test('an optimized stream self-join uses one state store, with unchanged results', () => {
  const build = (options?: StreamsBuilderOptions) => {
    const builder = new StreamsBuilder(options);
    const orders = builder.stream('orders', text);
    const windows = JoinWindows.ofTimeDifferenceWithNoGrace(1_000).after(300);
    orders.join(orders, (one, other) => `${one} + ${other}`, windows).to('pairs', text);
    return builder.build();
  };
  const stores = (topology: Topology) => topology.subTopologies().flatMap((sub) => sub.stores.map(({ name }) => name));
  const [plain, single] = [build(), build({ topologyOptimization: ['single.store.self.join'] })];
  expect(stores(single)).toEqual(stores(plain).slice(0, 1));
  const records = RECORDS.map(([, line, time], index) => [line.slice(0, 3), `${line}${index}`, time] as const);
  const late = [...records, ['ann', 'late', 700], ['ann', 'again', 700]] as const;
  const [pairs] = results(single, late, 'pairs');
  expect(pairs?.length).toBeGreaterThan(late.length);
  expect([pairs]).toEqual(results(plain, late, 'pairs'));
});
