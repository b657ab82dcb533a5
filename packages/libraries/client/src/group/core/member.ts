/**
 * The state machine of a group member (KIP-848), which decides what to send to the coordinator and when. It does no
 * I/O: its inputs are responses, failures, time and released partitions, and its outputs are effects. Partition
 * ownership and its reporting are in member-partitions.ts.
 *
 *   joining ──response──▶ member ──leave──▶ leaving ──▶ over
 *      ▲                    │ fenced or unknown: all partitions are lost, new incarnation
 *      └────────────────────┘          any phase ──fatal error──▶ over
 *
 * There are two kinds of heartbeat. One that carries an update (a join, a released partition, a new subscription) gets
 * an immediate response, which the member waits for. One that only waits is a long poll: the coordinator holds it until
 * something changes, and the member cancels it when it has an update. Changes thus propagate immediately in both
 * directions, and a member with frequent updates still receives every response.
 *
 * Invariants:
 *   ME1  at most one heartbeat is in flight; a response to any other is ignored
 *   ME2  a partition that the application fails to release is reported as released when the grace period ends
 *   ME3  the incarnations of a member id only increase
 * Protocol: docs/protocols/groups.md, sections 4 and 6.
 */
import type { BarnabasError } from '@barnabas/protocol';
import type { TopicPartition } from '../../records/records.js';
import type { GroupSubscription, GroupTopicPartition, MemberIdentity } from '../group-types.js';
import { MemberPartitions } from './member-partitions.js';
import { graceOf, isSubscriptionError, leavingEpoch, RECOVERY, recoveryFrom } from './member-rules.js';
import type { CallResult, Heartbeat, MemberEffect, MemberSettings } from './member-rules.js';

type Phase = 'idle' | 'joining' | 'member' | 'leaving' | 'over';

interface Outstanding {
  readonly id: number;
  readonly kind: Heartbeat['kind'];
  readonly sentAtMs: number;
  /** The update counter when the heartbeat was sent. */
  readonly updateCount: number;
  /** The subscription, if the heartbeat includes it. */
  readonly subscription: GroupSubscription | undefined;
}

/** Used until the coordinator reports its own values. */
const DEFAULT_INTERVAL_MS = 5_000;
const DEFAULT_SESSION_MS = 45_000;
/** A long poll takes one interval to complete, and the next one must have time to complete too. */
const MEMBERSHIP_LEASE_INTERVALS = 3;

export class Member {
  readonly #settings: MemberSettings;
  readonly #partitions: MemberPartitions;
  #phase: Phase = 'idle';
  #memberId: string;
  #epoch: number;
  #incarnation: number;
  #subscription: GroupSubscription;
  /** The last subscription that the coordinator accepted. */
  #accepted: GroupSubscription | undefined;
  #intervalMs = DEFAULT_INTERVAL_MS;
  #sessionTimeoutMs = DEFAULT_SESSION_MS;
  #outstanding: Outstanding | undefined;
  #ids = 0;
  /**
   * Counters of updates made and acknowledged, followed by the counter value at which each kind of update last arose.
   */
  #updateCount = 0;
  #acknowledgedCount = 0;
  #subscriptionChangedAt = 0;
  #rebalanceRequestedAt = 0;
  #fullResendAt = 0;
  #nextHeartbeatMs = 0;
  #notBeforeMs = 0;
  #consecutiveFencings = 0;
  /** The send time of the last heartbeat that completed, with or without a response. */
  #endedSentAtMs = Number.NEGATIVE_INFINITY;
  /** Joins that were rejected because another member has the instance id. */
  #rejectedJoins = 0;
  /** A coordinator may know of this member. */
  #mayBeKnown = false;
  /** `joined` has been emitted for this incarnation. */
  #isAnnounced = false;
  #effects: MemberEffect[] = [];

  constructor(settings: MemberSettings) {
    this.#settings = settings;
    this.#subscription = settings.subscription;
    const { resume, joinAs } = settings;
    this.#memberId = (resume ?? joinAs)?.memberId ?? settings.newMemberId();
    this.#incarnation = (resume ?? joinAs)?.incarnation ?? 1;
    this.#partitions = new MemberPartitions(resume?.owned);
    this.#epoch = resume?.memberEpoch ?? 0;
  }

  get identity(): MemberIdentity {
    return {
      memberId: this.#memberId,
      memberEpoch: this.#epoch,
      incarnation: this.#incarnation,
      instanceId: this.#settings.instanceId,
      sessionTimeoutMs: this.#sessionTimeoutMs,
    };
  }

