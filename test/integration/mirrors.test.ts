/**
 * In-process clusters that mirror each other: identical batches and offsets, groups that resume at their committed
 * offsets, promotion, and failback.
 */
import { readdirSync } from 'node:fs';
import { checkPosition, readShareGroupState } from '@barnabas/client';
import type { BarnabasClient } from '@barnabas/client';
import { silentLogger } from '@barnabas/common';
import { ConnectWorker } from '@barnabas/connect';
import type { Connector } from '@barnabas/connect';
import { v1 } from '@barnabas/protocol';
import { Nodes, readAll, until } from '../support/nodes';

const CONFIG = {
  'log.retention.check.interval.ms': 200,
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'offsets.topic.replication.factor': 1,
  'share.coordinator.state.topic.num.partitions': 1,
};

let nodes: Nodes;
let west: BarnabasClient;
let east: BarnabasClient;
let north: BarnabasClient;
const bootstraps = new Map<BarnabasClient, string>();

beforeAll(async () => {
  nodes = new Nodes();
  const started = await Promise.all(['west', 'east', 'north'].map((name) => nodes.start({ name, config: CONFIG })));
  const clients = started.map((node) => nodes.client(node));
  for (const [index, client] of clients.entries()) bootstraps.set(client, started[index]?.bootstrap ?? '');
  [west, east, north] = clients as [BarnabasClient, BarnabasClient, BarnabasClient];
}, 180_000);
afterAll(() => nodes?.close(), 180_000);

async function link(
  client: BarnabasClient,
  name: string,
  source: BarnabasClient,
  configs: Record<string, string> = {},
): Promise<void> {
  const entries = { 'bootstrap.servers': bootstraps.get(source) ?? '', 'refresh.interval.ms': '100', ...configs };
  const ops = Object.entries(entries).map(([key, value]) => ({ key, value }));
  await client.admin().incrementalAlterConfigs([{ resource: { type: 'mirror', name }, ops }]);
}

async function endOf(client: BarnabasClient, topic: string): Promise<number | undefined> {
  const [end] = await client.admin().listOffsets([{ topic, partition: 0, spec: 'latest' }]);
  return end?.offset;
}

/** Resolves when the mirror has everything that its source has now. */
async function caughtUp(topic: string, from = west, to = east): Promise<void> {
  const wanted = await endOf(from, topic);
  await until(async () => (await endOf(to, topic).catch(() => undefined)) === wanted);
}

/** Reads up to `count` records as a member of the group, commits them and leaves. */
async function readAsGroup(client: BarnabasClient, topic: string, count: number): Promise<string[]> {
  const consumer = client.consumer({ groupId: 'billing', autoOffsetReset: 'earliest', enableAutoCommit: false });
  consumer.subscribe([topic]);
  const values: string[] = [];
  for await (const batch of consumer.batches()) {
    for (const { value } of batch) values.push(Buffer.from(value ?? '').toString());
    await consumer.commit();
    if (values.length >= count) break;
  }
  await consumer.close();
  return values;
}

function numbers(from: number, to: number): string[] {
  return Array.from({ length: to - from }, (_, index) => `${from + index}`);
}

async function send(client: BarnabasClient, topic: string, values: readonly string[]): Promise<void> {
  const producer = client.producer({ lingerMs: 0, batchSize: 100 });
  await Promise.all(values.map((value) => producer.send({ topic, partition: 0, value })));
  await producer.close();
}

