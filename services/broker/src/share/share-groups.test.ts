/** Share groups through the RPCs of one broker: delivery, redelivery and dead letters. */
import { QUEUE_VERSION, STORAGE_VERSION } from '@barnabas/metadata';
import { until } from '../../../../test/support/until.js';
import { MemoryBudget, ReadAheadMemory, silentLogger, VirtualTime } from '@barnabas/common';
import type { Logger } from '@barnabas/common';
import { BatchBuilder, SHARE_GROUP_STATE_TOPIC, v1 } from '@barnabas/protocol';
import { RecordedStream, errorCodeOf, produceRequest } from '../test-kit/requests.js';
import { BROKER_ADDRESS, TestBroker } from '../test-kit/test-broker.js';
import { ShareGroup } from './core/share-group.js';
import { RecordLookup } from './record-lookup.js';

const { ACCEPT, RELEASE, REJECT, RENEW } = v1.AcknowledgeType;
const config = { 'share.coordinator.state.topic.num.partitions': 1 };

let broker: TestBroker;
let ordersId: string;

beforeEach(async () => {
  broker = await TestBroker.start({ config });
  ordersId = await broker.topic('orders', 2);
  await broker.topic('dead', 1);
});
afterEach(() => broker.stop());

interface Sent {
  readonly key?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly partition?: number;
  readonly timestampMs?: number;
}

async function send(value: string, { key, headers = {}, partition = 0, timestampMs }: Sent = {}): Promise<void> {
  const record = v1.Record.create({
    value: Buffer.from(value),
    ...(timestampMs === undefined ? {} : { timestampMs }),
    ...(key === undefined ? {} : { key: Buffer.from(key) }),
    headers: Object.entries(headers).map(([name, text]) => ({ key: name, value: Buffer.from(text) })),
  });
  const payload = { $case: 'records' as const, records: { records: [record] } };
  const { results } = await broker.log.produce(produceRequest([{ topic: 'orders', partition, payload }]));
  expect(results[0]?.error).toBeUndefined();
}

/** A consumer that uses the RPCs directly, as a client in any language would. */
class WireConsumer {
  readonly recorded: RecordedStream<v1.ShareConsumeResponse, v1.ShareConsumeRequest>;
  #correlationId = 0;

  constructor(settings: Partial<v1.ShareGroupSettings> = {}, change: Partial<v1.ShareStart> = {}) {
    const shares = broker.connector.channel(BROKER_ADDRESS).client(v1.ShareServiceDefinition);
    this.recorded = new RecordedStream(shares.shareConsume());
    const start = v1.ShareStart.create({
      groupId: 'workers',
      topics: ['orders'],
      settings: v1.ShareGroupSettings.create({ retryBackoffMs: 0, ...settings }),
      ...change,
    });
    this.recorded.stream.write({ request: { $case: 'start', start } });
  }

  get records(): v1.SharedRecord[] {
    return this.recorded.messages.flatMap(({ response }) =>
      response?.$case === 'records' ? response.records.records : [],
    );
  }

  /** Waits for `count` records, and returns all records so far as value/deliveryCount. */
  async got(count: number): Promise<string[]> {
    await this.recorded.until(() => this.records.length >= count);
    return this.records.map(({ record, deliveryCount }) => `${String(record?.value)}/${deliveryCount}`);
  }

  /** Acknowledges a record, and returns the offsets that the broker rejected. */
  async acknowledge(
    index: number,
    type: v1.AcknowledgeType,
    reason = '',
    shared = this.records[index],
  ): Promise<number[]> {
    const { partition = 0, offset = 0 } = shared?.record ?? {};
    const correlationId = ++this.#correlationId;
    const acknowledge = { correlationId, topic: 'orders', partition, offsets: [offset], type, reason };
    this.recorded.stream.write({ request: { $case: 'acknowledge', acknowledge } });
    const find = () =>
      this.recorded.messages.flatMap(({ response }) =>
        response?.$case === 'acknowledged' && response.acknowledged.correlationId === correlationId
          ? [response.acknowledged.refusedOffsets]
          : [],
      )[0];
    await this.recorded.until(() => find() !== undefined);
    return find() ?? [];
  }

