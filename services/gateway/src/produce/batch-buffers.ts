/**
 * Reusable buffers in which the gateway builds batches. A new buffer for each batch costs a native allocation, and V8
 * runs a full garbage collection for every 64 MiB of buffers that outlive its young generation.
 */

/** Buffer sizes are powers of two in this range. Larger buffers are not reused. */
const MIN_SIZE_BITS = 11;
const MAX_SIZE_BITS = 20;
/** The maximum total size of the free buffers. */
const MAX_FREE_BYTES = 8 * 1024 * 1024;

export class BatchBuffers {
  /** Indexed by the logarithm of the size. */
  readonly #free: Buffer[][] = Array.from({ length: MAX_SIZE_BITS + 1 }, () => []);
  #freeBytes = 0;

  /** Returns a buffer of at least this size, with arbitrary contents. */
  take(bytes: number): Buffer {
    const bits = Math.max(MIN_SIZE_BITS, sizeBits(bytes));
    if (bits > MAX_SIZE_BITS) return Buffer.allocUnsafeSlow(bytes);
    const buffer = this.#free[bits]?.pop();
    if (buffer === undefined) return Buffer.allocUnsafeSlow(2 ** bits);
    this.#freeBytes -= buffer.length;
    return buffer;
  }

  /** Takes back a buffer from `take`. Nothing may read it afterwards. */
  release(buffer: Buffer): void {
    const free = this.#free[sizeBits(buffer.length)];
    if (free === undefined || this.#freeBytes + buffer.length > MAX_FREE_BYTES) return;
    free.push(buffer);
    this.#freeBytes += buffer.length;
  }
}

/** The smallest n for which 2^n is at least `bytes`. */
function sizeBits(bytes: number): number {
  return bytes <= 1 ? 0 : 32 - Math.clz32(bytes - 1);
}
