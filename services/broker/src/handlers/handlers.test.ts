import { requestedBelow } from '@barnabas/log';
import { internal, v1 } from '@barnabas/protocol';
import { until } from '../../../../test/support/until.js';
import { errorCodeOf, produceRequest, recordsEntry } from '../test-kit/requests.js';
import { TestBroker, WITHOUT_JOURNAL } from '../test-kit/test-broker.js';

let broker: TestBroker;

beforeEach(async () => {
  broker = await TestBroker.start({ config: WITHOUT_JOURNAL });
  await broker.topic('orders');
});
afterEach(() => broker.stop());

async function produce(timestamps: readonly number[]): Promise<void> {
  for (const timestampMs of timestamps) {
    const records = [v1.Record.create({ value: Buffer.from('x'), timestampMs })];
    const payload = { $case: 'records' as const, records: { records } };
    const { results } = await broker.log.produce(produceRequest([{ topic: 'orders', partition: 0, payload }]));
    expect(results[0]?.error).toBeUndefined();
  }
}

async function find(spec: v1.ListOffsetsEntry['spec'], change: Partial<v1.ListOffsetsEntry> = {}) {
  const entries = [{ topic: 'orders', partition: 0, spec, ...change }];
  const { results } = await broker.log.listOffsets(v1.ListOffsetsRequest.create({ entries }));
  expect(results).toHaveLength(1);
  const [result] = results;
  if (result === undefined) throw new Error('Expected one result');
  return result;
}

