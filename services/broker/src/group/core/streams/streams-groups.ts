/**
 * The streams groups of one shard: member and client requests, and timers.
 *
 * Owns: sessions, task revocation deadlines, the initial rebalance delay, and the task offsets that members report.
 * None of these is persisted, so a new coordinator gives every member the full timeout again. Does not own: group
 * decisions (streams-heartbeat.ts).
 * Protocol: docs/protocols/groups.md, section 14.
 */
import type { MetadataImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { Now } from '../../../coordinator/core/coordinator-shard.js';
import type { TopicPartitionId } from '../../../coordinator/core/partition-key.js';
import { Deadlines } from '../deadlines.js';
import type { Deadline } from '../deadlines.js';
import { JOINING_EPOCH, STATIC_LEAVING_EPOCH } from '../state/group-image.js';
import type { GroupImage } from '../state/group-image.js';
import { checkGroupId } from '../limits.js';
import { staleEpoch } from '../consumer/member-fencing.js';
import type { CommitRequest, MemberClaim } from '../offsets/offsets.js';
import { Plan } from '../state/decision-plan.js';
import type { Decision, Groups } from '../state/decision-plan.js';
import type { Rebalances } from '../rebalances.js';
import type { GroupSettings } from '../settings.js';
import { describeStreamsGroup } from './streams-description.js';
import { removeStreamsMembers, streamsHeartbeat } from './streams-heartbeat.js';
import { heldBy } from '../state/streams-image.js';
import type { StreamsMember } from '../state/streams-image.js';
import type { StreamsResponse, StreamsHeartbeat } from './streams-request.js';
import { refreshTasks, topologyOf } from './streams-target-assignment.js';
import type { StreamsContext } from './streams-target-assignment.js';
import { parseTaskKey, taskId } from '../state/tasks.js';
import { readBy } from './topology.js';

/** Delay before retrying the removal of a member. */
const RETRY_MS = 500;

export class StreamsGroups {
  readonly #sessions = new Deadlines();
  /** Members' revocation deadlines, and groups' initial rebalance delays. */
  readonly #waitDeadlines = new Deadlines();
  readonly #delayed = new Set<string>();
  /** The version of the assignment being revoked, by group and member. */
  readonly #revocations = new Map<string, number>();
  /** The task offsets that members last reported, by group and member. */
  readonly #reportedOffsets = new Map<string, ReportedOffsets>();

  constructor(
    private readonly settings: GroupSettings,
    private readonly groups: Groups,
    private readonly rebalances: Rebalances,
  ) {}

  /** When `tick` is next due, in monotonic milliseconds. */
  get wakeAt(): number {
    return Math.min(this.#sessions.next, this.#waitDeadlines.next);
  }

  /** Returns the group if it has streams members. */
  find(groupId: string): GroupImage | undefined {
    const group = this.groups.get(groupId);
    return group?.streams === undefined || group.streams.members.size === 0 ? undefined : group;
  }

  /** Updates the timers after a member's records have changed: it may have joined, left, or have tasks to revoke. */
  follow(groupId: string, memberId: string, now: Now): void {
    const [due, id] = [{ groupId, memberId }, `${groupId}\n${memberId}`];
    const member = this.groups.get(groupId)?.streams?.members.get(memberId);
    if (member === undefined) {
      this.#sessions.drop(due);
      this.#reportedOffsets.delete(id);
    }
    if (member?.state !== 'unrevoked') {
      this.#waitDeadlines.drop(due);
      this.#revocations.delete(id);
    } else if (this.#revocations.get(id) !== member.assignmentVersion) {
      this.#revocations.set(id, member.assignmentVersion);
      this.#waitDeadlines.set(due, now.monotonicMs + member.rebalanceTimeoutMs);
    }
  }

  /** Called after replay. Every member gets a full session timeout. */
  loaded(now: Now): void {
    for (const { id: groupId, streams } of this.groups.values()) {
      for (const memberId of streams?.members.keys() ?? []) {
        this.#renewSession({ groupId, memberId }, now);
        this.follow(groupId, memberId, now);
      }
    }
  }

  heartbeat(request: StreamsHeartbeat, now: Now, image: MetadataImage): Decision<StreamsResponse> {
    const { groupId, memberId, memberEpoch, taskOffsets, taskEndOffsets } = request;
    const isFirst = memberEpoch === JOINING_EPOCH && this.find(groupId) === undefined;
    const { initialRebalanceDelayMs } = this.settings.streamsOf(groupId);
    const isWaiting = this.#delayed.has(groupId);
    if (isFirst && initialRebalanceDelayMs > 0) this.#delayed.add(groupId);
    const plan = new Plan(this.groups);
    let response: StreamsResponse;
    try {
      response = streamsHeartbeat(plan, request, now, this.#context(image, now));
    } catch (error) {
      if (!isWaiting) this.#delayed.delete(groupId);
      throw error;
    }
    if (this.#delayed.has(groupId) && !isWaiting) {
      this.#waitDeadlines.set({ groupId, memberId: '' }, now.monotonicMs + initialRebalanceDelayMs);
    }
    if (memberEpoch >= JOINING_EPOCH) {
      this.#renewSession({ groupId, memberId }, now);
      if (taskOffsets.length > 0) this.#reportedOffsets.set(`${groupId}\n${memberId}`, { taskOffsets, taskEndOffsets });
    }
    return plan.decide(response);
  }

  /** Handles expired sessions, overdue revocations, and the assignments of initially delayed and `deferred` groups. */
  tick(now: Now, image: MetadataImage, deferred: readonly string[]): Decision<void> {
    const plan = new Plan(this.groups);
    const context = this.#context(image, now);
    const expired = new Map<string, Set<string>>();
    const assignable = [...deferred];
    for (const due of [...this.#sessions.expire(now.monotonicMs), ...this.#waitDeadlines.expire(now.monotonicMs)]) {
      const { groupId, memberId } = due;
      if (memberId === '' && this.#delayed.delete(groupId)) assignable.push(groupId);
      if (this.find(groupId)?.streams?.members.has(memberId) !== true) continue;
      // Retry until the removal records are written.
      this.#sessions.set(due, now.monotonicMs + RETRY_MS);
      expired.set(groupId, (expired.get(groupId) ?? new Set<string>()).add(memberId));
    }
    for (const [groupId, memberIds] of expired) removeStreamsMembers(plan, groupId, memberIds, now, context);
    for (const groupId of assignable) {
      if (!expired.has(groupId) && this.find(groupId) !== undefined) refreshTasks(plan, groupId, false, context);
    }
    return plan.decide(undefined);
  }

  /** Topics may have been created, expanded or deleted. */
  metadataChanged(plan: Plan, image: MetadataImage): void {
    for (const { id } of this.groups.values()) {
      if (this.find(id) !== undefined) refreshTasks(plan, id, false, this.#context(image));
    }
  }

  /** Throws GROUP_ID_NOT_FOUND, including for a group of another type. */
  describe(groupId: string, image: MetadataImage): v1.DescribedStreamsGroup {
    checkGroupId(groupId);
    const group = this.groups.get(groupId);
    if (group?.streams === undefined) {
      throw new BarnabasError('GROUP_ID_NOT_FOUND', `Streams group ${groupId} does not exist`);
    }
    return describeStreamsGroup(
      group,
      image,
      (memberId) => this.#reportedOffsets.get(`${groupId}\n${memberId}`) ?? NO_REPORTED_OFFSETS,
    );
  }

  /** Whether members read the topic. */
  isReading(groupId: string, topic: string): boolean {
    return (
      this.find(groupId)?.streams?.topology?.subtopologies.some((subtopology) =>
        readBy(subtopology).includes(topic),
      ) === true
    );
  }

  /**
   * Throws if the member may not commit. The error is STALE_MEMBER_EPOCH if it did not yet own a task at that epoch, or
   * no longer owns it (KIP-1251).
   */
  checkCommitter(group: GroupImage, { offsets, ...claim }: CommitRequest, image: MetadataImage): void {
    // Stale producers are fenced through their transactional id instead.
    if (claim.memberId === '' && claim.transaction !== undefined) return;
    const member = claimedMember(group, claim);
    if (claim.memberEpoch === member.epoch) return;
    const subtopologies = topologyOf(group, image)?.subtopologies ?? [];
    const since = new Map(
      Array.from(heldBy(member), ([key, epoch]) => [parseTaskKey(key), epoch] as const)
        .filter(([{ role }]) => role === 'active')
        .map(([task, epoch]) => [taskId(task), epoch]),
    );
    const isOwned = ({ topicId, partition }: TopicPartitionId): boolean =>
      subtopologies.some(({ id: subtopologyId, topics }) => {
        const epoch = since.get(taskId({ subtopologyId, partition }));
        return (
          epoch !== undefined &&
          epoch <= claim.memberEpoch &&
          topics.some(({ name }) => name === image.topics.withId(topicId)?.name)
        );
      });
    if (claim.memberEpoch < member.epoch && offsets.every(isOwned)) return;
    throw staleEpoch(member, claim.memberEpoch);
  }

  /** Validates a member that is fetching its committed offsets. */
  checkReader(group: GroupImage, claim: MemberClaim): void {
    const member = claimedMember(group, claim);
    if (claim.memberEpoch !== member.epoch) throw staleEpoch(member, claim.memberEpoch);
  }

  #renewSession(due: Deadline, now: Now): void {
    this.#sessions.set(due, now.monotonicMs + this.settings.streamsOf(due.groupId).sessionTimeoutMs);
  }

  #context(image: MetadataImage, now?: Now): StreamsContext {
    return {
      settings: this.settings,
      image,
      rebalances: this.rebalances,
      nowMs: now?.monotonicMs,
      isDelayed: (groupId) => this.#delayed.has(groupId),
      offsetsOf: (groupId, memberId) => {
        const { taskOffsets } = this.#reportedOffsets.get(`${groupId}\n${memberId}`) ?? NO_REPORTED_OFFSETS;
        return new Map(taskOffsets.map(({ offset, ...task }) => [taskId(task), offset]));
      },
    };
  }
}

type ReportedOffsets = Pick<v1.DescribedStreamsMember, 'taskOffsets' | 'taskEndOffsets'>;
const NO_REPORTED_OFFSETS: ReportedOffsets = { taskOffsets: [], taskEndOffsets: [] };

function claimedMember({ id, streams }: GroupImage, { memberId }: MemberClaim): StreamsMember {
  const member = streams?.members.get(memberId);
  if (member !== undefined && member.epoch !== STATIC_LEAVING_EPOCH) return member;
  throw new BarnabasError(
    'UNKNOWN_MEMBER_ID',
    memberId === ''
      ? `Group ${id} has active members, and only they can commit offsets. Stop them before you set offsets.`
      : `Streams group ${id} has no member ${memberId}. Release all tasks and rejoin.`,
  );
}
