/**
 * Re-encodes batches before an append to match the topic's configuration. It is the only part of the log that
 * re-encodes a producer's records. It is needed in only two cases:
 *   - compression.type is not 'producer'.
 *   - message.timestamp.type is LogAppendTime and the batch has delayed records. A LogAppendTime batch stores its
 *     single timestamp in the field that holds their retention deadline (delayed-records.ts in @barnabas/protocol), so
 *     each record is stamped individually instead.
 */
import { BarnabasError, BatchBuilder, iterateRecords, splitBatches, validateBatch } from '@barnabas/protocol';
import type { BatchHeader, CompressionType } from '@barnabas/protocol';
import type { LogConfig } from '../log-config.js';

/** The limit on a batch's decompressed size, so that a small request cannot exhaust memory. */
const MAX_DECOMPRESSED_BYTES = 64 * 1024 * 1024;

/** Control batches stay as they are. */
function conforms(header: BatchHeader, config: LogConfig): boolean {
  return config.compressionType === 'producer' || header.isControl || header.compression === wanted(config);
}

export function needsRecompression(batches: Buffer, config: LogConfig): boolean {
  return (
    config.compressionType !== 'producer' && [...splitBatches(batches)].some(({ header }) => !conforms(header, config))
  );
}

/** Results of `conformBatches` that were computed before the append, by the producer's buffer. */
const recompressed = new WeakMap<Buffer, Buffer>();

export function rememberRecompressed(produced: Buffer, result: Buffer): void {
  recompressed.set(produced, result);
}

/**
 * Returns the same buffer if no change is needed. Throws CORRUPT_MESSAGE or INVALID_RECORD if a batch cannot be
 * decoded, and MESSAGE_TOO_LARGE if it exceeds the decompression limit. `produced` must have the same records.
 */
export function conformBatches(batches: Buffer, config: LogConfig, produced: Buffer = batches): Buffer {
  const slices = [...splitBatches(batches)];
  if (slices.every(({ header }) => conforms(header, config))) return batches;
  const ready = recompressed.get(produced);
  recompressed.delete(produced);
  const readySlices = ready === undefined ? [] : [...splitBatches(ready)];
  return Buffer.concat(
    slices.map(({ header, bytes }, index) => {
      if (conforms(header, config)) return bytes;
      const slice = readySlices[index];
      // The topic's codec may have changed since.
      if (slice !== undefined && conforms(slice.header, config)) return slice.bytes;
      validateBatch(bytes, 0, { maxBatchBytes: config.maxMessageBytes });
      return reencode(header, bytes, config);
    }),
  );
}

/** How far a client's clock may be ahead before its batches are decoded to look for delayed records. */
const CLOCK_SKEW_MS = 1_000;

/** Whether `stampDelayed` made the batch, which then keeps its timestamp type and largest timestamp. */
export function isStampedDelayed({ baseTimestamp, maxTimestamp }: BatchHeader, now: number): boolean {
  return baseTimestamp === now && maxTimestamp > now + CLOCK_SKEW_MS;
}

/** For LogAppendTime topics, stamps each record of batches with delayed records. Otherwise returns the same buffer. */
export function stampDelayed(batches: Buffer, config: LogConfig, now: number): Buffer {
  const slices = [...splitBatches(batches)];
  const mayBeDelayed = ({ isControl, maxTimestamp }: BatchHeader): boolean =>
    !isControl && maxTimestamp > now + CLOCK_SKEW_MS;
  if (!slices.some(({ header }) => mayBeDelayed(header))) return batches;
  return Buffer.concat(
    slices.map(({ header, bytes }) => {
      if (!mayBeDelayed(header)) return bytes;
      validateBatch(bytes, 0, { maxBatchBytes: config.maxMessageBytes });
      return reencode(header, bytes, config, { compression: header.compression, timestamp: now });
    }),
  );
}

interface Encoding {
  readonly compression: CompressionType;
  /** Overrides the records' timestamps. */
  readonly timestamp?: number;
}

function reencode(
  header: BatchHeader,
  batch: Buffer,
  config: LogConfig,
  { compression, timestamp }: Encoding = { compression: wanted(config) },
): Buffer {
  const level = levelFor(compression, config);
  const builder = new BatchBuilder({
    compression,
    ...(level === undefined ? {} : { compressionLevel: level }),
    maxBytes: MAX_DECOMPRESSED_BYTES,
    maxBatchBytes: MAX_DECOMPRESSED_BYTES,
  });
  for (const record of iterateRecords(batch, 0, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES })) {
    if (!builder.tryAppend(timestamp === undefined ? record : { ...record, timestamp })) {
      throw new BarnabasError(
        'MESSAGE_TOO_LARGE',
        `A batch decompresses to more than ${MAX_DECOMPRESSED_BYTES} bytes. Send smaller batches.`,
        { maxBytes: MAX_DECOMPRESSED_BYTES },
      );
    }
  }
  const { producerId, producerEpoch, baseSequence, isTransactional } = header;
  return builder.build({ producerId, producerEpoch, baseSequence, isTransactional });
}

function wanted(config: LogConfig): CompressionType {
  const { compressionType } = config;
  return compressionType === 'uncompressed' || compressionType === 'producer' ? 'none' : compressionType;
}

/** Undefined leaves the choice to the codec. */
function levelFor(compression: CompressionType, config: LogConfig): number | undefined {
  if (compression === 'gzip') return config.compressionGzipLevel === -1 ? undefined : config.compressionGzipLevel;
  return compression === 'zstd' ? config.compressionZstdLevel : undefined;
}
