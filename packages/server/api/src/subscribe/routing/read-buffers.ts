/**
 * Divides the memory for fetched but unsent data among client streams. The first streams get a full-size buffer each.
 * Once much of the memory is allocated, new streams get less, so that many stalled clients cannot starve the others.
 *
 * Invariant: all buffers together use at most `totalBytes`, plus MIN_BYTES for each stream beyond that limit.
 */
export interface ReadBufferLimits {
  /** The largest buffer of a stream. */
  readonly streamBytes: number;
  readonly totalBytes: number;
}

/** Enough for a stream to make progress, one message at a time. */
export const MIN_BYTES = 65_536;
/** A stream gets at most this fraction of the free memory. */
const MAX_FREE_FRACTION = 1 / 16;

export class ReadBuffers {
  #takenBytes = 0;

  constructor(private readonly limits: ReadBufferLimits) {}

  /** Allocates a new stream's buffer, and returns its size in bytes. */
  take(): number {
    const { streamBytes, totalBytes } = this.limits;
    const part = Math.floor((totalBytes - this.#takenBytes) * MAX_FREE_FRACTION);
    const bytes = Math.min(streamBytes, Math.max(MIN_BYTES, part));
    this.#takenBytes += bytes;
    return bytes;
  }

  /** Releases the buffer of a stream that has ended. */
  release(bytes: number): void {
    this.#takenBytes -= bytes;
  }
}
