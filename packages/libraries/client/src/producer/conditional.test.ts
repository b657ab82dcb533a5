/** Conditional appends, with leaders that reject requests, stop responding and change. */
import { readBatchHeader } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import { Harness, onMethod, times } from '../testing/index.js';

let harness: Harness;
beforeEach(() => {
  harness = new Harness({ topics: { t: 2 }, brokers: 3 });
});
afterEach(() => harness.close());

const event = { topic: 't', partition: 0, key: 'a', value: 'v' };

test.each(['disconnect-after', 'drop-answer'] as const)(
  'the retry of a conditional append does not conflict with its own first attempt (%s)',
  async (kind) => {
    const producer = harness.client.producer({ requestTimeoutMs: 1_000 });
    await harness.run(producer.send(event));
    harness.cluster.intercept(times(1, onMethod('ProduceStream', { kind })));
    const sent = await harness.run(producer.append([event, event], { expectedLastOffset: 0, expectedEndOffset: 1 }));
    expect(sent.map(({ offset }) => offset)).toEqual([1, 2]);
    expect(harness.cluster.records('t', 0)).toHaveLength(3);
  },
);

test('conditional appends reuse the producer id of a rejected append, and use separate ids when concurrent', async () => {
  const producer = harness.client.producer();
  const first = producer.send(event, { expectedLastOffset: 7 }).catch((error: BarnabasError) => error.errorName);
  expect(await harness.run(first)).toBe('APPEND_CONFLICT');
  await harness.run(producer.send(event, { expectedLastOffset: -1 }));
  const both = ['b', 'c'].map((key) => producer.send({ ...event, key }, { expectedLastOffset: -1 }));
  await harness.run(Promise.all(both));
  await harness.run(producer.send(event, { expectedLastOffset: 0 }));
  const ids = harness.cluster.partition('t', 0).batches.map((batch) => readBatchHeader(batch).producerId);
  expect(new Set(ids).size).toBe(2);
  expect(producer.metrics()).toMatchObject({ recordSendTotal: 4, recordErrorTotal: 1 });
});

test.each(['none', 'gzip'] as const)(
  'conditional appends continue in a recreated topic (%s)',
  async (compressionType) => {
    const producer = harness.client.producer({ compressionType });
    const append = (key: string) => producer.send({ ...event, key }, { expectedLastOffset: -1 });
    await harness.run(Promise.all(['a', 'b'].map(append)));
    harness.cluster.deleteTopic('t');
    harness.cluster.createTopic('t', 2);
    expect(await harness.run(append('a'))).toMatchObject({ offset: 0 });
    await expect(harness.run(append('a'))).rejects.toMatchObject({ errorName: 'APPEND_CONFLICT' });
    expect(harness.cluster.records('t', 0)).toHaveLength(1);
  },
);

test.each([
  ['no condition', [event], {}],
  ['no records', [], { expectedEndOffset: 0 }],
  ['two partitions', [event, { ...event, partition: 1 }], { expectedEndOffset: 0 }],
  ['neither a partition nor a key', [{ topic: 't', value: 'v' }], { expectedEndOffset: 0 }],
  ['a key condition on a keyless record', [{ topic: 't', partition: 0, value: 'v' }], { expectedLastOffset: 0 }],
  ['a fractional offset', [event], { expectedEndOffset: 0.5 }],
])('a producer rejects a conditional append with %s before sending it', async (_name, records, condition) => {
  const appending = harness.client.producer().append(records, condition);
  const error = await harness.run(appending.catch((thrown: BarnabasError) => thrown.errorName));
  expect(error).toBe('INVALID_REQUEST');
  expect(harness.cluster.records('t', 0)).toEqual([]);
});
