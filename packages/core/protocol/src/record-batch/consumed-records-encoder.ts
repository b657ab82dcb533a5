/**
 * Encodes fetched batches directly as a repeated Protobuf field of ConsumedRecord, copying each record's bytes once and
 * allocating no per-record objects. Topic and partition are left empty because the enclosing message carries them. The
 * caller specifies how much space to reserve around the field for framing, which avoids a second copy.
 *
 * Invariants:
 *   CRE1  records are returned once each, in offset order, and none below `from`; control batches are skipped
 *   CRE2  a call returns at most `maxRecords`, stops at the record that reaches `maxBytes`, and stops before one
 *         that would make the field longer than CHUNK_BYTES; the first record is returned regardless of size
 *   CRE3  records that precede an invalid batch are returned first; the next call throws
 */
import * as v1 from '../messages/v1.js';
import { readBatchHeader, validateBatch } from './header.js';
import { openOrPlaceholder, oversizedRecord } from './oversized-records.js';
import { RecordReader, newSpan } from './records.js';
import type { RecordSpan } from './records.js';
import type { BatchHeader, RecordHeader } from './types.js';
import type { Decompress } from '../compression/index.js';
import { DecompressionPostponed } from '../compression/index.js';

/** The input of a `ConsumedRecordsEncoder`. */
export interface EncodedSource {
  /** Complete batches, concatenated. */
  readonly batches: Buffer;
  /** The first offset to return. */
  readonly from: number;
  /** The offset after the last batch. */
  readonly nextOffset: number;
  /** Larger records are replaced by placeholders. Default: no limit, and no placeholders. */
  readonly maxRecordBytes?: number | undefined;
  /** If it postpones a batch, the encoder has `ready`. */
  readonly decompress?: Decompress | undefined;
}

/** The framing around the field in its enclosing message. */
export interface EncodeFrame {
  /** The field's tag, `(number << 3) | 2`. Must be less than 128. */
  readonly tag: number;
  /** The bytes to reserve before the field. */
  readonly headBytes: number;
  /** The bytes to reserve after the field. */
  readonly tailBytes: number;
}

/** Limits on the records that are encoded into one message. */
export interface EncodeLimits {
  /** The maximum number of records. At least 1. */
  readonly maxRecords: number;
  /** The size limit for keys, values and headers, in bytes. At least 1. */
  readonly maxBytes: number;
}

/** The output of a `ConsumedRecordsEncoder` for one message. */
export interface EncodedRecords {
  /** Holds the field from `start` to `end`, with the requested space reserved on both sides. */
  readonly buffer: Buffer;
  /** The position of the field's first byte in `buffer`. */
  readonly start: number;
  /** The position after the field's last byte. */
  readonly end: number;
  /** The number of encoded records. */
  readonly records: number;
  /** The total size of keys, values and headers. */
  readonly bytes: number;
  /** The offset to continue from. */
  readonly nextOffset: number;
  /** The leader epoch of the last batch that was read. */
  readonly leaderEpoch: number;
}

const CHUNK_BYTES = 256 * 1024;
/** An upper bound on the size of a record's tags, lengths and numeric fields. */
const RECORD_OVERHEAD_BYTES = 48;
const HEADER_OVERHEAD_BYTES = 24;
/** Approximately how much larger a record is in Protobuf than in its batch. */
const GROWTH_BYTES = 16;

const OFFSET_TAG = (3 << 3) | 0;
const TIMESTAMP_TAG = (4 << 3) | 0;
const KEY_TAG = (5 << 3) | 2;
const VALUE_TAG = (6 << 3) | 2;
const HEADER_TAG = (7 << 3) | 2;
const HEADER_KEY_TAG = (1 << 3) | 2;
const HEADER_VALUE_TAG = (2 << 3) | 2;

/** Encodes fetched batches directly as a repeated Protobuf field of ConsumedRecord. */
export class ConsumedRecordsEncoder {
  readonly #source: EncodedSource;
  readonly #span = newSpan();
  /** Set if the pending record is too large to send. */
  #placeholder: v1.ConsumedRecord | undefined;
  /** The position of the next batch. */
  #cursor = 0;
  #reader: RecordReader | undefined;
  #position: number;
  #leaderEpoch = -1;
  /** Whether a record has been read but not yet returned. */
  #isPending = false;
  #pendingError: { readonly error: unknown } | undefined;
  #ready: Promise<void> | undefined;
  /** The result for the postponed batch at the cursor. */
  #decompressed: Decompress | undefined;

  /** Creates an encoder that starts at the offset `source.from`. */
  constructor(source: EncodedSource) {
    this.#source = source;
    this.#position = source.from;
    this.#settle();
  }

  /** The size of the decompressed batch that is being read, or 0. */
  get decompressedBytes(): number {
    const content = this.#reader?.content;
    return content === undefined || content === this.#source.batches ? 0 : content.length;
  }

  /** Set while the next record's batch is being decompressed. Until then, `next` returns no records. */
  get ready(): Promise<void> | undefined {
    return this.#ready;
  }

