/**
 * Admits a limited number of callers in each turn of the event loop, in order of arrival. It is for work that can arrive
 * by the thousand, such as the requests of a large group. The time slicer cannot time such work, because most of it
 * follows in microtasks.
 */
import { atEndOfTurn } from './time.js';
import type { Timers } from './time.js';

const CALLERS_PER_TURN = 50;

export class TurnGate {
  readonly #waiting: (() => void)[] = [];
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
    for (const resume of this.#waiting.splice(0, CALLERS_PER_TURN)) {
      resume();
      this.#admit();
    }
  }
}
