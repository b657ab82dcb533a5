/**
 * Decodes batches into records for thin clients, in chunks small enough to send, so that a large batch never becomes
 * one large message. Control batches are skipped.
 */
import type * as v1 from '../messages/v1.js';
import { computeCrc, readBatchHeader, validateBatch } from './header.js';
import { openOrPlaceholder, oversizedRecord } from './oversized-records.js';
import { RecordReader } from './records.js';
import type { StoredRecord } from './types.js';
import type { Decompress } from '../compression/index.js';
import { DecompressionPostponed } from '../compression/index.js';

/** The number of key, value and header bytes to collect in one message. */
const CHUNK_BYTES = 256 * 1024;
const CHUNK_RECORDS = 5_000;
/** The size counted for a record in addition to its key, value and headers. */
const RECORD_OVERHEAD_BYTES = 24;
/** The tags and lengths of a header. They count, because a record can have millions of empty headers. */
const HEADER_OVERHEAD_BYTES = 8;
const PLACEHOLDER_BYTES = 160;

/** The partition and offset range to decode. */
export interface WantedRecords {
  /** The topic name. */
  readonly topic: string;
  /** The partition number, starting at 0. */
  readonly partition: number;
  /** The first offset, inclusive. */
  readonly from: number;
  /** The end offset, exclusive. */
  readonly until: number;
}

/** Options for decoding fetched batches as ConsumedRecord messages. */
export interface ConsumedRecordsOptions {
  /** Whether to verify CRCs. Disable it if the batches were verified when they were read. */
  readonly checkCrcs: boolean;
  /** Larger records are replaced by placeholders. Default: no limit, and no placeholders. */
  readonly maxRecordBytes?: number | undefined;
  /** Receives the decompressed size of each compressed batch, which stays in memory until the next batch. */
  readonly onDecompressed?: ((bytes: number) => void) | undefined;
  /** If it postpones a batch, a chunk with `ready` is yielded. */
  readonly decompress?: Decompress | undefined;
}

/** Records for one message. */
export interface ConsumedChunk {
  /** The decoded records, in offset order. */
  readonly records: v1.ConsumedRecord[];
  /** The size of the records in bytes. */
  readonly bytes: number;
  /** If set, the chunk is empty. Wait for this before taking the next one. */
  readonly ready?: Promise<void>;
}

/**
 * Yields the requested records in chunks, in offset order. An invalid batch throws after the preceding chunks have been
 * yielded.
 */
export function* consumedRecords(
  { topic, partition, from, until }: WantedRecords,
  batches: Buffer,
  { checkCrcs, maxRecordBytes = Infinity, onDecompressed, decompress }: ConsumedRecordsOptions,
): Generator<ConsumedChunk, void, undefined> {
  let records: v1.ConsumedRecord[] = [];
  let bytes = 0;
  for (let end = 0; end < batches.length; ) {
    const position = end;
    const header = readBatchHeader(batches, position);
    end += header.sizeInBytes;
    if (header.isControl) continue;
    // `validateBatch` would read the header again, so it is called only to report a mismatch.
    if (checkCrcs && computeCrc(batches, position, header.sizeInBytes) !== header.crc) validateBatch(batches, position);
    if (header.lastOffset < from || header.baseOffset >= until) continue;
    let reader = openOrPlaceholder(batches, position, header, maxRecordBytes < Infinity, decompress);
    while (reader instanceof DecompressionPostponed) {
      const results: Decompress[] = [];
      yield { records: [], bytes: 0, ready: reader.ready.then((result) => void results.push(result)) };
      reader = openOrPlaceholder(batches, position, header, maxRecordBytes < Infinity, results.pop());
    }
    if (!(reader instanceof RecordReader)) {
      if (reader.offset >= from && reader.offset < until) records.push({ ...reader, topic, partition });
      continue;
    }
    if (reader.content !== batches) onDecompressed?.(reader.content.length);
    while (reader.remaining > 0) {
      const record = reader.read();
      if (record.offset < from || record.offset >= until) continue;
      const size = weight(record);
      if (size - RECORD_OVERHEAD_BYTES > maxRecordBytes) {
        const placeholder = oversizedRecord(
          record.offset,
          record.timestamp,
          size - RECORD_OVERHEAD_BYTES,
          maxRecordBytes,
        );
        records.push({ ...placeholder, topic, partition });
        bytes += PLACEHOLDER_BYTES;
      } else {
        records.push(toConsumed(topic, partition, record));
        bytes += size;
      }
      if (bytes < CHUNK_BYTES && records.length < CHUNK_RECORDS) continue;
      yield { records, bytes };
      records = [];
      bytes = 0;
    }
    reader.finish();
  }
  if (records.length > 0) yield { records, bytes };
}

function weight({ key, value, headers }: StoredRecord): number {
  let bytes = RECORD_OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0);
  // Iterating over the shared frozen array of a record without headers allocates an iterator.
  if (headers.length === 0) return bytes;
  for (const header of headers)
    bytes += HEADER_OVERHEAD_BYTES + Buffer.byteLength(header.key) + (header.value?.length ?? 0);
  return bytes;
}

/** Converts a stored record to a ConsumedRecord. Its values are views that keep the fetched batches in memory. */
export function toConsumed(topic: string, partition: number, record: StoredRecord): v1.ConsumedRecord {
  return {
    topic,
    partition,
    offset: record.offset,
    timestampMs: record.timestamp,
    key: optionalBuffer(record.key),
    value: optionalBuffer(record.value),
    headers:
      record.headers.length === 0
        ? []
        : record.headers.map(({ key, value }) => ({ key, value: optionalBuffer(value) })),
  };
}

function optionalBuffer(bytes: Uint8Array | null): Buffer | undefined {
  if (bytes === null) return undefined;
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
