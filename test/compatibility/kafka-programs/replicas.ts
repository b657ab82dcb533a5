/**
 * Replica administration with Kafka's tools: placement, moves between brokers and disks, under-replicated partitions
 * while a broker is down, and leader election. Each broker has a rack and two disks.
 */
import fs from 'node:fs';
import path from 'node:path';
import { readAll } from '../../support/nodes.js';
import { Cluster } from './cluster.js';
import { toolsAt } from './tools.js';
import { waitFor } from '../../support/until.js';

const TOPIC = 'crates';
const RECORDS = 300;
/** Low enough that a throttled move takes minutes. */
const RECORD_BYTES = 10_000;
const [TOPICS, REASSIGN, ELECT] = ['TopicCommand', 'reassign.ReassignPartitionsCommand', 'LeaderElectionCommand'];
const DESCRIBE = `--describe --topic ${TOPIC}`;
const ELECTED = `--topic ${TOPIC} --partition 0 --election-type`;

type Run = ReturnType<typeof toolsAt>;

const diskOf = (directory: string, id: number, disk: 'a' | 'b'): string => path.join(directory, `disk-${id}${disk}`);

export async function moveReplicas(step: (text: string) => void): Promise<readonly string[]> {
  const cluster = new Cluster('brokers', {
    canKill: true,
    config: { 'offsets.topic.num.partitions': 3, 'auto.leader.rebalance.enable': false },
    configOf: (id, directory) => ({
      'broker.rack': `rack-${id}`,
      'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector',
      'log.dirs': `${diskOf(directory, id, 'a')},${diskOf(directory, id, 'b')}`,
    }),
  });
  await cluster.start();
  const problems: string[] = [];
  const run = toolsAt(cluster, problems);
  await run(TOPICS, `--create --topic ${TOPIC} --replica-assignment 1:2 --config min.insync.replicas=1`, /Created/);
  await write(cluster, RECORDS);
  const near = `--topic ${TOPIC} --num-records ${RECORDS} --command-property client.rack=rack-2 --print-metrics`;
  await run('ConsumerPerformance', near, /preferred-read-replica:.*: 2$/m);
  await reassign(cluster, run);
  step(`${TOPIC}: its replicas have moved`);
  await elect(cluster, run);
  step(`${TOPIC}: its leaders are elected`);
  // The last record was on broker 2 alone, which the unclean election gave up.
  const { length } = await readAll(cluster.client, TOPIC, 1);
  if (length !== RECORDS) problems.push(`${TOPIC}: it has ${length} records, not ${RECORDS}`);
  if (problems.length > 0) return [...problems, `${TOPIC}: logs are in ${cluster.directory}`];
  await cluster.close();
  return [];
}

async function write({ client }: Cluster, count: number): Promise<void> {
  const producer = client.producer();
  const value = 'x'.repeat(RECORD_BYTES);
  await Promise.all(Array.from({ length: count }, () => producer.send({ topic: TOPIC, value })));
  await producer.close();
}

/** From brokers 1 and 2 to 3 and 2. */
async function reassign({ client, directory }: Cluster, run: Run): Promise<void> {
  const file = (name: string, content: object): string => {
    fs.writeFileSync(path.join(directory, name), JSON.stringify({ version: 1, ...content }));
    return path.join(directory, name);
  };
  const topics = file('topics.json', { topics: [{ topic: TOPIC }] });
  await run(REASSIGN, `--generate --topics-to-move-json-file ${topics} --broker-list 2,3`, /Proposed[^]*\[(2,3|3,2)\]/);
  const planOf = (name: string, logDirs: readonly string[]): string => {
    const partitions = [{ topic: TOPIC, partition: 0, replicas: [3, 2], log_dirs: logDirs }];
    return `--reassignment-json-file ${file(name, { partitions })}`;
  };
  const plan = planOf('brokers.json', ['any', 'any']);
  await run(REASSIGN, `--execute ${plan} --throttle 1000`, /Successfully started partition reassignment/);
  await run(REASSIGN, '--list', /crates-0: replicas: 3,2,1\. adding: 3\. removing: 1\./);
  await run(REASSIGN, `--cancel ${plan}`, /Successfully cancelled partition reassignment/);
  await run(TOPICS, DESCRIBE, /Leader: 1\tReplicas: (1,2|2,1)\tIsr: (1,2|2,1)\t/);

  // One of the two directories does not hold broker 2's replica.
  for (const disk of ['b', 'a'] as const) {
    const disks = [3, 2].map((id) => diskOf(directory, id, disk));
    const moves = planOf('disks.json', disks);
    await run(REASSIGN, `--execute ${moves} --throttle 100000000 --timeout 60000`, /Successfully started moving log/);
    await waitFor(`${TOPIC} on its disks`, async () => {
      const found = (await client.admin().describeLogDirs({ topics: [TOPIC] })).flatMap(({ logDirs }) => logDirs);
      const used = found.filter(({ replicas }) => replicas.length > 0).map((dir) => dir.path);
      return used.toSorted().join() === disks.toSorted().join();
    });
    await run(REASSIGN, `--verify ${moves}`, /crates-0 is completed[^]*(completed successfully[^]*){2}Clearing broker/);
  }
  const sized = /"partition":"crates-0","size":[1-9][^\]]*\],"error":null,"logDir":"[^"]*disk-3a"/;
  await run('LogDirsCommand', `--describe --broker-list 3 --topic-list ${TOPIC}`, sized);
  await run(TOPICS, DESCRIBE, /Configs: min\.insync\.replicas=1\n.*Replicas: 3,2\tIsr: (3,2|2,3)\t/);
}

async function elect(cluster: Cluster, run: Run): Promise<void> {
  const until = (what: string, holds: (leader: number, inSync: number) => boolean) =>
    waitFor(`${TOPIC} ${what}`, async () => {
      const [topic] = await cluster.client.admin().describeTopics([TOPIC]);
      return topic?.partitions.every(({ leader, isr }) => holds(leader, isr.length)) === true;
    });
  const loseBroker3 = async (): Promise<void> => {
    await cluster.killBroker(3);
    await until('on broker 2 alone', (leader, inSync) => leader === 2 && inSync === 1);
  };
  await loseBroker3();
  await run(TOPICS, `${DESCRIBE} --under-replicated-partitions`, /Leader: 2\tReplicas: 3,2\tIsr: 2\t/);
  await run('ClusterTool', 'list-endpoints --include-fenced-brokers', /rack-2 +unfenced[^]*rack-3 +fenced/);
  await cluster.startBroker(3);
  await until('in sync', (_, inSync) => inSync === 2);
  await run(TOPICS, `${DESCRIBE} --under-replicated-partitions`, /^$/);
  await run(ELECT, `${ELECTED} preferred`, /Successfully completed leader election \(PREFERRED\)/);
  await run(TOPICS, DESCRIBE, /Leader: 3\t/);
  await run(ELECT, `${ELECTED} preferred`, /Valid replica already elected/);

  await loseBroker3();
  await write(cluster, 1);
  await cluster.killBroker(2);
  await cluster.startBroker(3);
  await until('without a leader', (leader) => leader < 0);
  await run(TOPICS, `${DESCRIBE} --unavailable-partitions`, /Leader: none\t/);
  await run(ELECT, `${ELECTED} unclean`, /Successfully completed leader election \(UNCLEAN\)/);
  await run(TOPICS, DESCRIBE, /Leader: 3\t/);
}