  async close(): Promise<void> {
    this.recorded.stream.end();
    expect(await this.recorded.end()).toBeUndefined();
  }
}

async function describeShareGroup(): Promise<v1.DescribedShareGroup> {
  const shares = broker.connector.channel(BROKER_ADDRESS).client(v1.ShareServiceDefinition);
  const { groups } = await shares.describeShareGroups({ groupIds: ['workers'] });
  return groups[0] as v1.DescribedShareGroup;
}

async function dead(): Promise<v1.ConsumedRecord[]> {
  const start: v1.StartPosition = { position: { $case: 'earliest', earliest: true } };
  const request = v1.ConsumeRequest.create({ topic: 'dead', partitions: [0], start, maxRecords: 1 });
  const consumed = new RecordedStream<v1.ConsumeResponse, never>(broker.log.consume(request));
  await consumed.end();
  return consumed.messages.flatMap(({ records }) => records);
}

test('consumers share a topic’s records, and accepted records stay accepted after a broker restart', async () => {
  for (const value of ['a', 'b', 'c', 'd']) await send(value);
  const firstConsumer = new WireConsumer({}, { maxRecords: 2 });
  expect(await firstConsumer.got(2)).toEqual(['a/1', 'b/1']);
  const other = new WireConsumer({}, { maxRecords: 2 });
  expect(await other.got(2)).toEqual(['c/1', 'd/1']);
  expect([await firstConsumer.acknowledge(1, ACCEPT), await other.acknowledge(0, ACCEPT)]).toEqual([[], []]);
  expect(await firstConsumer.acknowledge(1, ACCEPT)).toEqual([1]);
  broker = await broker.restart({ config });
  const next = new WireConsumer();
  expect(await next.got(2)).toEqual(['a/1', 'd/1']);
});

test('a share group redelivers a released record, and dead-letters it with the reason at the delivery limit', async () => {
  const consumer = new WireConsumer({ deliveryCountLimit: 2, deadLetterTopic: 'dead' });
  await send('broken', { key: 'k', headers: { trace: '1' } });
  await consumer.got(1);
  expect(await consumer.acknowledge(0, RELEASE, 'card declined')).toEqual([]);
  expect(await consumer.got(2)).toEqual(['broken/1', 'broken/2']);
  expect(await consumer.acknowledge(1, RELEASE, 'card declined')).toEqual([]);
  const [letter] = await dead();
  const headers = Object.fromEntries((letter?.headers ?? []).map(({ key, value }) => [key, String(value)]));
  expect([String(letter?.key), String(letter?.value)]).toEqual(['k', 'broken']);
  expect(headers).toEqual({
    trace: '1',
    '__dlq.errors.topic': 'orders',
    '__dlq.errors.partition': '0',
    '__dlq.errors.offset': '0',
    '__dlq.errors.group': 'workers',
    '__dlq.errors.delivery.count': '2',
    '__dlq.errors.message': 'delivered 2 times, and at last: card declined',
  });
});

test('a share group logs and counts a record that is dropped at the delivery limit', async () => {
  const warn = jest.fn();
  await broker.stop();
  const logger: Logger = { ...silentLogger, warn, child: () => logger };
  broker = await TestBroker.start({ config, logger });
  await broker.topic('orders', 1);
  const consumer = new WireConsumer({ deliveryCountLimit: 1 });
  await send('broken');
  await consumer.got(1);
  await consumer.acknowledge(0, RELEASE, 'card declined');
  expect(broker.metrics.total('barnabas_share_records_dropped_total')).toBe(1);
  expect(warn).toHaveBeenCalledWith(
    'Share group dropped records: they reached the delivery count limit',
    expect.objectContaining({ groupId: 'workers', topic: 'orders', offsets: '0', reason: 'card declined' }),
  );
});

