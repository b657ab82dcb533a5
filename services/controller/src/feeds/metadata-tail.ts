/**
 * Keeps the newest committed batches for followers that are nearly up to date. Other followers get a snapshot of the
 * image, so the Raft log is never read back. The batches stay encoded, outside the heap.
 *
 * Invariant: the batches are contiguous from `startOffset` to `endOffset`.
 */
import { assert } from '@barnabas/common';

export interface TailEntry {
  readonly baseOffset: number;
  readonly endOffset: number;
  /** A MetadataRecordBatch. */
  readonly encoded: Uint8Array;
  /** The size that counts towards the limit. */
  readonly bytes: number;
}

export class MetadataTail {
  #kept: TailEntry[] = [];
  #bytes = 0;
  #startOffset = 0;
  #endOffset = 0;

  constructor(private readonly maxBytes: number) {}

  /** The oldest retained offset. */
  get startOffset(): number {
    return this.#startOffset;
  }

  get endOffset(): number {
    return this.#endOffset;
  }

  append(batch: TailEntry): void {
    assert(batch.baseOffset === this.#endOffset, 'the tail has no gaps', {
      end: this.#endOffset,
      base: batch.baseOffset,
    });
    this.#kept.push(batch);
    this.#bytes += batch.bytes;
    this.#endOffset = batch.endOffset;
    if (this.#bytes > this.maxBytes) this.#trim();
  }

  /** Drops all batches: a snapshot up to this offset replaces them. */
  restart(offset: number): void {
    this.#kept = [];
    this.#bytes = 0;
    this.#startOffset = offset;
    this.#endOffset = offset;
  }

  /** Returns the batch that starts at `offset`, which must be within the tail. */
  at(offset: number): TailEntry {
    let low = 0;
    let high = this.#kept.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if ((this.#kept[middle]?.baseOffset ?? 0) <= offset) low = middle;
      else high = middle - 1;
    }
    const batch = this.#kept[low];
    assert(batch?.baseOffset === offset, "a follower's offset is at a batch boundary", {
      offset,
      found: batch?.baseOffset,
    });
    return batch;
  }

  /** Trims to half the limit, so that trimming is rare. */
  #trim(): void {
    let drop = 0;
    for (const { endOffset, bytes } of this.#kept) {
      if (this.#bytes <= this.maxBytes / 2) break;
      this.#bytes -= bytes;
      this.#startOffset = endOffset;
      drop++;
    }
    this.#kept = this.#kept.slice(drop);
  }
}
