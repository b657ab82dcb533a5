import { ERRORS, v1 } from '@barnabas/protocol';
import { until } from '../../../../test/support/until.js';
import { RecordedStream, batchEntry, batchOf, produceRequest, recordsEntry } from '../test-kit/requests.js';
import { TestBroker } from '../test-kit/test-broker.js';

const KiB = 1024;
const MiB = 1024 * KiB;

let broker: TestBroker;

beforeEach(async () => {
  broker = await TestBroker.start();
});
afterEach(() => broker.stop());

type Consumed = RecordedStream<v1.ConsumeResponse, never>;

const EARLIEST: v1.StartPosition = { position: { $case: 'earliest', earliest: true } };

function consume(change: Partial<v1.ConsumeRequest> = {}): Consumed {
  const request = v1.ConsumeRequest.create({ topic: 'orders', ...change });
  return new RecordedStream(broker.log.consume(request));
}

async function produce(values: readonly string[], partition = 0): Promise<void> {
  await broker.log.produce(produceRequest([recordsEntry('orders', values, partition)]));
}

function recordsOf(consumed: Consumed): v1.ConsumedRecord[] {
  return consumed.messages.flatMap(({ records }) => records);
}

function valuesOf(consumed: Consumed, partition?: number): (string | undefined)[] {
  const records = recordsOf(consumed).filter((record) => partition === undefined || record.partition === partition);
  return records.map(({ value }) => value?.toString());
}

