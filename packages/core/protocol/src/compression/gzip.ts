/**
 * The gzip codec, using node:zlib. The format gives no size bound in advance, so decompression streams and stops at the
 * limit.
 */
import { gunzipSync, gzipSync } from 'node:zlib';
import { isOverCap, tooLargeWhenDecompressed, undecodable } from './limits.js';

export const GZIP_LEVELS = { lowest: 1, highest: 9, default: 1 };

export function gzipCompress(data: Uint8Array, level: number): Buffer {
  return gzipSync(data, { level });
}

/** Data is inflated in chunks of at least this size. */
const CHUNK_BYTES = 64 * 1024;
const MAX_RATIO = 1_032;

/** The trailer states the size. If it is true, the output fits in one chunk and needs no copy. */
function chunkSizeFor(data: Uint8Array, maxBytes: number): number {
  if (data.length < 4) return CHUNK_BYTES;
  const stated = new DataView(data.buffer, data.byteOffset).getUint32(data.length - 4, true);
  return stated < CHUNK_BYTES || stated > Math.min(maxBytes, data.length * MAX_RATIO) ? CHUNK_BYTES : stated + 1;
}

interface InflatedWithInfo {
  readonly buffer: Buffer;
  readonly engine: { readonly bytesWritten: number };
}

export function gzipDecompress(data: Uint8Array, maxBytes: number): Buffer {
  let inflated: InflatedWithInfo;
  try {
    // `info` is documented but missing from the typings. It reports how much input was consumed.
    const options = { maxOutputLength: Math.max(maxBytes, 1), chunkSize: chunkSizeFor(data, maxBytes), info: true };
    inflated = gunzipSync(data, options) as unknown as InflatedWithInfo;
  } catch (error) {
    if (isOverCap(error)) throw tooLargeWhenDecompressed('gzip', maxBytes);
    throw undecodable('gzip', error);
  }
  if (inflated.engine.bytesWritten !== data.length) throw undecodable('gzip', 'bytes follow the end of the stream');
  if (inflated.buffer.length > maxBytes) throw tooLargeWhenDecompressed('gzip', maxBytes);
  return inflated.buffer;
}