describe('ListOffsets', () => {
  it('ListOffsets finds the earliest, latest and max-timestamp offsets, and offsets by timestamp', async () => {
    await produce([100, 300, 200]);
    expect(await find({ $case: 'earliest', earliest: true })).toMatchObject({ offset: 0, timestampMs: -1 });
    expect(await find({ $case: 'latest', latest: true })).toMatchObject({ offset: 3, timestampMs: -1, leaderEpoch: 0 });
    expect(await find({ $case: 'timestampMs', timestampMs: 150 })).toMatchObject({ offset: 1, timestampMs: 300 });
    expect(await find({ $case: 'timestampMs', timestampMs: 301 })).toMatchObject({ offset: -1, timestampMs: -1 });
    expect(await find({ $case: 'maxTimestamp', maxTimestamp: true })).toMatchObject({ offset: 1, timestampMs: 300 });
  });

  it('ListOffsets returns INCONSISTENT_TOPIC_ID if the topic id does not match the name', async () => {
    await produce([100]);
    const latest = { $case: 'latest' as const, latest: true };
    const topicId = broker.logs?.logs()[0]?.topicId ?? '';
    expect(await find(latest, { topicId })).toMatchObject({ offset: 1, error: undefined });
    const { offset, error } = await find(latest, { topicId: 'another' });
    expect([offset, error?.code]).toEqual([-1, v1.ErrorCode.INCONSISTENT_TOPIC_ID]);
  });

  it('ListOffsets ignores uncommitted records', async () => {
    await produce([100]);
    const topicId = broker.logs?.logs()[0]?.topicId ?? '';
    const release = broker.store(topicId).stallWrites();
    const response = produce([500]);
    await until(() => broker.logs?.logs()[0]?.logEndOffset === 2, 'the second is appended');
    expect(await find({ $case: 'latest', latest: true })).toMatchObject({ offset: 1 });
    expect(await find({ $case: 'timestampMs', timestampMs: 400 })).toMatchObject({ offset: -1 });
    release();
    await response;
    expect(await find({ $case: 'timestampMs', timestampMs: 400 })).toMatchObject({ offset: 1 });
  });

  it('ListOffsets returns the offset and timestamp of the first record at or after a given offset', async () => {
    const findAtOffset = (atOffset: number) => find({ $case: 'atOffset', atOffset });
    expect(await findAtOffset(0)).toMatchObject({ offset: -1, timestampMs: -1, leaderEpoch: -1 });
    await produce([100, 300, 200]);
    expect(await findAtOffset(0)).toMatchObject({ offset: 0, timestampMs: 100, leaderEpoch: 0, error: undefined });
    expect(await findAtOffset(2)).toMatchObject({ offset: 2, timestampMs: 200 });
    expect(await findAtOffset(3)).toMatchObject({ offset: -1, timestampMs: -1 });
    expect(errorCodeOf((await findAtOffset(-1)).error)).toBe('INVALID_REQUEST');
    await broker.log.deleteRecords({ entries: [{ topic: 'orders', partition: 0, beforeOffset: 1 }] });
    expect(await findAtOffset(0)).toMatchObject({ offset: 1, timestampMs: 300 });
  });

  it('ListOffsets returns the new log start while a deletion is still in progress', async () => {
    await produce([100, 300, 200]);
    // The replica is notified only after this call.
    const log = broker.logs?.logs()[0];
    await log?.deleteRecordsBefore(2, requestedBelow(log, 'DeleteRecords', 2));
    expect(await find({ $case: 'earliest', earliest: true })).toMatchObject({ offset: 2 });
  });

  it('ListOffsets finds no record at an uncommitted offset', async () => {
    await produce([100]);
    const release = broker.store(broker.logs?.logs()[0]?.topicId ?? '').stallWrites();
    const response = produce([500]);
    await until(() => broker.logs?.logs()[0]?.logEndOffset === 2, 'the second is appended');
    const before = await find({ $case: 'atOffset', atOffset: 1 });
    release();
    await response;
    expect(before).toMatchObject({ offset: -1 });
    expect(await find({ $case: 'atOffset', atOffset: 1 })).toMatchObject({ offset: 1, timestampMs: 500 });
  });

  it('ListOffsets returns the log start offset as the end of a leader epoch without records', async () => {
    const endOf = (endOfEpoch: number) => find({ $case: 'endOfEpoch', endOfEpoch });
    expect(await endOf(0)).toMatchObject({ offset: 0, leaderEpoch: 0 });
    expect(await endOf(-1)).toMatchObject({ offset: -1, leaderEpoch: -1 });
    await produce([100, 300]);
    expect(await endOf(0)).toMatchObject({ offset: 2, leaderEpoch: 0 });
  });

  it('ListOffsets rejects a leader epoch newer than the broker’s, and accepts the current epoch or none', async () => {
    const latest = { $case: 'latest' as const, latest: true };
    const { error } = await find(latest, { currentLeaderEpoch: 1 });
    expect(errorCodeOf(error)).toBe('UNKNOWN_LEADER_EPOCH');
    for (const currentLeaderEpoch of [0, -1]) {
      expect(await find(latest, { currentLeaderEpoch })).toMatchObject({ offset: 0, error: undefined });
    }
  });

  it('ListOffsets returns a separate error for each invalid entry', async () => {
    const latest = { $case: 'latest' as const, latest: true };
    expect(errorCodeOf((await find(latest, { topic: 'missing' })).error)).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    expect(errorCodeOf((await find(latest, { partition: 9 })).error)).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    expect(errorCodeOf((await find(undefined)).error)).toBe('INVALID_REQUEST');
    expect(errorCodeOf((await find({ $case: 'timestampMs', timestampMs: -1 })).error)).toBe('INVALID_REQUEST');
    expect((await find(latest)).error).toBeUndefined();
  });
});

describe('DeleteRecords', () => {
  const deleteBefore = async (beforeOffset: number, topic = 'orders') => {
    const { results } = await broker.log.deleteRecords({ entries: [{ topic, partition: 0, beforeOffset }] });
    return [results[0]?.logStartOffset, errorCodeOf(results[0]?.error)];
  };

  it('DeleteRecords advances the log start offset, at most to the high watermark', async () => {
    await produce([1, 2, 3]);
    expect(await deleteBefore(2)).toEqual([2, undefined]);
    expect(await deleteBefore(1)).toEqual([2, undefined]);
    expect((await find({ $case: 'earliest', earliest: true })).offset).toBe(2);
    expect(await deleteBefore(4)).toEqual([-1, 'OFFSET_OUT_OF_RANGE']);
    expect(await deleteBefore(-2)).toEqual([-1, 'OFFSET_OUT_OF_RANGE']);
    expect(await deleteBefore(0, 'missing')).toEqual([-1, 'UNKNOWN_TOPIC_OR_PARTITION']);
    expect(await deleteBefore(-1)).toEqual([3, undefined]);
    const { results } = await broker.log.produce(produceRequest([recordsEntry('orders', ['a'])]));
    expect(results[0]).toMatchObject({ baseOffset: 3, logStartOffset: 3 });
  });

  it('DeleteRecords reports how many deleted records were still waiting for delayed delivery', async () => {
    const headers = [{ key: 'barnabas.delay.ms', value: Buffer.from('60000') }];
    const records = [v1.Record.create({ headers }), v1.Record.create()];
    const payload = { $case: 'records' as const, records: { records } };
    await broker.log.produce(produceRequest([{ topic: 'orders', partition: 0, payload }]));
    const { results } = await broker.log.deleteRecords({
      entries: [{ topic: 'orders', partition: 0, beforeOffset: 2 }],
    });
    expect(results).toMatchObject([{ logStartOffset: 2, waitingRecords: 1 }]);
  });
});

