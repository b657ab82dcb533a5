/**
 * Applies a RecordFilter to batches. The result looks like a compacted log, which every reader already handles.
 *
 * Invariants:
 *   FIL1  the result has exactly the matching records, with their offsets and bytes unchanged
 *   FIL2  the result ends with the last batch, even if that is left empty, so that a reader learns the offset and the
 *         leader epoch at which it continues
 *   FIL3  a batch that cannot be decoded is passed on unchanged, so that the reader reports it at its offset
 */
import { runToEnd, waitFor } from '@barnabas/common';
import type { Steps } from '@barnabas/common';
import { compress, DEFAULT_MAX_DECOMPRESSED_BYTES, SHORT_DECOMPRESSED_BYTES } from '../compression/index.js';
import { BarnabasError } from '../errors.js';
import type * as v1 from '../messages/v1.js';
import { emptyBatch, sealed } from './compacted.js';
import { splitBatches, validateBatch } from './header.js';
import * as layout from './layout.js';
import { hasAt, RecordReader, newSpan } from './records.js';
import type { RecordSpan } from './records.js';

const MAX_HEADERS = 16;
const MAX_BYTES = 4_096;
const STEP_BYTES = 2 * 1024 * 1024;
const STEP_BATCHES = 1_000;

/** Throws INVALID_REQUEST if the filter exceeds the limits. */
export function checkFilter(filter: v1.RecordFilter): void {
  const { key, keyPrefix } = filter;
  const headers = headerConditions(filter);
  let bytes = (key?.length ?? 0) + (keyPrefix?.length ?? 0);
  for (const header of headers) bytes += Buffer.byteLength(header.key) + (header.value?.length ?? 0);
  if (headers.length <= MAX_HEADERS && bytes <= MAX_BYTES) return;
  throw new BarnabasError(
    'INVALID_REQUEST',
    `The filter has ${headers.length} headers and ${bytes} bytes, but the limits are ${MAX_HEADERS} headers and ${MAX_BYTES} bytes. Use fewer or shorter conditions.`,
  );
}

function headerConditions({ headers, headerPrefix }: v1.RecordFilter): readonly v1.Header[] {
  return headerPrefix === undefined ? headers : [...headers, headerPrefix];
}

export interface FilteredBatches {
  /** A copy that shares no memory with the input. */
  readonly batches: Buffer;
  /** Whether the result only advances the position. */
  readonly isEmpty: boolean;
  /** A measure of the work done: the size of the records after decompression. */
  readonly scannedBytes: number;
}

/** Set `checkCrcs` unless the batches have been verified, because the result gets new checksums. */
export function filterBatches(batches: Buffer, filter: v1.RecordFilter, checkCrcs: boolean): FilteredBatches {
  return runToEnd(filterBatchesInSteps(batches, filter, checkCrcs));
}

/**
 * Like `filterBatches`, for `runSliced`. A megabyte of compressed batches can take minutes. `filterLarge` takes over each
 * batch that is too large for one step.
 */
export function* filterBatchesInSteps(
  batches: Buffer,
  filter: v1.RecordFilter,
  checkCrcs: boolean,
  filterLarge?: (batch: Buffer, filter: v1.RecordFilter) => Promise<FilteredBatches>,
): Steps<FilteredBatches> {
  const options = {
    headerNames: headerConditions(filter).map(({ key }) => Buffer.from(key)),
    maxDecompressedBytes: filterLarge === undefined ? DEFAULT_MAX_DECOMPRESSED_BYTES : SHORT_DECOMPRESSED_BYTES,
  };
  let count = 0;
  const kept: Buffer[] = [];
  let isEmpty = true;
  let scannedBytes = 0;
  for (const { header, bytes, at } of splitBatches(batches)) {
    if (scannedBytes > STEP_BYTES || ++count % STEP_BATCHES === 0) yield;
    let rest: Buffer | undefined = bytes;
    try {
      if (checkCrcs) validateBatch(bytes);
      const reader = new RecordReader(bytes, 0, options);
      scannedBytes += reader.content.length;
      rest = header.isControl ? undefined : filterBatch(bytes, reader, filter);
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      if (filterLarge !== undefined && error.errorName === 'MESSAGE_TOO_LARGE') {
        const filtered = yield* waitFor(filterLarge(bytes, filter));
        scannedBytes += filtered.scannedBytes;
        rest = filtered.isEmpty ? undefined : filtered.batches;
      }
    }
    isEmpty &&= rest === undefined;
    if (rest !== undefined) kept.push(rest);
    else if (at + bytes.length === batches.length) kept.push(header.isControl ? bytes : emptyBatch(bytes));
  }
  return { batches: Buffer.concat(kept), isEmpty, scannedBytes };
}