test('a share group holds back a record until the previous one with its key is accepted, without blocking other keys', async () => {
  const consumer = new WireConsumer({ retryBackoffMs: 1 });
  for (const [key, value] of [
    ['a', 'a1'],
    ['a', 'a2'],
    ['b', 'b1'],
  ] as const)
    await send(value, { key });
  expect(await consumer.got(2)).toEqual(['a1/1', 'b1/1']);
  await consumer.acknowledge(0, RELEASE);
  expect(await consumer.got(3)).toEqual(['a1/1', 'b1/1', 'a1/2']);
  await consumer.acknowledge(2, ACCEPT);
  expect((await consumer.got(4))[3]).toBe('a2/1');
});

test('a share group delivers a delayed record when it is due, and never delivers an expired one', async () => {
  const consumer = new WireConsumer();
  const now = Date.now();
  await send('later', { headers: { 'barnabas.deliver.at.ms': String(now + 300) } });
  await send('too late', { headers: { 'barnabas.expires.at.ms': String(now - 1) } });
  await send('now');
  expect([...(await consumer.got(2))].sort()).toEqual(['later/1', 'now/1']);
  expect(Date.now()).toBeGreaterThanOrEqual(now + 300);
  await consumer.acknowledge(0, ACCEPT);
  await consumer.acknowledge(1, ACCEPT);
  expect((await describeShareGroup()).partitions.find(({ partition }) => partition === 0)).toMatchObject({
    startOffset: 3,
    depth: 0,
  });
});

test('BY_DURATION starts at the first recent record, or at the log end if there is none', async () => {
  await send('of yesterday', { timestampMs: Date.now() - 86_400_000 });
  await send('of this hour');
  await send('old too', { partition: 1, timestampMs: Date.now() - 86_400_000 });
  const hour = { autoOffsetReset: v1.ShareOffsetReset.BY_DURATION, autoOffsetResetDurationMs: 3_600_000 };
  const consumer = new WireConsumer(hour);
  expect(await consumer.got(1)).toEqual(['of this hour/1']);
  const { partitions, settings } = await describeShareGroup();
  expect(partitions.map(({ startOffset }) => startOffset)).toEqual([1, 1]);
  expect(settings).toMatchObject(hour);
});

test('a share group dead-letters an expired record without delivering it, and unblocks its key', async () => {
  await send('too late', { key: 'k', headers: { 'barnabas.expires.at.ms': '1' } });
  await send('in time', { key: 'k' });
  const consumer = new WireConsumer({ deadLetterTopic: 'dead' });
  expect(await consumer.got(1)).toEqual(['in time/1']);
  const [letter] = await dead();
  const deliveries = letter?.headers.find(({ key }) => key === '__dlq.errors.delivery.count')?.value;
  expect([String(letter?.value), String(deliveries)]).toEqual(['too late', '0']);
});

test('a dead letter that is requeued is delivered only to the share group that dead-lettered it', async () => {
  await send('for others', { headers: { 'barnabas.group.id': 'others' } });
  await send('for workers', { headers: { 'barnabas.group.id': 'workers' } });
  const consumer = new WireConsumer();
  expect(await consumer.got(1)).toEqual(['for workers/1']);
  await consumer.acknowledge(0, ACCEPT);
  expect((await describeShareGroup()).partitions[0]).toMatchObject({ startOffset: 2, depth: 0 });
});

