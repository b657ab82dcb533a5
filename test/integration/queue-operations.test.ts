/** Dead letters, failure replies and the controls of queues, through the gateway of one node. */
import {
  BarnabasClient,
  discardDeadLetters,
  listDeadLetters,
  pauseShareGroup,
  readShareGroupState,
  redriveDeadLetters,
  RejectRecord,
  resumeShareGroup,
  writeShareGroupState,
} from '@barnabas/client';
import type { Admin, ConsumerRecord, DeadLetter, QueueMessage, QueueOptions, QueueRecord } from '@barnabas/client';
import { REQUEST_HEADERS, v1 } from '@barnabas/protocol';
import { createConnector } from '@barnabas/rpc';
import { redrive as redriveByAppending } from '../../packages/libraries/client/src/admin/share-redrive.js';
import { RecordedStream } from '../../services/broker/src/test-kit/requests.js';
import { readLog } from '../support/read-log.js';
import { startTestNode } from '../support/test-node.js';
import { until } from '../support/until.js';

const { ACCEPT, RELEASE, REJECT } = v1.AcknowledgeType;

let node: Awaited<ReturnType<typeof startTestNode>>;
let client: BarnabasClient;
let admin: Admin;
const connector = createConnector();
const shares = () => connector.channel(node.bootstrap ?? '').client(v1.ShareServiceDefinition);

beforeAll(async () => {
  node = await startTestNode();
  client = new BarnabasClient({ bootstrap: node.bootstrap ?? '' });
  admin = client.admin();
});
afterAll(async () => {
  await client.close();
  connector.close();
  await node.stop(0);
});

const create = (...names: string[]) => admin.createTopics(names.map((name) => ({ name, partitions: 1 })));
const valuesOf = (records: readonly Pick<ConsumerRecord, 'value'>[]) => records.map(({ value }) => String(value));
const headersOf = ({ headers }: Pick<ConsumerRecord, 'headers'>) =>
  Object.fromEntries(headers.map(({ key, value }) => [key, String(value)]));
const endOf = async (topic: string) => (await admin.listOffsets([{ topic, partition: 0, spec: 'latest' }]))[0]?.offset;
const partitionOf = async (groupId: string) => (await admin.shareGroups().describe([groupId]))[0]?.partitions[0];
const finished = (groupId: string) => until(async () => (await partitionOf(groupId))?.depth === 0);

async function lettersOf(groupId: string): Promise<DeadLetter[]> {
  const letters: DeadLetter[] = [];
  for await (const letter of listDeadLetters(admin, groupId)) letters.push(letter);
  return letters;
}

/** Receives `count` records with a new worker, and waits until the group has finished them. */
async function work(topic: string, count: number, handle?: (record: QueueRecord) => unknown, options?: QueueOptions) {
  const received: QueueRecord[] = [];
  const worker = client.queue(topic, options).process(async (record) => {
    received.push(record);
    await handle?.(record);
  });
  await until(() => received.length >= count);
  await finished(options?.groupId ?? topic);
  await worker.close();
  return received;
}

function reject(): never {
  throw new RejectRecord('bad template');
}

async function send(topic: string, ...messages: (string | QueueMessage)[]): Promise<void> {
  const queue = client.queue(topic);
  await Promise.all(messages.map((message) => queue.send(typeof message === 'string' ? { value: message } : message)));
}

