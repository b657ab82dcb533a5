/** Older segments move to shared remote storage, transparently to readers and new leaders. */
import { readdirSync, rmSync } from 'node:fs';
import path from 'node:path';
import type { BarnabasClient } from '@barnabas/client';
import { addressOf, metric, Nodes, readAll, until } from '../support/nodes';

const TOPIC = { topic: 'history', partition: 0 };
/** Records of 64 KiB each, which fill several 1 MiB segments. */
const RECORDS = 80;
const valueOf = (n: number) => `${n}`.padEnd(64 * 1024, '.');

let nodes: Nodes;
let client: BarnabasClient;
let quorum: Readonly<Record<string, unknown>>;
beforeEach(() => {
  nodes = new Nodes();
});
afterEach(() => nodes.close());

const startBroker = (id: number) =>
  nodes.start({
    name: `broker-${id}`,
    roles: ['broker'],
    config: {
      ...quorum,
      'node.id': id,
      'broker.heartbeat.interval.ms': 100,
      'replica.lag.time.max.ms': 2_000,
      'remote.log.storage.location': nodes.directory('remote'),
      'remote.log.manager.task.interval.ms': 50,
      'barnabas.log.tail.cache.bytes': 0,
    },
  });

function objects() {
  try {
    const names = readdirSync(nodes.directory('remote'), { recursive: true, encoding: 'utf8' });
    return names.filter((name) => name.endsWith('.segment'));
  } catch (error) {
    // A directory was removed after it was listed.
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return objects();
    throw error;
  }
}

async function produce(from: number, to: number): Promise<void> {
  const producer = client.producer();
  const sent = [];
  for (let n = from; n < to; n++) sent.push(producer.send({ ...TOPIC, value: valueOf(n) }));
  await Promise.all(sent);
  await producer.close();
}

async function readValues(): Promise<readonly (number | null)[]> {
  const records = await readAll(client, TOPIC.topic, 1);
  return records.map(({ offset, value }) => (value === valueOf(offset) ? offset : null));
}

const leaderOf = async () => {
  const [topic] = await client.admin().describeTopics([TOPIC.topic]);
  return topic?.partitions[0]?.leader ?? -1;
};

it('a tiered log stays readable after a leader change and a lost disk, and is deleted with its topic', async () => {
  const controller = await nodes.start({
    name: 'controller',
    roles: ['controller'],
  });
  quorum = { 'controller.quorum.voters': `1@${addressOf(controller, 'controller')}` };
  const brokers = new Map([
    [1, await startBroker(1)],
    [2, await startBroker(2)],
  ]);
  const gateway = await nodes.start({ name: 'gateway', roles: ['gateway'], config: { ...quorum, 'node.id': 9 } });
  client = nodes.client(gateway);
  const configs = { 'remote.storage.enable': 'true', 'local.retention.bytes': '0', 'segment.bytes': '1048576' };
  await client.admin().createTopics([{ name: TOPIC.topic, partitions: 1, replicationFactor: 2, configs }]);
  await produce(0, RECORDS);
  await until(() => Promise.resolve(objects().length >= 3));
  const all = Array.from({ length: RECORDS }, (_, n) => n);
  const leader = await leaderOf();
  const lead = brokers.get(leader);
  if (lead === undefined) throw new Error('no broker leads');
  const readRemotely = async (node: typeof lead) => metric(node, 'barnabas_remote_fetch_bytes_total');
  await until(async () => (await readValues()).length === RECORDS && (await readRemotely(lead)) > 0);
  expect(await readValues()).toEqual(all);
  // The boundary between local and remote storage. Segments may move between two reads.
  await until(async () => {
    const specs = ['earliest', 'earliest-local', 'latest-tiered', 'earliest-pending-upload'] as const;
    const offsets = await client.admin().listOffsets(specs.map((spec) => ({ ...TOPIC, spec })));
    const [start = -1, local = -1, tiered = -1, pending = -1] = offsets.map(({ offset }) => offset);
    return start === 0 && local > 0 && local <= pending && pending === tiered + 1 && pending < RECORDS;
  });

  await nodes.stop(`broker-${leader}`);
  await until(async () => (await leaderOf()) === 3 - leader);
  expect(await readValues()).toEqual(all);

  // The former leader returns with an empty disk, and takes over the remote segments from the new leader.
  rmSync(path.join(nodes.directory(`broker-${leader}`), 'broker'), { recursive: true });
  await startBroker(leader);
  await until(async () => {
    const [topic] = await client.admin().describeTopics([TOPIC.topic]);
    return topic?.partitions[0]?.isr.length === 2;
  });
  expect(await readValues()).toEqual(all);

  // Local segments stay, and remote ones are deleted.
  const off = { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' };
  const ops = Object.entries(off).map(([key, value]) => ({ key, value }));
  await client.admin().incrementalAlterConfigs([{ resource: { type: 'topic', name: TOPIC.topic }, ops }]);
  const begin = async () => (await client.admin().listOffsets([{ ...TOPIC, spec: 'earliest' }]))[0]?.offset;
  await until(async () => (await begin()) !== 0);
  const left = await readValues();
  expect(left.length).toBeGreaterThan(0);
  expect(left).toEqual(all.slice(-left.length));

  await client.admin().deleteTopics([TOPIC.topic]);
  await until(() => Promise.resolve(objects().length === 0));
}, 240_000);

it('tiered storage cannot be combined with compaction', async () => {
  const node = await nodes.start({ name: 'all' });
  const configs = { 'remote.storage.enable': 'true', 'cleanup.policy': 'compact' };
  client = nodes.client(node);
  const admin = client.admin();
  await expect(admin.createTopics([{ name: 'one', partitions: 1, configs }])).rejects.toMatchObject({
    errorName: 'INVALID_CONFIG',
  });
});
