/**
 * Reusable memory for the small batches that the tail cache keeps after they are written. Their own buffers would reach
 * V8's old generation, and cause a full garbage collection for every 64 MiB.
 *
 * Invariant: no view of a chunk leaves the cache, so a chunk can be overwritten as soon as its batches are evicted.
 */

const CHUNK_BYTES = 128 * 1024;
/** A full cache evicts as much as it adds, so it needs few spare chunks. */
const MAX_FREE_CHUNKS = 2;

export interface Chunk {
  readonly bytes: Buffer;
  used: number;
  batches: number;
}

export class CacheChunks {
  #current: Chunk | undefined;
  readonly #free: Chunk[] = [];

  /** Copies the batch to the end of the returned chunk's used part. */
  add(batch: Buffer): Chunk {
    if (this.#current === undefined || this.#current.used + batch.length > CHUNK_BYTES) {
      this.#current = this.#free.pop() ?? { bytes: Buffer.allocUnsafeSlow(CHUNK_BYTES), used: 0, batches: 0 };
    }
    const chunk = this.#current;
    chunk.bytes.set(batch, chunk.used);
    chunk.used += batch.length;
    chunk.batches += 1;
    return chunk;
  }

  /** One of the chunk's batches has been evicted. */
  release(chunk: Chunk): void {
    if (--chunk.batches > 0) return;
    chunk.used = 0;
    if (chunk !== this.#current && this.#free.length < MAX_FREE_CHUNKS) this.#free.push(chunk);
  }
}
