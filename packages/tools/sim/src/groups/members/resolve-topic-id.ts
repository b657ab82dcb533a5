/**
 * Finds the topic id of a partition assigned to a member. Applications see only topic names, and a topic may have been
 * deleted and recreated with the same name.
 */
import { parsePartitionKey } from '@barnabas/broker/parts';
import type { TopicPartition } from '@barnabas/client';
import type { PartitionId } from '../truth/ledger.js';
import type { GroupsWorld } from '../world.js';

export function resolveTopicId(
  world: GroupsWorld,
  { groupId, memberId }: { readonly groupId: string; readonly memberId: string },
  { topic, partition }: TopicPartition,
): PartitionId {
  // The partition may already be revoked, which the application learns later.
  for (const key of world.history.ownedBy(groupId, memberId)) {
    const { topicId, partition: owned } = parsePartitionKey(key);
    if (owned === partition && world.topicName(topicId) === topic) return { topic, partition, topicId };
  }
  return { topic, partition, topicId: world.image?.topics.named(topic)?.id ?? '' };
}
