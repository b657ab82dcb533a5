/**
 * Results that all streams derive from the same shared batches, such as decoded records. They are kept, and charged to
 * the memory budget, only during one delivery round. A stream that is later does the work itself.
 */
import type { MemoryHolder } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';

export interface SharedResult {
  /** The memory that the result needs in addition to the batches. */
  readonly heldBytes: number;
}

/** Compressed batches can expand enormously, so streams do their own work while the fan-out holds this much. */
const MAX_HELD_BYTES = 16 * 1024 * 1024;

export class SharedWork {
  #results: Map<string, SharedResult | undefined> | undefined = new Map();

  constructor(
    /** The leader epoch of the last batch; -1 if there is none. */
    readonly lastEpoch: number,
    private readonly memory: MemoryHolder,
  ) {}

  /**
   * `key` must identify the result's type and every setting that affects it. Returns undefined if the round is over, if
   * `compute` declines, or if a batch is invalid: each stream reports that itself, after the preceding records.
   */
  get<T extends SharedResult>(key: string, compute: () => T | undefined): T | undefined {
    const results = this.#results;
    if (results === undefined) return undefined;
    let result = results.get(key) as T | undefined;
    if (result !== undefined || results.has(key)) return result;
    if (this.memory.bytes >= MAX_HELD_BYTES) return undefined;
    try {
      result = compute();
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
    }
    results.set(key, result);
    this.memory.charge(result?.heldBytes ?? 0);
    return result;
  }

  close(): void {
    for (const result of this.#results?.values() ?? []) this.memory.release(result?.heldBytes ?? 0);
    this.#results = undefined;
  }
}
