/**
 * Proposals waiting to be committed. Each settles exactly once:
 *   resolved                  its entries have been applied on this node as proposed
 *   REQUEST_TIMED_OUT         the node lost leadership or is stopping; the proposal may still be committed
 */
import { deferred } from '@barnabas/common';
import type { Deferred } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { Committed } from '../types.js';

interface Waiting {
  readonly placed: Committed;
  readonly bytes: number;
  readonly done: Deferred<Committed>;
}

export class Proposals {
  #waiting: Waiting[] = [];
  #bytes = 0;

  /** The total size of the waiting commands. */
  get bytes(): number {
    return this.#bytes;
  }

  /** All waiting proposals belong to one term: call `dropOthers` before adding the first of a new term. */
  add(placed: Committed, bytes: number): Promise<Committed> {
    const done = deferred<Committed>();
    this.#waiting.push({ placed, bytes, done });
    this.#bytes += bytes;
    return done.promise;
  }

  /** Settles the proposals up to an applied index. `termAt` returns the terms of applied entries. */
  applied(index: number, termAt: (index: number) => number | undefined): void {
    const firstPending = this.#waiting.findIndex(({ placed }) => placed.lastIndex > index);
    for (const waiter of this.#waiting.splice(0, firstPending === -1 ? this.#waiting.length : firstPending)) {
      this.#bytes -= waiter.bytes;
      if (termAt(waiter.placed.lastIndex) === waiter.placed.term) waiter.done.resolve(waiter.placed);
      else waiter.done.reject(unknownOutcome(waiter.placed));
    }
  }

  /** Rejects the proposals of all other terms, or all proposals if `term` is undefined. */
  dropOthers(term: number | undefined): void {
    if (this.#waiting.every(({ placed }) => placed.term === term)) return;
    const all = this.#waiting;
    this.#waiting = all.filter(({ placed }) => placed.term === term);
    this.#bytes = this.#waiting.reduce((sum, { bytes }) => sum + bytes, 0);
    for (const { placed, done } of all) if (placed.term !== term) done.reject(unknownOutcome(placed));
  }
}

function unknownOutcome({ firstIndex, term }: Committed): BarnabasError {
  return new BarnabasError(
    'REQUEST_TIMED_OUT',
    'This controller lost leadership before the change was committed. Check with the new leader whether the change was applied.',
    { firstIndex, term },
  );
}
