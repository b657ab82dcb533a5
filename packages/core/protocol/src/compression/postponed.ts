/** Lets a reader of batches wait while a large batch is decompressed in another thread. */
import type { CompressionType } from './types.js';

/** Like `decompress`. It may also throw DecompressionPostponed. */
export type Decompress = (type: CompressionType, data: Uint8Array, maxBytes: number) => Buffer;

/** Decompressing this much takes at most about 40 ms. */
export const SHORT_DECOMPRESSED_BYTES = 8 * 1024 * 1024;

/** Open the same batch again, with the function that `ready` resolves to. It never rejects. */
export class DecompressionPostponed extends Error {
  /** Creates the error for a batch that a worker thread is decompressing. */
  constructor(readonly ready: Promise<Decompress>) {
    super('The batch is being decompressed in a worker thread');
  }
}
