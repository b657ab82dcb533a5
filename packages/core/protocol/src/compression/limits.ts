/**
 * The decompressed size limit and the two errors shared by all codecs.
 *
 * A codec determines an upper bound on the decompressed size (declared, or found by scanning the frame) and rejects
 * oversized data before allocating. If the format gives no bound (gzip), the codec streams and stops at the limit. No
 * codec returns more than `maxBytes` bytes or allocates more than a small multiple of that.
 */
import { BarnabasError } from '../errors.js';
import type { CompressionType } from './types.js';

/** The default limit on decompressed size. */
export const DEFAULT_MAX_DECOMPRESSED_BYTES = 64 * 1024 * 1024;

/** Creates the error for data that exceeds the limit when decompressed. */
export function tooLargeWhenDecompressed(type: CompressionType, maxBytes: number): BarnabasError {
  return new BarnabasError(
    'MESSAGE_TOO_LARGE',
    `The ${type} data of a batch decompresses to more than ${maxBytes} bytes. Send smaller batches.`,
    { compression: type, maxBytes },
  );
}

/** Creates the error for malformed compressed data. `reason` is the codec's exception or a description. */
export function undecodable(type: CompressionType, reason: unknown): BarnabasError {
  return new BarnabasError('CORRUPT_MESSAGE', `The ${type} data of a batch cannot be decompressed: ${String(reason)}`);
}

/** Whether node:zlib stopped because its output reached `maxOutputLength`. */
export function isOverCap(error: unknown): boolean {
  return typeof error === 'object' && error !== null && 'code' in error && error.code === 'ERR_BUFFER_TOO_LARGE';
}
