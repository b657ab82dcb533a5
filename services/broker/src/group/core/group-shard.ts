/**
 * The coordinator for the groups in one partition of __consumer_offsets, on the broker that leads it. It does no I/O.
 * Each request yields a decision. The runtime appends its records, replays them immediately, and responds once the
 * partition's high watermark has passed everything appended so far.
 *
 * Owns: the groups' state as replayed from the log, member timers, and the subscription patterns in use. Does not own:
 * the log, leadership or response timing (the runtime), or group logic (heartbeat.ts, offsets.ts, group-admin.ts, and
 * classic-groups.ts for classic groups).
 *
 * It runs under rules SH1 to SH5 in coordinator/core/coordinator-shard.ts. `tick` is called at least twice per session
 * timeout.
 * Protocol: docs/protocols/groups.md.
 */
import type { Steps } from '@barnabas/common';
import { requireSupport } from '@barnabas/metadata';
import type { ImageChanges, MetadataImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { Now } from '../../coordinator/core/coordinator-shard.js';
import type { TopicPartitionId } from '../../coordinator/core/partition-key.js';
import { checkGroup, checkMembers, checkStreams } from './state/check-group.js';
import { describeClassicGroup, subscribedTopics } from './classic/classic-description.js';
import { ClassicGroups } from './classic/classic-groups.js';
import type { ClassicClaim, ClassicJoin, ClassicSync, JoinedGroup } from './classic/classic-groups.js';
import type { DescribedGroup, GroupImage, GroupState } from './state/group-image.js';
import { JOINING_EPOCH, STATIC_LEAVING_EPOCH } from './state/group-image.js';
import { deleteGroup, describeGroup, listGroups } from './group-admin.js';
import type { ListedGroup } from './group-admin.js';
import { heartbeat, wakeOthers, removeMembers } from './consumer/heartbeat.js';
import type { HeartbeatRequest, HeartbeatResponse } from './consumer/heartbeat-request.js';
import { MemberTimers } from './consumer/member-timers.js';
import { commitOffsets, deleteOffsets, expireOffsets, fetchOffsets, forgetTopics } from './offsets/offsets.js';
import type {
  CommitRequest,
  FetchOffsetsRequest,
  FetchedOffset,
  MemberClaim,
  PartitionOutcome,
} from './offsets/offsets.js';
import { Plan, replayInto } from './state/decision-plan.js';
import type { Decision } from './state/decision-plan.js';
import { AffectedGroups } from './affected-groups.js';
import { possiblePredecessors } from './consumer/reconnection.js';
import { Rebalances } from './rebalances.js';
import type { GroupRecord } from './state/record.js';
import type { GroupSettings } from './settings.js';
import { describeAsGroup } from './streams/streams-description.js';
import { StreamsGroups } from './streams/streams-groups.js';
import { streamsTombstones } from './state/streams-records.js';
import type { StreamsResponse, StreamsHeartbeat } from './streams/streams-request.js';
import { PatternTable } from './subscription.js';
import { isAffectedByTopics, refreshTarget } from './consumer/target-assignment.js';
import { endTransaction, expireTransactions, isKept } from './offsets/transactions.js';
import type { OffsetTransaction, TransactionEnd } from './offsets/transactions.js';
import type { AssignmentContext } from './consumer/target-assignment.js';

export class GroupShard {
  readonly #groups = new Map<string, GroupImage>();
  readonly #patterns = new PatternTable();
  readonly #rebalances: Rebalances;
  readonly #timers: MemberTimers;
  readonly #classic: ClassicGroups;
  readonly #streams: StreamsGroups;
  readonly #openTransactions = new Map<string, OffsetTransaction>();
  #isLoaded = false;
  #nextOffsetCheck = -Infinity;

  constructor(private readonly settings: GroupSettings) {
    this.#rebalances = new Rebalances(settings.maxSmallGroupSize);
    this.#timers = new MemberTimers(settings);
    this.#classic = new ClassicGroups(settings, this.#groups);
    this.#streams = new StreamsGroups(settings, this.#groups, this.#rebalances);
  }

  get size(): number {
    return this.#groups.size;
  }

  group(groupId: string): GroupImage | undefined {
    return this.#groups.get(groupId);
  }

  groups(): Iterable<GroupImage> {
    return this.#groups.values();
  }

  get patterns(): Pick<PatternTable, 'find' | 'compile'> {
    return this.#patterns;
  }

  /** Compiles the patterns of the replayed members. Otherwise the first decision compiles them all at once. */
  loadPatterns(): Steps {
    return this.#patterns.load(this.#patternsInUse());
  }

  // --- log replay ---

  /** Applies a record that is in the log. */
  replay(record: GroupRecord, now: Now): void {
    replayInto(this.#groups, record);
    if (record.type === 'transaction') this.#followTransaction(record);
    if (!this.#isLoaded || record.type === 'offsetCommit') return;
    if (record.type === 'group') this.#classic.follow(record.key.groupId);
    if (record.type === 'streamsMember' || record.type === 'streamsAssignment') {
      this.#streams.follow(record.key.groupId, record.key.memberId, now);
    }
    if (record.type !== 'member' && record.type !== 'currentAssignment') return;
    const { groupId, memberId } = record.key;
    this.#timers.follow(this.#groups.get(groupId), groupId, memberId, now.monotonicMs);
  }

  #followTransaction({ key: { groupId, producerId }, value }: Extract<GroupRecord, { type: 'transaction' }>): void {
    const key = `${producerId}/${groupId}`;
    if (value === undefined || value.offsets.length === 0) this.#openTransactions.delete(key);
    else this.#openTransactions.set(key, { producerId, producerEpoch: value.producerEpoch });
  }

  /** Called once every record of the partition has been replayed. The shard can make decisions from then on. */
  loaded(now: Now): void {
    this.#isLoaded = true;
    this.#nextOffsetCheck = now.monotonicMs + this.settings.offsetsRetentionCheckIntervalMs;
    for (const group of this.#groups.values()) {
      checkGroup(group);
      for (const memberId of group.members.keys()) this.#timers.follow(group, group.id, memberId, now.monotonicMs);
    }
    this.#classic.loaded(now);
    this.#streams.loaded(now);
  }

  /** Checks the state that a decision's records touched, and throws an InvariantError if it is inconsistent. */
  check(records: readonly GroupRecord[]): void {
    const touched = new Map<string, Set<string>>();
    for (const { type, key } of records) {
      if (type === 'offsetCommit') continue;
      const members = touched.get(key.groupId) ?? new Set();
      touched.set(key.groupId, members);
      if ('memberId' in key) members.add(key.memberId);
    }
    for (const [groupId, members] of touched) {
      const group = this.#groups.get(groupId);
      if (group === undefined) continue;
      checkMembers(group, members);
      checkStreams(group, members);
    }
  }

  /** Checks all groups. For tests. */
  checkAll(): void {
    for (const group of this.#groups.values()) {
      checkGroup(group);
      checkStreams(group);
    }
  }

  // --- member and client requests; all may throw a BarnabasError ---

  heartbeat(request: HeartbeatRequest, now: Now, image: MetadataImage): Decision<HeartbeatResponse> {
    const plan = new Plan(this.#groups);
    if (request.memberEpoch === JOINING_EPOCH) {
      this.#checkKind(request.groupId, 'partitions');
      // Before the decision, which rejects a static member until its predecessor has gone.
      for (const memberId of possiblePredecessors(this.#groups.get(request.groupId), request, this.#timers)) {
        this.#timers.suspect(request.groupId, memberId, now.monotonicMs);
      }
      // Delete any state left from when this was a streams group.
      plan.add(...streamsTombstones(request.groupId, this.#groups.get(request.groupId)?.streams));
    }
    const response = heartbeat(plan, request, now, this.#context(image, now));
    const isMember = this.#groups.get(request.groupId)?.members.has(request.memberId) === true;
    // Nothing would release the entry of an unknown member that leaves.
    if (isMember || request.memberEpoch >= 0) this.#timers.promise(request);
    // The member is alive whether or not the records are written. A leaving member's timers go once it has left.
    if (request.memberEpoch >= 0 && isMember) {
      this.#timers.renewSession(request.groupId, request.memberId, now.monotonicMs);
    }
    return plan.decide(response);
  }

  /** Handles a heartbeat from a streams group member (streams/streams-heartbeat.ts). */
  streamsHeartbeat(request: StreamsHeartbeat, now: Now, image: MetadataImage): Decision<StreamsResponse> {
    requireSupport(image, 'streamsGroups');
    if (request.memberEpoch === JOINING_EPOCH) this.#checkKind(request.groupId, 'tasks');
    return this.#streams.heartbeat(request, now, image);
  }

  describeStreamsGroup(groupId: string, image: MetadataImage): Decision<v1.DescribedStreamsGroup> {
    return new Plan(this.#groups).decide(this.#streams.describe(groupId, image));
  }

  commitOffsets(request: CommitRequest, now: Now, image: MetadataImage): Decision<PartitionOutcome[]> {
    const plan = new Plan(this.#groups);
    return plan.decide(commitOffsets(plan, this.#asMember(request, image, request), now, this.#context(image)));
  }

  /** Commits or discards the pending offsets of a transaction that has ended. */
  endTransaction(groupId: string, end: TransactionEnd, now: Now): Decision<boolean> {
    const plan = new Plan(this.#groups);
    return plan.decide(endTransaction(plan, groupId, end, now));
  }

  /** Whether the group was kept for the producer's next transaction after `sinceMs` (Unix milliseconds). */
  isKept(groupId: string, transaction: OffsetTransaction, sinceMs: number): boolean {
    const group = this.#groups.get(groupId);
    return isKept(group, transaction) && (group?.transactions.get(transaction.producerId)?.updatedMs ?? 0) > sinceMs;
  }

  /** Transactions that have pending offsets, by group and producer. */
  get openTransactions(): ReadonlyMap<string, OffsetTransaction> {
    return this.#openTransactions;
  }

  fetchOffsets(request: FetchOffsetsRequest, image: MetadataImage): Decision<FetchedOffset[]> {
    const plan = new Plan(this.#groups);
    const { groupId } = request;
    return plan.decide(
      fetchOffsets(plan.find(groupId), this.#asMember(request, image), image, plan.findIncludingDeleted(groupId)),
    );
  }

  deleteOffsets(
    groupId: string,
    partitions: readonly TopicPartitionId[],
    image: MetadataImage,
  ): Decision<PartitionOutcome[]> {
    const plan = new Plan(this.#groups);
    const classic = this.#classic.find(groupId);
    const topics = classic && subscribedTopics(classic);
    const isRead = (topic: string): boolean =>
      classic === undefined ? this.#streams.isReading(groupId, topic) : topics?.has(topic) !== false;
    return plan.decide(deleteOffsets(plan, groupId, partitions, this.#context(image), isRead));
  }

  /** `image` is used to find streams groups with missing topics. */
  listGroups(states: ReadonlySet<GroupState>, image?: MetadataImage): Decision<ListedGroup[]> {
    return new Plan(this.#groups).decide(listGroups(this.#groups, this.#classic.all(), states, image));
  }

  /** `image` is used to resolve the ids of the topics that members name. */
  describeGroup(groupId: string, image?: MetadataImage): Decision<DescribedGroup> {
    const plan = new Plan(this.#groups);
    const classic = this.#classic.find(groupId);
    if (classic !== undefined) return plan.decide(describeClassicGroup(classic, image));
    const group = plan.find(groupId);
    if (group?.streams !== undefined) return plan.decide(describeAsGroup(group, image));
    return plan.decide(describeGroup(group, groupId, this.settings));
  }

  deleteGroup(groupId: string): Decision<void> {
    const plan = new Plan(this.#groups);
    return plan.decide(deleteGroup(plan, groupId, this.#classic.find(groupId)?.members.size ?? 0));
  }

  // --- classic protocol; a response of `undefined` waits for the other members (classic-groups.ts) ---

  joinGroup(request: ClassicJoin, now: Now): Decision<JoinedGroup | undefined> {
    this.#checkKind(request.groupId, 'own');
    return this.#classic.join(request, now);
  }

  syncGroup(request: ClassicSync, now: Now): Decision<Buffer | undefined> {
    return this.#classic.sync(request, now);
  }

  classicHeartbeat(request: ClassicClaim & { readonly generation: number }, now: Now): Decision<void> {
    return this.#classic.heartbeat(request, now);
  }

  leaveGroup(request: ClassicClaim, now: Now): Decision<void> {
    return this.#classic.leave(request, now);
  }

  // --- timers and metadata changes ---

  /** When `tick` is next due, in monotonic milliseconds. */
  get wakeAt(): number {
    const groupsAt = Math.min(this.#classic.wakeAt, this.#streams.wakeAt, this.#rebalances.wakeAt);
    return Math.min(this.#timers.nextDeadline ?? Infinity, groupsAt, this.#nextOffsetCheck);
  }

  /**
   * Removes members that have timed out, and computes deferred assignments. Call it again until it returns no decisions. A member remains due until the
   * records that remove it are replayed.
   */
  tick(now: Now, image: MetadataImage): readonly Decision<void>[] {
    const decisions: Decision<void>[] = [];
    const plan = new Plan(this.#groups);
    const context = this.#context(image, now);
    const due = this.#rebalances.expire(now.monotonicMs);
    const expired = new Map<string, Set<string>>();
    for (const { groupId, memberId, isReplaced } of this.#timers.expire(now.monotonicMs)) {
      const member = plan.find(groupId)?.members.get(memberId);
      if (member === undefined) continue;
      if (isReplaced === true && member.instanceId !== '') {
        // Its partitions are kept for the successor, as if it had left.
        const leave = { groupId, memberId, memberEpoch: STATIC_LEAVING_EPOCH, incarnation: member.incarnation };
        heartbeat(plan, leave, now, context);
        this.#timers.renewSession(groupId, memberId, now.monotonicMs);
      } else expired.set(groupId, (expired.get(groupId) ?? new Set<string>()).add(memberId));
    }
    for (const [groupId, memberIds] of expired) removeMembers(plan, groupId, memberIds, now, context);
    for (const groupId of due) {
      const { members, epoch, targetEpoch } = plan.group(groupId);
      if (members.size === 0 || epoch === targetEpoch) continue;
      refreshTarget(plan, groupId, 'none', context);
      wakeOthers(plan, groupId, undefined);
    }
    decisions.push(plan.decide(undefined), ...this.#classic.tick(now), this.#streams.tick(now, image, due));
    if (now.monotonicMs >= this.#nextOffsetCheck) {
      this.#nextOffsetCheck = now.monotonicMs + this.settings.offsetsRetentionCheckIntervalMs;
      decisions.push(this.#expireOffsets(now, image));
      this.#patterns.retain(this.#patternsInUse());
    }
    return decisions.filter(({ records, wakeups }) => records.length + wakeups.length > 0);
  }

  /**
   * Handles a metadata change: affected groups get a new target assignment, and offsets of deleted topics are removed.
   * Without `changes`, as after loading, every group is checked. Offsets are removed only for an observed deletion,
   * because this broker's image may be older than the one against which they were committed.
   */
  metadataChanged(image: MetadataImage, changes?: ImageChanges): Decision<void> {
    const plan = new Plan(this.#groups);
    const context = this.#context(image);
    const affected = new AffectedGroups(image, changes);
    for (const group of affected.isEmpty ? [] : this.#groups.values()) {
      if (changes !== undefined && changes.removedTopics.size > 0)
        forgetTopics(plan, group.id, (topicId) => changes.removedTopics.has(topicId));
      if (!affected.touches(group, this.#patterns) || !isAffectedByTopics(group, context)) continue;
      refreshTarget(plan, group.id, 'look', context);
      wakeOthers(plan, group.id, undefined);
    }
    if (!affected.isEmpty) this.#streams.metadataChanged(plan, image);
    return plan.decide(undefined);
  }

  #expireOffsets(now: Now, image: MetadataImage): Decision<void> {
    const plan = new Plan(this.#groups);
    for (const groupId of this.#groups.keys()) {
      const isActive = (this.#classic.find(groupId) ?? this.#streams.find(groupId)) !== undefined;
      if (isActive) expireTransactions(plan, groupId, now);
      else expireOffsets(plan, groupId, now, this.#context(image));
    }
    return plan.decide(undefined);
  }

  /** Throws INCONSISTENT_GROUP_PROTOCOL unless the joining member is of the same type as the existing members. */
  #checkKind(groupId: string, joining: 'partitions' | 'tasks' | 'own'): void {
    const classic = joining === 'own' ? undefined : this.#classic.find(groupId);
    const streams = joining === 'tasks' ? undefined : this.#streams.find(groupId);
    const consumers = joining === 'tasks' && (this.#groups.get(groupId)?.members.size ?? 0) > 0;
    const kinds =
      classic !== undefined
        ? 'use client-side assignment'
        : streams !== undefined
          ? 'are stream processing instances (group.protocol=streams)'
          : consumers
            ? 'are consumers'
            : undefined;
    if (kinds === undefined) return;
    const reason = `The members of group ${groupId} ${kinds}. Stop them, or use a different group.id.`;
    throw new BarnabasError('INCONSISTENT_GROUP_PROTOCOL', reason);
  }

  /**
   * Validates a member of a classic or streams group. The request is then treated as one from a non-member, whose
   * commits are always accepted, because the generation or epoch has already shown that it is not stale.
   */
  #asMember<T extends MemberClaim>(request: T, image: MetadataImage, commit?: CommitRequest): T {
    const { groupId, memberId, memberEpoch: generation, instanceId = '' } = request;
    const streams = this.#streams.find(groupId);
    if (streams !== undefined) {
      if (commit !== undefined) this.#streams.checkCommitter(streams, commit, image);
      else if (memberId !== '') this.#streams.checkReader(streams, request);
      return { ...request, memberId: '', memberEpoch: -1 };
    }
    if (this.#classic.find(groupId) === undefined) return request;
    if (commit !== undefined) {
      const isTransactional = commit.transaction !== undefined;
      this.#classic.checkCommitter({ groupId, memberId, instanceId, generation, isTransactional });
    }
    return { ...request, memberId: '', memberEpoch: -1 };
  }

  #patternsInUse(): Set<string> {
    const sources = new Set<string>();
    for (const group of this.#groups.values()) {
      for (const { topicPattern } of group.members.values()) sources.add(topicPattern);
    }
    return sources;
  }

  #context(image: MetadataImage, now?: Now): AssignmentContext {
    const { settings } = this;
    return { settings, patterns: this.#patterns, image, rebalances: this.#rebalances, nowMs: now?.monotonicMs };
  }
}
