/**
 * Applies one record to a group, which is the only way a group changes. This pure function is used for planning, for
 * replay after an append, and for loading, so the three cannot disagree.
 *
 * Compaction keeps only the last record for each key. A record may therefore refer to a member or target whose other
 * records are gone, and a tombstone may have nothing to delete. The final state is the same (docs/protocols/groups.md,
 * section 3).
 */
import { unreachable } from '@barnabas/common';
import {
  fromOwnedTopicPartitions,
  fromTopicPartitions,
  partitionKey,
} from '../../../coordinator/core/partition-key.js';
import type { OwnedPartitions } from '../../../coordinator/core/partition-key.js';
import { emptyGroup } from './group-image.js';
import type { GroupImage, MemberImage } from './group-image.js';
import { memberValue } from './member-description.js';
import { memberStateFrom } from './reconciliation.js';
import type { GroupRecord } from './record.js';
import { applyStreamsRecord } from './apply-streams-record.js';

type RecordOfType<T extends GroupRecord['type']> = Extract<GroupRecord, { type: T }>;
type Owners = GroupImage['owners'];

/** By record value. A replay reuses the plan's result if the member has many partitions. */
const plannedOwners = new WeakMap<object, { readonly from: Owners; readonly to: Owners }>();
const MANY_PARTITIONS = 100;

export function applyRecord(group: GroupImage, record: GroupRecord): GroupImage {
  switch (record.type) {
    case 'offsetCommit':
      return applyOffsetCommit(group, record);
    case 'group':
      return applyGroup(group, record);
    case 'member':
      return applyMember(group, record);
    case 'target':
      return { ...group, targetEpoch: record.value?.assignmentEpoch ?? 0 };
    case 'targetMember':
      return applyTargetMember(group, record);
    case 'currentAssignment':
      return applyCurrentAssignment(group, record);
    case 'transaction':
      return applyTransaction(group, record);
    case 'streamsTopology':
    case 'streamsMember':
    case 'streamsTarget':
    case 'streamsAssignment':
      return { ...group, streams: applyStreamsRecord(group.streams, record) };
    default:
      return unreachable(record);
  }
}

function applyOffsetCommit(group: GroupImage, { key, value }: RecordOfType<'offsetCommit'>): GroupImage {
  const { topicId, partition } = key;
  const id = partitionKey(topicId, partition);
  const deletedTopics = group.deletedTopics.delete(id);
  if (value === undefined) return { ...group, offsets: group.offsets.delete(id), deletedTopics };
  const committed = { topicId, partition, ...value };
  if (value.deleted === true)
    return { ...group, offsets: group.offsets.delete(id), deletedTopics: deletedTopics.set(id, committed) };
  return { ...group, offsets: group.offsets.set(id, committed), deletedTopics };
}

function applyTransaction(group: GroupImage, { key, value }: RecordOfType<'transaction'>): GroupImage {
  const { transactions } = group;
  const after = value === undefined ? transactions.delete(key.producerId) : transactions.set(key.producerId, value);
  return { ...group, transactions: after };
}

function applyGroup(group: GroupImage, { value }: RecordOfType<'group'>): GroupImage {
  const defaults = { isRecorded: false, epoch: 0, metadataHash: 0, emptySinceMs: -1, classic: undefined };
  if (value === undefined) return { ...group, ...defaults };
  return { ...group, isRecorded: true, ...value };
}

function applyMember(group: GroupImage, { key, value }: RecordOfType<'member'>): GroupImage {
  const before = group.members.get(key.memberId);
  if (value === undefined) return before === undefined ? group : withoutMember(group, before);
  const member: MemberImage = { ...(before ?? unassignedMember(key.memberId)), ...value };
  let { staticMembers } = group;
  if (value.instanceId !== '') staticMembers = staticMembers.set(value.instanceId, key.memberId);
  return { ...group, staticMembers, members: group.members.set(key.memberId, member) };
}

