/**
 * Reads and validates batch headers. This is the broker's hot path, so records are not decoded here.
 *
 *   readBatchHeader        checks the structure: lengths, magic, counts, ranges
 *   validateBatch          also checks the CRC and a size limit
 *   validateProducerBatch  checks the additional restrictions on producers
 *
 * A valid batch lies entirely within the buffer, so later readers cannot read past the end.
 */
import { assert } from '@barnabas/common';
import { COMPRESSION_TYPES } from '../compression/types.js';
import { crc32c } from '../crc32c.js';
import type { ErrorName } from '../error-table.js';
import { BarnabasError } from '../errors.js';
import * as layout from './layout.js';
import type { BatchHeader, ProducerState } from './types.js';

/** The limits that a batch is validated against. */
export interface BatchLimits {
  /** The maximum batch size, including the header (max.message.bytes). */
  readonly maxBatchBytes?: number;
}

/** Reads the header of the batch at position `at`. Does not verify the CRC. */
export function readBatchHeader(buffer: Buffer, at = 0): BatchHeader {
  const sizeInBytes = readSize(buffer, at);
  const attributes = buffer.readUInt16BE(at + layout.ATTRIBUTES_AT);
  const compression = COMPRESSION_TYPES[attributes & layout.COMPRESSION_MASK];
  if (compression === undefined) throw unknownCompression(attributes & layout.COMPRESSION_MASK, at);
  if ((attributes & ~layout.KNOWN_ATTRIBUTES) !== 0) {
    throw invalidHeader(
      'UNSUPPORTED_FOR_MESSAGE_FORMAT',
      'its attributes use bits that no version defines',
      at,
      attributes,
    );
  }
  const baseOffset = layout.readInt64(buffer, at + layout.BASE_OFFSET_AT);
  const lastOffsetDelta = buffer.readInt32BE(at + layout.LAST_OFFSET_DELTA_AT);
  const header: BatchHeader = {
    baseOffset,
    sizeInBytes,
    partitionLeaderEpoch: buffer.readInt32BE(at + layout.PARTITION_LEADER_EPOCH_AT),
    crc: buffer.readUInt32BE(at + layout.CRC_AT),
    compression,
    timestampType: (attributes & layout.LOG_APPEND_TIME_BIT) === 0 ? 'CreateTime' : 'LogAppendTime',
    isTransactional: (attributes & layout.TRANSACTIONAL_BIT) !== 0,
    isControl: (attributes & layout.CONTROL_BIT) !== 0,
    hasDeleteHorizon: (attributes & layout.DELETE_HORIZON_BIT) !== 0,
    lastOffsetDelta,
    baseTimestamp: layout.readInt64(buffer, at + layout.BASE_TIMESTAMP_AT),
    maxTimestamp: layout.readInt64(buffer, at + layout.MAX_TIMESTAMP_AT),
    producerId: layout.readInt64(buffer, at + layout.PRODUCER_ID_AT),
    producerEpoch: buffer.readInt16BE(at + layout.PRODUCER_EPOCH_AT),
    baseSequence: buffer.readInt32BE(at + layout.BASE_SEQUENCE_AT),
    recordCount: buffer.readInt32BE(at + layout.RECORD_COUNT_AT),
    lastOffset: baseOffset + lastOffsetDelta,
  };
  checkRanges(header, at);
  checkCount(header, at);
  return header;
}

/** Whether this is a coordinator's marker, which bumps the producer epoch. A producer's own marker keeps the epoch. */
export function isCoordinatorsMarker({ isControl, baseSequence }: BatchHeader): boolean {
  return isControl && baseSequence < 0;
}

/** Verifies the CRC and size of the batch at position `at`, and returns its header. */
export function validateBatch(buffer: Buffer, at = 0, limits: BatchLimits = {}): BatchHeader {
  const header = readBatchHeader(buffer, at);
  const { maxBatchBytes } = limits;
  if (maxBatchBytes !== undefined && header.sizeInBytes > maxBatchBytes) {
    throw new BarnabasError(
      'MESSAGE_TOO_LARGE',
      `A batch of ${header.sizeInBytes} bytes is larger than the topic's max.message.bytes (${maxBatchBytes} bytes). Send smaller batches, or raise the limit.`,
      { sizeInBytes: header.sizeInBytes, maxBatchBytes },
    );
  }
  const crc = computeCrc(buffer, at, header.sizeInBytes);
  if (crc !== header.crc) {
    throw new BarnabasError(
      'CORRUPT_MESSAGE',
      `The batch at byte ${at} failed its CRC check: it was corrupted after it was built`,
      {
        at,
        baseOffset: header.baseOffset,
        expected: header.crc,
        actual: crc,
      },
    );
  }
  return header;
}

