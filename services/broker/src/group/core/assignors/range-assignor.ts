/**
 * The range assignor. It divides each topic's partitions into contiguous ranges over the topic's sorted subscribers.
 * Topics with the same partition count and subscribers are divided identically, so a member gets the matching
 * partitions of all of them (co-partitioning).
 *
 * Assignments are balanced to within one partition per topic, but not across topics. They are sticky only while the
 * member order is stable: a member that joins or leaves shifts the ranges after it. Racks are ignored.
 */
import { partitionKey } from '../../../coordinator/core/partition-key.js';
import type { PartitionKey } from '../../../coordinator/core/partition-key.js';
import { inOrder, subscribersByTopic, topicsInOrder } from './assignor.js';
import type { Assignor, AssignorInput, TargetAssignment } from './assignor.js';

export const rangeAssignor: Assignor = {
  name: 'range',
  assign(input: AssignorInput): TargetAssignment {
    const members = inOrder(input.members);
    const targets = new Map(members.map(({ id }) => [id, new Set<PartitionKey>()]));
    const subscribersOf = subscribersByTopic(members);
    for (const { id: topicId, partitions } of topicsInOrder(input)) {
      const subscribers = subscribersOf(topicId);
      for (const [index, { id }] of subscribers.slice(0, partitions).entries()) {
        const from = rangeStart(index, subscribers.length, partitions);
        const to = rangeStart(index + 1, subscribers.length, partitions);
        for (let partition = from; partition < to; partition++) targets.get(id)?.add(partitionKey(topicId, partition));
      }
    }
    return targets;
  },
};

/** The first ranges are the longer ones, as in Kafka. */
function rangeStart(index: number, subscribers: number, partitions: number): number {
  const shortest = Math.floor(partitions / subscribers);
  return index * shortest + Math.min(index, partitions % subscribers);
}
