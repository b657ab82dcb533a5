/**
 * Decodes the records of a batch, one at a time or all at once.
 *
 * The batch header is validated, but the CRC is not: call validateBatch first for untrusted input. Keys, values and
 * header values are views of the batch, or of the decompressed bytes if it is compressed. Copy any that must outlive
 * the batch.
 *
 * Record := length attributes timestampDelta offsetDelta key value headerCount (name value)*
 *   length, offsetDelta, headerCount => varint;  timestampDelta => varlong;  attributes => int8
 *   key, value, name => varint length (-1 is null, not for a name), then the bytes
 */
import { DEFAULT_MAX_DECOMPRESSED_BYTES, decompress } from '../compression/index.js';
import type { Decompress } from '../compression/index.js';
import { BarnabasError } from '../errors.js';
import { VarintReader } from '../varint.js';
import { readBatchHeader } from './header.js';
import { RECORDS_AT, SMALLEST_RECORD_BYTES } from './layout.js';
import type { BatchHeader, RecordHeader, StoredRecord } from './types.js';

/** Options for decoding the records of a batch. */
export interface DecodeOptions {
  /** The maximum size of the records after decompression. */
  readonly maxDecompressedBytes?: number;
  /** Called with the number of a record's headers before they are decoded. It may throw to reject them. */
  readonly onHeaders?: (count: number) => void;
  /** Decodes only the headers with these names. The others are validated and omitted, which is much faster. */
  readonly headerNames?: readonly Buffer[];
  /** Replaces the built-in decompression. */
  readonly decompress?: Decompress | undefined;
}

/** The positions of a record's fields in a reader's `content`. One object can be reused for many records. */
export interface RecordSpan {
  /** The record's offset in its partition. */
  offset: number;
  /** The record's timestamp, in milliseconds since the Unix epoch. */
  timestamp: number;
  /** The position of the key's first byte. */
  keyAt: number;
  /** The key length, or -1 for a null key. */
  keyLength: number;
  /** The position of the value's first byte. */
  valueAt: number;
  /** The value length, or -1 for a null value. */
  valueLength: number;
  /** The record's headers. */
  headers: readonly RecordHeader[];
}

const NO_HEADERS: readonly RecordHeader[] = Object.freeze([]);

/** A span for `RecordReader.readSpan` to fill. */
export function newSpan(): RecordSpan {
  return { offset: -1, timestamp: -1, keyAt: 0, keyLength: -1, valueAt: 0, valueLength: -1, headers: NO_HEADERS };
}

/** One byte each for the lengths of the name and the value. */
const SMALLEST_HEADER_BYTES = 2;

/** Decodes all records of the batch at position `at`. */
export function decodeRecords(batch: Buffer, at = 0, options: DecodeOptions = {}): StoredRecord[] {
  const reader = new RecordReader(batch, at, options);
  const records = new Array<StoredRecord>(reader.header.recordCount);
  for (let index = 0; index < records.length; index++) records[index] = reader.read();
  reader.finish();
  return records;
}

/** Lazily decodes the records of the batch at position `at`. */
export function* iterateRecords(
  batch: Buffer,
  at = 0,
  options: DecodeOptions = {},
): Generator<StoredRecord, void, undefined> {
  const reader = new RecordReader(batch, at, options);
  while (reader.remaining > 0) yield reader.read();
  reader.finish();
}

/** Reads the records of one batch in order. */
export class RecordReader {
  /** The batch's parsed header. */
  readonly header: BatchHeader;
  readonly #bytes: Buffer;
  readonly #varints: VarintReader;
  readonly #hasOwnTimestamps: boolean;
  readonly #onHeaders: DecodeOptions['onHeaders'];
  readonly #headerNames: DecodeOptions['headerNames'];
  #remaining: number;
  #lastDelta = -1;

  /** Opens the batch at position `at`, and decompresses it if necessary. */
  constructor(batch: Buffer, at = 0, options: DecodeOptions = {}) {
    const header = readBatchHeader(batch, at);
    const { compression, recordCount, sizeInBytes } = header;
    const end = at + sizeInBytes;
    this.header = header;
    this.#hasOwnTimestamps = header.timestampType === 'CreateTime';
    this.#onHeaders = options.onHeaders;
    this.#headerNames = options.headerNames;
    this.#remaining = recordCount;
    if (compression === 'none' || recordCount === 0) {
      this.#bytes = batch;
      this.#varints = new VarintReader(batch, at + RECORDS_AT, end);
      return;
    }
    const maxBytes = options.maxDecompressedBytes ?? DEFAULT_MAX_DECOMPRESSED_BYTES;
    const content = (options.decompress ?? decompress)(compression, batch.subarray(at + RECORDS_AT, end), maxBytes);
    if (recordCount * SMALLEST_RECORD_BYTES > content.length) {
      throw new BarnabasError('CORRUPT_MESSAGE', 'A batch declares more records than its bytes can hold', {
        recordCount,
        bytes: content.length,
      });
    }
    this.#bytes = content;
    this.#varints = new VarintReader(content, 0, content.length);
  }

  /** The number of unread records. */
  get remaining(): number {
    return this.#remaining;
  }

  /** The bytes of the records, decompressed if necessary. */
  get content(): Buffer {
    return this.#bytes;
  }

  /** The position of the next record in `content`. */
  get position(): number {
    return this.#varints.position;
  }