test('consumer groups resume on a promoted mirror, and the old cluster then mirrors the promoted topic', async () => {
  await west
    .admin()
    .createTopics([{ name: 'orders', partitions: 1, replicationFactor: 1, configs: { 'retention.ms': '86400000' } }]);
  await send(west, 'orders', numbers(0, 50));
  const transaction = await west.producer({ transactionalId: 'cut-off', transactionTimeoutMs: 600_000 }).transaction();
  await transaction.send({ topic: 'orders', partition: 0, value: 'never committed' });
  await link(east, 'to-west', west);
  const first = await readAsGroup(west, 'orders', 50);
  await until(async () => (await east.admin().listTopics()).some(({ name }) => name === 'orders'));
  await caughtUp('orders');
  expect(await readAll(east, 'orders', 1)).toEqual(await readAll(west, 'orders', 1));
  await expect(send(east, 'orders', ['too early'])).rejects.toMatchObject({ errorName: 'POLICY_VIOLATION' });
  const committedIn = async (client: BarnabasClient) =>
    (
      await client
        .admin()
        .listGroupOffsets('billing')
        .catch(() => [])
    ).map(({ offset }) => offset);
  const committed = await committedIn(west);
  await until(async () => (await committedIn(east))[0] === committed[0]);
  const [described] = await east.admin().describeConfigs([{ type: 'topic', name: 'orders' }]);
  expect(described?.entries.find(({ key }) => key === 'retention.ms')?.value).toBe('86400000');

  // Records written to west from now on are never mirrored.
  await east.admin().alterMirrors('to-west', 'pause');
  await send(west, 'orders', ['lost', 'lost too']);
  await east.admin().alterMirrors('to-west', 'promote');
  await send(east, 'orders', numbers(50, 100));
  const second = await readAsGroup(east, 'orders', 50 - (first.length - 50));
  expect([...first, ...second].filter((value) => value !== 'never committed')).toEqual(numbers(0, 100));

  // The promotion aborts the open transaction before, between or after the new records.
  await until(async () => (await endOf(east, 'orders')) === 102);

  // Failback.
  await link(west, 'to-east', east);
  await west.admin().alterMirrors('to-east', 'follow', { topics: ['orders'] });
  await caughtUp('orders', east, west);
  expect(await readAll(west, 'orders', 1)).toEqual(await readAll(east, 'orders', 1));
  const { topics } = await west.admin().describeMirrors();
  expect(topics).toMatchObject([{ topic: 'orders', state: 'mirroring', partitions: [{ cut: expect.anything() }] }]);
  const [cut] = topics[0]?.partitions.map((partition) => partition.cut) ?? [];
  expect((cut?.toOffset ?? 0) - (cut?.fromOffset ?? 0)).toBe(2);

  await west.admin().alterMirrors('to-east', 'promote');
  // A position in the truncated records is invalid, although the topic has the same id and is long enough again.
  const [{ topicId: westId = '', sourceTopicId: eastId = '' } = {}] = topics;
  const [lineage] = await west.admin().describeLineages([{ topic: 'orders', partition: 0 }]);
  const lost = { topicId: westId, version: 0, offset: cut?.toOffset ?? 0 };
  expect(lineage && checkPosition(lineage, lost)).toEqual({ kind: 'diverged', offset: cut?.fromOffset });
  expect(lineage && checkPosition(lineage, { topicId: eastId, version: 0, offset: 100 }).kind).toBe('valid');
  const resumeInEast = async (offset: number) => {
    const positions = { topicId: westId, partitions: [{ partition: 0, offset }] };
    const request = v1.ConsumeRequest.create({ topic: 'orders', positions, maxRecords: 1 });
    let first: number | undefined;
    await east.router.callAnyNode(
      (node, options) =>
        new Promise<void>((resolve, reject) => {
          const stream = node.client(v1.LogServiceDefinition).consume(request, options);
          stream.handle({
            onMessage: ({ records }) => void (first ??= records[0]?.offset),
            onClose: (error) => (error === undefined ? resolve() : reject(error)),
          });
        }),
    );
    return first;
  };
  expect(await resumeInEast(20)).toBe(20);
  await expect(resumeInEast(lost.offset)).rejects.toThrow(`Resume at offset ${cut?.fromOffset}`);
  await send(west, 'orders', ['home again']);
  const committedOnly = west.consumer({ isolationLevel: 'read_committed' });
  await committedOnly.assign([{ topic: 'orders', partition: 0, position: 'earliest' }]);
  const seen: string[] = [];
  for await (const { value } of committedOnly) {
    seen.push(Buffer.from(value ?? '').toString());
    if (seen.at(-1) === 'home again') break;
  }
  await committedOnly.close();
  expect(seen).toEqual([...numbers(0, 100), 'home again']);
}, 180_000);