test('a share group redelivers a record when its lock expires or its consumer leaves', async () => {
  const slow = new WireConsumer({ recordLockDurationMs: 200 }, { maxRecords: 1 });
  await send('a');
  await slow.got(1);
  expect(await slow.acknowledge(0, RENEW)).toEqual([]);
  const other = new WireConsumer({ recordLockDurationMs: 200 });
  const [got] = await Promise.race([slow.got(2), other.got(1)].map(async (item) => (await item).slice(-1)));
  expect(got).toBe('a/2');
  await slow.close();
  await other.got(1);
  await other.close();
  const group = await describeShareGroup();
  expect([group.members, group.partitions.map(({ depth }) => depth)]).toEqual([[], [1, 0]]);
});

test('a consumer that replaces its broken stream gets its records back without waiting for their locks', async () => {
  const broken = new WireConsumer({ recordLockDurationMs: 600_000 });
  await send('a');
  await broken.got(1);
  const [replacesMemberId = ''] = (await describeShareGroup()).members.map(({ memberId }) => memberId);
  const secondConsumer = new WireConsumer({ recordLockDurationMs: 600_000 }, { replacesMemberId });
  expect(await secondConsumer.got(1)).toEqual(['a/2']);
  expect((await broken.recorded.end())?.errorName).toBe('FENCED_MEMBER_EPOCH');
  await secondConsumer.close();
});

test('a draining consumer gets no more records, and still acknowledges those that it holds', async () => {
  const draining = new WireConsumer();
  await send('a');
  await draining.got(1);
  draining.recorded.stream.write({ request: { $case: 'drain', drain: {} } });
  expect(await draining.acknowledge(0, RENEW)).toEqual([]);
  await send('b');
  const next = new WireConsumer();
  expect(await next.got(1)).toEqual(['b/1']);
  expect(await draining.acknowledge(0, ACCEPT)).toEqual([]);
  expect(draining.records).toHaveLength(1);
  await draining.close();
  await next.close();
});

/** Sets min.insync.replicas of the share state topic, which has one of its two replicas in sync. */
async function setStateMinIsr(replicas: number): Promise<void> {
  await broker.controller.setConfig(SHARE_GROUP_STATE_TOPIC, 'min.insync.replicas', String(replicas));
}

const stateTopic = (): Promise<string> =>
  broker.controller.createTopic(SHARE_GROUP_STATE_TOPIC, [{ leader: 1, replicas: [1, 2], isr: [1] }]);

test('while the state topic lacks replicas, consumers keep their records and acknowledgements wait', async () => {
  await stateTopic();
  await send('a', { key: 'k' });
  await send('b', { key: 'k' });
  const firstConsumer = new WireConsumer();
  await firstConsumer.got(1);
  await setStateMinIsr(2);
  const other = new WireConsumer();
  await other.recorded.until(() => other.recorded.messages.length > 0);
  const accepted = firstConsumer.acknowledge(0, ACCEPT);
  expect((await describeShareGroup()).partitions[0]).toMatchObject({ startOffset: 0, inFlight: 1 });
  await setStateMinIsr(1);
  expect(await accepted).toEqual([]);
  const [next] = await Promise.race([firstConsumer.got(2), other.got(1)].map(async (got) => (await got).slice(-1)));
  expect(next).toBe('b/1');
});

test('a share group keeps the locks of a consumer that disconnects while the share state topic lacks replicas', async () => {
  await stateTopic();
  for (const value of ['done', 'open']) await send(value);
  const disconnected = new WireConsumer();
  await disconnected.got(2);
  // The consumer has started processing both records.
  await disconnected.acknowledge(1, RENEW);
  await setStateMinIsr(2);
  disconnected.recorded.stream.cancel();
  await until(async () => (await describeShareGroup()).members.length === 0);
  expect((await describeShareGroup()).partitions[0]).toMatchObject({ inFlight: 2 });
  const next = new WireConsumer();
  await next.recorded.until(() => next.recorded.messages.length > 0);
  const accepted = next.acknowledge(0, ACCEPT, '', disconnected.records[0]);
  await setStateMinIsr(1);
  expect(await accepted).toEqual([]);
  expect((await describeShareGroup()).partitions[0]).toMatchObject({ startOffset: 1, inFlight: 1 });
  expect(next.records).toEqual([]);
});

