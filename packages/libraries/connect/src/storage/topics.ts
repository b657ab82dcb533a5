/** Creates the runtime's own topics, and reads a topic to the end. */
import type { Admin, BarnabasClient, Consumer, ConsumerRecord, NewTopic, TopicPartition } from '@barnabas/client';
import { sleep } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';

/**
 * The transaction timeout. After this time, the cluster aborts a dead producer's transaction unless another producer
 * has taken over its id. Until then, read-committed consumers are blocked at that transaction.
 */
export const TRANSACTION_MS = 10_000;

/** Interval for polling a lagging consumer's position. Transaction markers advance it without delivering a record. */
const CHECK_MS = 5;

export const isError = (error: unknown, name: BarnabasError['errorName']): boolean =>
  error instanceof BarnabasError && error.errorName === name;

/** Creates a topic if it does not exist. The replication factor is capped at the number of brokers. */
export async function createIfMissing(admin: Admin, topic: NewTopic): Promise<void> {
  try {
    await admin.createTopics([topic]);
  } catch (error) {
    if (isError(error, 'TOPIC_ALREADY_EXISTS')) return;
    if (!isError(error, 'INVALID_REPLICATION_FACTOR') || topic.replicationFactor === undefined) throw error;
    const { brokers } = await admin.describeCluster();
    if (brokers.length === 0 || brokers.length >= topic.replicationFactor) throw error;
    await createIfMissing(admin, { ...topic, replicationFactor: brokers.length });
  }
}

export async function partitionsOf(client: BarnabasClient, topic: string): Promise<readonly TopicPartition[]> {
  const [description] = await client.admin().describeTopics([topic]);
  return (description?.partitions ?? []).map(({ partition }) => ({ topic, partition }));
}

/**
 * Resolves once the consumer has passed all records written before the call, whose transactions must have committed or
 * aborted. The current last stable offset is not enough, because one writer's committed records may follow another's
 * open transaction. `isStopped` ends the wait early. Rejects with REQUEST_TIMED_OUT if the consumer stalls for
 * default.api.timeout.ms.
 */
export async function reachEnd(
  client: BarnabasClient,
  consumer: Consumer,
  partitions: readonly TopicPartition[],
  isStopped: () => boolean = () => false,
): Promise<void> {
  const { clock, timers } = client.router.environment;
  const ends = await client.admin().listOffsets(partitions.map((partition) => ({ ...partition, spec: 'latest' })));
  let lastPosition = '';
  let movedMs = clock.monotonic();
  while (!isStopped()) {
    const positions = partitions.map((partition) => positionOf(consumer, partition));
    if (positions.every((position, index) => position >= (ends[index]?.offset ?? 0))) return;
    const place = positions.join();
    if (place !== lastPosition) movedMs = clock.monotonic();
    else if (clock.monotonic() - movedMs > client.router.options.defaultApiTimeoutMs) throw stalledError(partitions);
    lastPosition = place;
    await sleep(timers, CHECK_MS);
  }
}

function stalledError([first]: readonly TopicPartition[]): BarnabasError {
  const topic = first?.topic ?? '';
  const remedy = `Check it with "barnabas topics describe ${topic}", then retry.`;
  return new BarnabasError('REQUEST_TIMED_OUT', `Timed out reading topic ${topic} to its end. ${remedy}`, { topic });
}

/** Returns -1 while the position is being looked up. */
function positionOf(consumer: Consumer, partition: TopicPartition): number {
  try {
    return consumer.position(partition);
  } catch (error) {
    if (isError(error, 'OFFSET_NOT_AVAILABLE')) return -1;
    throw error;
  }
}

/** Reads every committed record of a topic up to its current end. */
export async function readToEnd(
  client: BarnabasClient,
  topic: string,
  see: (record: ConsumerRecord) => void,
): Promise<void> {
  const partitions = await partitionsOf(client, topic);
  const consumer = client.consumer({ isolationLevel: 'read_committed', autoOffsetReset: 'earliest' });
  try {
    await consumer.assign(partitions.map((partition) => ({ ...partition, position: 'earliest' })));
    let isRead = false;
    const readLoop = (async () => {
      for await (const record of consumer) see(record);
    })();
    await Promise.race([reachEnd(client, consumer, partitions, () => isRead), readLoop.finally(() => (isRead = true))]);
    consumer.wakeup();
    await readLoop;
  } finally {
    await consumer.close(1_000);
  }
}
