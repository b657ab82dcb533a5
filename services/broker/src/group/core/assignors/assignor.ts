/**
 * The interface of server-side assignors. An assignor computes a new target assignment from the members, their topics
 * and the current target assignment. Assignors are pluggable and selected by name from GroupSettings.assignors.
 *
 * An assignor must be deterministic, regardless of map order, and must assign every subscribed partition to exactly one
 * of its subscribers. checkAssignment() validates each result before it is written.
 */
import { InvariantError, assert } from '@barnabas/common';
import { partitionKey } from '../../../coordinator/core/partition-key.js';
import type { PartitionKey } from '../../../coordinator/core/partition-key.js';

export interface AssignorMember {
  readonly id: string;
  /** Empty for a dynamic member. */
  readonly instanceId: string;
  /** Empty if the member has no rack. */
  readonly rackId: string;
  /** Ids of the existing topics to which the member subscribes. */
  readonly topicIds: ReadonlySet<string>;
  /** The member's current target assignment. */
  readonly target: ReadonlySet<PartitionKey>;
}

export interface AssignorTopic {
  readonly id: string;
  readonly partitions: number;
  /** The racks that host a replica of the partition. Empty if none are known. */
  racksOf(partition: number): ReadonlySet<string>;
}

export interface AssignorInput {
  readonly members: readonly AssignorMember[];
  /** Every topic that a member subscribes to. */
  readonly topics: ReadonlyMap<string, AssignorTopic>;
}

/** The partitions that each member should own. Every member has an entry. */
export type TargetAssignment = ReadonlyMap<string, ReadonlySet<PartitionKey>>;

export interface Assignor {
  readonly name: string;
  assign(input: AssignorInput): TargetAssignment;
}

/** Sorts members independently of join order. Static members keep their position when they rejoin. */
export function inOrder(members: readonly AssignorMember[]): AssignorMember[] {
  return [...members].sort((one, other) => compare(one.instanceId || one.id, other.instanceId || other.id));
}

/** The topics that have subscribers, sorted by id. */
export function topicsInOrder({ members, topics }: AssignorInput): AssignorTopic[] {
  const wanted = new Set([...new Set(members.map(({ topicIds }) => topicIds))].flatMap((topicIds) => [...topicIds]));
  return [...topics.values()].filter(({ id }) => wanted.has(id)).sort((one, other) => compare(one.id, other.id));
}

/** Returns a function that lists a topic's subscribers in the given order. Topics with the same ones share one list. */
export function subscribersByTopic(members: readonly AssignorMember[]): (topicId: string) => readonly AssignorMember[] {
  // Members with equal subscriptions share one set.
  const subscriptions = [...new Set(members.map(({ topicIds }) => topicIds))];
  const lists = new Map<string, readonly AssignorMember[]>();
  return (topicId) => {
    const id = subscriptions.map((topicIds) => Number(topicIds.has(topicId))).join('');
    const list = lists.get(id) ?? members.filter(({ topicIds }) => topicIds.has(topicId));
    lists.set(id, list);
    return list;
  };
}

/** Throws an InvariantError if the assignment is invalid. */
export function checkAssignment(input: AssignorInput, assignment: TargetAssignment): void {
  const owners = new Map<PartitionKey, AssignorMember>();
  for (const member of input.members) {
    const target = assignment.get(member.id);
    assert(target !== undefined, 'an assignor returns an assignment for every member', { member: member.id });
    for (const key of target) {
      if (owners.has(key)) throw new InvariantError('a partition is assigned only once', { key, member: member.id });
      owners.set(key, member);
    }
  }
  let wanted = 0;
  for (const { id, partitions } of topicsInOrder(input)) {
    wanted += partitions;
    for (let partition = 0; partition < partitions; partition++) {
      const owner = owners.get(partitionKey(id, partition));
      if (owner === undefined) throw new InvariantError('every partition is assigned', { topicId: id, partition });
      if (owner.topicIds.has(id)) continue;
      throw new InvariantError('a member is assigned only topics that it subscribes to', {
        member: owner.id,
        topicId: id,
        partition,
      });
    }
  }
  assert(owners.size === wanted, 'only partitions that exist are assigned', { assigned: owners.size, wanted });
}

function compare(one: string, other: string): number {
  if (one === other) return 0;
  return one < other ? -1 : 1;
}
