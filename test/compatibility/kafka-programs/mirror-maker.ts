/**
 * MirrorMaker 2, set up as its documentation says: two nodes copy a topic to another cluster exactly once, while one of
 * them is killed and the brokers of the other cluster restart. Each record must be there once and in order, the topic
 * with its configuration, and a group with its offsets.
 */
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isMetInTime, waitFor } from '../../support/until.js';
import { reservePorts } from '../../support/ports.js';
import { Cluster } from './cluster.js';
import { classPathOf, JavaProgram } from './java.js';

const [TOPIC, COPY, GROUP] = ['parcels', 'here.parcels', 'couriers'];
const PARTITIONS = 4;
const RECORDS = 2_000;
const BATCH = 50;
const PAUSE_MS = 500;
/** How long to wait for duplicates to appear. */
const QUIET_MS = 5_000;
const [RETENTION, RETENTION_MS] = ['retention.ms', '7200000'];
const CONFIG = { 'offsets.topic.num.partitions': 3, 'transaction.state.log.num.partitions': 3 };

const topicPartitionsOf = (topic: string) =>
  Array.from({ length: PARTITIONS }, (_, partition) => ({ topic, partition }));

export async function copyTopics(cluster: Cluster, step: (text: string) => void): Promise<readonly string[]> {
  const { client, directory } = cluster;
  const classPath = classPathOf('mirror-maker');
  const targetCluster = new Cluster('brokers', { config: CONFIG });
  await targetCluster.start();
  const ports = await reservePorts(2);
  const begin = (port: number): JavaProgram => {
    const file = path.join(directory, `mirror-maker-${port}.properties`);
    fs.writeFileSync(file, propertiesOf(cluster.kafka, targetCluster.kafka, port));
    return new JavaProgram(
      'org.apache.kafka.connect.mirror.MirrorMaker',
      [file, '--clusters', 'there'],
      `${file}.log`,
      classPath,
    );
  };
  await client.admin().createTopics([{ name: TOPIC, partitions: PARTITIONS, configs: { [RETENTION]: RETENTION_MS } }]);
  const nodes = ports.map(begin);
  try {
    const producer = client.producer();
    let seen: ReadonlySet<string> = new Set();
    for (let position = 0; position < RECORDS; position += BATCH) {
      if (position === RECORDS * 0.2)
        await waitFor('a copy of the topic', async () => (await countOf(targetCluster)) > 0);
      if (position === RECORDS * 0.4) await nodes[1]?.end('SIGKILL');
      if (position === RECORDS * 0.5) seen = await readHalf(cluster);
      if (position === RECORDS * 0.7) await targetCluster.restartServers();
      const values = Array.from({ length: BATCH }, (_, index) => `${position + index}`);
      await Promise.all(values.map((value) => producer.send({ topic: TOPIC, key: value, value })));
      await sleep(PAUSE_MS);
    }
    await producer.close();
    step(`${TOPIC}: ${RECORDS} records are written, and one of two MirrorMakers is gone`);
    const [written, copied] = [await read(cluster, TOPIC), await read(targetCluster, COPY)];
    step(`${TOPIC}: ${copied.flat().length} records are copied`);
    const problems = written.flatMap((all, partition) => {
      const own = copied[partition] ?? [];
      if (valuesOf(own) === valuesOf(all)) return [];
      return [`${COPY}-${partition}: it has ${own.length} records, not the ${all.length} of ${TOPIC} in their order`];
    });
    return [...problems, ...(await checkGroup(targetCluster, copied, seen)), ...(await checkConfig(targetCluster))];
  } finally {
    await Promise.all(nodes.map((node) => node.end('SIGTERM')));
    await targetCluster.close();
  }
}