/** A consumer that uses the RPC directly. */
function consume(topic: string, settings: Partial<v1.ShareGroupSettings> = {}, groupId = topic) {
  const recorded = new RecordedStream<v1.ShareConsumeResponse, v1.ShareConsumeRequest>(shares().shareConsume());
  const start = v1.ShareStart.create({ groupId, topics: [topic], settings });
  recorded.stream.write({ request: { $case: 'start', start } });
  const records = () =>
    recorded.messages.flatMap(({ response }) => (response?.$case === 'records' ? response.records.records : []));
  return {
    recorded,
    records,
    /** Waits for the delivery with this index, and acknowledges it. Returns its delivery count. */
    async acknowledge(index: number, type: v1.AcknowledgeType, fields: Partial<v1.ShareAcknowledge> = {}) {
      await recorded.until(() => records().length > index);
      const { record, deliveryCount } = records()[index] as v1.SharedRecord;
      const acknowledge = v1.ShareAcknowledge.create({ topic, offsets: [record?.offset ?? -1], type, ...fields });
      recorded.stream.write({ request: { $case: 'acknowledge', acknowledge } });
      return deliveryCount;
    },
    async close() {
      recorded.stream.end();
      expect(await recorded.end()).toBeUndefined();
    },
  };
}

const request = (topic: string, id: string, more: Record<string, string> = {}): QueueMessage => ({
  value: id,
  headers: {
    [REQUEST_HEADERS.replyTo]: `${topic}.replies`,
    [REQUEST_HEADERS.correlationId]: id,
    [REQUEST_HEADERS.acceptsFailure]: '1',
    ...more,
  },
});

async function repliesTo(topic: string): Promise<string[]> {
  const start: v1.StartPosition = { position: { $case: 'earliest', earliest: true } };
  const log = connector.channel(node.bootstrap ?? '').client(v1.LogServiceDefinition);
  const read = v1.ConsumeRequest.create({ topic: `${topic}.replies`, start, stopAtEnd: true });
  const consumed = new RecordedStream<v1.ConsumeResponse, never>(log.consume(read));
  await consumed.end();
  const records = consumed.messages.flatMap((message) => message.records);
  return records.map(({ headers }) => headers.map(({ value }) => String(value)).join('|')).sort();
}