  /** The member has joined, and has neither left nor been fenced since. */
  get isMember(): boolean {
    return this.#phase === 'member';
  }

  get acceptedTopics(): readonly string[] {
    return this.#accepted?.topics ?? [];
  }

  get isOver(): boolean {
    return this.#phase === 'over';
  }

  /** Whether the application owns the partition and it has not been revoked. */
  owns(partition: GroupTopicPartition): boolean {
    return this.#partitions.owns(partition);
  }

  /** Returns the pending effects, each exactly once and in order. */
  takeEffects(): MemberEffect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }

  /**
   * Whether the process has stalled for a session timeout, so that the member may have been fenced and its partitions
   * reassigned. An unreachable coordinator does not cause doubt, because the attempts still complete.
   */
  isInDoubt(nowMs: number): boolean {
    const limitMs = Math.max(this.#sessionTimeoutMs, MEMBERSHIP_LEASE_INTERVALS * this.#intervalMs);
    return this.#phase === 'member' && nowMs - this.#endedSentAtMs >= limitMs;
  }

  /** When `tick` must next be called. */
  get nextDeadlineMs(): number {
    if (this.#phase !== 'joining' && this.#phase !== 'member') return Number.POSITIVE_INFINITY;
    const heartbeatMs = Math.max(this.#notBeforeMs, this.#hasUpdates ? 0 : this.#nextHeartbeatMs);
    return Math.min(
      this.#partitions.nextGraceMs,
      this.#outstanding === undefined ? heartbeatMs : Number.POSITIVE_INFINITY,
    );
  }

  // --- application input ---

  start(nowMs: number): void {
    if (this.#phase !== 'idle') return;
    const isResumed = this.#settings.resume !== undefined;
    this.#phase = isResumed ? 'member' : 'joining';
    this.#mayBeKnown = isResumed;
    this.#fullResendAt = ++this.#updateCount;
    this.#pump(nowMs);
  }

  subscribe(subscription: GroupSubscription, nowMs: number): void {
    this.#subscription = subscription;
    this.#subscriptionChangedAt = ++this.#updateCount;
    this.#pump(nowMs);
  }

  /** Records that the application released these partitions. Partitions that are not being revoked are ignored. */
  released(partitions: readonly TopicPartition[], nowMs: number): void {
    if (this.#partitions.release(partitions)) this.#onReleased();
    this.#pump(nowMs);
  }

  /** Makes the coordinator recompute the assignment, even if nothing has changed. */
  enforceRebalance(nowMs: number): void {
    this.#rebalanceRequestedAt = ++this.#updateCount;
    this.#pump(nowMs);
  }

  /** Sends a heartbeat now, after an error that its response will explain. */
  ask(nowMs: number): void {
    this.#updateCount++;
    this.#pump(nowMs);
  }

  /** Sends a heartbeat if the member is in doubt and is not already awaiting an immediate response. */
  confirmMembership(nowMs: number): void {
    const isUpdateInFlight = this.#outstanding !== undefined && this.#outstanding.kind !== 'wait';
    if (this.isInDoubt(nowMs) && !isUpdateInFlight) this.ask(nowMs);
  }

  /** Gives up all partitions. `left` follows, immediately if no coordinator knows this member. */
  leave(nowMs: number): void {
    if (this.#phase === 'leaving' || this.#phase === 'over') return;
    this.#cancelHeartbeat();
    this.#partitions.forget();
    if (!this.#mayBeKnown) {
      this.#phase = 'over';
      this.#effects.push({ kind: 'left', error: undefined });
      return;
    }
    this.#phase = 'leaving';
    this.#send('leave', nowMs);
  }

  /** Stops without leaving. Either the session times out, or another node resumes the member. */
  abandon(): void {
    this.#cancelHeartbeat();
    this.#partitions.forget();
    this.#phase = 'over';
  }

  // --- responses and timers ---

  answered(id: number, response: CallResult, nowMs: number): void {
    const request = this.#take(id);
    if (request === undefined) return;
    if (request.kind === 'leave') {
      this.#onLeftGroup(undefined);
      return;
    }
    this.#acknowledgedCount = Math.max(this.#acknowledgedCount, request.updateCount);
    this.#accepted = request.subscription ?? this.#accepted;
    this.#consecutiveFencings = 0;
    this.#rejectedJoins = 0;
    this.#intervalMs = response.heartbeatIntervalMs > 0 ? response.heartbeatIntervalMs : this.#intervalMs;
    this.#sessionTimeoutMs = response.sessionTimeoutMs > 0 ? response.sessionTimeoutMs : this.#sessionTimeoutMs;
    const hasUpdate = response.memberEpoch !== this.#epoch || response.assignment !== undefined;
    const hasMoved = response.memberEpoch !== this.#epoch;
    this.#epoch = response.memberEpoch;
    this.#phase = 'member';
    if (!this.#isAnnounced) this.#effects.push({ kind: 'joined' });
    else if (hasMoved) this.#effects.push({ kind: 'moved' });
    this.#isAnnounced = true;
    if (response.assignment !== undefined) this.#apply(response.assignment, nowMs);
    // A coordinator that supports long polls responds after the interval. One that responds early must not receive more
    // frequent heartbeats as a result.
    const isEmptyLongPoll = request.kind === 'wait' && !hasUpdate;
    this.#nextHeartbeatMs = isEmptyLongPoll ? Math.max(nowMs, request.sentAtMs + this.#intervalMs) : nowMs;
    this.#pump(nowMs);
  }

  failed(id: number, error: BarnabasError, nowMs: number): void {
    const request = this.#take(id);
    if (request === undefined) return;
    if (request.kind === 'leave') {
      this.#onLeftGroup(recoveryFrom(error) === 'rejoin' ? undefined : error);
      return;
    }
    switch (recoveryFrom(error)) {
      case 'rejoin':
        this.#fence(error, nowMs);
        break;
      case 'wait-for-instance':
        this.#waitForInstance(error, nowMs);
        break;
      case 'retry':
        this.#notBeforeMs = nowMs + RECOVERY.retryMs;
        break;
      case 'end':
        if (!this.#revertSubscription(request.subscription, error)) this.#end(error);
        break;
    }
    this.#pump(nowMs);
  }

  tick(nowMs: number): void {
    if (this.#partitions.releaseOverdue(nowMs)) this.#onReleased();
    this.#pump(nowMs);
  }

  // --- partitions ---

  #apply(assignment: NonNullable<CallResult['assignment']>, nowMs: number): void {
    const graceMs = graceOf(this.#settings.rebalanceTimeoutMs);
    const revoked = this.#partitions.apply(assignment, nowMs + graceMs);
    if (revoked.length > 0) this.#effects.push({ kind: 'revoked', partitions: revoked, graceMs });
    this.#assign();
  }

  /** Gives the application the assigned partitions that it does not have yet. */
  #assign(): void {
    const partitions = this.#partitions.assignAvailable();
    if (partitions.length > 0) this.#effects.push({ kind: 'assigned', partitions });
  }

  #onReleased(): void {
    this.#updateCount++;
    this.#assign();
  }

  // --- leaving and rejoining ---

  /**
   * Rejoins after the member's partitions were, or are about to be, reassigned. If another node may have taken over the
   * member id (because the client resumed there), the id is not reused. Otherwise this could happen:
   *   1. Node G1 acts for M in incarnation 1. M's client resumes at G2, which continues with incarnation 2.
   *   2. G1 has not noticed, is fenced, and rejoins as M with incarnation 2.
   *   3. The coordinator mistakes that for G2 retrying after a lost response. G1 and G2 now own the same partitions.
   */
  #fence(error: BarnabasError, nowMs: number): void {
    const { isResumable, instanceId, newMemberId } = this.#settings;
    const isStillMember = error.errorName === 'FENCED_MEMBER_EPOCH';
    const lost = this.#partitions.forget();
    this.#effects.push({ kind: 'lost', partitions: lost, error });
    if (isResumable && isStillMember && instanceId !== '') {
      this.#end(error);
      return;
    }
    if (isResumable) {
      // This frees the id's place immediately, or is rejected if another node has taken over the id.
      if (isStillMember) this.#effects.push({ kind: 'farewell', heartbeat: this.#heartbeat('leave') });
      this.#memberId = newMemberId();
      this.#incarnation = 1;
    } else {
      this.#incarnation++;
    }
    this.#epoch = 0;
    this.#isAnnounced = false;
    this.#phase = 'joining';
    this.#fullResendAt = ++this.#updateCount;
    if (this.#consecutiveFencings++ > 0) this.#notBeforeMs = nowMs + RECOVERY.retryMs;
  }

  /**
   * The previous holder of the instance id may be dead. Its place becomes free when its session expires. The wait is
   * counted in attempts, because that session does not expire while the coordinator is down or suspended.
   */
  #waitForInstance(error: BarnabasError, nowMs: number): void {
    const waitedMs = this.#rejectedJoins++ * RECOVERY.instanceMs;
    if (this.#phase !== 'joining' || waitedMs >= this.#settings.rebalanceTimeoutMs) {
      this.#end(error);
      return;
    }
    // Another member holds the place, so leaving while waiting needs no request.
    this.#mayBeKnown = false;
    if (waitedMs === 0) this.#effects.push({ kind: 'waiting', error });
    this.#notBeforeMs = nowMs + RECOVERY.instanceMs;
  }

  /** If a new subscription is rejected, reverts to the last accepted one so that the member keeps its partitions. */
  #revertSubscription(rejected: GroupSubscription | undefined, error: BarnabasError): boolean {
    const accepted = this.#accepted;
    if (rejected === undefined || accepted === undefined || rejected === accepted) return false;
    if (!isSubscriptionError(error)) return false;
    if (this.#subscription === rejected) this.#subscription = accepted;
    this.#effects.push({ kind: 'refused', error, subscription: this.#subscription });
    return true;
  }

  #end(error: BarnabasError): void {
    // Another member has taken over the place, so there is nothing to leave.
    const isElsewhere = error.errorName === 'FENCED_INSTANCE_ID' || error.errorName === 'FENCED_MEMBER_EPOCH';
    if (this.#mayBeKnown && this.#phase === 'member' && !isElsewhere) {
      this.#effects.push({ kind: 'farewell', heartbeat: this.#heartbeat('leave') });
    }
    this.#partitions.forget();
    this.#phase = 'over';
    this.#effects.push({ kind: 'fatal', error });
  }

  #onLeftGroup(error: BarnabasError | undefined): void {
    this.#phase = 'over';
    this.#effects.push({ kind: 'left', error });
  }

  // --- heartbeats ---

  get #hasUpdates(): boolean {
    return this.#updateCount > this.#acknowledgedCount;
  }

  /** Sends the heartbeat that is due, cancelling a long poll if necessary. */
  #pump(nowMs: number): void {
    if (this.#phase !== 'joining' && this.#phase !== 'member') return;
    if (this.#outstanding !== undefined) {
      if (!this.#hasUpdates || this.#outstanding.kind !== 'wait') return;
      this.#cancelHeartbeat();
    }
    if (nowMs < this.#notBeforeMs) return;
    if (this.#phase === 'joining') this.#send('join', nowMs);
    else if (this.#hasUpdates) this.#send('say', nowMs);
    else if (nowMs >= this.#nextHeartbeatMs) this.#send('wait', nowMs);
  }

  #send(kind: Heartbeat['kind'], nowMs: number): void {
    const id = ++this.#ids;
    const heartbeat = this.#heartbeat(kind);
    this.#outstanding = {
      id,
      kind,
      sentAtMs: nowMs,
      updateCount: this.#updateCount,
      subscription: heartbeat.subscription,
    };
    this.#mayBeKnown = true;
    this.#effects.push({ kind: 'send', id, heartbeat });
  }

  #heartbeat(kind: Heartbeat['kind']): Heartbeat {
    const { instanceId } = this.#settings;
    const isLeaving = kind === 'leave';
    const hasFullDescription = kind === 'join' || (kind === 'say' && this.#fullResendAt > this.#acknowledgedCount);
    const subscribes = hasFullDescription || (kind === 'say' && this.#subscriptionChangedAt > this.#acknowledgedCount);
    return {
      kind,
      memberId: this.#memberId,
      memberEpoch: isLeaving ? leavingEpoch(instanceId) : this.#epoch,
      incarnation: this.#incarnation,
      hasFullDescription,
      subscription: subscribes ? this.#subscription : undefined,
      owned: isLeaving || kind === 'join' ? undefined : this.#partitions.report(),
      enforceRebalance: !isLeaving && this.#rebalanceRequestedAt > this.#acknowledgedCount,
      maxWaitMs: kind === 'wait' ? this.#intervalMs : 0,
      timeoutMs: this.#timeoutMs(kind),
    };
  }

  /** Allows three attempts per session, so that one lost heartbeat does not expire it. */
  #timeoutMs(kind: Heartbeat['kind']): number {
    return (kind === 'wait' ? this.#intervalMs : 0) + Math.max(1_000, Math.floor(this.#sessionTimeoutMs / 4));
  }

  #cancelHeartbeat(): void {
    if (this.#outstanding !== undefined) this.#effects.push({ kind: 'cancel', id: this.#outstanding.id });
    this.#outstanding = undefined;
  }

  #take(id: number): Outstanding | undefined {
    const outstanding = this.#outstanding;
    if (outstanding?.id !== id) return undefined;
    this.#outstanding = undefined;
    this.#endedSentAtMs = outstanding.sentAtMs;
    return outstanding;
  }
}