describe('InitProducerId', () => {
  it('InitProducerId allocates producer ids from a block, and requests another block when it is used up', async () => {
    const firstIds: number[] = [];
    broker.controller.intercept(internal.ControllerServiceDefinition, (next) => ({
      allocateProducerIds: async (...call) => {
        const block = await next.allocateProducerIds(...call);
        firstIds.push(block.firstProducerId);
        return { ...block, count: 2 };
      },
    }));
    const responses = await Promise.all(Array.from({ length: 5 }, () => broker.log.initProducerId({})));
    const allocated = firstIds.flatMap((first) => [first, first + 1]).slice(0, 5);
    expect(new Set(responses.map(({ producerId }) => producerId))).toEqual(new Set(allocated));
    expect(responses.every(({ producerEpoch }) => producerEpoch === 0)).toBe(true);
    expect(firstIds).toHaveLength(3);
  });
});

describe('DescribeConfigs', () => {
  const describe = async (type: v1.ConfigResourceType, name: string, key: string) => {
    const { results } = await broker.admin.describeConfigs({ resources: [{ type, name }], keys: [key] });
    const [entry] = results[0]?.entries ?? [];
    return entry === undefined ? errorCodeOf(results[0]?.error) : [entry.value, v1.ConfigSource[entry.source]];
  };

  it('DescribeConfigs reports the source of each configuration value', async () => {
    await broker.stop();
    broker = await TestBroker.start({ config: { 'log.retention.hours': 2, 'message.max.bytes': 5000 } });
    await broker.topic('orders', 1, { 'retention.bytes': '77' });
    const { TOPIC, BROKER } = v1.ConfigResourceType;
    expect(await describe(TOPIC, 'orders', 'retention.bytes')).toEqual(['77', 'DYNAMIC_TOPIC_CONFIG']);
    expect(await describe(TOPIC, 'orders', 'max.message.bytes')).toEqual(['5000', 'STATIC_BROKER_CONFIG']);
    expect(await describe(TOPIC, 'orders', 'retention.ms')).toEqual(['7200000', 'STATIC_BROKER_CONFIG']);
    expect(await describe(TOPIC, 'orders', 'flush.messages')).toEqual(['1', 'DEFAULT_CONFIG']);
    expect(await describe(BROKER, '1', 'log.retention.ms')).toEqual(['7200000', 'STATIC_BROKER_CONFIG']);
    expect(await describe(BROKER, '1', 'broker.heartbeat.interval.ms')).toEqual(['20', 'STATIC_BROKER_CONFIG']);
    expect(await describe(BROKER, '9', 'log.retention.ms')).toBe('BROKER_ID_NOT_REGISTERED');
    expect(await describe(TOPIC, 'missing', 'retention.ms')).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  });

  it('applies a dynamic topic or broker configuration change at once', async () => {
    const large = produceRequest([recordsEntry('orders', ['x'.repeat(500)])]);
    expect((await broker.log.produce(large)).results[0]?.error).toBeUndefined();
    await broker.controller.setConfig('orders', 'max.message.bytes', '400');
    expect(errorCodeOf((await broker.log.produce(large)).results[0]?.error)).toBe('MESSAGE_TOO_LARGE');
    await broker.controller.setBrokerConfig('1', 'message.max.bytes', '50');
    await broker.topic('other');
    const small = produceRequest([recordsEntry('other', ['x'])]);
    expect(errorCodeOf((await broker.log.produce(small)).results[0]?.error)).toBe('MESSAGE_TOO_LARGE');
    await broker.controller.setBrokerConfig('1', 'message.max.bytes', '5000');
    expect((await broker.log.produce(small)).results[0]?.error).toBeUndefined();
  });
});