  /** Reads the next record. Call it only while `remaining` is greater than 0. */
  read(): StoredRecord {
    const varints = this.#varints;
    const end = this.#recordEnd();
    const timestamp = this.#timestamp(varints.readVarlong());
    const offset = this.#offset(varints.readVarint());
    const key = this.#nullableBytes(end);
    const value = this.#nullableBytes(end);
    const headers = this.#headers(end);
    this.#endRecord(end);
    return { offset, timestamp, key, value, headers };
  }

  /** Like `read`, but only reports positions in `content`. Allocates nothing for a record without headers. */
  readSpan(span: RecordSpan): void {
    const varints = this.#varints;
    const end = this.#recordEnd();
    span.timestamp = this.#timestamp(varints.readVarlong());
    span.offset = this.#offset(varints.readVarint());
    span.keyLength = this.#skipNullableBytes(end);
    span.keyAt = varints.position - Math.max(0, span.keyLength);
    span.valueLength = this.#skipNullableBytes(end);
    span.valueAt = varints.position - Math.max(0, span.valueLength);
    span.headers = this.#headers(end);
    this.#endRecord(end);
  }

  /** Verifies that no bytes follow the last record. */
  finish(): void {
    const { position, end } = this.#varints;
    if (position !== end) throw invalid(`${end - position} bytes follow the last record`, position);
  }

  #timestamp(delta: number): number {
    if (!this.#hasOwnTimestamps) return this.header.maxTimestamp;
    const timestamp = this.header.baseTimestamp + delta;
    if (timestamp < -1 || timestamp > Number.MAX_SAFE_INTEGER) {
      throw invalid('its timestamp is out of range', this.#varints.position);
    }
    return timestamp;
  }

  #offset(delta: number): number {
    if (delta <= this.#lastDelta || delta > this.header.lastOffsetDelta) {
      throw invalid('offsets must increase and end at the last offset of the batch', this.#varints.position);
    }
    this.#lastDelta = delta;
    return this.header.baseOffset + delta;
  }

  /** Reads the next record's length and returns its end position. */
  #recordEnd(): number {
    const varints = this.#varints;
    if (this.#remaining <= 0) throw invalid('the batch has no more records', varints.position);
    const length = varints.readVarint();
    const end = varints.position + length;
    if (length < SMALLEST_RECORD_BYTES - 1 || end > varints.end)
      throw invalid('its length is invalid', varints.position);
    varints.position++; // attributes: no bit is in use
    return end;
  }

  #endRecord(end: number): void {
    const { position } = this.#varints;
    if (position !== end) throw invalid('it does not match its declared length', position);
    this.#remaining--;
  }

  #nullableBytes(end: number): Buffer | null {
    const length = this.#skipNullableBytes(end);
    if (length === -1) return null;
    const { position } = this.#varints;
    return this.#bytes.subarray(position - length, position);
  }

  /** Skips a length-prefixed field and returns its length, or -1 for null. */
  #skipNullableBytes(end: number): number {
    const varints = this.#varints;
    const length = varints.readVarint();
    if (length === -1) return -1;
    const start = varints.position;
    if (length < 0 || length > end - start) throw invalid('one of its fields has an invalid length', start);
    varints.position = start + length;
    return length;
  }

  #headers(end: number): readonly RecordHeader[] {
    const varints = this.#varints;
    const count = varints.readVarint();
    if (count === 0) return NO_HEADERS;
    if (count < 0 || count > (end - varints.position) / SMALLEST_HEADER_BYTES) {
      throw invalid('it declares more headers than its bytes can hold', varints.position);
    }
    this.#onHeaders?.(count);
    if (this.#headerNames !== undefined) return this.#namedHeaders(count, end, this.#headerNames);
    const headers = new Array<RecordHeader>(count);
    for (let index = 0; index < count; index++) {
      headers[index] = { key: this.#headerName(end), value: this.#nullableBytes(end) };
    }
    return headers;
  }

  #namedHeaders(count: number, end: number, names: readonly Buffer[]): readonly RecordHeader[] {
    let headers: RecordHeader[] | undefined;
    for (let index = 0; index < count; index++) {
      const start = this.#skipHeaderName(end);
      const length = this.#varints.position - start;
      let found: Buffer | undefined;
      for (const name of names) if (name.length === length && hasAt(this.#bytes, start, name)) found = name;
      if (found === undefined) this.#skipNullableBytes(end);
      else (headers ??= []).push({ key: found.toString(), value: this.#nullableBytes(end) });
    }
    return headers ?? NO_HEADERS;
  }

  #headerName(end: number): string {
    return this.#bytes.toString('utf8', this.#skipHeaderName(end), this.#varints.position);
  }

  /** Returns the position of the name. */
  #skipHeaderName(end: number): number {
    const varints = this.#varints;
    const length = varints.readVarint();
    const start = varints.position;
    if (length < 0 || length > end - start) throw invalid('the length of a header name is invalid', start);
    varints.position = start + length;
    return start;
  }
}

function invalid(reason: string, position: number): BarnabasError {
  return new BarnabasError('INVALID_RECORD', `Invalid record before byte ${position}: ${reason}`, { position });
}

/** Faster than Buffer.compare for short keys, most of which differ in their first bytes. */
export function hasAt(content: Buffer, at: number, wanted: Buffer): boolean {
  for (let index = 0; index < wanted.length; index++) if (content[at + index] !== wanted[index]) return false;
  return true;
}
