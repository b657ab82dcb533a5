/**
 * The stored state of a streams group's members. Like group-image.ts it is immutable, and it uses that image's epochs:
 * `epoch` is the group epoch, and `targetEpoch` is the epoch of the target task assignment.
 *
 * Invariants (checked by check-group.ts after every change):
 *   SI1  a task is active on at most one member, and a process has at most one copy of it
 *   SI2  no member's epoch exceeds targetEpoch
 */
import { PersistentMap } from '@barnabas/metadata';
import type { internal, v1 } from '@barnabas/protocol';
import type { OwnedPartitions } from '../../../coordinator/core/partition-key.js';
import type { CurrentAssignment } from './reconciliation.js';
import { idOfKey, roleOfKey } from './tasks.js';
import type { TaskKey } from './tasks.js';

/** The assignment holds tasks instead of partitions. See tasks.ts. */
export interface StreamsMember extends CurrentAssignment, Readonly<internal.StreamsMemberValue> {
  readonly id: string;
  /** The member's target tasks. */
  readonly target: ReadonlySet<TaskKey>;
}

export interface StreamsImage {
  readonly topology: v1.StreamsTopology | undefined;
  /** The member that requested an application shutdown, or empty if none has. */
  readonly shutdownBy: string;
  readonly members: PersistentMap<string, StreamsMember>;
  /** Member ids by group.instance.id. */
  readonly staticMembers: PersistentMap<string, string>;
  /** The ids of the members that hold a task in any role, by task (`taskId`). */
  readonly holders: PersistentMap<string, readonly string[]>;
  /** The number of members that have an endpoint for queries. */
  readonly endpoints: number;
}

/** The protocol type of streams groups. */
export const STREAMS = 'streams';

export const NO_STREAMS: StreamsImage = {
  topology: undefined,
  shutdownBy: '',
  members: PersistentMap.empty(),
  staticMembers: PersistentMap.empty(),
  holders: PersistentMap.empty(),
  endpoints: 0,
};

/** Members sorted by id, so that the order is the same in every process. */
export function sortedStreamsMembers({ members }: StreamsImage): StreamsMember[] {
  return [...members.values()].sort((one, other) => (one.id < other.id ? -1 : 1));
}

/** Returns the static member with this instance id. */
export function holderOf({ members, staticMembers }: StreamsImage, instanceId: string): StreamsMember | undefined {
  const memberId = staticMembers.get(instanceId);
  return memberId === undefined ? undefined : members.get(memberId);
}

/** All of a member's tasks, including those being revoked. */
export function* heldBy({ assigned, pendingRevocation }: CurrentAssignment): Generator<[TaskKey, number]> {
  yield* assigned as OwnedPartitions;
  yield* pendingRevocation as OwnedPartitions;
}

/**
 * Returns the member that blocks `self` from taking a task. That is the task's active owner, or any member in the same
 * process that holds it in any role, since a process has one state directory per task.
 */
export function blockerOf({ members, holders }: StreamsImage, self: StreamsMember, key: TaskKey): string | undefined {
  const isActive = roleOfKey(key) === 'active';
  return holders.get(idOfKey(key))?.find((memberId) => {
    const other = members.get(memberId);
    if (other === undefined || memberId === self.id) return false;
    return (
      other.processId === self.processId || (isActive && (other.assigned.has(key) || other.pendingRevocation.has(key)))
    );
  });
}

/** Adds, replaces or, if `after` is undefined, removes a member. */
export function withMember(image: StreamsImage, memberId: string, after: StreamsMember | undefined): StreamsImage {
  const before = image.members.get(memberId);
  let { staticMembers, holders } = image;
  if (
    before !== undefined &&
    before.instanceId !== after?.instanceId &&
    staticMembers.get(before.instanceId) === memberId
  )
    staticMembers = staticMembers.delete(before.instanceId);
  if (after !== undefined && after.instanceId !== '') staticMembers = staticMembers.set(after.instanceId, memberId);
  if (!sameKeys(before?.assigned, after?.assigned) || !sameKeys(before?.pendingRevocation, after?.pendingRevocation)) {
    const [old, current] = [taskIdsOf(before), taskIdsOf(after)];
    for (const id of old) {
      if (current.has(id)) continue;
      const others = holders.get(id)?.filter((holder) => holder !== memberId) ?? [];
      holders = others.length === 0 ? holders.delete(id) : holders.set(id, others);
    }
    for (const id of current) if (!old.has(id)) holders = holders.set(id, [...(holders.get(id) ?? []), memberId]);
  }
  const endpoints =
    image.endpoints + Number(after?.userEndpoint !== undefined) - Number(before?.userEndpoint !== undefined);
  const members = after === undefined ? image.members.delete(memberId) : image.members.set(memberId, after);
  return { ...image, members, staticMembers, holders, endpoints };
}

function sameKeys(one: OwnedPartitions | undefined, other: OwnedPartitions | undefined): boolean {
  return one === other || (one?.size === other?.size && [...(one?.keys() ?? [])].every((key) => other?.has(key)));
}

function taskIdsOf(member: StreamsMember | undefined): ReadonlySet<string> {
  return new Set(member && Array.from(heldBy(member), ([key]) => idOfKey(key)));
}
