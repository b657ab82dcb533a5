/**
 * Caches the newest batches of all logs in memory, so that consumers near the log end need no disk reads.
 *
 * One size limit applies to the whole broker. A batch that is not yet on disk is never evicted, because the cache holds
 * its only copy. Such batches may exceed the limit, and are bounded by backpressure instead. Batches are validated on
 * arrival, and not again when they are read from the cache.
 *
 * Large batches that are on disk have a lower limit. They are already in the operating system's page cache, and they
 * arrive so fast that buffers retained any longer outlive V8's young generation. V8 then runs a full collection after
 * every 64 MiB, which costs a fifth of a broker's CPU time. Small batches move to reusable chunks once they are on disk,
 * and a read copies them out again.
 *
 * Invariants: a log's cached batches, if any, are contiguous and end at its log end offset, and `bytes` is the memory
 * that they keep alive: their objects, the bytes of small batches, and the whole buffers of large ones.
 */
import { assert, firstNotBefore, ShrinkableMemory } from '@barnabas/common';
import type { MemoryBudget } from '@barnabas/common';
import type { ReadRequest, ReadResult } from '../api/partition-log.js';
import { isSmallCopy, shortLivedBuffer } from '../append/append-plan.js';
import type { StoredBatch } from '../storage/stored-batches.js';
import { CacheChunks } from './cache-chunks.js';
import type { Chunk } from './cache-chunks.js';

/** The heap memory of a CachedBatch and its Buffer. */
export const BATCH_OVERHEAD_BYTES = 200;
const MAX_LARGE_BYTES = 4 * 1024 * 1024;
const RECENT_BATCHES = 4;

/** The buffer of large batches that were appended one after another, usually those of one request. */
interface Backing {
  readonly buffer: ArrayBufferLike;
  batches: number;
}

interface CachedBatch {
  readonly baseOffset: number;
  readonly endOffset: number;
  /** The batch itself, or its chunk's bytes. */
  bytes: Buffer;
  chunk: Chunk | undefined;
  /** The position in the chunk. */
  at: number;
  readonly size: number;
  /** Undefined for a small batch. */
  readonly backing: Backing | undefined;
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
    this.bytes += batch.size;
  }

  delete(batch: CachedBatch): void {
    const { older, newer } = batch;
    if (older === undefined) this.oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
    batch.older = batch.newer = undefined;
    this.bytes -= batch.size;
  }
}

export class TailCache {
  readonly #space: CacheSpace;

  constructor(
    readonly maxBytes: number,
    budget: MemoryBudget,
  ) {
    this.#space = new CacheSpace(maxBytes, budget);
  }

  get bytes(): number {
    return this.#space.bytes;
  }

  /** Creates the tail of one log. Call its forget() when the log is discarded. */
  newTail(): LogTail {
    return new LogTail(this.#space);
  }

  close(): void {
    this.#space.memory.close();
  }
}

/** The memory that all tails share, and the order of eviction. */
class CacheSpace {
  readonly #small = new WrittenBatches();
  readonly #large = new WrittenBatches();
  readonly #chunks = new CacheChunks();
  /** Advances by the size of a small batch, and by 1 for a large one. */
  #written = 0;
  #newestBacking: Backing | undefined;
  bytes = 0;
  readonly memory: ShrinkableMemory;

  constructor(
    private readonly maxBytes: number,
    budget: MemoryBudget,
  ) {
    this.memory = new ShrinkableMemory(budget, 'cache', (bytes) => this.trim(this.memory.bytes - bytes));
  }

  /** Counts the memory of a new batch. */
  added(bytes: Buffer): Backing | undefined {
    this.bytes += BATCH_OVERHEAD_BYTES;
    if (isSmallCopy(bytes)) {
      this.bytes += bytes.length;
      return undefined;
    }
    const { buffer } = bytes;
    if (this.#newestBacking?.buffer !== buffer) {
      this.#newestBacking = { buffer, batches: 0 };
      this.bytes += buffer.byteLength;
    }
    this.#newestBacking.batches += 1;
    return this.#newestBacking;
  }

  written(batch: CachedBatch): void {
    batch.number = this.#written;
    this.#written += batch.backing === undefined ? batch.size : 1;
    this.#listOf(batch).add(batch);
    if (batch.backing !== undefined) return;
    const chunk = this.#chunks.add(batch.bytes);
    batch.chunk = chunk;
    batch.bytes = chunk.bytes;
    batch.at = chunk.used - batch.size;
  }