describe('dead letters', () => {
  test('a record is redriven any number of times, under its own coordinates, without a write to its topic', async () => {
    await create('mail', 'mail.dead');
    await send('mail', { value: 'welcome', key: 'ann', headers: { trace: '1' }, delayMs: 1 });
    await work('mail', 1, reject);
    for (const offset of [0, 1, 2]) {
      expect(await lettersOf('mail')).toMatchObject([
        { position: { partition: 0, offset }, topic: 'mail', offset: 0, attempts: 1, reason: 'bad template' },
      ]);
      expect(await admin.shareGroups().redrive('mail')).toBe(1);
      expect(await partitionOf('mail')).toMatchObject({ topic: 'mail', depth: 1 });
      const [record] = await work('mail', 1, offset < 2 ? reject : undefined);
      expect(record).toMatchObject({ topic: 'mail', partition: 0, offset: 0, deliveryCount: 1 });
      expect([String(record?.key), headersOf(record as QueueRecord)]).toEqual(['ann', { trace: '1' }]);
    }
    expect([await endOf('mail'), await admin.shareGroups().redrive('mail')]).toEqual([1, 0]);
  });

  test('an expired record reaches a worker on the dead letter topic, and can be redriven from there too', async () => {
    await create('late', 'late.dead', 'late.dead.dead');
    await send(
      'late',
      { value: 'expired', headers: { 'barnabas.expires.at.ms': '1', 'barnabas.group.id': 'late' } },
      'b',
    );
    await work('late', 1);
    expect(valuesOf(await work('late.dead', 1, reject))).toEqual(['expired']);
    expect(await lettersOf('late.dead')).toMatchObject([{ topic: 'late.dead', reason: 'bad template' }]);
    expect(await admin.shareGroups().redrive('late.dead')).toBe(1);
    const [again] = await work('late.dead', 1);
    expect(headersOf(again as QueueRecord)).toMatchObject({ '__dlq.errors.message': 'the record has expired' });
    expect(await admin.shareGroups().redrive('late')).toBe(1);
    expect(valuesOf(await work('late', 1))).toEqual(['expired']);
  });

  test('selected letters are redriven or discarded once, in a topic that groups share', async () => {
    await create('shared', 'shared.dead');
    await send('shared', 'a', 'b', 'c');
    await work('shared', 3, reject, { groupId: 'other' });
    await work('shared', 3, reject);
    const [first, second, third] = (await lettersOf('shared')) as [DeadLetter, DeadLetter, DeadLetter];
    const foreign = { partition: 0, offset: 0 };
    expect(await discardDeadLetters(admin, 'shared', [third.position, foreign])).toEqual({
      count: 1,
      skipped: [{ position: foreign, reason: 'NOT_OPEN' }],
    });
    const selection = [second.position, third.position, { partition: 7, offset: 0 }];
    const results = await Promise.all([1, 2, 3].map(() => redriveDeadLetters(admin, 'shared', selection)));
    expect(results.map(({ count }) => count).sort((one, other) => one - other)).toEqual([0, 0, 1]);
    expect(valuesOf(await work('shared', 1))).toEqual(valuesOf([second]));
    expect([await lettersOf('shared'), (await lettersOf('other')).length]).toEqual([[first], 3]);
  });

  test('many letters are paged, and redriven in key order after their originals were deleted', async () => {
    await create('many', 'many.dead');
    const values = Array.from({ length: 2_100 }, (_, index) => String(index));
    const headers = { 'barnabas.expires.at.ms': '1' };
    await send('many', ...values.map((value) => ({ value, key: `k${Number(value) % 100}`, headers })), 'last');
    await work('many', 1);
    await admin.deleteRecords([{ topic: 'many', partition: 0, beforeOffset: values.length }]);
    expect((await lettersOf('many')).length).toBe(values.length);
    expect(await admin.shareGroups().redrive('many')).toBe(values.length);
    const byKey = (all: readonly string[]) => all.toSorted((one, other) => (Number(one) % 100) - (Number(other) % 100));
    expect(byKey(valuesOf(await work('many', values.length)))).toEqual(byKey(values));
  });

  test('a redriven record does not displace the record at its offset in a recreated topic', async () => {
    await create('again', 'again.dead');
    await send('again', 'old');
    await work('again', 1, reject);
    await admin.deleteTopics(['again']);
    await create('again');
    await admin.shareGroups().alterOffsets('again', [{ topic: 'again', partition: 0, startOffset: 0 }]);
    expect(await admin.shareGroups().redrive('again')).toBe(1);
    await send('again', 'new');
    expect(valuesOf(await work('again', 2)).sort()).toEqual(['new', 'old']);
  });

  test('a redriven record is delivered from its original if its letter is deleted', async () => {
    await create('orphan', 'orphan.dead');
    await send('orphan', { value: 'a', headers: { trace: '1', 'barnabas.expires.at.ms': '1' } }, 'b');
    await work('orphan', 1);
    await admin.shareGroups().redrive('orphan');
    await admin.deleteRecords([{ topic: 'orphan.dead', partition: 0, beforeOffset: 1 }]);
    const [record] = (await work('orphan', 1)) as [QueueRecord];
    expect([String(record.value), headersOf(record), await endOf('orphan')]).toEqual(['a', { trace: '1' }, 2]);
  });

  test('a redriven record that waits is appended again before retention deletes its last copy', async () => {
    await create('aging');
    // Its letters count as expiring after half a second, and are deleted only by the broker's next periodic cleanup.
    await admin.createTopics([{ name: 'aging.dead', partitions: 1, configs: { 'retention.ms': '1000' } }]);
    await send('aging', 'a', 'b');
    await work('aging', 2, reject);
    await admin.deleteRecords([{ topic: 'aging', partition: 0, beforeOffset: 1 }]);
    expect(await admin.shareGroups().redrive('aging')).toBe(2);
    await until(async () => (await endOf('aging')) === 3);
    await admin.deleteRecords([{ topic: 'aging.dead', partition: 0, beforeOffset: 2 }]);
    const records = await work('aging', 2);
    expect(records.map(({ value, offset }) => `${String(value)}@${offset}`).sort()).toEqual(['a@2', 'b@1']);
  });

  test('exported state has the redriven records and the closed letters', async () => {
    await create('copied', 'copied.dead');
    await send('copied', 'a');
    await work('copied', 1, reject);
    await admin.shareGroups().redrive('copied');
    const state = await readShareGroupState(admin, 'copied');
    await admin.shareGroups().delete(['copied', 'copied.redrive']);
    await writeShareGroupState(admin, state);
    expect(await readShareGroupState(admin, 'copied')).toEqual(state);
    expect([await lettersOf('copied'), valuesOf(await work('copied', 1))]).toEqual([[], ['a']]);
  });

  test('the redrive of earlier releases ends every time, and shares its progress with the new one', async () => {
    await create('old', 'old.dead');
    const groups = admin.shareGroups();
    const { router } = groups as unknown as Pick<Parameters<typeof redriveByAppending>[1], 'router'>;
    const append = () =>
      redriveByAppending('old', { router, admin: groups, timeoutMs: 30_000, call: (run) => run(shares(), {}) });
    await send('old', 'a');
    for (const redrive of [append, append, () => groups.redrive('old')]) {
      await work('old', 1, reject);
      expect([await redrive(), await append(), await groups.redrive('old')]).toEqual([1, 0, 0]);
    }
    expect(await endOf('old')).toBe(3);
    // A plain consumer forwards all three records. Another group skips the two copies only in their own topic.
    await create('forwarded');
    for (const { headers } of await readLog(client, 'old')) await send('forwarded', { value: 'a', headers });
    expect((await work('forwarded', 3)).length).toBe(3);
    expect((await work('old', 1, undefined, { groupId: 'observer' })).length).toBe(1);
  });
});

