/**
 * Builds one record batch. Each record is written once, directly into the output buffer, and the header is filled in
 * last. An uncompressed batch is a view of the builder's buffer, so a builder cannot be reused.
 */
import { assert } from '@barnabas/common';
import { compress, compressionCode, compressionLevel } from '../compression/index.js';
import type { CompressionType } from '../compression/index.js';
import { BarnabasError } from '../errors.js';
import { REQUEST_LIMITS, tooManyElements } from '../request-limits.js';
import { sizeOfVarint, sizeOfVarlong, writeVarint, writeVarlong } from '../varint.js';
import { computeCrc, patchBatch, writeProducerState } from './header.js';
import * as layout from './layout.js';
import { NO_PRODUCER } from './types.js';
import type { ProducerState, Record, RecordHeader } from './types.js';
import { keptUntilMs } from './delayed-records.js';

/** Kafka's default for max.message.bytes and for the producer's max.request.size. */
export const DEFAULT_MAX_BATCH_BYTES = 1024 * 1024;

/** Options of a `BatchBuilder`. */
export interface BatchBuilderOptions {
  /** The compression codec. Default `none`. */
  readonly compression?: CompressionType;
  /** The compression level, for gzip and zstd. */
  readonly compressionLevel?: number;
  /**
   * The uncompressed size at which the batch is full (batch.size). The first record is accepted even if it is larger.
   */
  readonly maxBytes: number;
  /** The hard limit on uncompressed size, which applies even to a batch with a single record. */
  readonly maxBatchBytes?: number;
  /** The name of the maxBatchBytes limit in error messages. Default: the topic's max.message.bytes. */
  readonly limitName?: string;
  /** The buffer to build in. An uncompressed batch is a view of it, so do not reuse it while the batch is in use. */
  readonly buffer?: Buffer;
  /**
   * Returns a larger buffer, into which the current contents are copied immediately, or undefined if no memory is
   * available and the record cannot be added. Default: allocates a buffer of twice the size.
   */
  readonly grow?: (buffer: Buffer, neededBytes: number) => Buffer | undefined;
}

/** The header fields that are set when a batch is built. */
export interface BatchFields extends ProducerState {
  /** Whether the batch belongs to a transaction. */
  readonly isTransactional?: boolean;
  /** Whether the batch holds a control record, such as a transaction marker. */
  readonly isControl?: boolean;
  /** Left at 0 by producers: the leader assigns it. */
  readonly baseOffset?: number;
  /** Left at -1 by producers: the leader assigns it. */
  readonly partitionLeaderEpoch?: number;
}

const MAX_ELEMENTS = REQUEST_LIMITS.elements;
const INITIAL_BYTES = 4096;
/** The difference between any two timestamps from -1 to this value is a safe integer. */
const MAX_TIMESTAMP = Number.MAX_SAFE_INTEGER - 1;
/** Below this many bytes, a loop is faster than TypedArray.set. */
const COPY_BY_LOOP_BELOW = 24;

/**
 * Builds one record batch in Kafka's RecordBatch v2 format.
 *
 * @example
 * ```ts
 * import { BatchBuilder, decodeRecords } from '@barnabas/protocol';
 *
 * const builder = new BatchBuilder({ maxBytes: 16_384 });
 * builder.tryAppend({ key: null, value: Buffer.from('hello'), headers: [], timestamp: Date.now() });
 * for (const { offset, value } of decodeRecords(builder.build())) console.log(offset, value);
 * ```
 */
export class BatchBuilder {
  readonly #compression: CompressionType;
  readonly #level: number | undefined;
  #maxBytes: number;
  readonly #maxBatchBytes: number;
  readonly #limitName: string;
  readonly #larger: (buffer: Buffer, neededBytes: number) => Buffer | undefined;
  #buffer: Buffer;
  #position = layout.RECORDS_AT;
  #recordCount = 0;
  /** Records and headers. */
  #elements = 0;
  #baseTimestamp = -1;
  #maxTimestamp = -1;
  /** The latest time until which a delayed record must be retained. */
  #keptUntilMs = -1;
  #isBuilt = false;