  removed(batch: CachedBatch): void {
    const { backing, chunk } = batch;
    if (chunk !== undefined) this.#chunks.release(chunk);
    this.bytes -= BATCH_OVERHEAD_BYTES;
    if (backing === undefined) this.bytes -= batch.size;
    else if (--backing.batches === 0) {
      this.bytes -= backing.buffer.byteLength;
      if (this.#newestBacking === backing) this.#newestBacking = undefined;
    }
    if (batch.number >= 0) this.#listOf(batch).delete(batch);
  }

  /** Evicts down to the limit, and reports the size to the memory budget. */
  trim(maxBytes: number = this.maxBytes): void {
    for (let batch = this.#evictionCandidate(maxBytes); batch !== undefined; batch = this.#evictionCandidate(maxBytes))
      batch.tail.dropBelow(batch.endOffset);
    this.memory.set(this.bytes);
  }

  #listOf({ backing }: CachedBatch): WrittenBatches {
    return backing === undefined ? this.#small : this.#large;
  }

  #evictionCandidate(maxBytes: number): CachedBatch | undefined {
    const small = this.#small.oldest;
    const large = this.#large.oldest;
    if (this.#large.bytes > MAX_LARGE_BYTES) return large;
    // A small batch keeps its chunk alive, even if the others in it were dropped early together with a large batch.
    if (small !== undefined && this.#written - small.number > maxBytes) return small;
    if (this.bytes <= maxBytes) return undefined;
    return large === undefined || (small !== undefined && small.number < large.number) ? small : large;
  }
}

/** The copies are adjacent, so that a reader can send them without another copy. */
function bytesOf(batches: readonly CachedBatch[]): Buffer[] {
  let bytes = 0;
  for (const { chunk, size } of batches) if (chunk !== undefined) bytes += size;
  const copies = bytes === 0 ? undefined : shortLivedBuffer(bytes);
  let end = 0;
  return batches.map(({ bytes: source, chunk, at, size }) => {
    if (chunk === undefined || copies === undefined) return source;
    end += source.copy(copies, end, at, at + size);
    return size === bytes ? copies : copies.subarray(end - size, end);
  });
}

/** One log's part of the cache. */
export class LogTail {
  readonly #batches: (CachedBatch | undefined)[] = [];
  /** Slots before this index are empty. They are removed once they make up more than half of the array. */
  #first = 0;
  /** The index of the first batch that is not yet on disk. */
  #firstUnwritten = 0;
  /** The base offset of the first cached batch, and the offset after the last. They are equal if nothing is cached. */
  #startOffset = 0;
  #endOffset = 0;

  constructor(private readonly space: CacheSpace) {}

  /** The base offset of the first cached batch, or undefined if nothing is cached. */
  get startOffset(): number | undefined {
    return this.#startOffset < this.#endOffset ? this.#startOffset : undefined;
  }

  append({ header: { baseOffset, lastOffset }, bytes }: StoredBatch): void {
    if (this.#startOffset === this.#endOffset) this.#startOffset = this.#endOffset = baseOffset;
    assert(baseOffset === this.#endOffset, 'cached batches must be contiguous', {
      baseOffset,
      endOffset: this.#endOffset,
    });
    const endOffset = lastOffset + 1;
    const size = bytes.length;
    this.#batches.push({
      baseOffset,
      endOffset,
      bytes,
      chunk: undefined,
      at: 0,
      size,
      backing: this.space.added(bytes),
      tail: this,
      number: -1,
      older: undefined,
      newer: undefined,
    });
    this.#endOffset = endOffset;
  }

  /**
   * Everything below the offset can be read from disk now. `keep` is false on a follower, whose batches need not stay
   * in memory: most consumers read from the leader.
   */
  written(endOffset: number, keep: boolean): void {
    for (; this.#firstUnwritten < this.#batches.length; this.#firstUnwritten++) {
      const batch = this.#batches[this.#firstUnwritten];
      if (batch === undefined || batch.endOffset > endOffset) break;
      if (keep) this.space.written(batch);
    }
    if (!keep) this.dropBelow(endOffset);
    this.space.trim();
  }

  /** Returns undefined if the offset is not cached, in which case it is either on disk or does not exist. */
  read({ offset, maxBytes, maxOffset, minOneBatch }: ReadRequest): ReadResult | undefined {
    if (this.#startOffset === this.#endOffset || offset < this.#startOffset) return undefined;
    const first = this.#indexOf(offset);
    let end = first;
    let bytes = 0;
    let nextOffset = offset;
    for (; end < this.#batches.length; end++) {
      const batch = this.#batches[end];
      if (batch === undefined || batch.endOffset > maxOffset) break;
      bytes += batch.size;
      if (bytes > maxBytes && !(minOneBatch && end === first)) break;
      nextOffset = batch.endOffset;
    }
    return { batches: bytesOf(this.#batches.slice(first, end) as CachedBatch[]), nextOffset };
  }

  /** Drops the batches that end at or below the offset. */
  dropBelow(offset: number): void {
    while (this.#startOffset < offset && this.#first < this.#batches.length) {
      const oldest = this.#batches[this.#first];
      if (oldest === undefined || oldest.endOffset > offset) break;
      this.#batches[this.#first++] = undefined;
      this.#startOffset = oldest.endOffset;
      this.space.removed(oldest);
    }
    this.#firstUnwritten = Math.max(this.#firstUnwritten, this.#first);
    if (this.#first * 2 > this.#batches.length) {
      this.#batches.splice(0, this.#first);
      this.#firstUnwritten -= this.#first;
      this.#first = 0;
    }
  }

  /** Evicts batches below the offset that are on disk, because other batches have replaced them there. */
  evictBelow(offset: number): void {
    this.dropBelow(Math.min(offset, this.#batches[this.#firstUnwritten]?.baseOffset ?? this.#endOffset));
  }

  /** Drops everything: the log was truncated, went offline or is closed. */
  forget(): void {
    this.dropBelow(this.#endOffset);
    this.space.memory.set(this.space.bytes);
  }

  /** Returns the index of the batch that contains the offset, or else of the first batch after it. */
  #indexOf(offset: number): number {
    // Most readers have caught up. A search would touch old batches, which are no longer in the CPU's cache.
    const from = Math.max(this.#first, this.#batches.length - RECENT_BATCHES);
    for (let index = this.#batches.length - 1; index >= from; index--) {
      if (this.#batches[index]?.baseOffset === offset) return index;
    }
    return firstNotBefore(this.#batches, (batch) => (batch?.endOffset ?? 0) <= offset, this.#first);
  }
}
