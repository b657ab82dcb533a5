/** Validates a requested partition before the gateway contacts its leader. */
import type { TopicMetadata } from '@barnabas/client/internals';
import { BarnabasError, noSuchPartition } from '@barnabas/protocol';

/** Throws UNKNOWN_TOPIC_OR_PARTITION if the topic has no such partition. */
export function checkPartition({ name, partitions }: TopicMetadata, partition: number): void {
  if (partition >= 0 && partition < partitions.length) return;
  throw noSuchPartition({ topic: name, partition }, partitions.length);
}

/** Throws INCONSISTENT_TOPIC_ID if the client refers to an earlier or later topic with the same name. */
export function checkTopicId({ name, topicId }: TopicMetadata, requested = ''): void {
  if (requested === '' || requested === topicId) return;
  throw new BarnabasError(
    'INCONSISTENT_TOPIC_ID',
    `Topic ${name} was deleted and recreated, so its id is ${topicId}, not ${requested}. Refresh metadata and retry.`,
    { topic: name, topicId, asked: requested },
  );
}

/**
 * Throws UNKNOWN_LEADER_EPOCH if the client's leader epoch is newer than the gateway's. An older epoch is accepted,
 * because the gateway tracks leaders for the client.
 */
export function checkNotBehind(topic: TopicMetadata, partition: number, knownEpoch = -1): void {
  const leaderEpoch = topic.partitions[partition]?.leaderEpoch ?? -1;
  if (knownEpoch <= leaderEpoch) return;
  throw new BarnabasError(
    'UNKNOWN_LEADER_EPOCH',
    `Leader epoch ${knownEpoch} of ${topic.name}-${partition} is newer than this gateway's epoch ${leaderEpoch}. Retry the call.`,
    { topic: topic.name, partition, said: knownEpoch, current: leaderEpoch },
  );
}
