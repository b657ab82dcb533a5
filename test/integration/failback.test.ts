/** Topics and their readers after a failover that lost records, and the failback that truncates them. */
import fs from 'node:fs';
import type { BarnabasClient } from '@barnabas/client';
import { Streams, StreamsBuilder } from '@barnabas/streams';
import { endOf, link } from '../support/mirrors';
import { Nodes, readAll, until } from '../support/nodes';

const nodes = new Nodes();
let west: BarnabasClient;
let east: BarnabasClient;
const bootstraps = new Map<BarnabasClient, string>();

async function startCluster(name: string): Promise<BarnabasClient> {
  const config = {
    'offsets.topic.num.partitions': 1,
    'transaction.state.log.num.partitions': 1,
    'share.coordinator.state.topic.num.partitions': 1,
    'remote.log.storage.location': nodes.directory(`${name}-remote`),
    'remote.log.manager.task.interval.ms': 50,
    'log.cleaner.backoff.ms': 50,
  };
  const node = await nodes.start({ name, config });
  const client = nodes.client(node);
  bootstraps.set(client, node.bootstrap ?? '');
  return client;
}

beforeAll(async () => {
  [west, east] = await Promise.all([startCluster('west'), startCluster('east')]);
}, 180_000);
afterAll(() => nodes.close(), 180_000);

/** The links of one test, in both directions. */
class Links {
  constructor(
    private readonly name: string,
    private readonly topics: readonly string[],
    private readonly configs: Readonly<Record<string, string>> = {},
  ) {}

  async mirror(to: BarnabasClient, from: BarnabasClient): Promise<void> {
    await link(to, this.name, bootstraps.get(from) ?? '', { topics: this.topics.join('|'), ...this.configs });
    if (to === west) await to.admin().alterMirrors(this.name, 'follow', { topics: this.topics });
    await until(async () => {
      const replicas = await to
        .admin()
        .describeReplicas({ topics: this.topics.map((topic) => ({ topic })) })
        .catch(() => []);
      return replicas.length === this.topics.length && replicas.every(({ mirror }) => mirror?.lag === 0);
    });
    for (const topic of this.topics) await until(async () => (await endOf(to, topic)) === (await endOf(from, topic)));
  }

  async change(client: BarnabasClient, action: 'pause' | 'promote'): Promise<void> {
    await client.admin().alterMirrors(this.name, action);
  }
}

async function send(client: BarnabasClient, topic: string, ...values: string[]): Promise<void> {
  for (const value of values) await client.producer().send({ topic, key: 'k', value });
}