test('bidirectional mirrors use topic prefixes, and a mirror follows a truncated source log', async () => {
  await west.admin().createTopics([{ name: 'clicks', partitions: 1, replicationFactor: 1 }]);
  await send(west, 'clicks', numbers(0, 8));
  await west.admin().deleteRecords([{ topic: 'clicks', partition: 0, beforeOffset: 3 }]);
  const topics = { topics: 'clicks|west.*' };
  await link(east, 'from-west', west, { ...topics, 'topic.prefix': 'west.' });
  await link(north, 'from-west', west, topics);
  const exists = async (client: BarnabasClient, topic: string) => (await endOf(client, topic).catch(() => 0)) === 8;
  await until(async () => (await exists(east, 'west.clicks')) && (await exists(north, 'clicks')));
  expect(await readAll(east, 'west.clicks', 1)).toEqual(await readAll(west, 'clicks', 1));
  expect((await readAll(north, 'clicks', 1)).map(({ offset }) => offset)).toEqual([3, 4, 5, 6, 7]);

  // Records are never mirrored back to their origin, even through a third cluster.
  await link(west, 'from-east', east, { ...topics, 'topic.prefix': 'east.' });
  await link(north, 'from-east', east, { ...topics, 'topic.prefix': 'east.' });
  await until(async () => exists(north, 'east.west.clicks'));
  await until(async () =>
    (await west.admin().describeMirrors()).links.some(
      (candidate) => candidate.name === 'from-east' && candidate.problems.length === 0,
    ),
  );
  expect((await west.admin().listTopics()).map(({ name }) => name)).not.toContain('east.west.clicks');

  // West mirrors north from here on, and loses the records that only west and east have.
  await north.admin().alterMirrors('from-west', 'promote');
  await send(west, 'clicks', ['lost', 'lost', 'lost']);
  await until(async () => (await endOf(east, 'west.clicks')) === 11);
  await send(north, 'clicks', ['8']);
  await link(west, 'from-north', north, topics);
  await west.admin().alterMirrors('from-north', 'follow', { topics: ['clicks'] });
  // A reader that started before the truncation would wait for records that are gone.
  await until(async () => (await endOf(east, 'west.clicks')) === 9);
  expect(await readAll(east, 'west.clicks', 1)).toEqual(await readAll(north, 'clicks', 1));
  const files = readdirSync(nodes.directory('east'), { recursive: true });
  expect(files).toContainEqual(expect.stringMatching(/west\.clicks-0\..*\.aside-\d+$/));
}, 180_000);

test('a cluster link does not mirror excluded topics and configs', async () => {
  const configs = { 'retention.ms': '86400000', 'cleanup.policy': 'compact' };
  await west.admin().createTopics(['kept', 'kept-out'].map((name) => ({ name, partitions: 1, configs })));
  const excluded = { 'topics.exclude': '.*-out', 'config.properties.exclude': 'retention.*' };
  await link(north, 'partial', west, { topics: 'kept.*', ...excluded });
  const setOf = async (): Promise<readonly string[]> => {
    const [described] = await north.admin().describeConfigs([{ type: 'topic', name: 'kept' }]);
    const entries = described?.entries ?? [];
    return entries.filter(({ source }) => source === 'DYNAMIC_TOPIC_CONFIG').map(({ key }) => key);
  };
  await until(async () => (await setOf().catch(() => [])).length > 0);
  expect(await setOf()).toEqual(['cleanup.policy']);
  expect((await north.admin().listTopics()).map(({ name }) => name)).not.toContain('kept-out');
}, 180_000);

test('an idle mirror deletes what its source deletes, unless it has its own retention', async () => {
  await west.admin().createTopics([{ name: 'idle', partitions: 1 }]);
  await send(west, 'idle', numbers(0, 4));
  await link(north, 'own', west, {
    topics: 'idle',
    'config.properties.exclude': 'retention.*',
    'topic.prefix': 'own.',
  });
  await link(north, 'same', west, { topics: 'idle' });
  for (const topic of ['idle', 'own.idle']) await until(async () => (await endOf(north, topic).catch(() => 0)) === 4);
  await west.admin().deleteRecords([{ topic: 'idle', partition: 0, beforeOffset: 3 }]);
  const startOf = async (topic: string) =>
    (await north.admin().listOffsets([{ topic, partition: 0, spec: 'earliest' }]))[0]?.offset;
  await until(async () => (await startOf('idle')) === 3);
  await send(west, 'idle', ['4']);
  await until(async () => (await endOf(north, 'own.idle')) === 5);
  expect(await startOf('own.idle')).toBe(0);
}, 180_000);

test('a mirror applies its retention once its source is deleted', async () => {
  const configs = { 'retention.ms': '86400000' };
  await west.admin().createTopics([{ name: 'orphan', partitions: 1, configs }]);
  await send(west, 'orphan', numbers(0, 4));
  await link(north, 'orphan', west, { topics: 'orphan' });
  await caughtUp('orphan', west, north);
  await west.admin().deleteTopics(['orphan']);
  const resource = { type: 'topic', name: 'orphan' } as const;
  await until(async () => {
    await north.admin().incrementalAlterConfigs([{ resource, ops: [{ key: 'retention.ms', value: '1' }] }]);
    return (await north.admin().listOffsets([{ topic: 'orphan', partition: 0, spec: 'earliest' }]))[0]?.offset === 4;
  });
}, 180_000);

