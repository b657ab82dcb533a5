/**
 * Tracks the low watermark of a partition's delivered work, which may finish out of order. Invariant: no entry at or
 * above `low` counts as processed until all entries below it are.
 */
import type { PartitionPosition } from './assigned-partition.js';

/** A delivered unit of work and its start position. */
export interface TrackedWork {
  readonly start: PartitionPosition;
  isDone: boolean;
}

export class OffsetTracker {
  #entries: TrackedWork[] = [];
  #head = 0;

  /** Entries must be added in offset order. */
  add(start: PartitionPosition): TrackedWork {
    const entry = { start, isDone: false };
    this.#entries.push(entry);
    return entry;
  }

  finish(entry: TrackedWork): void {
    entry.isDone = true;
    while (this.#entries[this.#head]?.isDone === true) this.#head++;
    if (this.#head < 64 || this.#head * 2 < this.#entries.length) return;
    this.#entries = this.#entries.slice(this.#head);
    this.#head = 0;
  }

  /** The position below which everything is processed; undefined if everything is. */
  get low(): PartitionPosition | undefined {
    return this.#entries[this.#head]?.start;
  }
}