  /** Whether all records have been returned. */
  get isDone(): boolean {
    return !this.#isPending && this.#pendingError === undefined && this.#ready === undefined;
  }

  /**
   * Encodes the next records. The result is empty if none remain. Throws CORRUPT_MESSAGE, INVALID_RECORD or another
   * validation error for an invalid batch.
   */
  next(frame: EncodeFrame, limits: EncodeLimits): EncodedRecords {
    if (!this.#isPending && this.#pendingError !== undefined) throw this.#pendingError.error;
    const { headBytes, tailBytes, tag } = frame;
    let buffer: Buffer = Buffer.allocUnsafe(headBytes + this.#capacityFor(limits) + tailBytes);
    let position = headBytes;
    let records = 0;
    let bytes = 0;
    while (this.#isPending && records < limits.maxRecords && bytes < limits.maxBytes) {
      const span = this.#span;
      const placeholder = this.#placeholder && v1.ConsumedRecord.encode(this.#placeholder).finish();
      const weight = placeholder?.length ?? weightOf(span);
      const end = position + RECORD_OVERHEAD_BYTES + weight + (placeholder === undefined ? overheadOf(span) : 0);
      if (records > 0 && end - headBytes > CHUNK_BYTES) break;
      buffer = withCapacity(buffer, position, end + tailBytes);
      position =
        placeholder === undefined
          ? writeRecord(buffer, position, tag, span, this.#content)
          : writeBytes(buffer, position, tag, Buffer.from(placeholder), 0, placeholder.length);
      records += 1;
      bytes += weight;
      this.#position = span.offset + 1;
      this.#isPending = false;
      this.#placeholder = undefined;
      this.#settle();
    }
    if (this.isDone) this.#position = Math.max(this.#position, this.#source.nextOffset);
    return {
      buffer,
      start: headBytes,
      end: position,
      records,
      bytes,
      nextOffset: this.#position,
      leaderEpoch: this.#leaderEpoch,
    };
  }

  get #content(): Buffer {
    return (this.#reader as RecordReader).content;
  }

  /** Advances to the next record to return. */
  #settle(): void {
    try {
      while (!this.#isPending) {
        const reader = this.#reader ?? this.#open();
        if (reader === undefined) return;
        if (reader.remaining === 0) {
          reader.finish();
          this.#reader = undefined;
          continue;
        }
        reader.readSpan(this.#span);
        this.#isPending = this.#span.offset >= this.#source.from;
        this.#leaderEpoch = reader.header.partitionLeaderEpoch;
        const { maxRecordBytes } = this.#source;
        if (
          this.#isPending &&
          maxRecordBytes !== undefined &&
          reader.content.length * HEADER_OVERHEAD_BYTES > maxRecordBytes
        ) {
          const { offset, timestamp } = this.#span;
          const size = sizeOf(this.#span);
          if (size > maxRecordBytes) this.#placeholder = oversizedRecord(offset, timestamp, size, maxRecordBytes);
        }
      }
    } catch (error) {
      this.#isPending = false;
      this.#pendingError = { error };
    }
  }

  /** Opens the next batch that has records. Returns undefined at the end, or if a placeholder or `ready` is pending. */
  #open(): RecordReader | undefined {
    const { batches } = this.#source;
    while (this.#cursor < batches.length) {
      const position = this.#cursor;
      const header = readBatchHeader(batches, position);
      validateBatch(batches, position);
      this.#cursor += header.sizeInBytes;
      if (isSkipped(header, this.#source.from)) {
        this.#leaderEpoch = header.partitionLeaderEpoch;
        continue;
      }
      const decompress = this.#decompressed ?? this.#source.decompress;
      this.#decompressed = undefined;
      const opened = openOrPlaceholder(
        batches,
        position,
        header,
        this.#source.maxRecordBytes !== undefined,
        decompress,
      );
      if (opened instanceof RecordReader) {
        this.#reader = opened;
        return opened;
      }
      if (opened instanceof DecompressionPostponed) {
        this.#cursor = position;
        this.#ready = opened.ready.then((result) => {
          this.#ready = undefined;
          this.#decompressed = result;
          this.#settle();
        });
        return undefined;
      }
      this.#placeholder = opened;
      this.#span.offset = opened.offset;
      this.#leaderEpoch = header.partitionLeaderEpoch;
      this.#isPending = true;
      return undefined;
    }
    return undefined;
  }

  /**
   * Estimates the buffer size for the remaining records, capped at the message limit, because growing a buffer requires
   * a copy. The record that reaches `maxBytes` is assumed to be as large as the first.
   */
  #capacityFor({ maxBytes, maxRecords }: EncodeLimits): number {
    const reader = this.#reader;
    if (!this.#isPending || reader === undefined) return 0;
    const remainingBytes = this.#source.batches.length - this.#cursor + reader.content.length;
    const grown = remainingBytes * (1 + (GROWTH_BYTES * reader.header.recordCount) / reader.content.length);
    const allowed = maxBytes + weightOf(this.#span) + maxRecords * RECORD_OVERHEAD_BYTES;
    return Math.ceil(Math.min(grown + RECORD_OVERHEAD_BYTES, CHUNK_BYTES, allowed));
  }
}

function isSkipped(header: BatchHeader, from: number): boolean {
  return header.isControl || header.recordCount === 0 || header.lastOffset < from;
}

function weightOf({ keyLength, valueLength, headers }: RecordSpan): number {
  let bytes = Math.max(0, keyLength) + Math.max(0, valueLength);
  for (const header of headers) bytes += Buffer.byteLength(header.key) + (header.value?.length ?? 0);
  return bytes;
}

function overheadOf({ headers }: RecordSpan): number {
  return headers.length * HEADER_OVERHEAD_BYTES;
}

function withCapacity(buffer: Buffer, used: number, needed: number): Buffer {
  if (needed <= buffer.length) return buffer;
  const larger = Buffer.allocUnsafe(Math.max(needed, buffer.length * 2));
  buffer.copy(larger, 0, 0, used);
  return larger;
}

function writeRecord(buffer: Buffer, start: number, tag: number, span: RecordSpan, content: Buffer): number {
  const { offset, timestamp, keyAt, keyLength, valueAt, valueLength, headers } = span;
  buffer[start] = tag;
  let position = writeUnsigned(buffer, start + 1, sizeOf(span));
  if (offset !== 0) position = writeNumber(buffer, position, OFFSET_TAG, offset);
  if (timestamp !== 0) position = writeNumber(buffer, position, TIMESTAMP_TAG, timestamp);
  if (keyLength >= 0) position = writeBytes(buffer, position, KEY_TAG, content, keyAt, keyLength);
  if (valueLength >= 0) position = writeBytes(buffer, position, VALUE_TAG, content, valueAt, valueLength);
  for (const header of headers) position = writeHeader(buffer, position, header);
  return position;
}

function sizeOf({ offset, timestamp, keyLength, valueLength, headers }: RecordSpan): number {
  let size = 0;
  if (offset !== 0) size += 1 + sizeOfUnsigned(offset);
  if (timestamp !== 0) size += 1 + sizeOfUnsigned(timestamp);
  if (keyLength >= 0) size += 1 + sizeOfUnsigned(keyLength) + keyLength;
  if (valueLength >= 0) size += 1 + sizeOfUnsigned(valueLength) + valueLength;
  for (const header of headers) {
    const inner = sizeOfHeader(header);
    size += 1 + sizeOfUnsigned(inner) + inner;
  }
  return size;
}

function sizeOfHeader({ key, value }: RecordHeader): number {
  const keyBytes = Buffer.byteLength(key);
  const keySize = keyBytes === 0 ? 0 : 1 + sizeOfUnsigned(keyBytes) + keyBytes;
  return value === null ? keySize : keySize + 1 + sizeOfUnsigned(value.length) + value.length;
}

function writeHeader(buffer: Buffer, start: number, header: RecordHeader): number {
  buffer[start] = HEADER_TAG;
  let position = writeUnsigned(buffer, start + 1, sizeOfHeader(header));
  const keyBytes = Buffer.byteLength(header.key);
  if (keyBytes > 0) {
    buffer[position] = HEADER_KEY_TAG;
    position = writeUnsigned(buffer, position + 1, keyBytes);
    position += buffer.write(header.key, position, keyBytes, 'utf8');
  }
  const { value } = header;
  if (value === null) return position;
  buffer[position] = HEADER_VALUE_TAG;
  position = writeUnsigned(buffer, position + 1, value.length);
  buffer.set(value, position);
  return position + value.length;
}

function writeNumber(buffer: Buffer, at: number, tag: number, value: number): number {
  buffer[at] = tag;
  return writeUnsigned(buffer, at + 1, value);
}

function writeBytes(buffer: Buffer, at: number, tag: number, from: Buffer, start: number, length: number): number {
  buffer[at] = tag;
  const position = writeUnsigned(buffer, at + 1, length);
  from.copy(buffer, position, start, start + length);
  return position + length;
}

const INT32_BOUND = 2 ** 31;
/** A negative int64 takes ten bytes. The only one that occurs here is -1. */
const NEGATIVE_BYTES = 10;

/** Returns the size in bytes of a Protobuf varint. The value must be a safe integer of at least -1. */
export function sizeOfUnsigned(value: number): number {
  if (value < 0) return NEGATIVE_BYTES;
  let size = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) size += 1;
  return size;
}

/**
 * Writes a safe integer of at least -1 as a Protobuf varint and returns the next position. The caller must ensure
 * capacity.
 */
export function writeUnsigned(bytes: Uint8Array, start: number, value: number): number {
  let position = start;
  if (value < 0) {
    for (; position < start + NEGATIVE_BYTES - 1; position += 1) bytes[position] = 0xff;
    bytes[position] = 0x01;
    return position + 1;
  }
  let rest = value;
  while (rest >= INT32_BOUND) {
    bytes[position++] = (rest % 0x80) | 0x80;
    rest = Math.floor(rest / 0x80);
  }
  while (rest >= 0x80) {
    bytes[position++] = (rest & 0x7f) | 0x80;
    rest >>>= 7;
  }
  bytes[position++] = rest;
  return position;
}
