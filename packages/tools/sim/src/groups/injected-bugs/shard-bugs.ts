/** Injected bugs in a coordinator's decisions. */
import { emptyGroup, partitionKey } from '@barnabas/broker/parts';
import type { CommitRequest, GroupShard, HeartbeatRequest } from '@barnabas/broker/parts';
import type { GroupBug } from './injected-bug.js';

/** Alters every heartbeat before the shard handles it. */
function changeHeartbeats(shard: GroupShard, change: (request: HeartbeatRequest) => HeartbeatRequest): void {
  const { heartbeat } = shard;
  shard.heartbeat = (request, now, image) => heartbeat.call(shard, change(request), now, image);
}

/** Alters every commit before the shard handles it. */
function changeCommits(shard: GroupShard, change: (request: CommitRequest) => CommitRequest): void {
  const { commitOffsets } = shard;
  shard.commitOffsets = (request, now, image) => commitOffsets.call(shard, change(request), now, image);
}

/** Sets the rewind count of a member's backward commit to `count` of the requested and committed counts. */
function changeOffsets(shard: GroupShard, count: (requested: number, before: number) => number): void {
  changeCommits(shard, (request) => {
    if (request.memberId === '') return request;
    const committed = shard.group(request.groupId)?.offsets;
    const offsets = request.offsets.map((offset) => {
      const before = committed?.get(partitionKey(offset.topicId, offset.partition));
      if (before === undefined || offset.offset >= before.offset) return offset;
      return { ...offset, rewinds: count(offset.rewinds ?? before.rewinds, before.rewinds) };
    });
    return { ...request, offsets };
  });
}

function memberOf(shard: GroupShard, { groupId, memberId }: Pick<HeartbeatRequest, 'groupId' | 'memberId'>) {
  return shard.group(groupId)?.members.get(memberId);
}

export const assignBeforeRevoked: GroupBug = {
  name: 'assign-before-revoked',
  description: 'a partition is reassigned before its owner has released it',
  caughtBy: ['one-owner'],
  shard: (shard) =>
    changeHeartbeats(shard, (request) => {
      const member = memberOf(shard, request);
      if (member?.state !== 'unrevoked' || request.appliedVersion === undefined) return request;
      return { ...request, owned: [], appliedVersion: member.assignmentVersion };
    }),
};

export const fencedCommits: GroupBug = {
  name: 'fenced-commits',
  description: 'a commit is accepted from a member that does not own the partition',
  caughtBy: ['fenced-commit'],
  actions: ['stall', 'resume', 'cutOff', 'misreport'],
  shard: (shard) =>
    changeCommits(shard, (request) => {
      const [first] = request.offsets;
      const group = shard.group(request.groupId) ?? emptyGroup(request.groupId);
      const owner = first === undefined ? undefined : group.owners.get(partitionKey(first.topicId, first.partition));
      const member = owner === undefined ? undefined : group.members.get(owner);
      if (request.memberId === '' || member === undefined) return request;
      const { id: memberId, epoch: memberEpoch, incarnation, instanceId } = member;
      return { ...request, memberId, memberEpoch, incarnation, instanceId };
    }),
};

export const everyCommitRewinds: GroupBug = {
  name: 'every-commit-rewinds',
  description: 'a delayed commit overwrites a later one',
  caughtBy: ['offsets-back'],
  actions: ['misreport', 'resume', 'stall'],
  shard: (shard) => changeOffsets(shard, (_, before) => before + 1),
};

export const lateRewinds: GroupBug = {
  name: 'late-rewinds',
  description: 'a delayed rewind undoes later commits',
  caughtBy: ['offsets-back'],
  actions: ['rewind', 'cutOff', 'stall'],
  shard: (shard) =>
    changeOffsets(shard, (requested, before) => (requested > 0 && requested <= before ? before + 1 : requested)),
};

export const ignoreIncarnations: GroupBug = {
  name: 'ignore-incarnations',
  description: 'a member’s old stream is not fenced after it resumes on a new one',
  caughtBy: ['heartbeat', 'fenced-commit'],
  actions: ['resume'],
  shard: (shard) => {
    const current = <R extends HeartbeatRequest | CommitRequest>(request: R): R => {
      const incarnation = Math.max(request.incarnation, memberOf(shard, request)?.incarnation ?? 0);
      return { ...request, incarnation };
    };
    changeHeartbeats(shard, current);
    changeCommits(shard, current);
  },
};

export const staticWithoutFencing: GroupBug = {
  name: 'static-without-fencing',
  description: 'a live static member is replaced without being fenced',
  caughtBy: ['heartbeat', 'fenced-commit', 'one-owner'],
  actions: ['duplicateInstance'],
  shard: (shard) =>
    changeHeartbeats(shard, (request) => {
      const group = shard.group(request.groupId);
      const holder = group?.members.get(group.staticMembers.get(request.instanceId ?? '') ?? '');
      if (holder === undefined || holder.id === request.memberId || request.memberEpoch === -1) return request;
      const { id: memberId, incarnation, epoch } = holder;
      return { ...request, memberId, incarnation: incarnation + 1, memberEpoch: request.memberEpoch === 0 ? 0 : epoch };
    }),
};

export const ignoreNewPartitions: GroupBug = {
  name: 'look-at-no-metadata',
  description: 'a coordinator ignores newly added partitions',
  caughtBy: ['progress'],
  needs: ['morePartitions'],
  shard: (shard) => {
    shard.metadataChanged = () => ({ records: [], response: undefined, wakeups: [] });
  },
};

export const neverExpireMembers: GroupBug = {
  name: 'never-remove',
  description: 'members are never removed after a session timeout',
  caughtBy: ['progress'],
  actions: ['crash'],
  shard: (shard) => {
    const { tick } = shard;
    shard.tick = (now, image) => {
      tick.call(shard, now, image);
      return [];
    };
  },
};
