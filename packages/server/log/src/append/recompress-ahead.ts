/** Recompresses large batches in a worker thread before their append, which cannot yield. */
import path from 'node:path';
import { TaskThread } from '@barnabas/common/task-thread';
import type { TaskOptions } from '@barnabas/common/task-thread';
import { BarnabasError, errorFromProto } from '@barnabas/protocol';
import type { LogConfig } from '../log-config.js';
import type { recompress } from './recompression-task.js';
import { needsRecompression, rememberRecompressed } from './reencode-batches.js';

/** Fewer decompressed bytes take at most about 50 ms. The highest levels are ten times slower. */
const MIN_BYTES = 1024 * 1024;
const MAX_FAST_LEVEL = { gzip: 6, zstd: 12 };
/** The records are decompressed, encoded again, compressed and concatenated. */
const COPIES = 4;

const thread = new TaskThread<{ recompress: typeof recompress }>(
  path.join(__dirname, '../../dist/append/recompression-task.js'),
  (message) => new BarnabasError('THROTTLING_QUOTA_EXCEEDED', message),
);

/**
 * Returns undefined if there is little or nothing to do. Otherwise append the same buffer once the promise resolves. It
 * rejects if the batches cannot be recompressed, or become too large.
 */
export function recompressAhead(
  batches: Buffer,
  decompressedBytes: number,
  config: LogConfig,
  options?: Omit<TaskOptions, 'bytes'>,
): Promise<void> | undefined {
  const isSlow = config.compressionGzipLevel > MAX_FAST_LEVEL.gzip || config.compressionZstdLevel > MAX_FAST_LEVEL.zstd;
  if (decompressedBytes < (isSlow ? MIN_BYTES / 10 : MIN_BYTES) || !needsRecompression(batches, config))
    return undefined;
  // A view would be sent with the whole request that it is part of.
  const input = { batches: new Uint8Array(batches), config };
  return thread.run('recompress', input, { ...options, bytes: COPIES * decompressedBytes }).then((outcome) => {
    if ('error' in outcome) throw errorFromProto(outcome.error);
    const { buffer, byteOffset, length } = outcome.batches;
    rememberRecompressed(batches, Buffer.from(buffer, byteOffset, length));
  });
}
