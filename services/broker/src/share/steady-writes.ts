/**
 * What a share coordinator must write down before its consumers can go on. Its log may take nothing for a while: too few
 * replicas are in sync, or the disk is slow. Then the coordinator keeps its locks and its consumers, as Kafka's share
 * partitions do, and asks again; only the end of its leadership ends them.
 *
 * Acknowledgements come before everything else that waits. Otherwise:
 *   1. A consumer accepts a record, and the log refuses it.
 *   2. The record's lock ends.
 *   3. The log takes records again. If the end of the lock were written first, another consumer would repeat the work.
 */
import { deferred } from '@barnabas/common';
import type { Timer, Timers } from '@barnabas/common';
import type { MetadataImage } from '@barnabas/metadata';
import type { CoordinatorLog } from '../coordinator/coordinator-log.js';
import type { CoordinatorRuntime } from '../coordinator/coordinator-runtime.js';
import type { Now } from '../coordinator/core/coordinator-shard.js';
import type { Outcome } from '../coordinator/outcome.js';
import type { GivenUp, ShareDecision, ShareRecord, ShareShard } from './core/index.js';

type Decide<T> = (shard: ShareShard, now: Now, image: MetadataImage) => ShareDecision<T>;

export interface SteadyWritesOptions {
  readonly runtime: CoordinatorRuntime<ShareShard, ShareRecord>;
  readonly log: CoordinatorLog;
  readonly timers: Timers;
  /** The log may take records again, and has taken all that waited here. */
  readonly onRetried: () => void;
  /** The log has taken a decision that gives these records up. */
  readonly onGivenUp?: (givenUp: readonly GivenUp[]) => void;
}

const RETRY_MS = 250;

export class SteadyWrites {
  /** Each says whether the log has taken it, or never will. */
  #waiting: (() => boolean)[] = [];
  #retry: Timer | undefined;

  constructor(private readonly options: SteadyWritesOptions) {}

  /** The log has refused something a moment ago: what can wait need not ask it. */
  get isPaused(): boolean {
    return this.#retry !== undefined;
  }

  /** Decides again until it is written, then waits until it is committed. Rejects with what the shard refuses, and when the coordinator moves. */
  async request<T>(decide: Decide<T>): Promise<T> {
    const { runtime } = this.options;
    let outcome = this.decide(decide);
    if (outcome === undefined) {
      const written = deferred<Outcome<T>>();
      this.#waiting.push(() => {
        const next = this.decide(decide);
        if (next !== undefined) written.resolve(next);
        return next !== undefined;
      });
      outcome = await written.promise;
    }
    return runtime.committed(outcome, { isPatient: true });
  }

  /** Undefined: the log takes nothing now, and nothing has changed. */
  decide<T>(decide: Decide<T>): Outcome<T> | undefined {
    const { runtime, log } = this.options;
    const { logEndOffset } = log;
    let givenUp: readonly GivenUp[] | undefined;
    const outcome = runtime.decide((shard, now, image) => {
      const decision = decide(shard, now, image);
      givenUp = decision.givenUp;
      return decision;
    });
    if (outcome.kind === 'answer' && givenUp !== undefined) this.options.onGivenUp?.(givenUp);
    // Of a decision that is written in part, the same question would get another answer.
    const isRefused =
      outcome.kind === 'failed' &&
      outcome.error.errorName === 'COORDINATOR_NOT_AVAILABLE' &&
      runtime.stopped === undefined &&
      log.logEndOffset === logEndOffset;
    if (!isRefused) return outcome;
    this.#retry ??= this.options.timers.after(RETRY_MS, () => runtime.guarded(() => this.retry()));
    return undefined;
  }

  /** Asks the log again, in order. */
  retry(): void {
    this.#retry?.cancel();
    this.#retry = undefined;
    this.#waiting = this.#waiting.filter((isAnswered) => !isAnswered());
    if (!this.isPaused) this.options.onRetried();
  }

  /** After the shard has stopped: everything that waits is answered with its error. */
  stop(): void {
    this.#retry?.cancel();
    this.#retry = undefined;
    for (const answer of this.#waiting.splice(0)) answer();
  }
}
