/** Creates the runtime's own topics, and reads a topic to the end. */
import type { Admin, BarnabasClient, ConsumerRecord, NewTopic } from '@barnabas/client';
import { TopicFollower } from '@barnabas/client/follower';
import type { TopicFollowerParts } from '@barnabas/client/follower';
import { preventExpiry } from '@barnabas/client/internals';
import type { Logger } from '@barnabas/common';
import { BarnabasError, v1 } from '@barnabas/protocol';

/**
 * The transaction timeout. After this time, the cluster aborts a dead producer's transaction unless another producer
 * has taken over its id. Until then, read-committed consumers are blocked at that transaction.
 */
export const TRANSACTION_MS = 10_000;

export const isError = (error: unknown, name: BarnabasError['errorName']): boolean =>
  error instanceof BarnabasError && error.errorName === name;

/** Creates a topic, or returns false if it exists. The replication factor is capped at the number of brokers. */
export async function createIfMissing(admin: Admin, topic: NewTopic): Promise<boolean> {
  try {
    await admin.createTopics([topic]);
    return true;
  } catch (error) {
    if (isError(error, 'TOPIC_ALREADY_EXISTS')) return false;
    if (!isError(error, 'INVALID_REPLICATION_FACTOR') || topic.replicationFactor === undefined) throw error;
    const { brokers } = await admin.describeCluster();
    if (brokers.length === 0 || brokers.length >= topic.replicationFactor) throw error;
    return createIfMissing(admin, { ...topic, replicationFactor: brokers.length });
  }
}

/** Creates a compacted topic for the runtime's state, or makes sure that an existing one keeps its records. */
export async function prepareStorageTopic(admin: Admin, topic: NewTopic, logger: Logger): Promise<void> {
  if (await createIfMissing(admin, { ...topic, configs: { 'cleanup.policy': 'compact' } })) return;
  await preventExpiry(admin, topic.name, { warn: (message, action) => logger.warn(message, { action }) });
}

export async function countPartitions(client: BarnabasClient, topic: string): Promise<number> {
  const [description] = await client.admin().describeTopics([topic]);
  return description?.partitions.length ?? 0;
}

/** The follower's waits reject with REQUEST_TIMED_OUT if it stalls for default.api.timeout.ms. */
export function followerOf(
  { router }: BarnabasClient,
  parts: Omit<TopicFollowerParts, 'router' | 'timeout'>,
): TopicFollower {
  const timeout = { ms: router.options.defaultApiTimeoutMs, isPerStall: true, error: () => stalledError(parts.topic) };
  return new TopicFollower({ ...parts, router, timeout });
}

/**
 * Resolves once the follower has passed all records written before the call, whose transactions must have committed or
 * aborted. The current last stable offset is not enough, because one writer's committed records may follow another's
 * open transaction.
 */
export const catchUp = (follower: TopicFollower): Promise<void> =>
  follower.reachEnd(v1.IsolationLevel.READ_UNCOMMITTED);

function stalledError(topic: string): BarnabasError {
  const remedy = `Check it with "barnabas topics describe ${topic}", then retry.`;
  return new BarnabasError('REQUEST_TIMED_OUT', `Timed out reading topic ${topic} to its end. ${remedy}`, { topic });
}

/** Reads every committed record of a topic up to its current end. */
export async function readToEnd(
  client: BarnabasClient,
  topic: string,
  apply: (record: ConsumerRecord) => void,
): Promise<void> {
  const follower = followerOf(client, { topic, apply });
  try {
    follower.follow(await countPartitions(client, topic));
    await catchUp(follower);
  } finally {
    follower.stop();
  }
}
