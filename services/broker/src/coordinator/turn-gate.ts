/**
 * Admits a limited number of callers in each turn of the event loop, in order of arrival. Thousands of members can call
 * at the same moment, and one commit can release all of their responses. The time slicer cannot time such work, because
 * most of it follows in microtasks.
 */
import { atEndOfTurn } from '@barnabas/common';
import type { Timers } from '@barnabas/common';
import { Fifo } from '../core/fifo.js';

const CALLERS_PER_TURN = 50;

export class TurnGate {
  readonly #waiting = new Fifo<() => void>();
  /** Counted since the gate was last full, so that a quiet gate needs no callback in each turn. */
  #admitted = 0;

  constructor(private readonly timers: Timers) {}

  /** Returns a promise only if the caller must wait. */
  enter(): Promise<void> | undefined {
    if (this.#admitted === CALLERS_PER_TURN) return new Promise((resolve) => this.#waiting.push(resolve));
    this.#admit();
    return undefined;
  }

  #admit(): void {
    if (++this.#admitted === CALLERS_PER_TURN) atEndOfTurn(this.timers, () => this.#reopen());
  }

  #reopen(): void {
    this.#admitted = 0;
    while (this.#admitted < CALLERS_PER_TURN && this.#waiting.length > 0) {
      this.#waiting.shift()?.();
      this.#admit();
    }
  }
}
