/** Recompresses batches in a worker thread, for `recompressAhead`. */
import { BarnabasError, errorToProto, splitBatches, validateBatch } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { LogConfig } from '../log-config.js';
import { conformBatches } from './reencode-batches.js';

export interface Recompression {
  readonly batches: Uint8Array;
  readonly config: LogConfig;
}

/** The result has one batch for each given batch. */
export function recompress({ batches, config }: Recompression): { batches: Uint8Array } | { error: v1.Error } {
  try {
    const result = conformBatches(Buffer.from(batches.buffer, batches.byteOffset, batches.length), config);
    for (const { at } of splitBatches(result)) validateBatch(result, at, { maxBatchBytes: config.maxMessageBytes });
    return { batches: result };
  } catch (error) {
    if (error instanceof BarnabasError) return { error: errorToProto(error) };
    throw error;
  }
}