  /** Creates an empty batch. */
  constructor(options: BatchBuilderOptions) {
    const { compression = 'none', maxBytes, maxBatchBytes = DEFAULT_MAX_BATCH_BYTES } = options;
    // Validates the codec and level now, instead of failing when the batch is sent.
    compressionLevel(compression, options.compressionLevel);
    this.#compression = compression;
    this.#level = options.compressionLevel;
    this.#maxBytes = Math.min(maxBytes, maxBatchBytes);
    this.#maxBatchBytes = maxBatchBytes;
    this.#limitName = options.limitName ?? "the topic's max.message.bytes";
    this.#larger = options.grow ?? doubleCapacity;
    this.#buffer = options.buffer ?? Buffer.allocUnsafeSlow(INITIAL_BYTES);
    assert(this.#buffer.length >= layout.RECORDS_AT, 'the buffer has space for the batch header');
  }

  /** The number of records appended so far. */
  get recordCount(): number {
    return this.#recordCount;
  }

  /** The uncompressed size of the batch, including its header. */
  get sizeInBytes(): number {
    return this.#position;
  }

  /** The largest timestamp, or -1 if no record has a timestamp yet. */
  get maxTimestamp(): number {
    return this.#maxTimestamp;
  }

  /** Sets the size at which the batch is full. */
  extendTo(maxBytes: number): void {
    this.#maxBytes = Math.min(maxBytes, this.#maxBatchBytes);
  }

  /**
   * Appends a record. Returns false if the batch is full or no memory is available. Throws MESSAGE_TOO_LARGE if the
   * record cannot fit in any batch, and INVALID_TIMESTAMP if its timestamp is invalid.
   */
  tryAppend(record: Record): boolean {
    assert(!this.#isBuilt, 'a builder builds only one batch');
    const { key, value, headers, timestamp } = record;
    if (!Number.isSafeInteger(timestamp) || timestamp < -1 || timestamp > MAX_TIMESTAMP)
      throw invalidTimestamp(timestamp);
    const elements = this.#elements + 1 + headers.length;
    // A batch without a size limit is not for a leader: it passes stored records on to a consumer.
    if (elements > MAX_ELEMENTS && this.#maxBatchBytes < Infinity) {
      if (headers.length >= MAX_ELEMENTS) throw tooManyElements();
      return false;
    }
    const count = this.#recordCount;
    const timestampDelta = count === 0 ? 0 : timestamp - this.#baseTimestamp;
    const bodyBytes =
      1 +
      sizeOfVarlong(timestampDelta) +
      sizeOfVarint(count) +
      sizeOfNullable(key) +
      sizeOfNullable(value) +
      sizeOfHeaders(headers);
    const recordBytes = sizeOfVarint(bodyBytes) + bodyBytes;
    const end = this.#position + recordBytes;
    if (end > this.#maxBytes && !this.#acceptsOversized(recordBytes)) return false;
    if (end > this.#buffer.length && !this.#grow(end)) return false;
    this.#write(record, bodyBytes, timestampDelta);
    if (count === 0) this.#baseTimestamp = timestamp;
    if (timestamp > this.#maxTimestamp) this.#maxTimestamp = timestamp;
    if (headers.length > 0) this.#keptUntilMs = Math.max(this.#keptUntilMs, keptUntilMs(record));
    this.#recordCount = count + 1;
    this.#elements = elements;
    return true;
  }

  /** Fills in the header and returns the batch. The builder cannot be used afterwards. */
  build(fields: BatchFields = NO_PRODUCER): Buffer {
    return this.#build(fields, undefined);
  }

  /** Like `build`, with a function that compresses the records elsewhere, such as in a worker thread. */
  static async buildWith(
    builder: BatchBuilder,
    compressor: (type: CompressionType, data: Uint8Array) => Promise<Uint8Array>,
    fields: BatchFields,
  ): Promise<Buffer> {
    const records = builder.#buffer.subarray(layout.RECORDS_AT, builder.#position);
    return builder.#build(fields, await compressor(builder.#compression, records));
  }

  #build(fields: BatchFields, compressed: Uint8Array | undefined): Buffer {
    assert(!this.#isBuilt, 'a builder builds only one batch');
    assert(this.#recordCount > 0, 'a batch has records');
    this.#isBuilt = true;
    const batch = this.#batchWithoutHeader(compressed);
    patchBatch(batch, 0, {
      baseOffset: fields.baseOffset ?? 0,
      partitionLeaderEpoch: fields.partitionLeaderEpoch ?? -1,
    });
    batch.writeInt32BE(batch.length - layout.LENGTH_OVERHEAD_BYTES, layout.BATCH_LENGTH_AT);
    batch.writeInt8(layout.MAGIC, layout.MAGIC_AT);
    batch.writeUInt16BE(this.#attributes(fields), layout.ATTRIBUTES_AT);
    batch.writeInt32BE(this.#recordCount - 1, layout.LAST_OFFSET_DELTA_AT);
    layout.writeInt64(batch, this.#baseTimestamp, layout.BASE_TIMESTAMP_AT);
    layout.writeInt64(batch, Math.max(this.#maxTimestamp, this.#keptUntilMs), layout.MAX_TIMESTAMP_AT);
    writeProducerState(batch, 0, fields);
    batch.writeInt32BE(this.#recordCount, layout.RECORD_COUNT_AT);
    batch.writeUInt32BE(computeCrc(batch, 0, batch.length), layout.CRC_AT);
    return batch;
  }

  /** Accepts a record that exceeds maxBytes only if it is the first. Throws if it cannot fit in any batch. */
  #acceptsOversized(recordBytes: number): boolean {
    const alone = layout.RECORDS_AT + recordBytes;
    if (alone > this.#maxBatchBytes) {
      throw new BarnabasError(
        'MESSAGE_TOO_LARGE',
        `A record of ${recordBytes} bytes makes the batch larger than ${this.#limitName} (${this.#maxBatchBytes} bytes)`,
        { recordBytes, maxBatchBytes: this.#maxBatchBytes },
      );
    }
    return this.#recordCount === 0;
  }

  #grow(neededBytes: number): boolean {
    const larger = this.#larger(this.#buffer, neededBytes);
    if (larger === undefined) return false;
    larger.set(this.#buffer.subarray(0, this.#position));
    this.#buffer = larger;
    return true;
  }

  #write(record: Record, bodyBytes: number, timestampDelta: number): void {
    const buffer = this.#buffer;
    let position = writeVarint(buffer, this.#position, bodyBytes);
    buffer[position++] = 0; // attributes
    position = writeVarlong(buffer, position, timestampDelta);
    position = writeVarint(buffer, position, this.#recordCount);
    position = writeNullable(buffer, position, record.key);
    position = writeNullable(buffer, position, record.value);
    const { headers } = record;
    position = writeVarint(buffer, position, headers.length);
    for (let index = 0; index < headers.length; index++) {
      position = writeHeader(buffer, position, headers[index] as RecordHeader);
    }
    this.#position = position;
  }

  #batchWithoutHeader(given: Uint8Array | undefined): Buffer {
    if (this.#compression === 'none') return this.#buffer.subarray(0, this.#position);
    const records = this.#buffer.subarray(layout.RECORDS_AT, this.#position);
    const compressed = given ?? compress(this.#compression, records, this.#level);
    const batch = Buffer.allocUnsafeSlow(layout.RECORDS_AT + compressed.length);
    batch.set(compressed, layout.RECORDS_AT);
    return batch;
  }

  #attributes(fields: BatchFields): number {
    return (
      compressionCode(this.#compression) |
      (fields.isTransactional === true ? layout.TRANSACTIONAL_BIT : 0) |
      (fields.isControl === true ? layout.CONTROL_BIT : 0)
    );
  }
}

function doubleCapacity(buffer: Buffer, neededBytes: number): Buffer {
  return Buffer.allocUnsafeSlow(Math.max(neededBytes, buffer.length * 2));
}

function sizeOfNullable(bytes: Uint8Array | null): number {
  return bytes === null ? 1 : sizeOfVarint(bytes.length) + bytes.length;
}

function sizeOfHeaders(headers: readonly RecordHeader[]): number {
  let size = sizeOfVarint(headers.length);
  for (let index = 0; index < headers.length; index++) {
    const { key, value } = headers[index] as RecordHeader;
    const keyBytes = Buffer.byteLength(key);
    size += sizeOfVarint(keyBytes) + keyBytes + sizeOfNullable(value);
  }
  return size;
}

function writeNullable(buffer: Buffer, position: number, bytes: Uint8Array | null): number {
  if (bytes === null) {
    buffer[position] = 1; // -1
    return position + 1;
  }
  const length = bytes.length;
  const start = writeVarint(buffer, position, length);
  if (length < COPY_BY_LOOP_BELOW) {
    for (let index = 0; index < length; index++) buffer[start + index] = bytes[index] as number;
  } else {
    buffer.set(bytes, start);
  }
  return start + length;
}

function writeHeader(buffer: Buffer, position: number, header: RecordHeader): number {
  const keyBytes = Buffer.byteLength(header.key);
  const start = writeVarint(buffer, position, keyBytes);
  buffer.write(header.key, start, keyBytes, 'utf8');
  return writeNullable(buffer, start + keyBytes, header.value);
}

function invalidTimestamp(timestamp: number): BarnabasError {
  return new BarnabasError(
    'INVALID_TIMESTAMP',
    `A timestamp must be milliseconds since the Unix epoch, or -1 for none, not ${timestamp}`,
    {
      timestamp,
    },
  );
}