/**
 * Throws INVALID_RECORD for a batch that is valid in a log but that a producer may not send. `mayCommit` allows the
 * producer to send its own commit marker.
 */
export function validateProducerBatch(header: BatchHeader, { mayCommit = false } = {}): void {
  const { recordCount, lastOffsetDelta, producerId, producerEpoch, baseSequence } = header;
  if (recordCount === 0) throw invalid('it is empty');
  // With strictly increasing deltas, which decoding checks, this makes them 0 to recordCount - 1.
  if (lastOffsetDelta !== recordCount - 1) throw invalid(`its last offset delta must be ${recordCount - 1}`);
  if (header.isControl && !(mayCommit && header.isTransactional)) {
    throw invalid(
      'only the server writes control batches, except for the marker that ends a leader-committed transaction',
    );
  }
  if (header.hasDeleteHorizon) throw invalid('only compaction sets a delete horizon');
  if (header.timestampType === 'LogAppendTime') {
    throw new BarnabasError(
      'INVALID_TIMESTAMP',
      'A producer must send CreateTime timestamps. LogAppendTime is a topic setting.',
    );
  }
  if (producerId === -1) {
    if (header.isTransactional) throw invalid('a transactional batch needs a producer id');
  } else if (producerEpoch < 0 || baseSequence < 0) {
    throw invalid('a batch with a producer id needs a non-negative epoch and base sequence');
  }
}

/** One batch within a buffer of batches. `bytes` is a view. */
export interface BatchSlice {
  /** The batch's parsed header. */
  readonly header: BatchHeader;
  /** The position of the batch in the buffer. */
  readonly at: number;
  /** The encoded batch, including its header. */
  readonly bytes: Buffer;
}

/** Iterates over the batches in a buffer. Throws if trailing bytes do not form a batch. */
export function* splitBatches(buffer: Buffer): Generator<BatchSlice, void, undefined> {
  let at = 0;
  while (at < buffer.length) {
    const header = readBatchHeader(buffer, at);
    yield { header, at, bytes: buffer.subarray(at, at + header.sizeInBytes) };
    at += header.sizeInBytes;
  }
}

/** Like `splitBatches`, but without allocating slices. For hot paths. */
export function forEachBatch(buffer: Buffer, visit: (header: BatchHeader, at: number) => void): void {
  let position = 0;
  while (position < buffer.length) {
    const header = readBatchHeader(buffer, position);
    visit(header, position);
    position += header.sizeInBytes;
  }
}

/**
 * Counts the records in a buffer of complete batches from their headers, including transaction markers. For hot paths.
 */
export function countRecords(buffer: Buffer): number {
  let records = 0;
  for (let position = 0; position + layout.RECORDS_AT <= buffer.length; ) {
    const batchLength = buffer.readInt32BE(position + layout.BATCH_LENGTH_AT);
    if (batchLength + layout.LENGTH_OVERHEAD_BYTES < layout.RECORDS_AT) break;
    records += buffer.readInt32BE(position + layout.RECORD_COUNT_AT);
    position += batchLength + layout.LENGTH_OVERHEAD_BYTES;
  }
  return records;
}

/**
 * Returns the leader epoch of the last batch in a buffer of complete batches. Returns -1 if the buffer is empty or
 * malformed, leaving it to the decoder to report the error.
 */
export function lastLeaderEpoch(buffer: Buffer): number {
  let epoch = -1;
  for (let position = 0; position + layout.RECORDS_AT <= buffer.length; ) {
    const batchLength = buffer.readInt32BE(position + layout.BATCH_LENGTH_AT);
    if (batchLength + layout.LENGTH_OVERHEAD_BYTES < layout.RECORDS_AT) return -1;
    epoch = buffer.readInt32BE(position + layout.PARTITION_LEADER_EPOCH_AT);
    position += batchLength + layout.LENGTH_OVERHEAD_BYTES;
  }
  return epoch;
}