describe('failure replies', () => {
  test.each(['', 'calls.dead'])(
    'report why a request was abandoned, with dead letter topic "%s"',
    async (deadLetterTopic) => {
      const topic = `calls${deadLetterTopic.length}`;
      await create(topic, `${topic}.replies`);
      await send(topic, request(topic, 'a'), request(topic, 'b'), request(topic, 'c'), request('elsewhere', 'd'));
      await send(topic, request(topic, 'e', { 'barnabas.expires.at.ms': '1' }));
      const consumer = consume(topic, { deliveryCountLimit: 1, deadLetterTopic });
      await consumer.acknowledge(0, REJECT, { reason: 'no such user', failureCode: 'NOT_FOUND' });
      await consumer.acknowledge(1, REJECT, { reason: 'bad' });
      await consumer.acknowledge(2, RELEASE, { reason: 'busy' });
      await consumer.acknowledge(3, REJECT);
      await finished(topic);
      await consumer.close();
      expect(await repliesTo(topic)).toEqual([
        'a|NOT_FOUND|no such user',
        'b|REJECTED|bad',
        'c|DELIVERY_LIMIT_REACHED|busy',
        'e|EXPIRED|the record has expired',
      ]);
    },
  );

  test("come only from the topic's own group while it has workers, and their requests are redriven on demand", async () => {
    await create('asked', 'asked.replies', 'asked.dead');
    await send('asked', request('asked', 'a'));
    const worker = consume('asked', { deadLetterTopic: 'asked.dead' });
    await worker.recorded.until(() => worker.records().length > 0);
    await work('asked', 1, reject, { groupId: 'observer', deadLetterTopic: '' });
    await worker.acknowledge(0, REJECT, { reason: 'mine' });
    await finished('asked');
    expect(await repliesTo('asked')).toEqual(['a|REJECTED|mine']);
    expect(await redriveDeadLetters(admin, 'asked', 'all')).toMatchObject({
      count: 0,
      skipped: [{ reason: 'CALLER_GAVE_UP' }],
    });
    expect(await redriveDeadLetters(admin, 'asked', 'all', { includeRequests: true })).toEqual({
      count: 1,
      skipped: [],
    });
    expect(await worker.acknowledge(1, ACCEPT)).toBe(1);
    await worker.close();
  });

  test('are given up if the reply topic is missing', async () => {
    await create('mute', 'mute.dead');
    await send('mute', request('mute', 'a'));
    await work('mute', 1, reject);
    expect((await lettersOf('mute')).length).toBe(1);
    await expect(admin.describeTopics(['mute.replies'])).rejects.toThrow(/mute.replies/);
  });
});