/** Returns the batch with only the matching records, or undefined if there are none. */
function filterBatch(batch: Buffer, reader: RecordReader, filter: v1.RecordFilter): Buffer | undefined {
  const { header, content } = reader;
  // Each requester filters the same replies. A byte search rules out most batches much faster than decoding them.
  const prefix = filter.headerPrefix?.value;
  if (prefix !== undefined && !content.includes(prefix)) return undefined;
  const span = newSpan();
  const kept: Buffer[] = [];
  while (reader.remaining > 0) {
    const from = reader.position;
    reader.readSpan(span);
    if (matches(filter, span, content)) kept.push(content.subarray(from, reader.position));
  }
  reader.finish();
  if (kept.length === 0) return undefined;
  if (kept.length === header.recordCount) return batch;
  const records = Buffer.concat(kept);
  // Compressing again is worth its cost only if the result would otherwise be larger than the original.
  const isCompressed = header.compression !== 'none' && layout.RECORDS_AT + records.length > batch.length;
  const stored = isCompressed ? compress(header.compression, records) : records;
  const rest = Buffer.concat([batch.subarray(0, layout.RECORDS_AT), stored]);
  if (!isCompressed) {
    rest.writeUInt16BE(rest.readUInt16BE(layout.ATTRIBUTES_AT) & ~layout.COMPRESSION_MASK, layout.ATTRIBUTES_AT);
  }
  rest.writeInt32BE(kept.length, layout.RECORD_COUNT_AT);
  return sealed(rest);
}

/** Whether a record that is already decoded matches. */
export function matchesFilter(filter: v1.RecordFilter, { key, headers }: Pick<v1.Record, 'key' | 'headers'>): boolean {
  const span = {
    keyAt: 0,
    keyLength: key?.length ?? -1,
    headers: headers.map((header) => ({ key: header.key, value: header.value ?? null })),
  };
  return matches(filter, span, key ?? Buffer.alloc(0));
}

type FilteredSpan = Pick<RecordSpan, 'keyAt' | 'keyLength' | 'headers'>;

function matches(filter: v1.RecordFilter, span: FilteredSpan, content: Buffer): boolean {
  const { key, keyPrefix, headers, headerPrefix } = filter;
  if (headerPrefix !== undefined && !hasHeaderPrefix(span, headerPrefix)) return false;
  if (key !== undefined && (span.keyLength !== key.length || !hasAt(content, span.keyAt, key))) return false;
  if (keyPrefix !== undefined && (span.keyLength < keyPrefix.length || !hasAt(content, span.keyAt, keyPrefix))) {
    return false;
  }
  return headers.every(({ key: name, value }) =>
    span.headers.some(
      (header) => header.key === name && (value === undefined || (header.value !== null && value.equals(header.value))),
    ),
  );
}

function hasHeaderPrefix({ headers }: FilteredSpan, { key: name, value: prefix }: v1.Header): boolean {
  return headers.some(
    ({ key, value }) =>
      key === name &&
      (prefix === undefined || (value !== null && value.length >= prefix.length && hasAt(value as Buffer, 0, prefix))),
  );
}
