import { setProducerState, v1 } from '@barnabas/protocol';
import { until } from '../../../../test/support/until.js';
import { TestBroker, WITHOUT_JOURNAL } from '../test-kit/test-broker.js';
import { batchEntry, batchOf, errorCodeOf, produceRequest, recordsEntry } from '../test-kit/requests.js';

let broker: TestBroker;

beforeEach(async () => {
  broker = await TestBroker.start({ config: WITHOUT_JOURNAL });
});
afterEach(() => broker.stop());

/** Returns the error name for a request with a single entry. */
async function entryErrorOf(entry: v1.ProduceEntry, acks = v1.Acks.ALL): Promise<string | undefined> {
  const { results } = await broker.log.produce(produceRequest([entry], acks));
  expect(results).toHaveLength(1);
  expect(results[0]).toMatchObject({ entry: 0, baseOffset: -1, logStartOffset: -1 });
  return errorCodeOf(results[0]?.error);
}

async function endOf(topic: string, partition = 0): Promise<number | undefined> {
  const spec = { $case: 'latest' as const, latest: true };
  const { results } = await broker.log.listOffsets(
    v1.ListOffsetsRequest.create({ entries: [{ topic, partition, spec }] }),
  );
  return results[0]?.offset;
}

describe('Produce', () => {
  it('Produce appends batches and records, and returns their offsets', async () => {
    await broker.topic('orders');
    const first = await broker.log.produce(produceRequest([batchEntry('orders', batchOf(['a', 'b']))]));
    expect(first.results).toEqual([
      {
        entry: 0,
        topic: 'orders',
        partition: 0,
        baseOffset: 0,
        logAppendTimeMs: -1,
        logStartOffset: 0,
        error: undefined,
        recordIndexes: [],
      },
    ]);
    const second = await broker.log.produce(produceRequest([recordsEntry('orders', ['c'])], v1.Acks.LEADER));
    expect(second.results[0]).toMatchObject({ baseOffset: 2, error: undefined });
    expect(await endOf('orders')).toBe(3);
  });

  it('Produce does not modify the batch buffer of an in-process caller', async () => {
    await broker.topic('orders');
    // Give the batch its own memory, which the log would take over if it had come from the network.
    const batch = Buffer.from(new Uint8Array(batchOf(['a', 'b'])).buffer);
    const before = Buffer.from(batch);
    for (const baseOffset of [0, 2]) {
      const { results } = await broker.log.produce(produceRequest([batchEntry('orders', batch)]));
      expect(results[0]).toMatchObject({ baseOffset });
    }
    expect(batch.equals(before)).toBe(true);
  });

  it('Produce returns a result for each entry of a request, even if a partition appears twice', async () => {
    await broker.topic('orders', 2);
    const { results } = await broker.log.produce(
      produceRequest([
        batchEntry('orders', batchOf(['a']), 1),
        batchEntry('missing', batchOf(['b'])),
        batchEntry('orders', batchOf(['c', 'd']), 0),
        batchEntry('orders', batchOf(['e']), 1),
      ]),
    );
    expect(results.map((result) => [result.entry, result.partition, result.baseOffset])).toEqual([
      [0, 1, 0],
      [1, 0, -1],
      [2, 0, 0],
      [3, 1, 1],
    ]);
    expect(errorCodeOf(results[1]?.error)).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  });

  it('Produce responds to acks=none without offsets, once the batch is queued for the disk', async () => {
    await broker.topic('orders');
    const { results } = await broker.log.produce(produceRequest([batchEntry('orders', batchOf(['a']))], v1.Acks.NONE));
    expect(results[0]).toMatchObject({ baseOffset: -1, logStartOffset: -1, error: undefined });
    const secondResult = await broker.log.produce(produceRequest([batchEntry('orders', batchOf(['b']))]));
    expect(secondResult.results[0]?.baseOffset).toBe(1);
  });

  it('returns the original offsets for an idempotent producer’s retry', async () => {
    await broker.topic('orders');
    const batch = batchOf(['a', 'b'], { producerId: 7, producerEpoch: 0, baseSequence: 0 });
    const once = await broker.log.produce(produceRequest([batchEntry('orders', batch)]));
    const twice = await broker.log.produce(produceRequest([batchEntry('orders', batch)]));
    expect(once.results[0]).toMatchObject({ baseOffset: 0, error: undefined });
    expect(twice.results[0]).toMatchObject({ baseOffset: 0, error: undefined });
    expect(await endOf('orders')).toBe(2);
  });

  it('sets the broker’s time on records if the topic uses LogAppendTime', async () => {
    await broker.topic('orders', 1, { 'message.timestamp.type': 'LogAppendTime' });
    const before = Date.now();
    const { results } = await broker.log.produce(produceRequest([recordsEntry('orders', ['a'])]));
    expect(results[0]?.logAppendTimeMs).toBeGreaterThanOrEqual(before);
  });

  it('Produce does not respond before the batch is on disk', async () => {
    const topicId = await broker.topic('orders');
    await broker.log.produce(produceRequest([recordsEntry('orders', ['a'])]));
    const release = broker.store(topicId).stallWrites();
    let hasResponded = false;
    const reply = broker.log.produce(produceRequest([recordsEntry('orders', ['b'])])).then((response) => {
      hasResponded = true;
      return response;
    });
    await until(() => (broker.logs?.logs()[0]?.unstableBytes ?? 0) > 0, 'the append waits for the disk');
    expect([hasResponded, await endOf('orders')]).toEqual([false, 1]);
    release();
    expect((await reply).results[0]).toMatchObject({ baseOffset: 1, error: undefined });
    expect(await endOf('orders')).toBe(2);
  });

  it('Produce fails with REQUEST_TIMED_OUT if the disk write does not complete in time', async () => {
    const topicId = await broker.topic('orders');
    await broker.log.produce(produceRequest([recordsEntry('orders', ['a'])]));
    const release = broker.store(topicId).stallWrites();
    const { results } = await broker.log.produce(produceRequest([recordsEntry('orders', ['b'])], v1.Acks.ALL, 30));
    expect(errorCodeOf(results[0]?.error)).toBe('REQUEST_TIMED_OUT');
    release();
  });
});