/** Returns a complete batch's stored checksum and the position at which the checksummed range starts. */
export function checksumIn(batch: Buffer): { readonly from: number; readonly crc32c: number } {
  return { from: layout.ATTRIBUTES_AT, crc32c: batch.readUInt32BE(layout.CRC_AT) };
}

/** Computes a batch's CRC32C. The batch must lie within the buffer. */
export function computeCrc(buffer: Buffer, at: number, sizeInBytes: number): number {
  return crc32c(buffer.subarray(at + layout.ATTRIBUTES_AT, at + sizeInBytes));
}

/** Validates the magic byte and the length, which must happen before any other field is read. */
function readSize(buffer: Buffer, at: number): number {
  const available = buffer.length - at;
  if (available > layout.MAGIC_AT) {
    const magic = buffer.readInt8(at + layout.MAGIC_AT);
    if (magic === 0 || magic === 1) {
      throw invalidHeader(
        'UNSUPPORTED_FOR_MESSAGE_FORMAT',
        'it uses the message format from before Kafka 0.11',
        at,
        magic,
      );
    }
    if (magic !== layout.MAGIC)
      throw invalidHeader('CORRUPT_MESSAGE', `its magic byte is not ${layout.MAGIC}`, at, magic);
  }
  if (available < layout.RECORDS_AT) throw invalidHeader('CORRUPT_MESSAGE', 'its header is truncated', at, available);
  const batchLength = buffer.readInt32BE(at + layout.BATCH_LENGTH_AT);
  const sizeInBytes = batchLength + layout.LENGTH_OVERHEAD_BYTES;
  if (sizeInBytes < layout.RECORDS_AT) {
    throw invalidHeader('CORRUPT_MESSAGE', 'its length is too small for a header', at, batchLength);
  }
  if (sizeInBytes > available) throw invalidHeader('CORRUPT_MESSAGE', 'it is truncated', at, batchLength);
  return sizeInBytes;
}

function checkRanges(header: BatchHeader, at: number): void {
  checkFrom(0, header.baseOffset, 'base offset', at);
  checkFrom(-1, header.partitionLeaderEpoch, 'partition leader epoch', at);
  checkFrom(0, header.lastOffsetDelta, 'last offset delta', at);
  checkFrom(0, header.lastOffset, 'last offset', at);
  checkFrom(-1, header.baseTimestamp, 'base timestamp', at);
  checkFrom(-1, header.maxTimestamp, 'max timestamp', at);
  checkFrom(-1, header.producerId, 'producer id', at);
  checkFrom(-1, header.producerEpoch, 'producer epoch', at);
  checkFrom(-1, header.baseSequence, 'base sequence', at);
}

function checkFrom(lowest: number, value: number, field: string, at: number): void {
  if (value < lowest || value > Number.MAX_SAFE_INTEGER) {
    throw invalidHeader('CORRUPT_MESSAGE', `its ${field} is out of range`, at, value);
  }
}

/** Rejects a record count that cannot fit in the batch, before an array of that length is allocated. */
function checkCount(header: BatchHeader, at: number): void {
  const { recordCount, lastOffsetDelta, compression } = header;
  const payloadBytes = header.sizeInBytes - layout.RECORDS_AT;
  if (recordCount < 0 || recordCount > lastOffsetDelta + 1) {
    throw invalidHeader('CORRUPT_MESSAGE', 'its record count does not match its offsets', at, recordCount);
  }
  const minBytes = compression === 'none' ? recordCount * layout.SMALLEST_RECORD_BYTES : Math.min(recordCount, 1);
  if (payloadBytes < minBytes) {
    throw invalidHeader('CORRUPT_MESSAGE', 'its record count is more than its bytes can hold', at, recordCount);
  }
  if (recordCount === 0 && payloadBytes !== 0) {
    throw invalidHeader('CORRUPT_MESSAGE', 'it has no records, but has bytes after its header', at, payloadBytes);
  }
}

function unknownCompression(code: number, at: number): BarnabasError {
  return invalidHeader('UNSUPPORTED_COMPRESSION_TYPE', `its compression type ${code} is unknown`, at, code);
}

function invalidHeader(name: ErrorName, reason: string, at: number, value: number): BarnabasError {
  return new BarnabasError(name, `Invalid batch at byte ${at}: ${reason}`, { at, value });
}

