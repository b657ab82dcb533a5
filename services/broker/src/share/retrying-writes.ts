/**
 * Retries the writes that a share coordinator must make before its consumers can continue. The log may temporarily
 * reject writes, because too few replicas are in sync or the disk is slow. The coordinator then keeps its locks and
 * consumers, as Kafka's share partitions do, and retries. Only the loss of leadership ends them.
 *
 * Acknowledgements are retried before any other pending work. Otherwise:
 *   1. A consumer accepts a record, and the log rejects the write.
 *   2. The record's lock expires.
 *   3. The log recovers. If the lock expiry were written first, another consumer would repeat the work.
 */
import { deferred } from '@barnabas/common';
import type { Timer, Timers } from '@barnabas/common';
import type { MetadataImage } from '@barnabas/metadata';
import type { CoordinatorLog } from '../coordinator/coordinator-log.js';
import type { CoordinatorRuntime } from '../coordinator/coordinator-runtime.js';
import type { Now } from '../coordinator/core/coordinator-shard.js';
import type { Outcome } from '../coordinator/request-outcome.js';
import type { AbandonedRecords, ShareDecision, ShareRecord, ShareShard } from './core/index.js';

export type Decide<T> = (shard: ShareShard, now: Now, image: MetadataImage) => ShareDecision<T>;

export interface RetryingWritesOptions {
  readonly runtime: CoordinatorRuntime<ShareShard, ShareRecord>;
  readonly log: CoordinatorLog;
  readonly timers: Timers;
  /** Called when all queued writes have succeeded and the log may accept more. */
  readonly onRetried: () => void;
  /** Called when a decision that gives up these records has been appended. */
  readonly onAbandoned?: (abandoned: readonly AbandonedRecords[]) => void;
}

const RETRY_MS = 250;

export class RetryingWrites {
  /** Each callback retries a write, and returns true if it succeeded or failed permanently. */
  #waiting: (() => boolean)[] = [];
  #retry: Timer | undefined;

  constructor(private readonly options: RetryingWritesOptions) {}

  /** The log has just rejected a write, so deferrable writes should wait. */
  get isPaused(): boolean {
    return this.#retry !== undefined;
  }

  /**
   * Repeats the decision until it is written, then waits until it is committed. Rejects with the shard's error, or if
   * the coordinator moves.
   */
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

  /** Returns undefined if the log is rejecting writes, in which case nothing has changed. */
  decide<T>(decide: Decide<T>): Outcome<T> | undefined {
    const { runtime, log } = this.options;
    const { logEndOffset } = log;
    let abandoned: readonly AbandonedRecords[] | undefined;
    const outcome = runtime.decide((shard, now, image) => {
      const decision = decide(shard, now, image);
      abandoned = decision.abandoned;
      return decision;
    });
    if (outcome.kind === 'response' && abandoned !== undefined) this.options.onAbandoned?.(abandoned);
    // A partially written decision cannot be retried, because the same request would now have a different result.
    const isRejected =
      outcome.kind === 'failed' &&
      outcome.error.errorName === 'COORDINATOR_NOT_AVAILABLE' &&
      runtime.stopped === undefined &&
      log.logEndOffset === logEndOffset;
    if (!isRejected) return outcome;
    this.#retry ??= this.options.timers.after(RETRY_MS, () => runtime.guarded(() => this.retry()));
    return undefined;
  }

  /** Retries the queued writes in order. */
  retry(): void {
    this.#retry?.cancel();
    this.#retry = undefined;
    this.#waiting = this.#waiting.filter((attempt) => !attempt());
    if (!this.isPaused) this.options.onRetried();
  }

  /** Call after the shard has stopped. Fails all queued writes with its error. */
  stop(): void {
    this.#retry?.cancel();
    this.#retry = undefined;
    for (const attempt of this.#waiting.splice(0)) attempt();
  }
}
