/** Checks a partition that a client names, before the gateway asks its leader. */
import type { TopicMetadata } from '@barnabas/client/internals';
import { BarnabasError, noSuchPartition } from '@barnabas/protocol';

/** UNKNOWN_TOPIC_OR_PARTITION for a partition that the topic does not have. */
export function checkPartition({ name, partitions }: TopicMetadata, partition: number): void {
  if (partition >= 0 && partition < partitions.length) return;
  throw noSuchPartition({ topic: name, partition }, partitions.length);
}

/** INCONSISTENT_TOPIC_ID for a client that means another topic of that name, made before or after this one. */
export function checkTopicId({ name, topicId }: TopicMetadata, asked = ''): void {
  if (asked === '' || asked === topicId) return;
  throw new BarnabasError(
    'INCONSISTENT_TOPIC_ID',
    `topic ${name} has id ${topicId} here, and not ${asked}: it was deleted and created again. Refresh metadata, and retry`,
    { topic: name, topicId, asked },
  );
}

/**
 * UNKNOWN_LEADER_EPOCH for a client that knows a later leader than this gateway does. One that knows only
 * earlier ones is served: the gateway follows leaders for it.
 */
export function checkNotBehind(topic: TopicMetadata, partition: number, said = -1): void {
  const leaderEpoch = topic.partitions[partition]?.leaderEpoch ?? -1;
  if (said <= leaderEpoch) return;
  throw new BarnabasError(
    'UNKNOWN_LEADER_EPOCH',
    `this gateway has not heard of leader epoch ${said} of ${topic.name}-${partition} yet, it knows ${leaderEpoch}: retry`,
    { topic: topic.name, partition, said, current: leaderEpoch },
  );
}