function propertiesOf(sourceCluster: string, targetCluster: string, port: number): string {
  const lines = [
    ...[
      'clusters = here, there',
      `here.bootstrap.servers = ${sourceCluster}`,
      `there.bootstrap.servers = ${targetCluster}`,
    ],
    ...['here->there.enabled = true', `here->there.topics = ${TOPIC}`, 'there->here.enabled = false'],
    ...['there.exactly.once.source.support = enabled', 'here.consumer.isolation.level = read_committed'],
    ...['offset.storage.partitions = 3', 'status.storage.partitions = 3'],
    ...['dedicated.mode.enable.internal.rest = true', `listeners = http://127.0.0.1:${port}`, 'tasks.max = 2'],
    // By default the tasks of a lost node wait five minutes for it.
    'scheduled.rebalance.max.delay.ms = 5000',
    // Once a minute and once in ten by default.
    ...['sync.group.offsets.enabled', 'sync.topic.configs.enabled'].map((name) => `${name} = true`),
    ...['sync.group.offsets', 'emit.checkpoints', 'refresh.groups', 'refresh.topics', 'sync.topic.configs'].map(
      (name) => `${name}.interval.seconds = 2`,
    ),
    ...['replication.factor', 'checkpoints.topic.replication.factor', 'heartbeats.topic.replication.factor'],
    ...['offset-syncs', 'offset.storage', 'status.storage', 'config.storage'].map(
      (name) => `${name}.replication.factor`,
    ),
  ];
  return `${lines.map((line) => (line.includes('=') ? line : `${line} = 3`)).join('\n')}\n`;
}

/** The number of records in the copy, including transaction markers. */
async function countOf({ client }: Cluster): Promise<number> {
  const topics = await client.admin().listTopics();
  if (!topics.some(({ name }) => name === COPY)) return 0;
  const consumer = client.consumer();
  const ends = await consumer.endOffsets(topicPartitionsOf(COPY));
  await consumer.close();
  return ends.reduce((sum, { offset }) => sum + offset, 0);
}

/** A group reads half of the records, commits, and leaves. */
async function readHalf({ client }: Cluster): Promise<ReadonlySet<string>> {
  const consumer = client.consumer({ groupId: GROUP, autoOffsetReset: 'earliest' });
  consumer.subscribe([TOPIC]);
  const seen = new Set<string>();
  for await (const { value } of consumer) {
    seen.add(value?.toString() ?? '');
    if (seen.size === RECORDS / 2) break;
  }
  await consumer.commit();
  await consumer.close();
  return seen;
}

interface Copied {
  readonly offset: number;
  readonly value: string;
}

const valuesOf = (all: readonly Copied[]): string => all.map(({ value }) => value).join();

/** The records by partition, once all have arrived and no more follow. */
async function read({ client }: Cluster, topic: string): Promise<readonly (readonly Copied[])[]> {
  const consumer = client.consumer({ isolationLevel: 'read_committed' });
  const found: Copied[][] = topicPartitionsOf(topic).map(() => []);
  await consumer.assign(topicPartitionsOf(topic).map((place) => ({ ...place, position: 'earliest' as const })));
  const count = (): number => found.flat().length;
  const poll = async (timeoutMs: number): Promise<number> => {
    const records = await consumer.poll(timeoutMs);
    for (const { partition, offset, value } of records)
      found[partition]?.push({ offset, value: value?.toString() ?? '' });
    return records.length;
  };
  const hasAll = await isMetInTime(() => poll(200).then(() => count() >= RECORDS), {
    timeoutMs: 300_000,
    intervalMs: 0,
    progress: count,
  });
  while (hasAll && (await poll(QUIET_MS)) > 0);
  await consumer.close();
  return found;
}

/** Translated offsets may lag behind the group's, but must never skip an unread record. */
async function checkGroup(
  { client }: Cluster,
  copied: readonly (readonly Copied[])[],
  seen: ReadonlySet<string>,
): Promise<readonly string[]> {
  const offsets = async () => {
    const found = await client.admin().listGroupOffsets(GROUP);
    return found.filter(({ topic, offset }) => topic === COPY && offset > 0);
  };
  await waitFor('offsets of its group in the copy', async () => (await offsets()).length > 0);
  return (await offsets()).flatMap(({ partition, offset: next }) => {
    const skipped = copied[partition]?.find(({ offset, value }) => offset < next && !seen.has(value));
    if (skipped === undefined) return [];
    return [`${COPY}-${partition}: ${GROUP} resumes at ${next}, and has not read ${skipped.offset}`];
  });
}

async function checkConfig({ client }: Cluster): Promise<readonly string[]> {
  const resource = { type: 'topic' as const, name: COPY };
  const [found] = await client.admin().describeConfigs([resource], { keys: [RETENTION] });
  const value = found?.entries[0]?.value;
  return value === RETENTION_MS ? [] : [`${COPY}: its ${RETENTION} is ${value}, not ${RETENTION_MS}`];
}