test('transactions in a compacted and a tiered topic have the same outcome in both clusters', async () => {
  const topics = {
    compacted: { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' },
    tiered: { 'remote.storage.enable': 'true', 'local.retention.bytes': '0', 'segment.ms': '1' },
  };
  const names = Object.keys(topics);
  await west.admin().createTopics(Object.entries(topics).map(([name, configs]) => ({ name, partitions: 1, configs })));
  let ids = 0;
  const begin = async (client: BarnabasClient, key: string, value: string) => {
    const producer = client.producer({ transactionalId: `writer-${++ids}`, transactionTimeoutMs: 600_000 });
    const transaction = await producer.transaction();
    await Promise.all(names.map((topic) => transaction.send({ topic, key, value })));
    return transaction;
  };
  const commit = async (client: BarnabasClient, key: string, value: string) =>
    (await begin(client, key, value)).commit();
  const links = new Links('transactions', names);
  await commit(west, 'a', 'kept');
  await (await begin(west, 'a', 'aborted')).abort();
  const open = await begin(west, 'b', 'committed too late');
  await links.mirror(east, west);
  await links.change(east, 'pause');
  await open.commit();
  const lostFrom = (await endOf(west, 'tiered')) ?? 0;
  const localStart = async () =>
    (await west.admin().listOffsets([{ topic: 'tiered', partition: 0, spec: 'earliest-local' }]))[0]?.offset ?? 0;
  await until(async () => {
    await commit(west, 'a', 'lost');
    return (await localStart()) > lostFrom;
  });
  await links.change(east, 'promote');
  await commit(east, 'c', 'new');
  await links.mirror(west, east);
  await links.change(west, 'promote');
  await commit(west, 'd', 'last');
  for (const topic of names) {
    const consumer = west.consumer({ isolationLevel: 'read_committed' });
    await consumer.assign([{ topic, partition: 0, position: 'earliest' }]);
    const values: string[] = [];
    for await (const { value } of consumer) if (values.push(String(value)) && values.at(-1) === 'last') break;
    await consumer.close();
    expect([topic, values]).toEqual([topic, ['kept', 'new', 'last']]);
  }
}, 180_000);

test('a Streams store drops the lost records, although it is on the same disk', async () => {
  await west.admin().createTopics(['letters', 'words'].map((name) => ({ name, partitions: 1 })));
  const links = new Links('streams', ['letters', 'words', 'spell-all-changelog']);
  const spell = async (client: BarnabasClient, letter: string): Promise<string | null | undefined> => {
    const builder = new StreamsBuilder();
    builder
      .stream('letters')
      .groupByKey()
      .reduce((all, value) => all + value, { name: 'all' })
      .toStream()
      .to('words');
    const streams = new Streams(builder.build(), {
      applicationId: 'spell',
      client: { bootstrap: bootstraps.get(client) ?? '' },
      stateDir: nodes.directory('state'),
      processingGuarantee: 'exactly_once_v2',
    });
    await streams.start();
    try {
      await send(client, 'letters', letter);
      await until(async () => (await committedIn(client)) === (await endOf(client, 'letters')));
      return streams.keyValueStore<string, string>('all')[0]?.get('k');
    } finally {
      await streams.close();
    }
  };
  const committedIn = async (client: BarnabasClient) => (await client.admin().listGroupOffsets('spell'))[0]?.offset;
  expect(await spell(west, 'a')).toBe('a');
  await links.mirror(east, west);
  await until(async () => (await committedIn(east)) === 1);
  await links.change(east, 'pause');
  await links.change(east, 'promote');
  expect(await spell(west, 'x')).toBe('ax');
  fs.cpSync(nodes.directory('state'), nodes.directory('stale'), { recursive: true });
  expect(await spell(east, 'b')).toBe('ab');
  expect(await spell(east, 'c')).toBe('abc');
  await links.mirror(west, east);
  await until(async () => (await committedIn(west)) === 3);
  await links.change(west, 'promote');
  fs.rmSync(nodes.directory('state'), { recursive: true });
  fs.renameSync(nodes.directory('stale'), nodes.directory('state'));
  expect(await spell(west, 'd')).toBe('abcd');
}, 180_000);

test('a queue and a group that the link does not copy read the records that replace the lost ones', async () => {
  const work = async (last: string): Promise<string[]> => {
    const done: string[] = [];
    const worker = west.queue('jobs').process(async ({ value }) => void done.push(String(value)));
    await until(() => done.includes(last));
    await worker.close();
    return done.sort();
  };
  await west.admin().createTopics([{ name: 'jobs', partitions: 1 }]);
  const links = new Links('queue', ['jobs'], { groups: '' });
  await send(west, 'jobs', '1');
  await links.mirror(east, west);
  await links.change(east, 'promote');
  await send(east, 'jobs', '2', '3');
  await send(west, 'jobs', 'lost');
  await work('lost');
  await west.admin().alterGroupOffsets('audit', [{ topic: 'jobs', partition: 0, offset: 2 }]);
  await links.mirror(west, east);
  expect((await readAll(west, 'jobs', 1)).map(({ value }) => value)).toEqual(['1', '2', '3']);
  await until(async () => (await west.admin().listGroupOffsets('audit'))[0]?.offset === 1);
  await until(async () => (await west.admin().shareGroups().describe(['jobs']))[0]?.partitions[0]?.startOffset === 1);
  await links.change(west, 'promote');
  expect(await work('3')).toEqual(['2', '3']);
}, 180_000);
