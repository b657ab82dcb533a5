/**
 * Linearizable reads without a write, using ReadIndex (dissertation, 6.4). A barrier records the commit index, and is
 * confirmed when a majority has responded to a heartbeat round that started after it.
 *
 * Invariants:
 *   RB1  a barrier's index is at least the commit index at the time of the request. The leader knows that
 *        index only once an entry of its own term is committed
 */
import type { Ready } from './types.js';

export class ReadBarriers {
  /** Barriers that were requested but are not yet part of a round. */
  #waiting: number[] = [];
  #rounds: { readonly round: number; readonly index: number; readonly ids: readonly number[] }[] = [];
  #round = 0;

  /** The current round, which every heartbeat carries. */
  get round(): number {
    return this.#round;
  }

  /** Whether any barriers are waiting for the next heartbeat round. */
  get isDue(): boolean {
    return this.#waiting.length > 0;
  }

  add(id: number): void {
    this.#waiting.push(id);
  }

  /** Starts a round for all waiting barriers. */
  begin(commitIndex: number): void {
    this.#round++;
    if (this.#waiting.length > 0) this.#rounds.push({ round: this.#round, index: commitIndex, ids: this.#waiting });
    this.#waiting = [];
  }

  /** Removes and returns the barriers of the confirmed rounds, which are always the oldest. */
  confirm(isConfirmed: (round: number) => boolean): { id: number; index: number }[] {
    const confirmedReads: Ready['reads'][number][] = [];
    for (let first = this.#rounds[0]; first !== undefined && isConfirmed(first.round); first = this.#rounds[0]) {
      const { index } = first;
      for (const id of first.ids) confirmedReads.push({ id, index });
      this.#rounds.shift();
    }
    return confirmedReads;
  }

  /** Removes and returns all unconfirmed barriers. */
  abandon(): number[] {
    const ids = [...this.#rounds.flatMap(({ ids }) => ids), ...this.#waiting];
    this.#rounds = [];
    this.#waiting = [];
    return ids;
  }
}