test('a cluster creates its own state topics unless its source has them, and unused ones become mirrors', async () => {
  const started = await Promise.all(['source', 'standby'].map((name) => nodes.start({ name, config: CONFIG })));
  const [source, standby] = started.map((node) => nodes.client(node)) as [BarnabasClient, BarnabasClient];
  bootstraps.set(source, started[0]?.bootstrap ?? '');
  const start = (site: number) => {
    const partitions = { 'offset.storage.partitions': '1', 'status.storage.partitions': '1' };
    const config = {
      'bootstrap.servers': started[site]?.bootstrap ?? '',
      listeners: 'http://127.0.0.1:0',
      ...partitions,
    };
    return ConnectWorker.start({ config, modules: ['@barnabas/connectors'], logger: silentLogger });
  };
  const create = (client: BarnabasClient, name: string) => client.admin().createTopics([{ name, partitions: 1 }]);
  await create(source, 'lines');
  await link(standby, 'all', source, { 'refresh.interval.ms': '3600000' });
  await caughtUp('lines', source, standby);
  await create(source, '_sql');
  await expect(create(standby, '_sql')).rejects.toThrow('this cluster is a standby');
  await create(standby, '_schemas');

  const workers = [await start(1), await start(0)] as const;
  try {
    const config = { 'connector.class': 'FileSinkConnector', topics: 'lines', directory: `${nodes.root}/files` };
    await workers[1].operations.create('sink', config);
    await link(standby, 'all', source);
    await until(() => workers[0].operations.names().includes('sink'));
  } finally {
    await Promise.all(workers.map((worker) => worker.close()));
  }
}, 180_000);

test('queue workers resume on a promoted mirror, even if the queue holds delayed records', async () => {
  const options = { retryBackoffMs: 3_600_000, retryBackoffMaxMs: 3_600_000 };
  const jobs = west.queue('jobs', options);
  await jobs.send({ value: 'delayed', delayMs: 3_600_000 });
  for (const value of ['1', 'down', '2', '3']) await jobs.send({ value });
  const work = async (client: BarnabasClient, count: number): Promise<string[]> => {
    const done: string[] = [];
    const worker = client.queue('jobs', options).process(async (record) => {
      const value = String(record.value);
      if (value === 'down') throw new Error('the bank is down');
      done.push(value);
    });
    const waitingCount = async () => (await client.admin().shareGroups().describe(['jobs']))[0]?.partitions[0]?.waiting;
    await until(async () => done.length >= count && (await waitingCount().catch(() => 0)) === 2);
    await worker.close();
    return done;
  };
  expect(await work(west, 3)).toEqual(['1', '2', '3']);
  await link(north, 'queues', west, { topics: 'jobs.*' });
  const stateIn = async (client: BarnabasClient) => {
    const state = await readShareGroupState(client.admin(), 'jobs').catch(() => undefined);
    return JSON.stringify(state?.partitions.map(({ startOffset, pages }) => [startOffset, pages]));
  };
  const expectedState = await stateIn(west);
  await until(async () => (await stateIn(north)) === expectedState);
  await north.admin().alterMirrors('queues', 'promote');
  await north.queue('jobs').send({ value: '4' });
  expect(await work(north, 1)).toEqual(['4']);
}, 180_000);

test('a Connect worker on a standby creates no topics and runs no tasks until the promotion', async () => {
  const received: string[] = [];
  const start = (client: BarnabasClient, site: string) => {
    const sink: Connector = {
      type: 'sink',
      version: '1',
      config: [],
      taskConfigs: async (config) => [config],
      createTask: () => ({
        start: async () => {},
        put: async (records) => void received.push(...records.map(({ value }) => `${site} ${String(value)}`)),
        stop: async () => {},
      }),
    };
    const config = {
      'bootstrap.servers': bootstraps.get(client) ?? '',
      listeners: 'http://127.0.0.1:0',
      'offset.storage.partitions': '1',
      'status.storage.partitions': '1',
    };
    return ConnectWorker.start({ config, connectors: { Sink: sink }, logger: silentLogger });
  };
  const committedIn = async (client: BarnabasClient) =>
    (await client.admin().listGroupOffsets('connect-sink'))[0]?.offset;
  await west.admin().createTopics([{ name: 'lines', partitions: 1 }]);
  await send(west, 'lines', ['1']);
  await link(north, 'connect', west, { topics: 'lines|connect-.*' });
  await caughtUp('lines', west, north);
  await expect(start(north, 'north')).rejects.toThrow('this cluster is a standby');

  const primary = await start(west, 'west');
  await primary.operations.create('sink', { 'connector.class': 'Sink', topics: 'lines' });
  await until(() => received.length === 1);
  await primary.close();
  for (const topic of ['connect-configs', 'connect-offsets', 'connect-status']) await caughtUp(topic, west, north);
  const standby = await start(north, 'north');
  try {
    await until(async () => (await committedIn(north)) === 1);
    await send(west, 'lines', ['2']);
    await caughtUp('lines', west, north);
    expect(received).toEqual(['west 1']);
    await north.admin().alterMirrors('connect', 'promote');
    await until(() => received.length > 1);
    expect(received).toEqual(['west 1', 'north 2']);
  } finally {
    await standby.close();
  }
}, 180_000);