test("forwarded headers do not carry a delivery's state to another queue", async () => {
  await create('first', 'second');
  const headers = { 'barnabas.group.id': 'first', 'barnabas.delivery.count': '3' };
  await send('first', { value: 'a', headers, expiresInMs: 600_000 });
  const [original] = await work('first', 1, (record) =>
    send('second', { value: 'b', headers: record.headers, delayMs: 1 }),
  );
  expect(headersOf(original as QueueRecord)).toMatchObject(headers);
  const [forwarded] = await work('second', 1);
  expect(forwarded?.deliveryCount).toBe(1);
  expect(Object.keys(headersOf(forwarded as QueueRecord))).toEqual(['barnabas.deliver.at.ms', 'barnabas.spent']);
});

test('a worker chooses the delay of a retry, and can release a record without using an attempt', async () => {
  await create('retried');
  await send('retried', 'a');
  const consumer = consume('retried', { deliveryCountLimit: 2, retryBackoffMs: 3_600_000 });
  const counts = [
    await consumer.acknowledge(0, RELEASE, { unattempted: true }),
    await consumer.acknowledge(1, RELEASE, { unattempted: true, retryDelayMs: 5 }),
    await consumer.acknowledge(2, RELEASE, { retryDelayMs: 5 }),
    await consumer.acknowledge(3, RELEASE, { unattempted: true, retryDelayMs: 5 }),
    await consumer.acknowledge(4, RELEASE, { retryDelayMs: -1 }),
  ];
  expect(counts).toEqual([1, 1, 1, 2, 2]);
  expect((await consumer.recorded.end())?.message).toMatch(/retry_delay_ms must be from 0/);
});

test('a paused group delivers nothing until it is resumed, and then applies its current filter and rate', async () => {
  await create('gated');
  const groups = admin.shareGroups();
  await expect(pauseShareGroup(admin, 'gated')).rejects.toMatchObject({ errorName: 'GROUP_ID_NOT_FOUND' });
  await groups.alterConfig('gated', { paused: true });
  await send('gated', ...['eu-1', 'us-1', 'eu-2', 'eu-3', 'eu-4'].map((key) => ({ key, value: key })));
  const consumer = consume('gated', { paused: false });
  await until(async () => ((await partitionOf('gated'))?.oldestTimestamp ?? -1) > 0);
  await groups.alterConfig('gated', { filter: { keyPrefix: 'eu' }, maxRecordsPerSecond: 9.5 });
  await groups.alterConfig('gated', { deliveryCountLimit: 3 });
  const config = { deliveryCountLimit: 3, paused: true, maxRecordsPerSecond: 9.5, filter: { keyPrefix: 'eu' } };
  expect([(await groups.describe(['gated']))[0]?.config, consumer.records()]).toEqual([config, []]);
  const resumedAtMs = performance.now();
  await resumeShareGroup(admin, 'gated');
  for (const index of [0, 1, 2, 3]) await consumer.acknowledge(index, ACCEPT);
  expect(performance.now() - resumedAtMs).toBeGreaterThan(200);
  await send('gated', { key: 'us-2', value: 'us-2' });
  await until(async () => (await partitionOf('gated'))?.startOffset === 6);
  await consumer.close();
  expect(consumer.records().map(({ record }) => String(record?.value))).toEqual(['eu-1', 'eu-2', 'eu-3', 'eu-4']);
  await expect(groups.alterConfig('gated', { maxRecordsPerSecond: -1 })).rejects.toThrow(/max_records_per_second/);
  await groups.alterConfig('gated', { maxRecordsPerSecond: 0, filter: {} });
  expect((await groups.describe(['gated']))[0]?.config).toEqual({});
});
