/**
 * Runs one group shard: its runtime (coordinator/coordinator-runtime.ts) and its long-polling requests. Those are
 * heartbeats that wait for an update, and classic members that wait for each other.
 *
 * Owns: when waiting requests are re-evaluated. Does not own: the shard's decisions, or when responses are sent.
 * Protocol: docs/protocols/groups.md, sections 1 and 12.
 */
import type { Clock, Timer, Timers } from '@barnabas/common';
import type { ImageChanges, MetadataImage, TopicImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { CoordinatorLog } from '../coordinator/coordinator-log.js';
import { CoordinatorRuntime } from '../coordinator/coordinator-runtime.js';
import type { Runner } from '../coordinator/coordinator.js';
import type { Now } from '../coordinator/core/coordinator-shard.js';
import type { Outcome } from '../coordinator/outcome.js';
import type { WhenSure } from '../runtime/lifecycle.js';
import type {
  Decision,
  GroupRecord,
  GroupSettings,
  GroupShard,
  HeartbeatRequest,
  HeartbeatResponse,
  Nudge,
} from './core/index.js';
import type { GroupMetrics } from './group-metrics.js';
import { GROUP_RECORDS } from './group-records.js';
import { HeldRequests } from './held-requests.js';
import type { OfMember } from './held-requests.js';

export type Decide<R> = (shard: GroupShard, now: Now, image: MetadataImage) => Decision<R>;

export interface GroupRunnerOptions {
  readonly shard: GroupShard;
  readonly log: CoordinatorLog;
  readonly settings: GroupSettings;
  /** offsets.commit.timeout.ms. */
  readonly commitTimeoutMs: number;
  readonly image: () => MetadataImage;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly metrics: GroupMetrics;
  readonly whenSure: WhenSure;
  readonly onFault: (fault: Error) => void;
}

/** How long a heartbeat may wait for an update, and the signal that its caller has gone. */
export interface Patience {
  readonly waitMs: number;
  readonly signal?: () => AbortSignal;
}

/** A classic member's request that waits for other members. `ask` responds with undefined until there is a result. */
interface Question extends OfMember {
  readonly ask: Decide<unknown>;
}

interface Nudges {
  readonly nudges: readonly Nudge[];
}

/** Maximum number of waiting members that are re-evaluated in one event loop turn. */
const TOLD_PER_TURN = 50;
/** Minimum number of ticks per session timeout. Two would be enough. */
const TICKS_PER_SESSION = 3;

export class GroupRunner implements Runner {
  readonly #runtime: CoordinatorRuntime<GroupShard, GroupRecord, Nudges>;
  readonly #held: HeldRequests<HeartbeatRequest, HeartbeatResponse>;
  readonly #questions: HeldRequests<Question, unknown>;
  /** Waiting members that may have an update and must be re-evaluated. */
  readonly #due: { readonly groupId: string; readonly memberId: string }[] = [];
  #telling = false;
  #tellLater: Timer | undefined;

  constructor(private readonly options: GroupRunnerOptions) {
    const { shard, settings, metrics, ...rest } = options;
    this.#held = new HeldRequests(options.timers);
    this.#questions = new HeldRequests(options.timers);
    this.#runtime = new CoordinatorRuntime({
      ...rest,
      shard,
      codec: GROUP_RECORDS,
      longestPauseMs: settings.sessionTimeoutMs / TICKS_PER_SESSION,
      hooks: {
        written: (records) => {
          for (const { key } of records) if ('memberId' in key) this.#heardOf(key.groupId, key.memberId);
          metrics.wrote(records);
        },
        decided: ({ nudges }) => this.#nudged(nudges),
        turnOver: () => this.#tell(),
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
    return this.#held.size;
  }

  start(removed: ReadonlyMap<string, TopicImage>): void {
    this.#runtime.start(removed);
  }

  /** Rejects with the shard's error, or with those described in coordinator-runtime.ts. */
  async request<R>(decide: Decide<R>): Promise<R> {
    const outcome = this.#runtime.decide(decide);
    this.#tell();
    return this.#runtime.committed(outcome);
  }

  /**
   * Like `request`, but long-polls: a response with no changes is held until there is an update or the member's wait
   * time expires.
   */
  async heartbeat(request: HeartbeatRequest, patience: Patience): Promise<HeartbeatResponse> {
    const { clock, metrics } = this.options;
    const { groupId, memberId, incarnation } = request;
    const startedAt = clock.monotonic();
    const earlier = this.#held.find(groupId, memberId)?.request;
    const outcome = this.#beat(request);
    // A join, even a rejected one, may shorten the session of another member.
    if (request.memberEpoch === 0) this.#runtime.learn(() => undefined);
    // If a member has two requests, the later one's outcome serves both. Re-evaluating the earlier one could reject it
    // for an epoch that the later one has just superseded.
    if (earlier?.incarnation === incarnation) this.#settle(earlier, outcome);
    else if (earlier !== undefined && earlier.incarnation < incarnation) this.#settle(earlier, this.#beat(earlier));
    this.#tell();
    let waitedMs = 0;
    try {
      if (patience.waitMs <= 0 || outcome.kind !== 'answer' || hasNews(request, outcome.response)) {
        return await this.#runtime.committed(outcome);
      }
      const heldAt = clock.monotonic();
      const told = await this.#held.hold({ request, outcome }, patience.waitMs, patience.signal?.());
      waitedMs = clock.monotonic() - heldAt;
      return await this.#runtime.committed(told);
    } finally {
      metrics.heartbeatTook(clock.monotonic() - startedAt - waitedMs);
    }
  }

  /**
   * Runs a classic member's request. Resolves with undefined if there is no result within the wait time. If a member
   * has two waiting requests, the later one gets the result.
   */
  async question<R>(of: OfMember, ask: Decide<R | undefined>, { waitMs, signal }: Patience): Promise<R | undefined> {
    const { groupId, memberId } = of;
    const outcome = this.#runtime.decide(ask);
    // Sessions and rebalance waits write no records, so rearm the timer here: the next tick may be due earlier.
    this.#runtime.learn(() => undefined);
    // A heartbeat does not wait, so it does not displace a waiting request.
    if (waitMs > 0) this.#questions.settle(groupId, memberId, { kind: 'failed', error: askedAgain() });
    const isToWait = waitMs > 0 && outcome.kind === 'answer' && outcome.response === undefined;
    // Register the wait before notifying others, because their actions may produce the result.
    const told = isToWait
      ? this.#questions.hold({ request: { groupId, memberId, ask }, outcome }, waitMs, signal?.())
      : Promise.resolve(outcome);
    this.#tell();
    // The cast is safe because the outcome came from `ask`.
    return (await this.#runtime.committed(await told)) as R | undefined;
  }

  metadataChanged(changes: ImageChanges): void {
    this.#runtime.metadataChanged(changes);
  }

  advance(): void {
    this.#runtime.advance();
  }

  stop(error: BarnabasError): void {
    if (this.#runtime.stopped !== undefined) return;
    this.#tellLater?.cancel();
    this.#due.length = 0;
    this.#runtime.stop(error);
    this.#held.settleAll({ kind: 'failed', error });
    this.#questions.settleAll({ kind: 'failed', error });
  }

  #beat(request: HeartbeatRequest): Outcome<HeartbeatResponse> {
    return this.#runtime.decide((shard, now, image) => shard.heartbeat(request, now, image));
  }

  #settle({ groupId, memberId }: HeartbeatRequest, outcome: Outcome<HeartbeatResponse>): void {
    this.#held.settle(groupId, memberId, outcome);
  }

  #nudged(nudges: readonly Nudge[]): void {
    if (this.#held.size + this.#questions.size === 0) return;
    for (const { groupId, memberIds } of nudges) for (const memberId of memberIds) this.#heardOf(groupId, memberId);
  }

  #heardOf(groupId: string, memberId: string): void {
    const waits = this.#held.find(groupId, memberId) ?? this.#questions.find(groupId, memberId);
    if (waits !== undefined) this.#due.push({ groupId, memberId });
  }

  #askAgain({ groupId, memberId }: OfMember): void {
    const question = this.#questions.find(groupId, memberId)?.request;
    if (question === undefined) return;
    const outcome = this.#runtime.decide(question.ask);
    if (outcome.kind !== 'answer' || outcome.response !== undefined) {
      this.#questions.settle(groupId, memberId, outcome);
    }
  }

  /**
   * Re-evaluates the waiting requests that may have an update. Their results may in turn produce updates for other
   * members.
   */
  #tell(): void {
    if (this.#telling || this.#due.length === 0) return;
    this.#telling = true;
    try {
      for (let told = 0; told < TOLD_PER_TURN; told++) {
        const next = this.#due.shift();
        if (next === undefined) return;
        this.#askAgain(next);
        const request = this.#held.find(next.groupId, next.memberId)?.request;
        if (request === undefined) continue;
        const outcome = this.#beat(request);
        if (outcome.kind !== 'answer' || hasNews(request, outcome.response)) this.#settle(request, outcome);
      }
    } finally {
      this.#telling = false;
    }
    this.#tellLater ??= this.options.timers.after(0, () => {
      this.#tellLater = undefined;
      this.#runtime.guarded(() => this.#tell());
    });
  }
}

/** This error is not retriable, because a retry would in turn displace the later request. */
function askedAgain(): BarnabasError {
  return new BarnabasError(
    'REBALANCE_IN_PROGRESS',
    'The request was superseded by a newer one from the same member on another connection',
  );
}

/** Whether the response has an update for the member. It always does for a join or a leave. */
function hasNews(request: HeartbeatRequest, { memberEpoch, assignment }: HeartbeatResponse): boolean {
  return request.memberEpoch <= 0 || memberEpoch !== request.memberEpoch || assignment !== undefined;
}
