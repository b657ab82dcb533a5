/** The rules of docs/processing.md: commits without offsets, closing, and slow keys. */
import type { ConsumerOptions } from '../options/consumer-options.js';
import type { Consumer } from './consumer.js';
import { Reader, append, committed, consumer, gate, harness, pass, start, until } from './test-kit/group-consumers.js';

beforeEach(() => start({ topics: { t: 2, out: 1 } }));
afterEach(() => harness.close());

function member(options: ConsumerOptions = {}): Consumer {
  const created = consumer({ enableAutoCommit: false, autoCommitIntervalMs: 100, ...options });
  created.subscribe('t', { onRevoked: () => created.commit() });
  return created;
}

const warnings = () => jest.spyOn(harness.environment.logger, 'warn').mockClear();

type Style = (from: Consumer, handle: (offset: number) => Promise<void>) => Promise<void>;
const STYLES: Record<string, Style> = {
  records: async (from, handle) => {
    for await (const { offset } of from) await handle(offset);
  },
  batches: async (from, handle) => {
    for await (const { baseOffset } of from.batches()) await handle(baseOffset);
  },
  recordBatches: async (from, handle) => {
    for await (const [record] of from.recordBatches({ maxRecords: 1 })) await handle(record?.offset ?? -1);
  },
  run: (from, handle) => from.run({ eachRecord: ({ offset }) => handle(offset) }),
};

describe.each(Object.entries(STYLES))('%s', (_, read) => {
  beforeEach(() => {
    for (let batch = 0; batch < 3; batch++) append(0, 1);
  });

  test('a failed record is delivered again, and neither commit() nor onRevoked covers it', async () => {
    const from = member();
    const seen: number[] = [];
    const handle = async (offset: number): Promise<void> => {
      seen.push(offset);
      if (offset > 0) throw new Error('outage');
    };
    for (let attempt = 0; attempt < 2; attempt++) {
      await expect(harness.run(read(from, handle))).rejects.toThrow('outage');
      await harness.run(from.commit());
    }
    await harness.run(from.close());
    expect([seen, committed(0)]).toEqual([[0, 1, 1], 1]);
  });

  test('closing the client waits for the record in progress and its send, and commits it', async () => {
    const [begun, blocker] = [gate(), gate()];
    const reading = read(member(), async () => {
      begun.open();
      await blocker.whenOpen;
      await harness.client.producer().send({ topic: 'out', value: 'bill' });
      await harness.client.queue('out').send({ value: 'receipt' });
    });
    await harness.run(begun.whenOpen);
    const closing = harness.client.close();
    await pass(500);
    blocker.open();
    await harness.run(Promise.all([closing, reading]));
    expect([harness.cluster.partition('out', 0).logEndOffset, committed(0)]).toEqual([2, 1]);
  });

  test('a record that outlasts the close timeout is reported and not committed', async () => {
    const [from, begun, warn] = [member(), gate(), warnings()];
    void read(from, () => {
      begun.open();
      return gate().whenOpen;
    });
    await harness.run(begun.whenOpen);
    await harness.run(from.close(1_000));
    expect(committed(0)).toBe(0);
    expect(warn).toHaveBeenCalledWith(expect.stringContaining('still running'), expect.anything());
  });
});

test('close does not wait for a body that awaits it, or for the caller of a single next()', async () => {
  append(0, 1);
  const warn = warnings();
  await harness.run(member({ groupId: 'other' }).batches().next());
  const reader = new Reader(member(), () => harness.client.close(), false);
  await harness.run(reader.ended);
  expect(reader.failure).toBeUndefined();
  expect(warn).not.toHaveBeenCalled();
});

test('a commit does not cover an open batch, even after a seek', async () => {
  append(0, 5);
  const from = member();
  void from.recordBatches({ maxWaitMs: 100_000 }).next();
  await until(() => from.metrics().bytesConsumedTotal > 0);
  await harness.run(from.commit());
  expect(committed(0)).toBe(0);
  from.seek({ topic: 't', partition: 0 }, 1);
  await until(() => from.position({ topic: 't', partition: 0 }) === 5);
  await harness.run(from.close());
  expect(committed(0)).toBe(1);
});

test('onRevoked commits the last poll on close, as in Kafka', async () => {
  append(0, 5);
  const from = member({ maxPollRecords: 3 });
  await harness.run(from.poll(60_000));
  await harness.run(from.close());
  expect(committed(0)).toBe(3);
});

test('with manual commits, filtered records are committed once the matches before them are', async () => {
  append(0, 9, (index) => `${index}`);
  append(1, 4, () => 'other');
  const from = member({ filter: { key: '2' } });
  const reader = new Reader(from, undefined, false);
  await until(() => reader.records.length === 1 && committed(1) === 4);
  await pass(500);
  expect(committed(0) ?? 0).toBe(0);
  await harness.run(from.commitRecord({ topic: 't', partition: 0, offset: 2 }));
  await until(() => committed(0) === 9);
});

test('with manual commits and no filter, the consumer commits nothing by itself', async () => {
  append(0, 1);
  const from = consumer({ enableAutoCommit: false, autoCommitIntervalMs: 100 });
  from.subscribe('t');
  await harness.run(from.poll(60_000));
  await pass(500);
  await harness.run(from.close());
  expect([committed(0), committed(1)]).toEqual([undefined, undefined]);
});

test('other keys overtake a slow key until 10,000 records wait, and commits stop at it', async () => {
  for (let batch = 0; batch < 12; batch++) append(0, 1_001, (index) => (index === 0 ? 'fast' : 'slow'));
  const [from, blocker] = [member(), gate()];
  const slow: number[] = [];
  let fast = 0;
  void from.run({
    concurrency: 2,
    orderBy: 'key',
    eachRecord: async ({ key, offset }) => {
      if (String(key) === 'fast') fast++;
      else await blocker.whenOpen.then(() => slow.push(offset));
    },
  });
  await until(() => fast === 11);
  await pass(500);
  await harness.run(from.commit());
  expect([fast, committed(0)]).toEqual([11, 1]);
  blocker.open();
  await until(() => slow.length === 12_000);
  expect(slow).toEqual([...slow].sort((one, other) => one - other));
  await harness.run(from.commit());
  expect(committed(0)).toBe(12_012);
});

test('errors that no call can throw are logged: a second handler, and a listener during close', async () => {
  append(0, 2);
  const [from, warn] = [consumer(), warnings()];
  const fail = () => Promise.reject(new Error('outage'));
  from.subscribe('t', { onRevoked: fail });
  await expect(harness.run(from.run({ eachRecord: fail, concurrency: 2, orderBy: 'key' }))).rejects.toThrow('outage');
  await harness.run(from.close());
  expect(warn.mock.calls.filter(([, facts]) => String(facts['error']).includes('outage'))).toHaveLength(2);
});
