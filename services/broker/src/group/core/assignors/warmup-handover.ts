/**
 * Supports members that need state for a partition, such as stream processors. They restore the state first and then
 * take the partition over. Until the new owner reports that it is ready, the target leaves the partition with its
 * current owner, provided that owner has reported being ready for it. Processing therefore continues while state is
 * restored. Partitions for which no member has state are assigned immediately.
 *
 * Partitions that the assignor places together are never split. A member may need all partitions with the same number,
 * for example to join two topics, and would compute wrong results with only some of them. Such a set stays behind only
 * if a single other member has all of it, and moves as soon as the new owner is ready for all of it.
 */
import { fromTopicPartitions, parsePartitionKey } from '../../../coordinator/core/partition-key.js';
import type { PartitionKey } from '../../../coordinator/core/partition-key.js';
import type { AssignorInput, TargetAssignment } from './assignor.js';
import { sortedMembers } from '../state/group-image.js';
import type { GroupImage } from '../state/group-image.js';

/** The partitions that the member which triggered the new target is ready to take over. */
export interface Ready {
  readonly memberId: string;
  readonly partitions: ReadonlySet<PartitionKey>;
}

/** Returns the assignment without the moves for which the new owners are not ready. */
export function deferUnreadyMoves(
  group: GroupImage,
  input: AssignorInput,
  assignment: TargetAssignment,
  ready: Ready | undefined,
): TargetAssignment {
  const waiting = sortedMembers(group).filter(({ takesWhenReady }) => takesWhenReady);
  if (waiting.length === 0) return assignment;
  const holderOf = holders(group, input);
  const changed = new Map([...assignment].map(([id, keys]) => [id, new Set(keys)]));
  for (const { id } of waiting) {
    const readyPartitions = ready?.memberId === id ? ready.partitions : NO_PARTITIONS;
    for (const keys of byNumber(assignment.get(id) ?? NO_PARTITIONS)) {
      const holder = holderOf.get(keys[0] ?? '');
      if (holder === undefined || holder === id || keys.every((key) => readyPartitions.has(key))) continue;
      const held = fromTopicPartitions(group.members.get(holder)?.ready ?? []);
      if (!keys.every((key) => holderOf.get(key) === holder && held.has(key))) continue;
      for (const key of keys) {
        changed.get(id)?.delete(key);
        changed.get(holder)?.add(key);
      }
    }
  }
  return changed;
}

const NO_PARTITIONS: ReadonlySet<PartitionKey> = new Set();

function byNumber(keys: ReadonlySet<PartitionKey>): Iterable<readonly PartitionKey[]> {
  const groups = new Map<number, PartitionKey[]>();
  for (const key of keys) {
    const { partition } = parsePartitionKey(key);
    const group = groups.get(partition);
    if (group === undefined) groups.set(partition, [key]);
    else group.push(key);
  }
  return groups.values();
}

/** Each partition's holder among its subscribers: the member that has it as a target, or else its current owner. */
function holders(group: GroupImage, { members }: AssignorInput): ReadonlyMap<PartitionKey, string> {
  const holderOf = new Map<PartitionKey, string>();
  for (const { id, target, topicIds } of members) {
    for (const key of target) if (topicIds.has(parsePartitionKey(key).topicId)) holderOf.set(key, id);
  }
  for (const { id, topicIds } of members) {
    const { assigned, pendingRevocation } = group.members.get(id) ?? {};
    for (const key of [...(assigned?.keys() ?? []), ...(pendingRevocation?.keys() ?? [])]) {
      if (!holderOf.has(key) && topicIds.has(parsePartitionKey(key).topicId)) holderOf.set(key, id);
    }
  }
  return holderOf;
}
