/**
 * Holds delayed requests until a condition is met or their deadline passes. The owner completes a request by removing
 * its entry, and this module detects expiry.
 *
 * Deadlines are grouped into buckets of RESOLUTION_MS, so adding or removing an entry costs one set operation. An entry
 * expires at most that much late, and never early. Completed entries are released immediately instead of being retained
 * until their deadline.
 */

export interface Deadlined {
  /** Monotonic milliseconds. */
  readonly deadline: number;
}

const RESOLUTION_MS = 20;

export class Purgatory<T extends Deadlined> {
  readonly #buckets = new Map<number, Set<T>>();
  #size = 0;

  /** The number of waiting entries (Kafka's PurgatorySize). */
  get size(): number {
    return this.#size;
  }

  /** Adding an entry that is already present has no effect. */
  add(entry: T): void {
    const bucket = bucketOf(entry.deadline);
    const waiting = this.#buckets.get(bucket);
    if (waiting === undefined) this.#buckets.set(bucket, new Set([entry]));
    else if (waiting.has(entry)) return;
    else waiting.add(entry);
    this.#size += 1;
  }

  /** Whether the entry was waiting. */
  remove(entry: T): boolean {
    const bucket = bucketOf(entry.deadline);
    const waiting = this.#buckets.get(bucket);
    if (waiting === undefined || !waiting.delete(entry)) return false;
    if (waiting.size === 0) this.#buckets.delete(bucket);
    this.#size -= 1;
    return true;
  }

  /** Removes and returns the entries that have expired at `now`, in deadline order. */
  expire(now: number): T[] {
    const due: T[] = [];
    for (const [bucket, waiting] of this.#buckets) {
      if (bucket * RESOLUTION_MS > now) continue;
      for (const entry of waiting) due.push(entry);
      this.#buckets.delete(bucket);
      this.#size -= waiting.size;
    }
    return due.sort((a, b) => a.deadline - b.deadline);
  }

  /** The time at which to call expire next, or undefined if no entries are waiting. */
  nextDeadline(): number | undefined {
    if (this.#buckets.size === 0) return undefined;
    let first = Infinity;
    for (const bucket of this.#buckets.keys()) first = Math.min(first, bucket);
    return first * RESOLUTION_MS;
  }
}

/** The first bucket that is due only once the deadline has passed. */
function bucketOf(deadline: number): number {
  return Math.ceil(deadline / RESOLUTION_MS);
}
