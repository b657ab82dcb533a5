/**
 * Holds long-polling requests (max_wait_ms) until there is an update for their member. A member has at most one request
 * of each kind.
 *
 * Owns: the waiting requests and their timeouts. Does not own: producing updates (group-runner.ts). A waiting request
 * costs one map entry and one timer, and the requests are never scanned.
 */
import type { Timer, Timers } from '@barnabas/common';
import { callerDisconnected } from '../coordinator/request-outcome.js';
import type { Outcome } from '../coordinator/request-outcome.js';

/** Identifies the waiting member. */
export interface MemberKey {
  readonly groupId: string;
  readonly memberId: string;
}

export interface LongPollRequest<Q extends MemberKey, R> {
  readonly request: Q;
  /** The outcome to return if the wait times out. */
  readonly outcome: Outcome<R>;
}

interface Entry<Q extends MemberKey, R> extends LongPollRequest<Q, R> {
  readonly settle: (outcome: Outcome<R>) => void;
  readonly timer: Timer;
  readonly signal: AbortSignal | undefined;
  readonly onAbort: () => void;
}

export class LongPollRequests<Q extends MemberKey, R> {
  readonly #entries = new Map<string, Map<string, Entry<Q, R>>>();
  #size = 0;

  constructor(private readonly timers: Timers) {}

  get size(): number {
    return this.#size;
  }

  find(groupId: string, memberId: string): LongPollRequest<Q, R> | undefined {
    return this.#entries.get(groupId)?.get(memberId);
  }

  /** Resolves with the outcome passed to `settle`, the held outcome on timeout, or a failure if the caller has gone. */
  hold(held: LongPollRequest<Q, R>, waitMs: number, signal: AbortSignal | undefined): Promise<Outcome<R>> {
    if (signal?.aborted === true) return Promise.resolve({ kind: 'failed', error: callerDisconnected() });
    const { groupId, memberId } = held.request;
    return new Promise((resolve) => {
      const timer = this.timers.after(waitMs, () => this.settle(groupId, memberId, held.outcome));
      const onAbort = (): void => this.settle(groupId, memberId, { kind: 'failed', error: callerDisconnected() });
      signal?.addEventListener('abort', onAbort);
      const group = this.#entries.get(groupId) ?? new Map<string, Entry<Q, R>>();
      this.#entries.set(groupId, group.set(memberId, { ...held, settle: resolve, timer, signal, onAbort }));
      this.#size += 1;
    });
  }

  settle(groupId: string, memberId: string, outcome: Outcome<R>): void {
    const group = this.#entries.get(groupId);
    const entry = group?.get(memberId);
    if (group === undefined || entry === undefined) return;
    group.delete(memberId);
    if (group.size === 0) this.#entries.delete(groupId);
    this.#size -= 1;
    entry.timer.cancel();
    entry.signal?.removeEventListener('abort', entry.onAbort);
    entry.settle(outcome);
  }

  settleAll(outcome: Outcome<never>): void {
    for (const [groupId, group] of [...this.#entries]) {
      for (const memberId of [...group.keys()]) this.settle(groupId, memberId, outcome);
    }
  }
}
