/**
 * Linearizable reads without writing (dissertation, 6.4). By read index: a barrier notes the commit
 * index, and is proven when a majority has answered a round of heartbeats that began after it.
 *
 * Invariants:
 *   RB1  a barrier's index is at least the commit index of when it was asked for, and that index was
 *        known to this leader, which it is only once an entry of its own term is committed
 */
import type { Ready } from './types.js';

export class ReadBarriers {
  /** Asked for, and part of no round yet. */
  #waiting: number[] = [];
  #rounds: { readonly round: number; readonly index: number; readonly ids: readonly number[] }[] = [];
  #round = 0;

  /** The current round, which every heartbeat carries. */
  get round(): number {
    return this.#round;
  }

  /** Whether barriers wait for the next round of heartbeats to begin. */
  get isDue(): boolean {
    return this.#waiting.length > 0;
  }

  add(id: number): void {
    this.#waiting.push(id);
  }

  /** Begins a round for all barriers waiting. */
  begin(commitIndex: number): void {
    this.#round++;
    if (this.#waiting.length > 0) this.#rounds.push({ round: this.#round, index: commitIndex, ids: this.#waiting });
    this.#waiting = [];
  }

  /** Takes the barriers of the rounds that are proven, which are the oldest. */
  confirm(isProven: (round: number) => boolean): { id: number; index: number }[] {
    const proven: Ready['reads'][number][] = [];
    for (let first = this.#rounds[0]; first !== undefined && isProven(first.round); first = this.#rounds[0]) {
      const { index } = first;
      for (const id of first.ids) proven.push({ id, index });
      this.#rounds.shift();
    }
    return proven;
  }

  /** All barriers that are not proven. */
  abandon(): number[] {
    const ids = [...this.#rounds.flatMap(({ ids }) => ids), ...this.#waiting];
    this.#rounds = [];
    this.#waiting = [];
    return ids;
  }
}