test('a share group dead-letters a rejected record, can be reset and deleted, and rejects invalid requests', async () => {
  const consumer = new WireConsumer({ deadLetterTopic: 'dead' });
  await send('a');
  await consumer.got(1);
  expect(await consumer.acknowledge(0, REJECT)).toEqual([]);
  expect(await dead()).toHaveLength(1);
  const shares = broker.connector.channel(BROKER_ADDRESS).client(v1.ShareServiceDefinition);
  const rejected = await shares.deleteShareGroups({ groupIds: ['workers', 'none'] });
  expect(rejected.groups.map(({ error }) => errorCodeOf(error))).toEqual(['NON_EMPTY_GROUP', 'GROUP_ID_NOT_FOUND']);
  await consumer.close();
  const offsets = [{ topic: 'orders', partition: 0, startOffset: 0 }];
  expect(await shares.alterShareGroupOffsets({ groupId: 'workers', offsets })).toEqual({ error: undefined });
  const secondConsumer = new WireConsumer();
  expect(await secondConsumer.got(1)).toEqual(['a/1']);
  await secondConsumer.close();
  expect((await shares.listShareGroups({})).groups).toEqual([{ groupId: 'workers', consumers: 0 }]);
  expect((await shares.deleteShareGroups({ groupIds: ['workers'] })).groups[0]?.error).toBeUndefined();
  for (const change of [{ groupId: '' }, { topics: [] }, { topics: ['none'] }, { maxRecords: -1 }]) {
    const bad = new WireConsumer({}, change);
    expect((await bad.recorded.end())?.errorName).toMatch(/INVALID|UNKNOWN_TOPIC/);
  }
  expect(SHARE_GROUP_STATE_TOPIC).toBe('__share_group_state');
});

test('a share group skips deleted records, and closes consumer streams when the topic is deleted', async () => {
  for (const value of ['a', 'b', 'c', 'd']) await send(value);
  const first = new WireConsumer();
  await first.got(4);
  await first.acknowledge(1, ACCEPT);
  await first.close();
  const entries = [{ topic: 'orders', partition: 0, beforeOffset: 3 }];
  expect((await broker.log.deleteRecords({ entries })).results[0]?.error).toBeUndefined();
  const next = new WireConsumer();
  expect(await next.got(1)).toEqual(['d/1']);
  await next.acknowledge(0, ACCEPT);
  expect((await describeShareGroup()).partitions[0]).toMatchObject({ partition: 0, startOffset: 4, depth: 0 });
  await broker.controller.deleteTopic(ordersId);
  expect((await next.recorded.end())?.errorName).toBe('UNKNOWN_TOPIC_ID');
  expect((await describeShareGroup()).partitions).toEqual([]);
});

test('a share group appends a released record again if retention could delete it before its redelivery', async () => {
  await broker.stop();
  broker = await TestBroker.start({ config: { ...config, 'log.retention.ms': 1_000 } });
  await broker.topic('orders', 2);
  const consumer = new WireConsumer({ retryBackoffMs: 1 });
  await send('busy', { key: 'k', partition: 1, headers: { trace: '1' } });
  await consumer.got(1);
  await consumer.acknowledge(0, RELEASE);
  expect(await consumer.got(2)).toEqual(['busy/1', 'busy/2']);
  expect(consumer.records.map(({ record }) => [record?.partition, record?.offset])).toEqual([
    [1, 0],
    [1, 1],
  ]);
  await consumer.acknowledge(1, ACCEPT);
  expect((await describeShareGroup()).partitions[1]).toMatchObject({ startOffset: 2, depth: 0 });
});

