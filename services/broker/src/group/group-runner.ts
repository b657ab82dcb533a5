/**
 * Runs one group shard: its runtime (coordinator/coordinator-runtime.ts) and its long-polling requests. Those are
 * heartbeats that wait for an update, and classic members that wait for each other.
 *
 * Owns: when waiting requests are re-evaluated. Does not own: the shard's decisions, or when responses are sent.
 * Protocol: docs/protocols/groups.md, sections 1 and 12.
 */
import { runSliced } from '@barnabas/common';
import type { Timer } from '@barnabas/common';
import type { ImageChanges, MetadataImage, TopicImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { TopicPattern } from '@barnabas/protocol';
import type { CoordinatorLog } from '../coordinator/coordinator-log.js';
import { CoordinatorRuntime } from '../coordinator/coordinator-runtime.js';
import type { ShardEnvironment } from '../coordinator/coordinator-runtime.js';
import type { Runner } from '../coordinator/coordinator.js';
import type { Now } from '../coordinator/core/coordinator-shard.js';
import type { Outcome } from '../coordinator/request-outcome.js';
import type {
  Decision,
  GroupRecord,
  GroupSettings,
  GroupShard,
  HeartbeatRequest,
  HeartbeatResponse,
  Wakeup,
} from './core/index.js';
import type { GroupMetrics } from './group-metrics.js';
import { GROUP_RECORDS } from './group-records.js';
import { LongPollRequests } from './long-poll-requests.js';
import type { MemberKey } from './long-poll-requests.js';

export type Decide<R> = (shard: GroupShard, now: Now, image: MetadataImage) => Decision<R>;

export interface GroupRunnerOptions extends ShardEnvironment {
  readonly shard: GroupShard;
  readonly log: CoordinatorLog;
  readonly settings: GroupSettings;
  readonly metrics: GroupMetrics;
}

/** How long a heartbeat may wait for an update, and the signal that its caller has gone. */
export interface LongPoll {
  readonly waitMs: number;
  readonly signal?: () => AbortSignal;
}

/** A classic member's request that waits for other members. `decide` yields undefined until there is a result. */
interface PendingClassicRequest extends MemberKey {
  readonly decide: Decide<unknown>;
}

interface Wakeups {
  readonly wakeups: readonly Wakeup[];
}

/** Maximum number of waiting members that are re-evaluated in one event loop turn. */
const NOTIFICATIONS_PER_TURN = 50;
/** Minimum number of ticks per session timeout. Two would be enough. */
const TICKS_PER_SESSION = 3;

/** A new coordinator restarts every session, so a member keeps its partitions for longer than the lease lasts. */
const HEARTBEAT = { acceptsLease: true };

export class GroupRunner implements Runner {
  readonly #runtime: CoordinatorRuntime<GroupShard, GroupRecord, Wakeups>;
  readonly #heldHeartbeats: LongPollRequests<HeartbeatRequest, HeartbeatResponse>;
  readonly #pendingRequests: LongPollRequests<PendingClassicRequest, unknown>;
  /** Waiting members that may have an update and must be re-evaluated. */
  readonly #due: { readonly groupId: string; readonly memberId: string }[] = [];
  #isNotifying = false;
  #notifyTimer: Timer | undefined;

  constructor(private readonly options: GroupRunnerOptions) {
    const { shard, settings, metrics, ...rest } = options;
    this.#heldHeartbeats = new LongPollRequests(options.timers);
    this.#pendingRequests = new LongPollRequests(options.timers);
    this.#runtime = new CoordinatorRuntime({
      ...rest,
      shard,
      codec: GROUP_RECORDS,
      maxPauseMs: settings.sessionTimeoutMs / TICKS_PER_SESSION,
      hooks: {
        written: (records) => {
          for (const { key } of records) if ('memberId' in key) this.#onMemberContact(key.groupId, key.memberId);
          metrics.wrote(records);
        },
        decided: ({ wakeups }) => this.#onWakeups(wakeups),
        afterBackgroundDecision: () => this.#notifyWaiting(),
      },
    });
  }

  get shard(): GroupShard {
    return this.options.shard;
  }

  get size(): number {
    return this.shard.size;
  }

  /** Number of responses waiting for the high watermark. */
  get waiting(): number {
    return this.#runtime.waiting;
  }

  /** Number of heartbeats waiting for an update. */
  get held(): number {
    return this.#heldHeartbeats.size;
  }

  start(removed: ReadonlyMap<string, TopicImage>): void {
    this.#runtime.start(removed);
  }

  /** A broker compiles one pattern at a time, because each can take 8 MiB. Fails with INVALID_REGULAR_EXPRESSION. */
  compilePattern(source: string): TopicPattern | Promise<TopicPattern> {
    const { patterns } = this.shard;
    return patterns.find(source) ?? runSliced(this.options.timers, patterns.compile(source), GroupRunner);
  }

  /** Rejects with the shard's error, or with those described in coordinator-runtime.ts. */
  async request<R>(decide: Decide<R>): Promise<R> {
    const outcome = this.#runtime.decide(decide);
    this.#notifyWaiting();
    return this.#runtime.committed(outcome);
  }

  /**
   * Like `request`, but long-polls: a response with no changes is held until there is an update or the member's wait
   * time expires.
   */
  async heartbeat(request: HeartbeatRequest, longPoll: LongPoll): Promise<HeartbeatResponse> {
    const { clock, metrics } = this.options;
    const { groupId, memberId, incarnation } = request;
    const startedAt = clock.monotonic();
    const earlier = this.#heldHeartbeats.find(groupId, memberId)?.request;
    const outcome = this.#handleHeartbeat(request);
    // A join, even a rejected one, may shorten the session of another member.
    if (request.memberEpoch === 0) this.#runtime.updateInMemory(() => undefined);
    // If a member has two requests, the later one's outcome serves both. Re-evaluating the earlier one could reject it
    // for an epoch that the later one has just superseded.
    if (earlier?.incarnation === incarnation) this.#settle(earlier, outcome);
    else if (earlier !== undefined && earlier.incarnation < incarnation)
      this.#settle(earlier, this.#handleHeartbeat(earlier));
    this.#notifyWaiting();
    let waitedMs = 0;
    try {
      if (longPoll.waitMs <= 0 || outcome.kind !== 'response' || hasUpdate(request, outcome.response)) {
        return await this.#runtime.committed(outcome, HEARTBEAT);
      }
      const heldAt = clock.monotonic();
      const heldOutcome = await this.#heldHeartbeats.hold({ request, outcome }, longPoll.waitMs, longPoll.signal?.());
      waitedMs = clock.monotonic() - heldAt;
      return await this.#runtime.committed(heldOutcome, HEARTBEAT);
    } finally {
      metrics.recordHeartbeatTime(clock.monotonic() - startedAt - waitedMs);
    }
  }

  /**
   * Runs a classic member's request. Resolves with undefined if there is no result within the wait time. If a member
   * has two waiting requests, the later one gets the result.
   */
  async requestUntilReady<R>(
    member: MemberKey,
    decide: Decide<R | undefined>,
    { waitMs, signal }: LongPoll,
  ): Promise<R | undefined> {
    const { groupId, memberId } = member;
    const outcome = this.#runtime.decide(decide);
    // Sessions and rebalance waits write no records, so rearm the timer here: the next tick may be due earlier.
    this.#runtime.updateInMemory(() => undefined);
    // A heartbeat does not wait, so it does not displace a waiting request.
    if (waitMs > 0) this.#pendingRequests.settle(groupId, memberId, { kind: 'failed', error: reevaluated() });
    const shouldWait = waitMs > 0 && outcome.kind === 'response' && outcome.response === undefined;
    // Register the wait before notifying others, because their actions may produce the result.
    const pendingOutcome = shouldWait
      ? this.#pendingRequests.hold({ request: { groupId, memberId, decide }, outcome }, waitMs, signal?.())
      : Promise.resolve(outcome);
    this.#notifyWaiting();
    // The cast is safe because the outcome came from `decide`.
    return (await this.#runtime.committed(await pendingOutcome)) as R | undefined;
  }

  metadataChanged(changes: ImageChanges): void {
    this.#runtime.metadataChanged(changes);
  }

  advance(): void {
    this.#runtime.advance();
  }

  stop(error: BarnabasError): void {
    if (this.#runtime.stopped !== undefined) return;
    this.#notifyTimer?.cancel();
    this.#due.length = 0;
    this.#runtime.stop(error);
    this.#heldHeartbeats.settleAll({ kind: 'failed', error });
    this.#pendingRequests.settleAll({ kind: 'failed', error });
  }

  #handleHeartbeat(request: HeartbeatRequest): Outcome<HeartbeatResponse> {
    return this.#runtime.decide((shard, now, image) => shard.heartbeat(request, now, image));
  }

  #settle({ groupId, memberId }: HeartbeatRequest, outcome: Outcome<HeartbeatResponse>): void {
    this.#heldHeartbeats.settle(groupId, memberId, outcome);
  }

  #onWakeups(wakeups: readonly Wakeup[]): void {
    if (this.#heldHeartbeats.size + this.#pendingRequests.size === 0) return;
    for (const { groupId, memberIds } of wakeups)
      for (const memberId of memberIds) this.#onMemberContact(groupId, memberId);
  }

  #onMemberContact(groupId: string, memberId: string): void {
    const waits = this.#heldHeartbeats.find(groupId, memberId) ?? this.#pendingRequests.find(groupId, memberId);
    if (waits !== undefined) this.#due.push({ groupId, memberId });
  }

  #reevaluate({ groupId, memberId }: MemberKey): void {
    const pending = this.#pendingRequests.find(groupId, memberId)?.request;
    if (pending === undefined) return;
    const outcome = this.#runtime.decide(pending.decide);
    if (outcome.kind !== 'response' || outcome.response !== undefined) {
      this.#pendingRequests.settle(groupId, memberId, outcome);
    }
  }

  /**
   * Re-evaluates the waiting requests that may have an update. Their results may in turn produce updates for other
   * members.
   */
  #notifyWaiting(): void {
    // While the timer works through a backlog, requests must not add to their own turn.
    if (this.#isNotifying || this.#notifyTimer !== undefined || this.#due.length === 0) return;
    this.#isNotifying = true;
    try {
      for (let notified = 0; notified < NOTIFICATIONS_PER_TURN; notified++) {
        const next = this.#due.shift();
        if (next === undefined) return;
        this.#reevaluate(next);
        const request = this.#heldHeartbeats.find(next.groupId, next.memberId)?.request;
        if (request === undefined) continue;
        const outcome = this.#handleHeartbeat(request);
        if (outcome.kind !== 'response' || hasUpdate(request, outcome.response)) this.#settle(request, outcome);
      }
    } finally {
      this.#isNotifying = false;
    }
    this.#notifyTimer = this.options.timers.after(0, () => {
      this.#notifyTimer = undefined;
      this.#runtime.guarded(() => this.#notifyWaiting());
    });
  }
}

/** This error is not retriable, because a retry would in turn displace the later request. */
function reevaluated(): BarnabasError {
  return new BarnabasError(
    'REBALANCE_IN_PROGRESS',
    'The request was superseded by a newer one from the same member on another connection',
  );
}

/** Whether the response has an update for the member. It always does for a join or a leave. */
function hasUpdate(request: HeartbeatRequest, { memberEpoch, assignment }: HeartbeatResponse): boolean {
  return request.memberEpoch <= 0 || memberEpoch !== request.memberEpoch || assignment !== undefined;
}
