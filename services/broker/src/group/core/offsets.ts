/**
 * Committed offsets: commit, fetch, delete, expire. Decides; changes nothing.
 *
 * Who may commit: a member, for partitions that it owns, at the epoch at which it was given them or a
 * later one up to its own (KIP-1251); and a client that is no member, while the group has no members
 * (a reset, or a consumer that assigns partitions to itself). So what a member commits late, after a
 * partition has gone to another, is refused, and offsets do not move back behind the new owner's back.
 *
 * What is committed of a partition only grows: by how often the group has gone back, then by the offset.
 *
 * Offsets of a mirror's groups are copies (`mirrored`). Only their source knows whether they are still of use, so they
 * do not expire here before the topic is promoted.
 *
 * Errors. The whole request: INVALID_GROUP_ID, INVALID_REQUEST, UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID,
 * FENCED_MEMBER_EPOCH (a stream that is over), STALE_MEMBER_EPOCH (an epoch that is not the member's).
 * A partition: UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID, OFFSET_METADATA_TOO_LARGE, INVALID_REQUEST,
 * STALE_MEMBER_EPOCH (not this member's partition, or not yet at that epoch), POLICY_VIOLATION (a copy for a topic that
 * is no mirror).
 */
import { isMirror } from '@barnabas/metadata';
import type { MetadataImage, TopicImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { Now } from '../../coordinator/core/coordinator-shard.js';
import { partitionKey } from '../../coordinator/core/partition-key.js';
import type { PartitionKey, TopicPartitionId } from '../../coordinator/core/partition-key.js';
import { isLate } from './commit-order.js';
import type { Place } from './commit-order.js';
import { stateOf } from './group-image.js';
import type { CommittedOffset, GroupImage, MemberImage } from './group-image.js';
import { checkGroupId, checkPartitionCount, utf8Length } from './limits.js';
import { validMember } from './member-fencing.js';
import { groupTombstones, offsetCommitRecord, offsetTombstone } from './member-records.js';
import { refusalOf } from './plan.js';
import type { Plan } from './plan.js';
import type { GroupSettings } from './settings.js';
import { subscribesTo } from './subscription.js';
import type { AssignmentContext } from './target-assignment.js';
import { addPending, checkTransaction, expireTransactions, pendingPartitions, unstable } from './transactions.js';
import type { OffsetTransaction } from './transactions.js';

/** Who asks. Empty member id and an epoch of -1: a client that is no member. */
export interface MemberClaim {
  readonly groupId: string;
  readonly memberId: string;
  readonly memberEpoch: number;
  readonly incarnation: number;
  readonly instanceId?: string;
}

export interface OffsetToCommit extends TopicPartitionId {
  readonly offset: number;
  /** Of the last record consumed; -1: not known. */
  readonly leaderEpoch: number;
  readonly metadata: string;
  /** How often the group has gone back in the partition, as the committer counts; undefined: as is committed. */
  readonly rewinds?: number | undefined;
  /** The committer does not count: the last commit wins, as in Kafka. */
  readonly replaces?: boolean | undefined;
  /** A copy of what is committed in the cluster that the topic mirrors; of clients that are no members. */
  readonly mirrored?: boolean | undefined;
}

export interface CommitRequest extends MemberClaim {
  readonly offsets: readonly OffsetToCommit[];
  /** Commit them with this transaction; undefined: now. */
  readonly transaction?: OffsetTransaction | undefined;
  /** The producer of the transaction does not know for which member it commits. */
  readonly forAnyMember?: boolean | undefined;
}

export interface PartitionOutcome extends TopicPartitionId {
  readonly error: BarnabasError | undefined;
}

export interface FetchOffsetsRequest extends MemberClaim {
  /** Absent: everything that the group has committed. */
  readonly partitions?: readonly TopicPartitionId[];
  /** As for a member: no offsets that an open transaction may change. */
  readonly requireStable?: boolean;
}

export interface FetchedOffset extends TopicPartitionId {
  /** -1: nothing is committed. */
  readonly offset: number;
  readonly leaderEpoch: number;
  readonly metadata: string;
  readonly commitTimestampMs: number;
  /** How often the group has gone back in the partition; 0 where nothing is committed. */
  readonly rewinds: number;
  readonly mirrored?: boolean | undefined;
  /** Nothing is committed, and the group had read a topic of the same name that was deleted. */
  readonly recreated?: boolean | undefined;
  /** Why it cannot be told now. */
  readonly error?: BarnabasError;
}

const NOBODY_EPOCH = -1;
const MAX_INT32 = 2 ** 31 - 1;

export function commitOffsets(
  plan: Plan,
  request: CommitRequest,
  now: Now,
  context: AssignmentContext,
): PartitionOutcome[] {
  checkGroupId(request.groupId);
  checkPartitionCount(request.offsets.length);
  const { groupId, transaction } = request;
  const group = plan.find(groupId);
  const member = committer(group, request);
  if (transaction !== undefined) checkTransaction(group, transaction);
  const pending: CommittedOffset[] = [];
  const outcomes = request.offsets.map(({ topicId, partition, mirrored, replaces, ...commit }) => {
    try {
      const image = existingTopic(context.image, topicId, partition);
      const topic = image.name;
      const isCopy = mirrored === true && member === undefined;
      if (isCopy && !isMirror(image)) throw noMirror(topic);
      checkCommit(commit, context.settings);
      if (member !== undefined) checkOwnership(member, request, { topicId, partition });
      const before = plan.find(request.groupId)?.offsets.get(partitionKey(topicId, partition));
      const isCounted = member !== undefined && replaces !== true;
      const rewinds = isCounted ? (commit.rewinds ?? before?.rewinds ?? 0) : rewindsOfReset(commit, before);
      const committed = {
        topicId,
        partition,
        topic,
        ...commit,
        rewinds,
        commitTimestampMs: now.wallMs,
        ...(isCopy && { mirrored }),
      };
      if (transaction !== undefined) pending.push(committed);
      else if (before === undefined || !isLate(committed, before)) plan.add(offsetCommitRecord(groupId, committed));
      return { topicId, partition, error: undefined };
    } catch (error) {
      return { topicId, partition, error: refusalOf(error) };
    }
  });
  if (transaction !== undefined && pending.length > 0) addPending(plan, groupId, transaction, pending, now);
  return outcomes;
}

/** Who resets offsets does not know how often others have gone back, and always has its way. */
function rewindsOfReset({ offset }: { readonly offset: number }, before: Place | undefined): number {
  if (before === undefined) return 0;
  return offset < before.offset ? Math.min(MAX_INT32, before.rewinds + 1) : before.rewinds;
}

/** `left`: the group also where nothing but deleted topics is left of it. */
export function fetchOffsets(
  group: GroupImage | undefined,
  request: FetchOffsetsRequest,
  { topics }: Pick<MetadataImage, 'topics'>,
  left = group,
): FetchedOffset[] {
  checkGroupId(request.groupId);
  checkPartitionCount(request.partitions?.length ?? 0);
  if (request.memberId !== '') {
    const member = validMember(group, request);
    if (request.memberEpoch !== member.epoch) throw staleEpoch(member, request.memberEpoch);
  }
  const wanted = request.partitions ?? [...(group?.offsets.values() ?? [])];
  // A member would start to read there, which a pending commit may change; other clients only show the offset.
  const pending =
    request.memberId === '' && request.requireStable !== true ? NOTHING_PENDING : pendingPartitions(group);
  let readBefore: ReadonlySet<string> | undefined;
  const isRecreated = (topicId: string): boolean => {
    readBefore ??= new Set(left === undefined ? [] : deletedTopics(left, topics));
    return readBefore.size > 0 && readBefore.has(topics.withId(topicId)?.name ?? '');
  };
  return wanted.map(({ topicId, partition }) => {
    if (pending.has(partitionKey(topicId, partition))) {
      return { topicId, partition, ...NOTHING_COMMITTED, error: unstable() };
    }
    const committed = group?.offsets.get(partitionKey(topicId, partition));
    const { offset, leaderEpoch, metadata, commitTimestampMs, rewinds } = committed ?? NOTHING_COMMITTED;
    const { mirrored } = committed ?? {};
    const recreated = committed === undefined && isRecreated(topicId) ? { recreated: true } : {};
    return { topicId, partition, offset, leaderEpoch, metadata, commitTimestampMs, rewinds, mirrored, ...recreated };
  });
}

/** Names of topics that the group had read and that are gone. Of a deletion that no coordinator has seen offsets are left. */
function* deletedTopics(group: GroupImage, topics: MetadataImage['topics']): Generator<string> {
  for (const { topic } of group.deletedTopics.values()) yield topic;
  for (const { topic, topicId } of group.offsets.values()) if (topics.withId(topicId) === undefined) yield topic;
}

const NOTHING_PENDING: ReadonlySet<PartitionKey> = new Set();
const NOTHING_COMMITTED = { offset: -1, leaderEpoch: -1, metadata: '', commitTimestampMs: -1, rewinds: 0 } as const;

/**
 * GROUP_ID_NOT_FOUND for the request; GROUP_SUBSCRIBED_TO_TOPIC for a partition that members may be reading. `isRead`:
 * whether members do who assign themselves.
 */
export function deleteOffsets(
  plan: Plan,
  groupId: string,
  partitions: readonly TopicPartitionId[],
  context: AssignmentContext,
  isRead: (topic: string) => boolean,
): PartitionOutcome[] {
  checkGroupId(groupId);
  checkPartitionCount(partitions.length);
  const group = plan.find(groupId);
  if (group === undefined) throw new BarnabasError('GROUP_ID_NOT_FOUND', `there is no group ${groupId}`);
  return partitions.map(({ topicId, partition }) => {
    const committed = group.offsets.get(partitionKey(topicId, partition));
    if (committed === undefined) return { topicId, partition, error: undefined };
    if (isSubscribedTo(group, committed, context) || isRead(committed.topic)) {
      const why = `group ${groupId} is subscribed to topic ${committed.topic}: stop its members first`;
      return { topicId, partition, error: new BarnabasError('GROUP_SUBSCRIBED_TO_TOPIC', why) };
    }
    plan.add(offsetTombstone(groupId, { topicId, partition }));
    return { topicId, partition, error: undefined };
  });
}

/**
 * Takes away what has been of no use for offsets.retention.minutes: offsets of topics that no member of the
 * group subscribes to, counted from their commit or from when the last member left, whichever is later;
 * and then the group itself, once it has neither members nor offsets. For what was copied to a mirror the time begins
 * when the topic is found to be promoted: the group may have been quiet for longer, and had no way to come here before.
 */
export function expireOffsets(plan: Plan, groupId: string, now: Now, context: AssignmentContext): void {
  for (const deleted of plan.findLeft(groupId)?.deletedTopics.values() ?? []) {
    if (now.wallMs - deleted.commitTimestampMs < context.settings.offsetsRetentionMs) continue;
    plan.add(offsetTombstone(groupId, deleted));
  }
  const group = plan.find(groupId);
  if (group === undefined) return;
  for (const committed of group.offsets.values()) {
    const topic = committed.mirrored === true ? context.image.topics.withId(committed.topicId) : undefined;
    if (topic !== undefined) {
      if (!isMirror(topic)) {
        plan.add(offsetCommitRecord(groupId, { ...committed, mirrored: undefined, commitTimestampMs: now.wallMs }));
      }
      continue;
    }
    const since = Math.max(committed.commitTimestampMs, group.emptySinceMs);
    if (now.wallMs - since < context.settings.offsetsRetentionMs) continue;
    if (!isSubscribedTo(group, committed, context)) plan.add(offsetTombstone(groupId, committed));
  }
  expireTransactions(plan, groupId, now);
  const left = plan.find(groupId);
  if (left === undefined || left.members.size + left.offsets.size + left.transactions.size > 0) return;
  if (now.wallMs - left.emptySinceMs >= context.settings.offsetsRetentionMs) plan.add(...groupTombstones(left));
}

/**
 * Offsets of topics that have been deleted do not count any more. That the group had read them is kept: of a topic that is
 * made anew under the same name it would otherwise skip what is written before it comes back.
 */
export function forgetTopics(plan: Plan, groupId: string, isDeleted: (topicId: string) => boolean): void {
  const kept = new Set<string>();
  for (const committed of plan.group(groupId).offsets.values()) {
    const { topicId } = committed;
    if (!isDeleted(topicId)) continue;
    const isFirst = !kept.has(topicId);
    kept.add(topicId);
    const deleted = { ...committed, metadata: '', mirrored: undefined, deleted: true };
    plan.add(isFirst ? offsetCommitRecord(groupId, deleted) : offsetTombstone(groupId, committed));
  }
}

function committer(group: GroupImage | undefined, request: CommitRequest): MemberImage | undefined {
  if (request.memberId === '' && request.memberEpoch === NOBODY_EPOCH) {
    if (group === undefined || group.members.size === 0) return undefined;
    if (request.forAnyMember === true && request.transaction !== undefined) return undefined;
    throw new BarnabasError(
      'UNKNOWN_MEMBER_ID',
      `group ${request.groupId} has members (it is ${stateOf(group)}): only they commit. Stop them to set offsets`,
    );
  }
  const member = validMember(group, request);
  if (request.memberEpoch > member.epoch || request.memberEpoch <= 0 || request.incarnation > member.incarnation) {
    throw staleEpoch(member, request.memberEpoch);
  }
  return member;
}

/** A partition that the member owns, or is about to give up, at an epoch at which it was the member's. */
function checkOwnership(member: MemberImage, { memberEpoch }: CommitRequest, at: TopicPartitionId): void {
  const key = partitionKey(at.topicId, at.partition);
  const since = member.assigned.get(key) ?? member.pendingRevocation.get(key);
  if (since !== undefined && memberEpoch >= since) return;
  throw new BarnabasError(
    'STALE_MEMBER_EPOCH',
    since === undefined
      ? `member ${member.id} does not own this partition (any more): its next owner goes on from the last commit`
      : `member ${member.id} has owned this partition since epoch ${since}, not since ${memberEpoch}`,
    { memberEpoch, currentEpoch: member.epoch },
  );
}

function staleEpoch(member: MemberImage, memberEpoch: number): BarnabasError {
  return new BarnabasError(
    'STALE_MEMBER_EPOCH',
    `member ${member.id} is at epoch ${member.epoch}, not ${memberEpoch}: take the epoch from the next heartbeat`,
    { memberEpoch, currentEpoch: member.epoch },
  );
}

function noMirror(topic: string): BarnabasError {
  return new BarnabasError(
    'POLICY_VIOLATION',
    `topic ${topic} is no mirror, or no more: its readers here commit, and offsets of another cluster are not taken`,
  );
}

function existingTopic(image: MetadataImage, topicId: string, partition: number): TopicImage {
  const topic = image.topics.withId(topicId);
  if (topic === undefined) throw new BarnabasError('UNKNOWN_TOPIC_ID', `there is no topic with id ${topicId}`);
  if (topic.partitions[partition] !== undefined) return topic;
  throw new BarnabasError(
    'UNKNOWN_TOPIC_OR_PARTITION',
    `topic ${topic.name} has ${topic.partitions.length} partitions, and none with number ${partition}`,
  );
}

function checkCommit(commit: Omit<OffsetToCommit, 'topicId' | 'partition'>, settings: GroupSettings): void {
  if (!Number.isSafeInteger(commit.offset) || commit.offset < 0) {
    throw new BarnabasError('INVALID_REQUEST', `an offset is 0 or greater, not ${commit.offset}`);
  }
  if (!Number.isSafeInteger(commit.leaderEpoch) || commit.leaderEpoch < -1) {
    throw new BarnabasError('INVALID_REQUEST', `a leader epoch is -1 or greater, not ${commit.leaderEpoch}`);
  }
  const { rewinds = 0 } = commit;
  if (!Number.isInteger(rewinds) || rewinds < 0 || rewinds > MAX_INT32) {
    throw new BarnabasError('INVALID_REQUEST', `a group has gone back 0 times or more, not ${rewinds}`);
  }
  const bytes = utf8Length(commit.metadata);
  if (bytes <= settings.offsetMetadataMaxBytes) return;
  throw new BarnabasError(
    'OFFSET_METADATA_TOO_LARGE',
    `the metadata has ${bytes} bytes; offset.metadata.max.bytes allows ${settings.offsetMetadataMaxBytes}`,
  );
}

/** Whether a member subscribes to the topic; false if it is deleted. */
function isSubscribedTo(
  group: GroupImage,
  committed: CommittedOffset,
  { image, patterns }: AssignmentContext,
): boolean {
  const name = image.topics.withId(committed.topicId)?.name;
  if (name === undefined) return false;
  for (const member of group.members.values()) if (subscribesTo(member, name, image, patterns)) return true;
  return false;
}
