/** The records that a consumer delivers, and the memory that it uses. */
import { buildTransactionMarker, readBatchHeader } from '@barnabas/protocol';
import { settle } from '../testing/index.js';
import {
  T0,
  append,
  appendBatches,
  failureOf,
  from,
  harness,
  isPending,
  offsets,
  range,
  start,
  take,
  takeBatches,
} from './test-kit/assigned-consumer.js';

afterEach(() => harness.close());

describe('consuming records', () => {
  test('a consumer delivers records in order, with all of their fields', async () => {
    const consumer = start();
    const producer = harness.client.producer();
    const sent = producer.send({ topic: 't', key: 'k', value: 'v', headers: { h: 'x', n: null }, timestamp: 7 });
    await harness.run(sent);
    append(5);
    await harness.run(consumer.assign([from('earliest')]));
    const records = await harness.run(take(consumer, 6));
    expect(records[0]).toEqual({
      topic: 't',
      partition: 0,
      offset: 0,
      timestamp: 7,
      key: Buffer.from('k'),
      value: Buffer.from('v'),
      headers: [
        { key: 'h', value: Buffer.from('x') },
        { key: 'n', value: null },
      ],
    });
    expect(offsets(records)).toEqual(range(0, 6));
  });

  test.each(['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const)(
    'a consumer decodes batches with compression %s',
    async (compression) => {
      const consumer = start();
      append(100, { compression });
      await harness.run(consumer.assign([from('earliest')]));
      const records = await harness.run(take(consumer, 100));
      expect(records.map(({ value }) => value?.toString())).toEqual(range(0, 100).map(String));
    },
  );

  test('a consumer delivers records that are appended after it has started', async () => {
    const consumer = start();
    await harness.run(consumer.assign([from('latest')]));
    const taking = take(consumer, 3);
    expect(await isPending(taking)).toBe(true);
    append(2);
    append(1);
    expect(offsets(await harness.run(taking))).toEqual([0, 1, 2]);
  });

  test('a consumer reads several partitions from several brokers, each in order', async () => {
    const consumer = start({}, { brokers: 3, topics: { t: 6 } });
    for (const partition of range(0, 6)) appendBatches(10, 10, partition);
    await harness.run(consumer.assign(range(0, 6).map((partition) => from('earliest', partition))));
    const records = await harness.run(take(consumer, 600));
    for (const partition of range(0, 6)) {
      expect(offsets(records.filter((record) => record.partition === partition))).toEqual(range(0, 100));
    }
  });

  test('a consumer keeps its position when the consume loop exits in the middle of a batch', async () => {
    const consumer = start();
    append(10);
    append(10);
    await harness.run(consumer.assign([from('earliest')]));
    expect(offsets(await harness.run(take(consumer, 4)))).toEqual(range(0, 4));
    expect(consumer.position(T0)).toBe(4);
    const [rest] = await harness.run(takeBatches(consumer, 1));
    expect(offsets(rest?.records ?? [])).toEqual(range(4, 10));
    expect(offsets(await harness.run(take(consumer, 10)))).toEqual(range(10, 20));
    expect(consumer.position(T0)).toBe(20);
  });

  test('a consumed batch exposes its header fields, and decodes its records on iteration', async () => {
    const consumer = start();
    append(10, { compression: 'gzip', timestamp: 500 });
    await harness.run(consumer.assign([from({ offset: 3 })]));
    const [batch] = await harness.run(takeBatches(consumer, 1));
    expect(batch).toMatchObject({
      topic: 't',
      partition: 0,
      baseOffset: 0,
      lastOffset: 9,
      nextOffset: 10,
      compression: 'gzip',
      timestampType: 'CreateTime',
      maxTimestamp: 509,
    });
    expect(offsets([...(batch ?? [])])).toEqual(range(3, 10));
    expect(readBatchHeader(batch?.bytes as Buffer).recordCount).toBe(10);
  });

  test('a consumer skips control batches and advances its position past them', async () => {
    const consumer = start();
    append(2);
    const marker = { outcome: 'commit', coordinatorEpoch: 0, producerId: 5, producerEpoch: 0, timestamp: 1 } as const;
    harness.cluster.partition('t', 0).appendUnchecked(buildTransactionMarker(marker), 1);
    append(2);
    await harness.run(consumer.assign([from('earliest')]));
    expect(offsets(await harness.run(take(consumer, 4)))).toEqual([0, 1, 3, 4]);
  });

  test('a consumer rejects a second concurrent consume loop', async () => {
    const consumer = start();
    append(2);
    await harness.run(consumer.assign([from('earliest')]));
    const taking = take(consumer, 3);
    await settle();
    expect((await failureOf(take(consumer, 1))).errorName).toBe('INVALID_REQUEST');
    append(1);
    expect(await harness.run(taking)).toHaveLength(3);
    expect(await isPending(take(consumer, 1))).toBe(true);
  });

  test('closing a consumer ends the consume loop and rejects later calls', async () => {
    const consumer = start();
    await harness.run(consumer.assign([from('earliest')]));
    const taking = take(consumer, 1);
    await settle();
    await consumer.close();
    expect(await taking).toEqual([]);
    expect(() => consumer.batches()).toThrow('closed');
    expect((await failureOf(consumer.assign([]))).errorName).toBe('INVALID_REQUEST');
  });

  test('a consumer passes consumed records to interceptors, and ignores an interceptor that throws', async () => {
    const consumer = start({
      interceptors: [
        { onConsume: (records) => records.filter(({ offset }) => offset % 2 === 0) },
        {
          onConsume: () => {
            throw new Error('faulty');
          },
        },
      ],
    });
    append(10);
    await harness.run(consumer.assign([from('earliest')]));
    const records = await harness.run(take(consumer, 5));
    expect(offsets(records)).toEqual([0, 2, 4, 6, 8]);
    expect(records[0]?.topic).toBe('t');
  });
});

describe('consumer memory', () => {
  test('a consumer limits prefetched data to fetch.max.bytes plus one message per broker', async () => {
    const [fetchMaxBytes, maxPartitionFetchBytes] = [20_000, 2_000];
    const consumer = start({ fetchMaxBytes, maxPartitionFetchBytes }, { brokers: 2, topics: { t: 4 } });
    for (const partition of range(0, 4)) appendBatches(200, 20, partition);
    let granted = 0;
    harness.cluster.intercept(({ method, message }) => {
      const { request } = message as { request?: { $case: string; credit?: { bytes: number } } };
      if (method === 'Fetch' && request?.$case === 'credit') granted += request.credit?.bytes ?? 0;
      return undefined;
    });
    await harness.run(consumer.assign(range(0, 4).map((partition) => from('earliest', partition))));
    // The application consumes only the first record, so the brokers must stop sending.
    await harness.run(take(consumer, 1));
    expect(await isPending(new Promise(() => undefined))).toBe(true);
    expect(granted).toBeGreaterThan(0);
    expect(granted).toBeLessThanOrEqual(fetchMaxBytes + 2 * maxPartitionFetchBytes);
    const records = await harness.run(take(consumer, 4 * 200 * 20 - 1));
    expect(records).toHaveLength(15_999);
    expect(granted).toBeGreaterThan(4 * 200 * 20 * 8);
  });

  test('a paused partition with a full buffer does not block other partitions', async () => {
    const consumer = start({ fetchMaxBytes: 3_000, maxPartitionFetchBytes: 1_000 }, { topics: { t: 2 } });
    appendBatches(100, 20, 0);
    await harness.run(consumer.assign([from('earliest', 0), from('earliest', 1)]));
    await harness.run(take(consumer, 1));
    consumer.pause([T0]);
    appendBatches(100, 20, 1);
    const records = await harness.run(take(consumer, 2_000));
    expect(offsets(records)).toEqual(range(0, 2_000));
  });
});
