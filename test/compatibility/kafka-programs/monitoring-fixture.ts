/** A fixture for Kafka monitoring tools: a topic and a lagging group, before, during and after a broker outage. */
import { Cluster } from './cluster.js';

/** This name sorts before the internal topics. */
export const TOPIC = '1st-orders';
export const GROUP = 'billing';
export const PARTITIONS = [0, 1, 2];
/** For each partition: the log start offset and the group's committed offset. */
export const [OLDEST, COMMITTED] = [2, 4];
const RECORDS_PER_STAGE = 5;
const KILLED = 3;

export interface Stage {
  /** The running brokers. Each has a replica of every partition. */
  readonly brokers: readonly number[];
  /** One entry per partition. */
  readonly end: number;
}

export interface Monitor {
  /** Resolves with the errors in the tool's output. */
  readonly checkOutput: (stage: Stage) => Promise<readonly string[]>;
  readonly close: () => Promise<void>;
}

export const valueAt = (partition: number, offset: number): string => `order-${partition}-${offset}`;

export async function watchOutage(
  name: string,
  step: (text: string) => void,
  monitorOf: (cluster: Cluster) => Monitor,
): Promise<readonly string[]> {
  const cluster = new Cluster('brokers', { canKill: true, config: { 'offsets.topic.num.partitions': 3 } });
  await cluster.start();
  const { client, brokers: all } = cluster;
  const admin = client.admin();
  const assignments = PARTITIONS.map((first) => [...all.slice(first), ...all.slice(0, first)]);
  await admin.createTopics([{ name: TOPIC, assignments }]);
  let end = 0;
  const write = async (): Promise<void> => {
    const producer = client.producer();
    for (const last = end + RECORDS_PER_STAGE; end < last; end += 1) {
      for (const partition of PARTITIONS)
        await producer.send({ topic: TOPIC, partition, value: valueAt(partition, end) });
    }
    await producer.close();
  };
  await write();
  const topicPartitions = PARTITIONS.map((partition) => ({ topic: TOPIC, partition }));
  await admin.deleteRecords(topicPartitions.map((place) => ({ ...place, beforeOffset: OLDEST })));
  await admin.alterGroupOffsets(
    GROUP,
    topicPartitions.map((place) => ({ ...place, offset: COMMITTED })),
  );

  const monitor = monitorOf(cluster);
  const problems: string[] = [];
  const poll = async (stage: string, brokers: readonly number[]): Promise<void> => {
    await cluster.untilInSync(brokers.length);
    await write();
    const wrong = await monitor.checkOutput({ brokers, end });
    problems.push(...wrong.map((problem) => `${name}, ${stage}: ${problem}`));
    step(`${name}: looked at ${stage}`);
  };
  try {
    await poll('all brokers', all);
    await cluster.killBroker(KILLED);
    await poll(
      `the cluster without broker ${KILLED}`,
      all.filter((id) => id !== KILLED),
    );
    await cluster.startBroker(KILLED);
    await poll(`the cluster with broker ${KILLED} back`, all);
  } finally {
    await monitor.close();
  }
  if (problems.length > 0) return [...problems, `${name}: logs are in ${cluster.directory}`];
  await cluster.close();
  return [];
}