test('a redriven record and its delivery count survive a restart, and need queue.version 1', async () => {
  const shares = () => broker.connector.channel(BROKER_ADDRESS).client(v1.ShareServiceDefinition);
  const redrive = v1.RedriveDeadLettersRequest.create({ groupId: 'workers', selection: { all: true } });
  const consumer = new WireConsumer({ deadLetterTopic: 'dead' });
  await send('a');
  await consumer.got(1);
  await consumer.acknowledge(0, REJECT);
  await dead();
  await broker.controller.setFeatureLevel(QUEUE_VERSION, 0);
  const none = v1.DiscardDeadLettersRequest.create({ groupId: 'workers' });
  await until(async () => (await shares().discardDeadLetters(none)).error?.code === v1.ErrorCode.UNSUPPORTED_VERSION);
  expect((await shares().redriveDeadLetters(redrive)).error?.message).toMatch(/features upgrade.*queue.version=1/);
  await broker.controller.setFeatureLevel(QUEUE_VERSION, 1);
  await until(async () => (await shares().redriveDeadLetters(redrive)).redriven === 1);
  expect(await consumer.got(2)).toEqual(['a/1', 'a/1']);
  await consumer.acknowledge(1, RELEASE);
  broker = await broker.restart({ config });
  expect(await new WireConsumer().got(1)).toEqual(['a/2']);
});

test('the list reports totals on request, with the age of records that have no consumer', async () => {
  const shares = broker.connector.channel(BROKER_ADDRESS).client(v1.ShareServiceDefinition);
  const totals = async (request: v1.ListShareGroupsRequest) =>
    (await shares.listShareGroups(request)).groups[0]?.totals;
  const consumer = new WireConsumer({ deadLetterTopic: 'dead' });
  for (const value of ['a', 'b', 'c']) await send(value);
  await consumer.got(3);
  for (const index of [0, 1, 2]) await consumer.acknowledge(index, REJECT);
  await until(async () => (await totals({ withTotals: true }))?.depth === 0);
  await consumer.close();
  await send('d', { partition: 1, timestampMs: 1_000 });
  const selection = v1.DeadLetterSelection.create({ positions: [{ partition: 0, offset: 1 }] });
  await shares.discardDeadLetters({ groupId: 'workers', selection });
  await shares.pauseShareGroup({ groupId: 'workers', paused: true });
  const expected = { depth: 1, inFlight: 0, oldestAgeMs: -1, deadLetterTopic: 'dead', deadLetters: 2, paused: true };
  expect([await totals({}), await totals({ withTotals: true })]).toEqual([undefined, expected]);
  expect(await totals({ withTotals: true, totalsGroupId: 'other' })).toBeUndefined();

  // A client of 0.3.0 has redriven the first letter.
  const offsets = [{ topic: 'dead', partition: 0, startOffset: 1 }];
  await shares.alterShareGroupOffsets({ groupId: 'workers.redrive', offsets });
  const detailed = await totals({ withTotals: true, totalsGroupId: 'workers' });
  expect(detailed?.deadLetters).toBe(1);
  expect(detailed?.oldestAgeMs).toBeGreaterThan(60_000);
});

