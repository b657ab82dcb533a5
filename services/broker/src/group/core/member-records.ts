/** Builders for group and member records, so that each record type is written in only one way. */
import { toCachedTopicPartitions, toOwnedTopicPartitions } from '../../coordinator/core/partition-key.js';
import type { PartitionKey, TopicPartitionId } from '../../coordinator/core/partition-key.js';
import type { CommittedOffset, GroupImage } from './state/group-image.js';
import { memberValue } from './state/member-description.js';
import type { MemberDescription } from './state/member-description.js';
import { STATES } from './state/reconciliation.js';
import type { CurrentAssignment } from './state/reconciliation.js';
import type { GroupRecord } from './state/record.js';
import { streamsTombstones } from './state/streams-records.js';

/** @public 0.3.0 exports it from this file, which scripts import by path. */
export { memberValue };

export function groupRecord(
  group: GroupImage,
  change: Partial<Pick<GroupImage, 'epoch' | 'metadataHash' | 'emptySinceMs' | 'classic'>>,
): GroupRecord {
  const { epoch, metadataHash, emptySinceMs, classic } = { ...group, ...change };
  return { type: 'group', key: { groupId: group.id }, value: { epoch, metadataHash, emptySinceMs, classic } };
}

export function memberRecord(groupId: string, memberId: string, description: MemberDescription): GroupRecord {
  return { type: 'member', key: { groupId, memberId }, value: memberValue(description) };
}

export function targetRecord(groupId: string, assignmentEpoch: number): GroupRecord {
  return { type: 'target', key: { groupId }, value: { assignmentEpoch } };
}

export function targetMemberRecord(groupId: string, memberId: string, target: ReadonlySet<PartitionKey>): GroupRecord {
  return { type: 'targetMember', key: { groupId, memberId }, value: { topics: toCachedTopicPartitions(target) } };
}

export function currentAssignmentRecord(groupId: string, memberId: string, current: CurrentAssignment): GroupRecord {
  return {
    type: 'currentAssignment',
    key: { groupId, memberId },
    value: {
      memberEpoch: current.epoch,
      previousMemberEpoch: current.previousEpoch,
      state: STATES[current.state],
      assigned: toOwnedTopicPartitions(current.assigned),
      pendingRevocation: toOwnedTopicPartitions(current.pendingRevocation),
      assignmentVersion: current.assignmentVersion,
    },
  };
}

/** Deletes a member. Its current assignment goes first, so that its partitions are free for others. */
export function memberTombstones(groupId: string, memberId: string): GroupRecord[] {
  const key = { groupId, memberId };
  return [
    { type: 'currentAssignment', key, value: undefined },
    { type: 'targetMember', key, value: undefined },
    { type: 'member', key, value: undefined },
  ];
}

export function offsetCommitRecord(groupId: string, offset: CommittedOffset): GroupRecord {
  const { topicId, partition, ...value } = offset;
  return { type: 'offsetCommit', key: { groupId, topicId, partition }, value };
}

export function offsetTombstone(groupId: string, { topicId, partition }: TopicPartitionId): GroupRecord {
  return { type: 'offsetCommit', key: { groupId, topicId, partition }, value: undefined };
}

/** Deletes all remaining state of an empty group. */
export function groupTombstones(group: GroupImage): GroupRecord[] {
  return [
    ...[...group.offsets.values(), ...group.deletedTopics.values()].map((offset) => offsetTombstone(group.id, offset)),
    ...[...group.transactions.keys()].map(
      (producerId): GroupRecord => ({ type: 'transaction', key: { groupId: group.id, producerId }, value: undefined }),
    ),
    ...streamsTombstones(group.id, group.streams),
    { type: 'target', key: { groupId: group.id }, value: undefined },
    { type: 'group', key: { groupId: group.id }, value: undefined },
  ];
}
