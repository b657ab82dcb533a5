/**
 * Checks the invariants of group-image.ts. The whole group is checked after loading. After a decision, only the
 * affected members are, since a group with thousands of partitions changes only a few at a time.
 */
import { InvariantError } from '@barnabas/common';
import { STATIC_LEAVING_EPOCH } from './group-image.js';
import type { GroupImage, MemberImage } from './group-image.js';
import { blockerOf, heldBy } from './streams-image.js';

export function checkGroup(group: GroupImage): void {
  let owned = 0;
  for (const member of group.members.values()) {
    owned += checkMember(group, member);
    if (member.instanceId !== '' && !group.staticMembers.has(member.instanceId)) failInvariant(group, 'G3', member);
  }
  if (owned !== group.owners.size) failInvariant(group, 'G1');
  for (const [instanceId, memberId] of group.staticMembers) {
    if (group.members.get(memberId)?.instanceId !== instanceId) failInvariant(group, 'G3');
  }
  if (group.targetEpoch > group.epoch) failInvariant(group, 'G2');
}

/** Checks the members whose records have changed. */
export function checkMembers(group: GroupImage, memberIds: Iterable<string>): void {
  if (group.targetEpoch > group.epoch) failInvariant(group, 'G2');
  for (const memberId of memberIds) {
    const member = group.members.get(memberId);
    if (member === undefined) continue;
    checkMember(group, member);
    const { instanceId } = member;
    if (instanceId === '') continue;
    const holderId = group.staticMembers.get(instanceId);
    const holder = holderId === undefined ? undefined : group.members.get(holderId);
    if (holder?.instanceId !== instanceId) failInvariant(group, 'G3', member);
  }
}

/** Checks a member, and returns the number of partitions that it owns. */
function checkMember(group: GroupImage, member: MemberImage): number {
  if (member.epoch > group.targetEpoch) failInvariant(group, 'G2', member);
  if ((member.state === 'unrevoked') !== member.pendingRevocation.size > 0) failInvariant(group, 'G5', member);
  for (const owned of [member.assigned, member.pendingRevocation]) {
    for (const [key, epoch] of owned) {
      if (group.owners.get(key) !== member.id) failInvariant(group, 'G1', member);
      if (epoch > Math.max(member.epoch, group.targetEpoch)) failInvariant(group, 'G4', member);
      if (member.epoch !== STATIC_LEAVING_EPOCH && member.epoch > 0 && epoch > member.epoch)
        failInvariant(group, 'G4', member);
    }
  }
  return member.assigned.size + member.pendingRevocation.size;
}

const INVARIANTS = {
  G1: 'G1: a partition is owned by at most one member',
  G2: 'G2: member epoch <= target epoch <= group epoch',
  G3: 'G3: an instance id maps to a member that has that instance id',
  G4: "G4: a partition's assignment epoch does not exceed its owner's epoch",
  G5: 'G5: only an unrevoked member has partitions pending revocation',
} as const;

function failInvariant(group: GroupImage, invariant: keyof typeof INVARIANTS, member?: MemberImage): never {
  throw new InvariantError(INVARIANTS[invariant], {
    group: group.id,
    epoch: group.epoch,
    targetEpoch: group.targetEpoch,
    member: member?.id,
    memberEpoch: member?.epoch,
    state: member?.state,
  });
}

/** Checks the invariants of streams-image.ts, for a whole group or for the members whose records have changed. */
export function checkStreams({ id: group, targetEpoch, streams }: GroupImage, memberIds?: Iterable<string>): void {
  if (streams === undefined) return;
  for (const memberId of memberIds ?? streams.members.keys()) {
    const member = streams.members.get(memberId);
    if (member === undefined) continue;
    const { epoch } = member;
    if (epoch > targetEpoch) {
      throw new InvariantError('SI2: member epoch <= target epoch', { group, member: memberId, epoch, targetEpoch });
    }
    for (const [task] of heldBy(member)) {
      const other = blockerOf(streams, member, task);
      if (other === undefined) continue;
      const facts = { group, task, member: memberId, other };
      throw new InvariantError(
        'SI1: a task is active on at most one member, and a process has at most one copy of it',
        facts,
      );
    }
  }
}