describe('large records', () => {
  // The journal and value files would copy each record several times more.
  beforeEach(() => broker.controller.setFeatureLevel(STORAGE_VERSION, 0));
  const COUNT = 40;
  const VALUE = 'x'.repeat(500_000);
  const readBytes = (): number => broker.metrics.total('barnabas_log_read_bytes_total');

  test('a returning consumer gets a new record without a reread of those finished after a delayed one', async () => {
    await send('tomorrow', { headers: { 'barnabas.delay.ms': '86400000' } });
    for (let index = 0; index < COUNT; index++) await send(VALUE);
    const first = new WireConsumer({}, { maxRecords: COUNT });
    await first.got(COUNT);
    for (let index = 0; index < COUNT; index++) await first.acknowledge(index, ACCEPT);
    await first.close();
    const before = readBytes();
    await send('new');
    expect(await new WireConsumer().got(1)).toEqual(['new/1']);
    expect(readBytes() - before).toBeLessThan(before / 4);
  });

  test('returned records and dead letters are reread a few megabytes at a time', async () => {
    const offsets = [...Array(70).keys()];
    for (const _ of offsets) await send('x'.repeat(1_000_000));
    const settings = { deadLetterTopic: 'dead' };
    const first = new WireConsumer(settings);
    await first.recorded.until(() => first.records.length === offsets.length);
    const second = new WireConsumer(settings);
    await second.recorded.until(() => second.recorded.messages.length > 0);
    const find = jest.spyOn(RecordLookup.prototype, 'find');
    const largestRead = (): number => Math.max(...find.mock.calls.map(([, wanted]) => wanted.length));
    await first.close();
    await second.recorded.until(() => second.records.length === offsets.length);
    expect(largestRead()).toBe(5);
    const acknowledge = { correlationId: 1, topic: 'orders', partition: 0, offsets, type: REJECT, reason: '' };
    second.recorded.stream.write({ request: { $case: 'acknowledge', acknowledge } });
    while ((await describeShareGroup()).partitions[0]?.startOffset !== offsets.length) await new Promise(setImmediate);
    expect(largestRead()).toBe(17);
    find.mockRestore();
  });

  test('partitions with highly compressed batches do not all keep them decompressed', async () => {
    const memory = new MemoryBudget(32 * 2 ** 20, new VirtualTime());
    await broker.stop();
    broker = await TestBroker.start({ config, memory });
    await broker.topic('orders', 8);
    const builder = new BatchBuilder({ compression: 'gzip', maxBytes: 2e7, maxBatchBytes: 2e7 });
    for (let index = 0; index < 5; index++)
      builder.tryAppend({ key: null, value: Buffer.alloc(2e6), timestamp: Date.now(), headers: [] });
    const payload = { $case: 'batch' as const, batch: builder.build() };
    for (let partition = 0; partition < 8; partition++)
      await broker.log.produce(produceRequest([{ topic: 'orders', partition, payload }]));
    const add = jest.spyOn(ReadAheadMemory.prototype, 'add');
    const consumer = new WireConsumer();
    await consumer.recorded.until(() => consumer.records.length === 40);
    let bytes = 0;
    expect(Math.max(...add.mock.calls.map(([added]) => (bytes += added)))).toBeLessThan(memory.limitBytes);
    add.mockRestore();
  });

  test('read-ahead shrinks under memory pressure, and every record is still delivered once', async () => {
    const memory = new MemoryBudget(64 * 2 ** 20, new VirtualTime());
    await broker.stop();
    broker = await TestBroker.start({ config, memory });
    await broker.topic('orders', 1);
    for (let index = 0; index < COUNT; index++) await send(VALUE);
    const consumer = new WireConsumer({}, { maxRecords: 1 });
    while (memory.bytesOf('read-ahead') < 9_000_000) await new Promise(setImmediate);
    memory.holder('storage').charge(memory.limitBytes);
    await new Promise(setImmediate);
    expect(memory.bytesOf('read-ahead')).toBeLessThanOrEqual(2 ** 20);
    for (let index = 0; index < COUNT; index++) {
      await consumer.recorded.until(() => consumer.records.length > index);
      await consumer.acknowledge(index, ACCEPT);
    }
    expect(consumer.records.map(({ record }) => record?.offset)).toEqual([...Array.from({ length: COUNT }).keys()]);
    expect(memory.bytesOf('read-ahead')).toBe(0);
  });

  test('records that wait for their key fill the cache without blocking other keys, and are all delivered', async () => {
    for (let index = 0; index < COUNT; index++) await send(VALUE, { key: 'busy' });
    await send('other', { key: 'other' });
    const consumer = new WireConsumer();
    expect((await consumer.got(2))[1]).toBe('other/1');
    for (let index = 0; index <= COUNT; index++) {
      await consumer.recorded.until(() => consumer.records.length > index);
      await consumer.acknowledge(index, ACCEPT);
    }
    expect((await describeShareGroup()).partitions[0]).toMatchObject({ startOffset: COUNT + 1 });
  });
});