describe('Produce request validation', () => {
  const call = (request: v1.ProduceRequest) => broker.log.produce(request);

  it('Produce rejects a request with no entries, too many entries or a negative timeout', async () => {
    await expect(call(produceRequest([]))).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
    const tooManyEntries = Array.from({ length: 10_001 }, () => recordsEntry('orders', []));
    await expect(call(produceRequest(tooManyEntries))).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
    const negative = produceRequest([recordsEntry('orders', ['a'])], v1.Acks.ALL, -1);
    await expect(call(negative)).rejects.toMatchObject({ errorName: 'INVALID_REQUEST' });
  });

  it('Produce rejects a request with an invalid acks value', async () => {
    const request = produceRequest([recordsEntry('orders', ['a'])], 9 as v1.Acks);
    await expect(call(request)).rejects.toMatchObject({ errorName: 'INVALID_REQUIRED_ACKS' });
  });

  it('Produce rejects a request larger than socket.request.max.bytes', async () => {
    const small = await TestBroker.start({
      config: { 'socket.request.max.bytes': 5000, 'message.max.bytes': 4000 },
    });
    await small.topic('orders');
    const entry = () => batchEntry('orders', batchOf([Buffer.alloc(3000)]));
    await expect(small.log.produce(produceRequest([entry(), entry()]))).rejects.toMatchObject({
      errorName: 'RECORD_LIST_TOO_LARGE',
    });
    await small.stop();
  });
});

