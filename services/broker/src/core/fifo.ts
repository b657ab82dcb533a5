/**
 * A FIFO queue whose entries keep a sequence number, so that a cursor stays valid while entries are removed from the
 * head. Push, shift and lookup take amortized constant time.
 */
import { assert } from '@barnabas/common';

/** Compaction is not worthwhile with fewer dead slots than this. */
const COMPACT_FROM = 64;

export class Fifo<T> {
  readonly #slots: (T | undefined)[] = [];
  /** Number of leading slots whose entries have been removed. */
  #dead = 0;
  #headSequence = 0;

  /** Sequence number of the first entry, or of the next push when empty. */
  get headSequence(): number {
    return this.#headSequence;
  }

  /** Sequence number of the next push. */
  get tailSequence(): number {
    return this.#headSequence + this.length;
  }

  get length(): number {
    return this.#slots.length - this.#dead;
  }

  push(entry: T): void {
    this.#slots.push(entry);
  }

  /** Returns the entry with this sequence number, or undefined past the tail. It must not have been removed. */
  at(sequence: number): T | undefined {
    assert(sequence >= this.#headSequence, 'a removed entry cannot be looked up', { sequence });
    return this.#slots[this.#dead + sequence - this.#headSequence];
  }

  peek(): T | undefined {
    return this.#slots[this.#dead];
  }

  last(): T | undefined {
    return this.length === 0 ? undefined : this.#slots[this.#slots.length - 1];
  }

  shift(): T | undefined {
    if (this.length === 0) return undefined;
    const entry = this.#slots[this.#dead];
    this.#slots[this.#dead] = undefined;
    this.#dead += 1;
    this.#headSequence += 1;
    if (this.#dead >= COMPACT_FROM && this.#dead * 2 >= this.#slots.length) {
      this.#slots.splice(0, this.#dead);
      this.#dead = 0;
    }
    return entry;
  }

  /** Removes and returns all entries, in order. */
  drain(): T[] {
    const entries: T[] = [];
    for (let entry = this.shift(); entry !== undefined; entry = this.shift()) entries.push(entry);
    return entries;
  }
}