test('acknowledgements that share a message each get their result, also if a partition repeats', async () => {
  for (const partition of [0, 0, 0, 1]) await send('a', { partition });
  const consumer = new WireConsumer();
  await consumer.got(4);
  const [first, ...acknowledgements] = [
    [0, 1],
    [1, 0],
    [0, 2],
    [1, 0],
  ].map(([partition = 0, offset = 0], correlationId) =>
    v1.ShareAcknowledge.create({ correlationId, topic: 'orders', partition, offsets: [offset], type: ACCEPT }),
  );
  const acknowledge = v1.ShareAcknowledge.create({ ...first, more: { acknowledgements } });
  consumer.recorded.stream.write({ request: { $case: 'acknowledge', acknowledge } });
  await consumer.close();
  const results = [[], [], [0]].map((refusedOffsets, index) => ({ correlationId: index + 1, refusedOffsets }));
  expect(consumer.recorded.messages.at(-1)?.response).toMatchObject({
    acknowledged: { refusedOffsets: [], more: { results } },
  });
  await send('b');
  expect(await new WireConsumer().got(2)).toEqual(['a/1', 'b/1']);
});

test('a partition whose records nobody takes does not stop the others, and is later read without gaps', async () => {
  const count = 120;
  for (let index = 0; index < count; index++) await send('x'.repeat(100_000));
  const consumer = new WireConsumer({}, { onDemand: true, maxRecords: 1000 });
  await consumer.recorded.until(() => consumer.recorded.messages.length > 0);
  const demand = (partition: number) =>
    consumer.recorded.stream.write({
      request: {
        $case: 'demand',
        demand: { records: 1000, partitions: [{ topic: 'orders', partitions: [partition] }] },
      },
    });
  demand(1);
  for (let index = 1; index <= 50; index++) {
    await send('other', { partition: 1 });
    await consumer.got(index);
  }
  demand(0);
  await consumer.got(50 + count);
  await send('last');
  await consumer.got(51 + count);
  expect(consumer.records.slice(50).map(({ record }) => record?.offset)).toEqual([...Array(count + 1).keys()]);
});

test('an acknowledgement for a missing topic does not discard the others in its message', async () => {
  await send('a');
  const consumer = new WireConsumer();
  await consumer.got(1);
  const valid = v1.ShareAcknowledge.create({ correlationId: 2, topic: 'orders', offsets: [0], type: ACCEPT });
  const acknowledge = { ...valid, correlationId: 1, topic: 'deleted', more: { acknowledgements: [valid] } };
  consumer.recorded.stream.write({ request: { $case: 'acknowledge', acknowledge } });
  expect(await consumer.recorded.end()).toMatchObject({ errorName: 'UNKNOWN_TOPIC_OR_PARTITION' });
  await send('b');
  expect(await new WireConsumer().got(1)).toEqual(['b/1']);
});

test('consumers that join a group with many partitions together share one pass over the partitions', async () => {
  await broker.topic('wide', 101);
  const join = async (count: number): Promise<void> => {
    const consumers = Array.from({ length: count }, () => new WireConsumer({}, { topics: ['wide', 'orders'] }));
    await Promise.all(consumers.map(({ recorded }) => recorded.until(() => recorded.messages.length > 0)));
  };
  await join(1);
  const passes = jest.spyOn(ShareGroup.prototype, 'wanted');
  await join(30);
  await new Promise(setImmediate);
  expect(passes.mock.calls.length).toBeGreaterThan(0);
  expect(passes.mock.calls.length).toBeLessThan(10);
  passes.mockRestore();
});
