/** A program gets the same results from FakeCluster as from a real node, or an error that names FakeCluster. */
import { BarnabasClient } from '@barnabas/client';
import type { BarnabasError, ConsumerOptions } from '@barnabas/client';
import { FakeCluster, TestServer } from '@barnabas/client/testing';
import { silentLogger } from '@barnabas/common';
import { topicConfig } from '@barnabas/metadata';

jest.setTimeout(120_000);

type Program = (client: BarnabasClient) => Promise<unknown>;

const topic = 't';
const partition = { topic, partition: 0 };
const COMMITTED = { isolationLevel: 'read_committed' } as const;
const environment = { logger: silentLogger };
let server: TestServer;

beforeAll(async () => {
  server = await TestServer.start();
});
afterAll(() => server.close());

async function onFake(program: Program): Promise<unknown> {
  const cluster = new FakeCluster();
  const client = new BarnabasClient({ bootstrap: cluster.bootstrap, connector: cluster.connector, environment });
  try {
    return await program(client);
  } finally {
    await client.close(0);
    cluster.close();
  }
}

const create = (client: BarnabasClient, configs: Record<string, string> = {}) =>
  client.admin().createTopics([{ name: topic, configs }]);
const outcome = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'ok',
    (error: BarnabasError) => error.errorName,
  );

/** Writes a last record, and reads up to it. */
async function readAll(client: BarnabasClient, options: ConsumerOptions): Promise<string[]> {
  const end = await client.producer().send({ topic, key: 'end', value: 'end' });
  const consumer = client.consumer(options);
  await consumer.assign([{ ...partition, position: 'earliest' }]);
  const seen: string[] = [];
  for await (const { offset, value } of consumer) {
    if (offset === end.offset) break;
    seen.push(`${offset} ${value}`);
  }
  return seen;
}

async function historyOf(client: BarnabasClient): Promise<string[]> {
  const values: string[] = [];
  for await (const { value } of client.history(topic, 'k')) values.push(String(value));
  return values;
}

async function openTransaction(client: BarnabasClient, value: string, transactionTimeoutMs = 60_000) {
  const transaction = await client.producer({ transactionalId: 'x', transactionTimeoutMs }).transaction();
  await transaction.send({ topic, key: 'k', value });
  return transaction;
}

const sendWith =
  (configs: Record<string, string>): Program =>
  async (client) => {
    await create(client, configs);
    return outcome(client.producer().send({ topic, value: 'x'.repeat(200), timestamp: 1_000 }));
  };

