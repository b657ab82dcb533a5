/** Charges a stream for the decompressed batch that it is sending, which may be far larger than the fetched data. */
import type { StreamMemory } from '../types.js';

export class DecompressedBytes {
  #bytes = 0;

  constructor(private readonly memory: StreamMemory) {}

  /** Replaces the charge for the previous batch. */
  readonly set = (bytes: number): void => {
    if (bytes === this.#bytes) return;
    if (this.#bytes > 0) this.memory.release(this.#bytes);
    if (bytes > 0) this.memory.hold(bytes);
    this.#bytes = bytes;
  };
}
