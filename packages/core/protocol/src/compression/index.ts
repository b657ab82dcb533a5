/**
 * Compresses and decompresses a batch's records through one interface for all codecs. For each codec's framing, see
 * docs/protocols/record-batch.md, section 5.
 */
import { asBuffer } from '@barnabas/common';
import { BarnabasError } from '../errors.js';
import { GZIP_LEVELS, gzipCompress, gzipDecompress } from './gzip.js';
import { DEFAULT_MAX_DECOMPRESSED_BYTES, tooLargeWhenDecompressed } from './limits.js';
import { lz4Compress, lz4Decompress } from './lz4.js';
import { snappyCompress, snappyDecompress } from './snappy.js';
import type { CompressionType } from './types.js';
import { ZSTD_LEVELS, zstdCompress, zstdDecompress } from './zstd.js';

export { DEFAULT_MAX_DECOMPRESSED_BYTES } from './limits.js';
export * from './postponed.js';
export * from './types.js';

interface Levels {
  readonly lowest: number;
  readonly highest: number;
  readonly default: number;
}

/** The supported levels of each codec (Kafka's compression.gzip.level and compression.zstd.level). */
export const COMPRESSION_LEVELS: { readonly [Type in CompressionType]: Levels | undefined } = {
  none: undefined,
  gzip: GZIP_LEVELS,
  snappy: undefined,
  lz4: undefined,
  zstd: ZSTD_LEVELS,
};

/** Returns the compression level to use. Throws if the codec does not support the requested level. */
export function compressionLevel(type: CompressionType, level: number | undefined): number {
  const levels = COMPRESSION_LEVELS[type];
  if (level === undefined) return levels?.default ?? 0;
  if (levels === undefined)
    throw new BarnabasError('INVALID_CONFIG', `${type} does not support a compression level. Omit the level.`);
  if (!Number.isInteger(level) || level < levels.lowest || level > levels.highest) {
    throw new BarnabasError(
      'INVALID_CONFIG',
      `The compression level of ${type} must be from ${levels.lowest} to ${levels.highest}, not ${level}`,
      { level },
    );
  }
  return level;
}

/** Compresses `data`. For 'none', returns the input without copying. */
export function compress(type: CompressionType, data: Uint8Array, level?: number): Buffer {
  const checkedLevel = compressionLevel(type, level);
  switch (type) {
    case 'none':
      return asBuffer(data);
    case 'gzip':
      return gzipCompress(data, checkedLevel);
    case 'snappy':
      return snappyCompress(data);
    case 'lz4':
      return lz4Compress(data);
    case 'zstd':
      return zstdCompress(data, checkedLevel);
  }
}

/**
 * Decompresses `data`. For 'none', returns the input without copying. Throws MESSAGE_TOO_LARGE if the output would
 * exceed `maxBytes`, and CORRUPT_MESSAGE if the data is malformed.
 */
export function decompress(
  type: CompressionType,
  data: Uint8Array,
  maxBytes: number = DEFAULT_MAX_DECOMPRESSED_BYTES,
): Buffer {
  switch (type) {
    case 'none':
      if (data.length > maxBytes) throw tooLargeWhenDecompressed('none', maxBytes);
      return asBuffer(data);
    case 'gzip':
      return gzipDecompress(data, maxBytes);
    case 'snappy':
      return snappyDecompress(data, maxBytes);
    case 'lz4':
      return lz4Decompress(data, maxBytes);
    case 'zstd':
      return zstdDecompress(data, maxBytes);
  }
}