describe('Produce entry validation', () => {
  beforeEach(() => broker.topic('orders'));

  it('Produce rejects an unknown topic or partition, and an invalid topic name', async () => {
    const batch = batchOf(['a']);
    expect(await entryErrorOf(batchEntry('missing', batch))).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    expect(await entryErrorOf(batchEntry('orders', batch, 1))).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    expect(await entryErrorOf(batchEntry('orders', batch, -1))).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    expect(await entryErrorOf(batchEntry('no/slashes', batch))).toBe('INVALID_TOPIC_EXCEPTION');
    expect(await entryErrorOf(batchEntry('', batch))).toBe('INVALID_TOPIC_EXCEPTION');
    expect(await entryErrorOf(batchEntry('x'.repeat(250), batch))).toBe('INVALID_TOPIC_EXCEPTION');
  });

  it('Produce rejects an entry without a partition, or with a missing or empty payload', async () => {
    const payload = { $case: 'batch' as const, batch: batchOf(['a']) };
    expect(await entryErrorOf({ topic: 'orders', partition: undefined, payload })).toBe('INVALID_REQUEST');
    expect(await entryErrorOf({ topic: 'orders', partition: 0 })).toBe('INVALID_REQUEST');
    expect(await entryErrorOf(batchEntry('orders', Buffer.alloc(0)))).toBe('INVALID_REQUEST');
    expect(await entryErrorOf(recordsEntry('orders', []))).toBe('INVALID_REQUEST');
  });

  it('rejects a batch or a record larger than max.message.bytes', async () => {
    await broker.topic('small', 1, { 'max.message.bytes': '200' });
    expect(await entryErrorOf(batchEntry('small', batchOf(['x'.repeat(300)])))).toBe('MESSAGE_TOO_LARGE');
    expect(await entryErrorOf(recordsEntry('small', ['x'.repeat(300)]))).toBe('MESSAGE_TOO_LARGE');
    const several = recordsEntry('small', ['x'.repeat(100), 'y'.repeat(100), 'z'.repeat(100)]);
    expect((await broker.log.produce(produceRequest([several]))).results[0]).toMatchObject({ baseOffset: 0 });
    expect(await endOf('small')).toBe(3);
  });

  it('rejects a malformed, truncated or corrupt batch', async () => {
    const batch = batchOf(['a', 'b']);
    const damaged = Buffer.from(batch);
    damaged[batch.length - 1] = (damaged[batch.length - 1] ?? 0) ^ 1;
    const old = Buffer.from(batch);
    old[16] = 1;
    expect(await entryErrorOf(batchEntry('orders', Buffer.from('not a batch at all')))).toBe('CORRUPT_MESSAGE');
    expect(await entryErrorOf(batchEntry('orders', batch.subarray(0, 40)))).toBe('CORRUPT_MESSAGE');
    expect(await entryErrorOf(batchEntry('orders', batch.subarray(0, -1)))).toBe('CORRUPT_MESSAGE');
    expect(await entryErrorOf(batchEntry('orders', damaged))).toBe('CORRUPT_MESSAGE');
    expect(await entryErrorOf(batchEntry('orders', Buffer.concat([batch, damaged])))).toBe('CORRUPT_MESSAGE');
    expect(await entryErrorOf(batchEntry('orders', old))).toBe('UNSUPPORTED_FOR_MESSAGE_FORMAT');
    expect(await endOf('orders')).toBe(0);
  });

  it('rejects a control batch from a client', async () => {
    const { BatchBuilder } = await import('@barnabas/protocol');
    const builder = new BatchBuilder({ maxBytes: 1000 });
    builder.tryAppend({ key: null, value: null, headers: [], timestamp: 1 });
    const control = builder.build({ producerId: 1, producerEpoch: 0, baseSequence: 0, isControl: true });
    expect(await entryErrorOf(batchEntry('orders', control))).toBe('INVALID_RECORD');
  });

  it('rejects an out-of-order sequence number or a stale producer epoch', async () => {
    const batch = batchOf(['a'], { producerId: 7, producerEpoch: 1, baseSequence: 0 });
    await broker.log.produce(produceRequest([batchEntry('orders', batch)]));
    setProducerState(batch, 0, { producerId: 7, producerEpoch: 1, baseSequence: 5 });
    expect(await entryErrorOf(batchEntry('orders', batch))).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER');
    setProducerState(batch, 0, { producerId: 7, producerEpoch: 0, baseSequence: 1 });
    expect(await entryErrorOf(batchEntry('orders', batch))).toBe('INVALID_PRODUCER_EPOCH');
  });

  it('rejects a timestamp that is too far in the future', async () => {
    const records = [v1.Record.create({ value: Buffer.from('a'), timestampMs: Date.now() + 7_200_000 })];
    const payload = { $case: 'records' as const, records: { records } };
    expect(await entryErrorOf({ topic: 'orders', partition: 0, payload })).toBe('INVALID_TIMESTAMP');
  });

  it('Produce rejects an entry for a partition that has another leader or none', async () => {
    await broker.controller.createTopic('elsewhere', [{ leader: 2 }, { leader: -1, replicas: [2], isr: [2] }]);
    const { results } = await broker.log.produce(
      produceRequest([batchEntry('elsewhere', batchOf(['a']), 0), batchEntry('elsewhere', batchOf(['a']), 1)]),
    );
    expect(results.map((result) => errorCodeOf(result.error))).toEqual([
      'NOT_LEADER_OR_FOLLOWER',
      'LEADER_NOT_AVAILABLE',
    ]);
    expect(results[0]?.error?.message).toContain('leader of elsewhere-0 is broker 2');
  });

  it('Produce returns UNKNOWN_LEADER_EPOCH for a newer leader epoch before it checks the sequence number', async () => {
    const topicId = await broker.topic('led');
    await broker.controller.changePartition(topicId, 0, { leader: 1 });
    const epochs = [0, 1, 2].map((currentLeaderEpoch) => {
      const batch = batchOf(['late'], { producerId: 7, producerEpoch: 0, baseSequence: 3 });
      return entryErrorOf({ ...batchEntry('led', batch), currentLeaderEpoch });
    });
    expect(await Promise.all(epochs)).toEqual(['UNKNOWN_PRODUCER_ID', 'UNKNOWN_PRODUCER_ID', 'UNKNOWN_LEADER_EPOCH']);
  });

  it('rejects acks=all without writing while the ISR is below min.insync.replicas', async () => {
    await broker.controller.createTopic('safe', [{ leader: 1, replicas: [1, 2], isr: [1] }]);
    await broker.controller.setConfig('safe', 'min.insync.replicas', '2');
    expect(await entryErrorOf(recordsEntry('safe', ['a']))).toBe('NOT_ENOUGH_REPLICAS');
    expect(await endOf('safe')).toBe(0);
    const leader = await broker.log.produce(produceRequest([recordsEntry('safe', ['a'])], v1.Acks.LEADER));
    expect(leader.results[0]).toMatchObject({ baseOffset: 0, error: undefined });
  });
});

it('a failed disk write takes only its partition offline, with KAFKA_STORAGE_ERROR', async () => {
  const topicId = await broker.topic('orders', 2);
  const entries = (partition: number) => produceRequest([recordsEntry('orders', ['a'], partition)]);
  await broker.log.produce(entries(0));
  await broker.log.produce(entries(1));
  broker.store(topicId, 0).failNextWrite();
  const failed = await broker.log.produce(entries(0));
  expect(errorCodeOf(failed.results[0]?.error)).toBe('KAFKA_STORAGE_ERROR');
  expect(errorCodeOf((await broker.log.produce(entries(0))).results[0]?.error)).toBe('KAFKA_STORAGE_ERROR');
  expect((await broker.log.produce(entries(1))).results[0]).toMatchObject({ baseOffset: 1, error: undefined });
});

it('keeps acknowledged records after a machine crash', async () => {
  await broker.topic('orders');
  await broker.log.produce(produceRequest([recordsEntry('orders', ['a', 'b'])]));
  broker.disks.crash();
  broker = await broker.restart();
  const { results } = await broker.log.produce(produceRequest([recordsEntry('orders', ['c'])]));
  expect(results[0]).toMatchObject({ baseOffset: 2, error: undefined });
});