const PROGRAMS: Record<string, Program> = {
  async 'aborted and committed transactions'(client) {
    await create(client, { 'key.index.enable': 'true' });
    const producer = client.producer({ transactionalId: 'x' });
    for (const end of ['abort', 'commit', 'commit', 'abort'] as const) {
      const transaction = await producer.transaction();
      await transaction.send({ topic, key: 'k', value: end });
      await transaction[end]();
    }
    const reads = [await readAll(client, COMMITTED), await readAll(client, {}), await historyOf(client)];
    await client.admin().alterGroupOffsets('g', [{ ...partition, offset: 0 }]);
    const [group] = await client.admin().groupLag(['g']);
    const append = client.producer().send({ topic, key: 'k', value: 'next' }, { expectedLastOffset: 4 });
    return [reads, group?.partitions[0]?.lag, await outcome(append)];
  },
  async 'an open transaction'(client) {
    await create(client, { 'key.index.enable': 'true' });
    await client.producer().send({ topic, key: 'k', value: 'before' });
    await openTransaction(client, 'open');
    await client.producer().send({ topic, key: 'k', value: 'after' });
    const consumer = client.consumer(COMMITTED);
    await consumer.assign([{ ...partition, position: 'earliest' }]);
    const [end] = await consumer.endOffsets([partition]);
    return [end?.offset, (await consumer.poll(60_000)).length, await historyOf(client)];
  },
  async 'a fenced producer'(client) {
    await create(client);
    const zombie = await openTransaction(client, 'zombie');
    await (await openTransaction(client, 'successor')).commit();
    const late = await outcome(zombie.send({ topic, value: 'late' }));
    return [late, await outcome(zombie.commit()), await readAll(client, COMMITTED)];
  },
  async 'transaction timeouts'(client) {
    await create(client);
    const expired = await openTransaction(client, 'expired', 2_000);
    const endless = await outcome(openTransaction(client, 'endless', 1e9));
    return [endless, await readAll(client, COMMITTED), await outcome(expired.commit())];
  },
  async 'a write after the transaction has timed out'(client) {
    await create(client);
    const expired = await openTransaction(client, 'expired', 2_000);
    await readAll(client, COMMITTED);
    return [await outcome(expired.send({ topic, value: 'late' })), await outcome(expired.abort())];
  },
  async 'offsets in a transaction, from a member that has left'(client) {
    await create(client);
    const transaction = await openTransaction(client, 'input');
    const consumer = client.consumer({ groupId: 'g', autoOffsetReset: 'earliest', enableAutoCommit: false });
    consumer.subscribe(topic);
    await consumer.poll(60_000);
    await transaction.sendOffsets(consumer);
    await consumer.close();
    await transaction.commit();
    return (await client.consumer({ groupId: 'g' }).committed([partition]))[0]?.offset;
  },
  async 'an unknown assignor'(client) {
    await create(client);
    const consumer = client.consumer({ groupId: 'g', groupRemoteAssignor: 'unknown' });
    consumer.subscribe(topic);
    return outcome(consumer.poll(60_000));
  },
  async LogAppendTime(client) {
    await create(client, { 'message.timestamp.type': 'LogAppendTime' });
    await client.producer().send({ topic, value: 'v', timestamp: 1_000 });
    const consumer = client.consumer();
    await consumer.assign([{ ...partition, position: 'earliest' }]);
    return (await consumer.poll(60_000)).map(({ timestamp }) => timestamp > 1_000);
  },
  'max.message.bytes': sendWith({ 'max.message.bytes': '100' }),
  'a compacted topic': sendWith({ 'cleanup.policy': 'compact' }),
  'an old timestamp': sendWith({ 'message.timestamp.before.max.ms': '1000' }),
  'min.insync.replicas above the replication factor': sendWith({ 'min.insync.replicas': '2' }),
  'numbers with a sign': sendWith({ 'retention.ms': '+1000', 'segment.ms': '+1000' }),
  'key validation of a record without a key': sendWith({ 'key.schema.validation': 'subject' }),
  async 'settings that do not affect a test'(client) {
    const admin = client.admin();
    const set = (type: 'group' | 'client-metrics' | 'tenant', key: string, value: string) =>
      admin.incrementalAlterConfigs([{ resource: { type, name: 'billing' }, ops: [{ key, value }] }]);
    await set('group', 'consumer.session.timeout.ms', '50000');
    await set('client-metrics', 'interval.ms', '60000');
    await set('tenant', 'prefix', 'billing.');
    await admin.alterHealing({ mode: 'paused' });
    await admin.users().setPassword('ann', 'secret');
    await admin.alterClientQuotas([{ entity: { user: 'ann' }, quotas: { producer_byte_rate: 1 } }]);
    const [group] = await admin.describeConfigs([{ type: 'group', name: 'billing' }]);
    const entry = group?.entries.find(({ key }) => key === 'consumer.session.timeout.ms');
    return [entry?.value, entry?.source];
  },
  'a disabled key index': (client) =>
    create(client, { 'key.index.enable': 'false' }).then(() => outcome(historyOf(client))),
  'invalid topic configurations': (client) =>
    Promise.all([create(client, { retention: '1' }), create(client, { 'retention.ms': 'long' })].map(outcome)),
};

test.each(Object.entries(PROGRAMS))('matches a real node: %s', async (_name, program) => {
  await server.reset();
  const [fake, real] = await Promise.all([onFake(program), program(server.client({ environment }))]);
  expect(fake).toEqual(real);
});

test('accepts every topic key of a real node', async () => {
  const defaults = Object.entries(topicConfig.resolve(new Map())).map(([key, value]) => [key, String(value)] as const);
  expect(await onFake((client) => outcome(create(client, Object.fromEntries(defaults))))).toBe('ok');
});

const UNSUPPORTED: Record<string, Program> = {
  'a queue worker': (client) => client.queue(topic).process(() => undefined).done,
  'a queue worker without dead letters': (client) =>
    client.queue(topic, { deadLetterTopic: '' }).process(() => undefined).done,
  'a request': (client) => client.queue(topic).request({ value: 'v' }),
  schemas: (client) => client.admin().schemas().list(),
  'schema validation': async (client) => {
    await client.admin().createTopics([{ name: 'typed', configs: { 'value.schema.validation': 'subject' } }]);
    await client.producer().send({ topic: 'typed', value: 'v' });
  },
  SQL: (client) => client.sql('SELECT 1').next(),
  'a list of users': (client) => client.admin().users().describe(),
  'two-phase commit': async (client) => (await openTransaction(client, 'v')).prepare(),
  'an unknown option': async () => new FakeCluster({ retentionMs: 1 } as never),
};

test.each(Object.entries(UNSUPPORTED))('rejects %s', async (_name, program) => {
  await expect(onFake((client) => create(client).then(() => program(client)))).rejects.toThrow(
    'FakeCluster does not support',
  );
});
