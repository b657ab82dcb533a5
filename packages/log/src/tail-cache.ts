/**
 * Caches the newest batches of all logs in memory, so that consumers near the log end need no disk reads.
 *
 * One size limit applies to the whole broker. A batch that is not yet on disk is never evicted, because the cache holds
 * its only copy. Such batches may exceed the limit, and are bounded by backpressure instead. Batches are validated on
 * arrival, and not again when they are read from the cache.
 *
 * Large batches that are on disk have a lower limit. They are already in the operating system's page cache, and they
 * arrive so fast that buffers retained any longer outlive V8's young generation. V8 then runs a full collection after
 * every 64 MiB, which costs a fifth of a broker's CPU time.
 *
 * Invariants: a log's cached batches, if any, are contiguous and end at its log end offset, and `bytes` is the sum of
 * their sizes.
 */
import { assert, firstNotBefore } from '@barnabas/common';
import type { PlannedBatch } from './append-plan.js';
import type { ReadRequest, ReadResult } from './types.js';

const LARGE_BATCH_BYTES = 8 * 1024;
const MAX_LARGE_BYTES = 4 * 1024 * 1024;

interface CachedBatch extends PlannedBatch {
  readonly tail: LogTail;
  /** The batch's position in write order, or -1 if it is not yet on disk. */
  number: number;
  older: CachedBatch | undefined;
  newer: CachedBatch | undefined;
}

/**
 * Batches that are on disk, oldest first across all logs. This is a linked list instead of a Set, because the hash
 * tables that a Set has outgrown keep their entries alive until the next full garbage collection.
 */
class WrittenBatches {
  oldest: CachedBatch | undefined;
  #newest: CachedBatch | undefined;
  bytes = 0;

  add(batch: CachedBatch): void {
    batch.older = this.#newest;
    if (this.#newest === undefined) this.oldest = batch;
    else this.#newest.newer = batch;
    this.#newest = batch;
    this.bytes += batch.bytes.length;
  }

  delete(batch: CachedBatch): void {
    const { older, newer } = batch;
    if (older === undefined) this.oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
    batch.older = batch.newer = undefined;
    this.bytes -= batch.bytes.length;
  }
}

export class TailCache {
  readonly #small = new WrittenBatches();
  readonly #large = new WrittenBatches();
  #bytes = 0;
  #written = 0;

  constructor(readonly maxBytes: number) {}

  get bytes(): number {
    return this.#bytes;
  }

  /** Creates the tail of one log. Call its forget() when the log is discarded. */
  newTail(): LogTail {
    return new LogTail({
      added: (batch) => {
        this.#bytes += batch.bytes.length;
      },
      written: (batch) => {
        if (batch.number >= 0) return;
        batch.number = this.#written++;
        this.#listOf(batch).add(batch);
      },
      removed: (batch) => {
        this.#bytes -= batch.bytes.length;
        if (batch.number >= 0) this.#listOf(batch).delete(batch);
      },
      trim: () => {
        for (let batch = this.#evictionCandidate(); batch !== undefined; batch = this.#evictionCandidate())
          batch.tail.dropThrough(batch);
      },
    });
  }

  #listOf({ bytes }: CachedBatch): WrittenBatches {
    return bytes.length > LARGE_BATCH_BYTES ? this.#large : this.#small;
  }

  #evictionCandidate(): CachedBatch | undefined {
    const [small, large] = [this.#small.oldest, this.#large.oldest];
    if (this.#large.bytes > MAX_LARGE_BYTES) return large;
    if (this.#bytes <= this.maxBytes) return undefined;
    return large === undefined || (small !== undefined && small.number < large.number) ? small : large;
  }
}

interface CacheEvents {
  added(batch: CachedBatch): void;
  written(batch: CachedBatch): void;
  removed(batch: CachedBatch): void;
  trim(): void;
}

/** One log's part of the cache. */
export class LogTail {
  readonly #batches: (CachedBatch | undefined)[] = [];
  /** Slots before this index are empty. They are removed once they make up more than half of the array. */
  #first = 0;
  #writtenEndOffset = 0;

  constructor(private readonly cache: CacheEvents) {}

  /** The base offset of the first cached batch, or undefined if nothing is cached. */
  get startOffset(): number | undefined {
    return this.#batches[this.#first]?.header.baseOffset;
  }

  append(batch: PlannedBatch): void {
    const last = this.#batches.at(-1)?.header;
    assert(last === undefined || batch.header.baseOffset === last.lastOffset + 1, 'cached batches must be contiguous', {
      baseOffset: batch.header.baseOffset,
      lastOffset: last?.lastOffset,
    });
    const { header, bytes } = batch;
    const cached = { header, bytes, tail: this, number: -1, older: undefined, newer: undefined };
    this.#batches.push(cached);
    this.cache.added(cached);
  }

  /**
   * Everything below the offset can be read from disk now. `keep` is false on a follower, whose batches need not stay
   * in memory: most consumers read from the leader.
   */
  written(endOffset: number, keep: boolean): void {
    for (let index = this.#indexOf(this.#writtenEndOffset); index < this.#batches.length; index++) {
      const batch = this.#batches[index];
      if (batch === undefined || batch.header.lastOffset >= endOffset) break;
      this.cache.written(batch);
    }
    this.#writtenEndOffset = endOffset;
    const last = this.#batches[this.#indexOf(endOffset) - 1];
    if (!keep && last !== undefined && last.header.lastOffset < endOffset) this.dropThrough(last);
    this.cache.trim();
  }

  /** Returns undefined if the offset is not cached, in which case it is either on disk or does not exist. */
  read({ offset, maxBytes, maxOffset, minOneBatch }: ReadRequest): ReadResult | undefined {
    const start = this.startOffset;
    if (start === undefined || offset < start) return undefined;
    const batches: Buffer[] = [];
    let bytes = 0;
    let nextOffset = offset;
    for (let index = this.#indexOf(offset); index < this.#batches.length; index++) {
      const batch = this.#batches[index];
      if (batch === undefined || batch.header.lastOffset >= maxOffset) break;
      bytes += batch.bytes.length;
      if (bytes > maxBytes && !(minOneBatch && batches.length === 0)) break;
      batches.push(batch.bytes);
      nextOffset = batch.header.lastOffset + 1;
    }
    return { batches, nextOffset };
  }

  /** Drops this batch and those before it. */
  dropThrough(batch: PlannedBatch): void {
    while (this.#first < this.#batches.length) {
      const oldest = this.#batches[this.#first];
      if (oldest === undefined || oldest.header.baseOffset > batch.header.baseOffset) break;
      this.#batches[this.#first++] = undefined;
      this.cache.removed(oldest);
    }
    if (this.#first * 2 > this.#batches.length) {
      this.#batches.splice(0, this.#first);
      this.#first = 0;
    }
  }

  /** Evicts batches below the offset that are on disk, because other batches have replaced them there. */
  evictBelow(offset: number): void {
    const last = this.#batches[this.#indexOf(Math.min(offset, this.#writtenEndOffset)) - 1];
    if (last !== undefined) this.dropThrough(last);
  }

  /** Drops everything: the log was truncated, went offline or is closed. */
  forget(): void {
    const last = this.#batches.at(-1);
    if (last !== undefined) this.dropThrough(last);
    this.#writtenEndOffset = 0;
  }

  /** Returns the index of the batch that contains the offset, or else of the first batch after it. */
  #indexOf(offset: number): number {
    return firstNotBefore(this.#batches, (batch) => (batch?.header.lastOffset ?? -1) < offset, this.#first);
  }
}