function invalid(reason: string): BarnabasError {
  return new BarnabasError('INVALID_RECORD', `Invalid producer batch: ${reason}`);
}

const INT16_MAX = 0x7fff;
const INT32_MAX = 0x7fff_ffff;

/** The fields that the leader assigns. The CRC covers neither of them. */
export interface LeaderAssignment {
  /** The first offset of the batch. */
  readonly baseOffset: number;
  /** The epoch of the leader that appends the batch. */
  readonly partitionLeaderEpoch: number;
}

/**
 * Writes the leader-assigned fields in place. The CRC does not cover them, so this writes twelve bytes and computes
 * nothing. The batch must already have been validated for size.
 */
export function patchBatch(buffer: Buffer, at: number, assignment: LeaderAssignment): void {
  const { baseOffset, partitionLeaderEpoch } = assignment;
  assert(Number.isSafeInteger(baseOffset) && baseOffset >= 0, 'a base offset is a non-negative safe integer', {
    baseOffset,
  });
  layout.writeInt64(buffer, baseOffset, at + layout.BASE_OFFSET_AT);
  buffer.writeInt32BE(partitionLeaderEpoch, at + layout.PARTITION_LEADER_EPOCH_AT);
}

/** Switches the batch to LogAppendTime, which gives all its records the timestamp `timestampMs`. */
export function setLogAppendTime(buffer: Buffer, at: number, timestampMs: number): void {
  assert(Number.isSafeInteger(timestampMs) && timestampMs >= 0, 'a log append time is a non-negative safe integer', {
    timestampMs,
  });
  const attributes = buffer.readUInt16BE(at + layout.ATTRIBUTES_AT);
  buffer.writeUInt16BE(attributes | layout.LOG_APPEND_TIME_BIT, at + layout.ATTRIBUTES_AT);
  layout.writeInt64(buffer, timestampMs, at + layout.MAX_TIMESTAMP_AT);
  rewriteCrc(buffer, at);
}

/**
 * Sets the batch's max timestamp: that of its latest record, or the time until which a delayed record is retained (see
 * delayed-records.ts).
 */
export function setMaxTimestamp(buffer: Buffer, at: number, timestampMs: number): void {
  layout.writeInt64(buffer, timestampMs, at + layout.MAX_TIMESTAMP_AT);
  rewriteCrc(buffer, at);
}

/** Moves the timestamps of all records, which are relative to the base timestamp. */
export function setTimestamps(batch: Buffer, baseTimestampMs: number, maxTimestampMs: number): void {
  layout.writeInt64(batch, baseTimestampMs, layout.BASE_TIMESTAMP_AT);
  setMaxTimestamp(batch, 0, maxTimestampMs);
}

/** Replaces the batch's producer id, epoch and sequence. Used when the producer's epoch was bumped before a retry. */
export function setProducerState(buffer: Buffer, at: number, state: ProducerState): void {
  writeProducerState(buffer, at, state);
  rewriteCrc(buffer, at);
}

/** Writes the three producer fields without updating the CRC, for a batch under construction. */
export function writeProducerState(buffer: Buffer, at: number, state: ProducerState): void {
  const { producerId, producerEpoch, baseSequence } = state;
  assert(Number.isSafeInteger(producerId) && producerId >= -1, 'a producer id is a safe integer', { producerId });
  assert(producerEpoch >= -1 && producerEpoch <= INT16_MAX, 'a producer epoch has 16 bits', { producerEpoch });
  assert(baseSequence >= -1 && baseSequence <= INT32_MAX, 'a base sequence has 32 bits', { baseSequence });
  layout.writeInt64(buffer, producerId, at + layout.PRODUCER_ID_AT);
  buffer.writeInt16BE(producerEpoch, at + layout.PRODUCER_EPOCH_AT);
  buffer.writeInt32BE(baseSequence, at + layout.BASE_SEQUENCE_AT);
}

function rewriteCrc(buffer: Buffer, at: number): void {
  const sizeInBytes = buffer.readInt32BE(at + layout.BATCH_LENGTH_AT) + layout.LENGTH_OVERHEAD_BYTES;
  buffer.writeUInt32BE(computeCrc(buffer, at, sizeInBytes), at + layout.CRC_AT);
}
