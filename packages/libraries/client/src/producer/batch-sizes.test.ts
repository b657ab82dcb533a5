/** Batch and request sizes: batches that queue up, and the size limits of topics and nodes. */
import { readBatchHeader } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { ProducerOptions } from '../options/producer-options.js';
import { Harness, refuseEntries, watchBatches } from '../testing/index.js';
import type { HarnessOptions } from '../testing/index.js';
import type { Producer } from './producer.js';

let harness: Harness;

afterEach(() => harness.close());

function start(options: ProducerOptions = {}, cluster: HarnessOptions = {}): Producer {
  harness = new Harness({ topics: { t: 1 }, ...cluster });
  return harness.client.producer({ lingerMs: 0, ...options });
}

const countTo = (count: number): number[] => Array.from({ length: count }, (_, index) => index);

const storedHeaders = () => harness.cluster.partition('t', 0).batches.map((batch) => readBatchHeader(batch));

describe('batches queued after other batches of their partition', () => {
  const VALUE = 'v'.repeat(150);
  const send = (producer: Producer, count: number) =>
    harness.run(Promise.all(Array.from({ length: count }, () => producer.send({ topic: 't', value: VALUE }))));

  test('queued producer batches grow up to 16 times batch.size and keep their order', async () => {
    const producer = start({ batchSize: 500 });
    await send(producer, 1);
    const seen = watchBatches(harness.cluster);
    const sent = await send(producer, 100);
    expect(sent.map(({ offset }) => offset)).toEqual(countTo(100).map((index) => index + 1));
    expect(seen.map(({ recordCount }) => recordCount)).toEqual([2, 49, 49]);
  });

  test('queued batches stay within batch.size if the producer is not idempotent', async () => {
    const producer = start({ batchSize: 500, enableIdempotence: false });
    await send(producer, 100);
    expect(new Set(storedHeaders().map(({ recordCount }) => recordCount))).toEqual(new Set([2]));
  });

  test('queued batches stay within batch.size after a leader rejects a batch as too large', async () => {
    const producer = start({ batchSize: 500 });
    await send(producer, 1);
    harness.cluster.intercept(refuseEntries(1, 'MESSAGE_TOO_LARGE'));
    await send(producer, 100);
    const before = storedHeaders().length;
    await send(producer, 100);
    const later = storedHeaders().slice(before);
    expect(new Set(later.map(({ recordCount }) => recordCount))).toEqual(new Set([2]));
  });
});

describe('size limits of topics and nodes', () => {
  test.each([
    ['idempotent', {}],
    ['not idempotent', { acks: 1 }],
  ] as const)(
    'a producer sends smaller requests to a node whose limit is below max.request.size (%s)',
    async (_, options) => {
      const producer = start({ ...options, batchSize: 1_000, maxRequestSize: 20_000 }, { topics: { t: 8 } });
      await harness.run(producer.partitionsFor('t'));
      harness.cluster.intercept(({ method, message }) => {
        if (method !== 'ProduceStream') return undefined;
        const { entries = [] } = (message as v1.ProduceStreamRequest).request ?? {};
        const sizes = entries.map(({ payload }) => (payload?.$case === 'batch' ? payload.batch.length : 0));
        const bytes = sizes.reduce((sum, size) => sum + size, 0);
        return bytes > 3_000 ? { kind: 'error', error: 'RECORD_LIST_TOO_LARGE' } : undefined;
      });
      const sent = Array.from({ length: 80 }, (__, index) =>
        producer.send({ topic: 't', partition: index % 8, value: `${index}`.padEnd(900) }),
      );
      await harness.run(Promise.all(sent));
      for (let partition = 0; partition < 8; partition++) {
        const values = harness.cluster.records('t', partition).map(({ value }) => Number(Buffer.from(value ?? '')));
        expect(values).toEqual(countTo(10).map((at) => at * 8 + partition));
      }
    },
  );

  test('a producer splits a batch that exceeds the topic’s size limit, without reordering or duplicates', async () => {
    const producer = start({ batchSize: 16_384 }, { maxMessageBytes: 1_000 });
    const sent = Array.from({ length: 100 }, (_, index) =>
      producer.send({ topic: 't', key: `${index}`, value: Buffer.alloc(100, index), timestamp: 1_000 + index }),
    );
    const results = await harness.run(Promise.all(sent));
    expect(results.map(({ offset }) => offset)).toEqual(countTo(100));
    expect(results.map(({ timestamp }) => timestamp)).toEqual(countTo(100).map((index) => 1_000 + index));
    const records = harness.cluster.records('t');
    expect(records.map(({ key }) => Number(Buffer.from(key ?? '')))).toEqual(countTo(100));
    expect(storedHeaders().every(({ sizeInBytes }) => sizeInBytes <= 1_000)).toBe(true);
    await harness.run(producer.flush());
  });

  test('flush waits for the parts of a split batch, and their memory is released', async () => {
    const producer = start({ lingerMs: 60_000, bufferMemory: 20_000 }, { maxMessageBytes: 1_000 });
    const sent = Array.from({ length: 50 }, () => producer.send({ topic: 't', value: Buffer.alloc(100) }));
    await harness.run(producer.flush());
    expect(harness.cluster.records('t')).toHaveLength(50);
    await Promise.all(sent);
    expect(producer.writable).toBe(true);
  });

  test('produce requests stay within max.request.size', async () => {
    const producer = start({ batchSize: 1_000, maxRequestSize: 3_000, acks: 1 });
    let largest = 0;
    harness.cluster.intercept(({ method, message }) => {
      if (method !== 'ProduceStream') return undefined;
      const entries = (message as v1.ProduceStreamRequest).request?.entries ?? [];
      const sizes = entries.map(({ payload }) => (payload?.$case === 'batch' ? payload.batch.length : 0));
      largest = Math.max(
        largest,
        sizes.reduce((sum, size) => sum + size, 0),
      );
      return undefined;
    });
    const sent = Array.from({ length: 100 }, () => producer.send({ topic: 't', value: Buffer.alloc(200) }));
    await harness.run(Promise.all(sent));
    expect(largest).toBeGreaterThan(2_000);
    expect(largest).toBeLessThanOrEqual(3_000);
  });
});