function withoutMember(group: GroupImage, member: MemberImage): GroupImage {
  const holdsInstance = member.instanceId !== '' && group.staticMembers.get(member.instanceId) === member.id;
  return {
    ...group,
    members: group.members.delete(member.id),
    staticMembers: holdsInstance ? group.staticMembers.delete(member.instanceId) : group.staticMembers,
    owners: withoutOwner(group.owners, member),
  };
}

function applyTargetMember(group: GroupImage, { key, value }: RecordOfType<'targetMember'>): GroupImage {
  if (value === undefined) return { ...group, targets: group.targets.delete(key.memberId) };
  return { ...group, targets: group.targets.set(key.memberId, fromTopicPartitions(value.topics)) };
}

function applyCurrentAssignment(group: GroupImage, { key, value }: RecordOfType<'currentAssignment'>): GroupImage {
  const before = group.members.get(key.memberId);
  if (value === undefined) {
    if (before === undefined) return group;
    const after = { ...unassignedMember(key.memberId), ...memberValue(before) };
    return { ...group, members: group.members.set(key.memberId, after), owners: withoutOwner(group.owners, before) };
  }
  const member: MemberImage = {
    ...(before ?? unassignedMember(key.memberId)),
    epoch: value.memberEpoch,
    previousEpoch: value.previousMemberEpoch,
    state: memberStateFrom(value.state),
    assigned: fromOwnedTopicPartitions(value.assigned),
    pendingRevocation: fromOwnedTopicPartitions(value.pendingRevocation),
    assignmentVersion: value.assignmentVersion,
  };
  const planned = plannedOwners.get(value);
  const owners = planned?.from === group.owners ? planned.to : withOwner(group.owners, before, member);
  if (planned !== undefined) plannedOwners.delete(value);
  else if (Math.max(countOwned(member), countOwned(before)) >= MANY_PARTITIONS)
    plannedOwners.set(value, { from: group.owners, to: owners });
  return { ...group, members: group.members.set(member.id, member), owners };
}

function withOwner(owners: Owners, before: MemberImage | undefined, after: MemberImage): Owners {
  let changed = before === undefined ? owners : withoutOwner(owners, before, after);
  for (const owned of ownedBy(after)) for (const partition of owned.keys()) changed = changed.set(partition, after.id);
  return changed;
}

/** Frees the member's partitions, except those that it still owns `after` a change. */
function withoutOwner(owners: Owners, member: MemberImage, after?: MemberImage): Owners {
  let remaining = owners;
  for (const owned of ownedBy(member)) {
    for (const partition of owned.keys()) {
      if (after?.assigned.has(partition) === true || after?.pendingRevocation.has(partition) === true) continue;
      if (remaining.get(partition) === member.id) remaining = remaining.delete(partition);
    }
  }
  return remaining;
}

function countOwned(member: MemberImage | undefined): number {
  return member === undefined ? 0 : member.assigned.size + member.pendingRevocation.size;
}

function ownedBy(member: MemberImage): readonly OwnedPartitions[] {
  return [member.assigned, member.pendingRevocation];
}

/** The initial state of a member before any of its records are applied. */
function unassignedMember(id: string): MemberImage {
  return {
    id,
    instanceId: '',
    rackId: '',
    clientId: '',
    clientHost: '',
    topicNames: [],
    topicPattern: '',
    rebalanceTimeoutMs: 0,
    serverAssignor: '',
    incarnation: 0,
    takesWhenReady: false,
    ready: [],
    epoch: 0,
    previousEpoch: 0,
    state: 'stable',
    assigned: new Map(),
    pendingRevocation: new Map(),
    assignmentVersion: 0,
  };
}

/** The id of the group to which a record belongs. */
export function groupIdOf(record: GroupRecord): string {
  return record.key.groupId;
}

/** Applies a record to a group that may not exist yet. */
export function applyTo(group: GroupImage | undefined, record: GroupRecord): GroupImage {
  return applyRecord(group ?? emptyGroup(groupIdOf(record)), record);
}
