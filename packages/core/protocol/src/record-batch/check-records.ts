/**
 * Checks what a producer's batch header states against the records in it, as a Kafka leader does. Every record must be
 * decodable, the offset deltas must count from 0, and the record count must match. The max timestamp is recomputed,
 * because lookups by time and retention rely on it, and some clients leave it at -1.
 */
import { REQUEST_HEADERS } from '../request-headers.js';
import { BarnabasError } from '../errors.js';
import { RecordReader } from './records.js';
import type { RecordSpan } from './records.js';
import { DELIVER_AT_HEADER, keptUntilMs } from './delayed-records.js';

export interface RecordsSummary {
  /** The earliest and the latest record timestamp. Both are -1 if no record has one. */
  readonly earliestMs: number;
  readonly latestMs: number;
  /** The value that belongs in the header: `latestMs`, or the time until which a delayed record is retained. */
  readonly maxTimestamp: number;
  /** The latest time until which a delayed record is retained. Absent if no record is delayed. */
  readonly keptUntilMs?: number;
  readonly hasNullKey: boolean;
}

/** The only headers that the check and schema validation need. */
export const CHECKED_HEADERS: readonly Buffer[] = [Buffer.from(DELIVER_AT_HEADER), Buffer.from(REQUEST_HEADERS.schema)];
export const NO_RECORDS: RecordsSummary = { earliestMs: -1, latestMs: -1, maxTimestamp: -1, hasNullKey: false };

/** Sees each record, as positions in `reader.content`. It may throw to reject the batch. */
export type RecordVisitor = (span: RecordSpan, reader: RecordReader) => void;

const span: RecordSpan = { offset: 0, timestamp: 0, keyAt: 0, keyLength: 0, valueAt: 0, valueLength: 0, headers: [] };

/**
 * Reads all records of the batch at position `at`, whose CRC must have been verified. Throws INVALID_RECORD if they are
 * malformed, and MESSAGE_TOO_LARGE if they exceed the decompression limit. `open` replaces the default reader, for
 * example with that of a `BatchBudget`.
 */
export function checkRecords(batch: Buffer, at = 0, open?: () => RecordReader): RecordsSummary {
  return checkNextRecords(
    open ?? (() => new RecordReader(batch, at, { headerNames: CHECKED_HEADERS })),
    NO_RECORDS,
    Infinity,
  );
}

/** Continues a check for about `maxBytes` of records. It is complete when the reader has none remaining. */
export function checkNextRecords(
  open: () => RecordReader,
  before: RecordsSummary,
  maxBytes: number,
  visit?: RecordVisitor,
): RecordsSummary {
  let { earliestMs, latestMs, keptUntilMs: keptUntil = -1, hasNullKey } = before;
  try {
    const reader = open();
    const end = reader.position + maxBytes;
    while (reader.remaining > 0 && reader.position < end) {
      reader.readSpan(span);
      visit?.(span, reader);
      const { timestamp } = span;
      if (timestamp > latestMs) latestMs = timestamp;
      if (timestamp !== -1 && (earliestMs === -1 || timestamp < earliestMs)) earliestMs = timestamp;
      if (span.keyLength === -1) hasNullKey = true;
      if (span.headers.length > 0) keptUntil = Math.max(keptUntil, keptUntilMs(span));
    }
    if (reader.remaining === 0) reader.finish();
  } catch (error) {
    // Clients retry CORRUPT_MESSAGE, but the CRC shows that the batch was built this way.
    if (!(error instanceof BarnabasError) || error.errorName !== 'CORRUPT_MESSAGE') throw error;
    throw new BarnabasError('INVALID_RECORD', error.message, error.facts, { cause: error });
  } finally {
    if (span.headers.length > 0) span.headers = [];
  }
  const summary = { earliestMs, latestMs, maxTimestamp: Math.max(latestMs, keptUntil), hasNullKey };
  return keptUntil === -1 ? summary : { ...summary, keptUntilMs: keptUntil };
}
