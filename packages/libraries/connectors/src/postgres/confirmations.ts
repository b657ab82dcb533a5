/**
 * Tracks the position up to which PostgreSQL may discard its write-ahead log: the end of the last transaction whose
 * records, and those of all earlier transactions, are in the topic. Pure.
 */
import type { Lsn } from './pgoutput.js';

/** A record's position: its transaction's commit LSN, and its zero-based index in the transaction. */
export interface WalPosition {
  readonly lsn: Lsn;
  readonly index: number;
}

export function isAfter(a: WalPosition, b: WalPosition): boolean {
  return a.lsn > b.lsn || (a.lsn === b.lsn && a.index > b.index);
}

export class Confirmations {
  /** Transactions whose records are not all stored, the oldest first. */
  #open: { readonly last: WalPosition; readonly end: Lsn }[] = [];
  #stored: WalPosition = { lsn: 0n, index: -1 };

  /** Marks a transaction as fully read. `last` is the position of its last record, if it has any. */
  finished(last: WalPosition | undefined, end: Lsn): void {
    if (last !== undefined && isAfter(last, this.#stored)) this.#open.push({ last, end });
    else this.idle(end);
  }

  /** Records that the log has no more relevant changes up to `end`. */
  idle(end: Lsn): void {
    const newest = this.#open.at(-1);
    // It takes effect once the preceding records are stored.
    if (newest !== undefined) this.#open[this.#open.length - 1] = { last: newest.last, end };
    else this.#confirmed = end;
  }

  stored(place: WalPosition): void {
    if (isAfter(place, this.#stored)) this.#stored = place;
    while (this.#open[0] !== undefined && !isAfter(this.#open[0].last, this.#stored)) {
      this.#confirmed = this.#open[0].end;
      this.#open.shift();
    }
  }

  #confirmed: Lsn = 0n;

  get confirmed(): Lsn {
    return this.#confirmed;
  }
}