describe('Consume', () => {
  it('Consume streams records with key, value, headers and timestamp, and ends with stop_at_end', async () => {
    await broker.topic('orders');
    const record = v1.Record.create({
      key: Buffer.from('k'),
      value: Buffer.from('v'),
      headers: [{ key: 'trace', value: Buffer.from('1') }, { key: 'none' }],
      timestampMs: 1_700_000_000_000,
    });
    const payload = { $case: 'records' as const, records: { records: [record, v1.Record.create({})] } };
    await broker.log.produce(produceRequest([{ topic: 'orders', partition: 0, payload }]));
    const consumed = consume({ start: EARLIEST, stopAtEnd: true });
    expect(await consumed.end()).toBeUndefined();
    const [first, second] = recordsOf(consumed);
    expect(first).toMatchObject({
      topic: 'orders',
      partition: 0,
      offset: 0,
      timestampMs: 1_700_000_000_000,
      key: Buffer.from('k'),
      value: Buffer.from('v'),
      headers: [
        { key: 'trace', value: Buffer.from('1') },
        { key: 'none', value: undefined },
      ],
    });
    expect(second).toMatchObject({ offset: 1, key: undefined, value: undefined, headers: [] });
  });

  it('Consume ends at once with stop_at_end if all partitions are empty', async () => {
    await broker.topic('orders', 3);
    const consumed = consume({ start: EARLIEST, stopAtEnd: true });
    expect(await consumed.end()).toBeUndefined();
    expect(consumed.messages).toEqual([]);
  });

  it('Consume reads every partition of the topic, each in order', async () => {
    await broker.topic('orders', 2);
    await produce(['a', 'b'], 0);
    await produce(['c'], 1);
    const consumed = consume({ start: EARLIEST, stopAtEnd: true });
    const later = produce(['late'], 0);
    expect(await consumed.end()).toBeUndefined();
    await later;
    expect([valuesOf(consumed, 0).slice(0, 2), valuesOf(consumed, 1)]).toEqual([['a', 'b'], ['c']]);
  });

  it('Consume streams newly produced records, and ends after max_records', async () => {
    await broker.topic('orders');
    await produce(['before']);
    const consumed = consume({ maxRecords: 3 });
    // The test cannot tell when consuming starts, so it produces until the stream ends.
    let number = 0;
    while (consumed.closed === undefined) await produce([`${number++}`]);
    expect(await consumed.end()).toBeUndefined();
    const values = valuesOf(consumed).map(Number);
    expect(values).toHaveLength(3);
    expect(values).toEqual([values[0], (values[0] ?? 0) + 1, (values[0] ?? 0) + 2]);
  });

  it('Consume starts at an offset within a batch, or at a timestamp', async () => {
    await broker.topic('orders');
    const records = [10, 20, 30, 40].map((timestampMs) =>
      v1.Record.create({ value: Buffer.from(String(timestampMs)), timestampMs }),
    );
    const payload = { $case: 'records' as const, records: { records } };
    await broker.log.produce(produceRequest([{ topic: 'orders', partition: 0, payload }]));
    const from = async (position: v1.StartPosition['position']) => {
      const consumed = consume({ start: position === undefined ? undefined : { position }, stopAtEnd: true });
      expect(await consumed.end()).toBeUndefined();
      return valuesOf(consumed);
    };
    expect(await from({ $case: 'offset', offset: 2 })).toEqual(['30', '40']);
    expect(await from({ $case: 'timestampMs', timestampMs: 15 })).toEqual(['20', '30', '40']);
    expect(await from({ $case: 'timestampMs', timestampMs: 100 })).toEqual([]);
    expect(await from({ $case: 'latest', latest: true })).toEqual([]);
    expect(await from(undefined)).toEqual([]);
  });

  it('Consume fails for an invalid request, or a partition that this broker cannot serve', async () => {
    await broker.topic('orders');
    const elsewhere = await broker.controller.createTopic('elsewhere', [{ leader: 1 }, { leader: 2 }]);
    const failure = async (change: Partial<v1.ConsumeRequest>) => (await consume(change).end())?.errorName;
    expect(await failure({ topic: 'missing' })).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    expect(await failure({ topic: '..' })).toBe('INVALID_TOPIC_EXCEPTION');
    expect(await failure({ partitions: [1] })).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    expect(await failure({ partitions: [0, 0] })).toBe('INVALID_REQUEST');
    expect(await failure({ maxRecords: -1 })).toBe('INVALID_REQUEST');
    expect(await failure({ topic: 'elsewhere' })).toBe('NOT_LEADER_OR_FOLLOWER');
    expect(await failure({ start: { position: { $case: 'offset', offset: 5 } } })).toBe('OFFSET_OUT_OF_RANGE');
    expect(await failure({ start: { position: { $case: 'timestampMs', timestampMs: -5 } } })).toBe('INVALID_REQUEST');
    const led = consume({ topic: 'elsewhere', partitions: [0] });
    await broker.log.listOffsets(v1.ListOffsetsRequest.create({}));
    await broker.controller.changePartition(elsewhere, 0, { leader: -1 });
    expect((await led.end())?.errorName).toBe('LEADER_NOT_AVAILABLE');
  });

  it('Consume delivers the available partitions, and reports a partition that has no leader', async () => {
    const topicId = await broker.controller.createTopic('orders', [{ leader: 1 }, { leader: 1 }]);
    await produce(['a'], 0);
    await produce(['b'], 1);
    await broker.controller.changePartition(topicId, 1, { leader: -1 });
    const consumed = consume({ start: EARLIEST });
    const named = () => consumed.messages.flatMap(({ partitions }) => partitions);
    await consumed.until(() => recordsOf(consumed).length === 1 && named().length === 1);
    expect(valuesOf(consumed)).toEqual(['a']);
    expect(named()).toMatchObject([{ partition: 1, error: { code: ERRORS.LEADER_NOT_AVAILABLE.code } }]);
    await broker.controller.changePartition(topicId, 1, { leader: 1 });
    await consumed.until(() => recordsOf(consumed).length === 2);
    expect(valuesOf(consumed, 1)).toEqual(['b']);
    consumed.stream.cancel();
  });

  it('Consume fetches no faster than the client reads', async () => {
    await broker.topic('orders', 1, { 'flush.messages': '1000000' });
    const total = 16 * MiB;
    const batch = batchOf(Array.from({ length: 64 }, () => Buffer.alloc(8 * KiB)));
    const entries = Array.from({ length: 4 }, () => batchEntry('orders', batch));
    for (let bytes = 0; bytes < total; bytes += 4 * 512 * KiB) await broker.log.produce(produceRequest(entries));
    const consumed = consume({ start: EARLIEST, stopAtEnd: true });
    consumed.stream.pause();
    await until(() => broker.metrics.total('barnabas_bytes_out_total') > 0, 'something is fetched');
    for (let round = 0; round < 20; round++) await new Promise((resolve) => setImmediate(resolve));
    expect(broker.metrics.total('barnabas_bytes_out_total')).toBeLessThan(5 * MiB);
    consumed.stream.resume();
    expect(await consumed.end()).toBeUndefined();
    expect(recordsOf(consumed)).toHaveLength(total / (8 * KiB));
  });

  it('Consume ends without an error when the client cancels', async () => {
    await broker.topic('orders');
    const consumed = consume({ start: EARLIEST });
    await produce(['a']);
    await consumed.until((messages) => messages.length > 0);
    consumed.stream.cancel();
    await consumed.end();
    await produce(['b']);
  });
});
