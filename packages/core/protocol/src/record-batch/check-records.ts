/**
 * Checks what a producer's batch header states against the records in it, as a Kafka leader does. Every record must be
 * decodable, the offset deltas must count from 0, and the record count must match. The max timestamp is recomputed,
 * because lookups by time and retention rely on it, and some clients leave it at -1.
 */
import { BarnabasError } from '../errors.js';
import { RecordReader } from './records.js';
import type { RecordSpan } from './records.js';
import { keptUntilMs } from './delayed-records.js';

export interface RecordsSummary {
  /** The earliest and the latest record timestamp. Both are -1 if no record has one. */
  readonly earliestMs: number;
  readonly latestMs: number;
  /** The value that belongs in the header: `latestMs`, or the time until which a delayed record is retained. */
  readonly maxTimestamp: number;
  readonly hasNullKey: boolean;
}

const span: RecordSpan = { offset: 0, timestamp: 0, keyAt: 0, keyLength: 0, valueAt: 0, valueLength: 0, headers: [] };

/**
 * Reads all records of the batch at position `at`, whose CRC must have been verified. Throws INVALID_RECORD if they are
 * malformed, and MESSAGE_TOO_LARGE if they exceed the decompression limit. `open` replaces the default reader, for
 * example with that of a `BatchBudget`.
 */
export function checkRecords(batch: Buffer, at = 0, open?: () => RecordReader): RecordsSummary {
  let earliestMs = -1;
  let latestMs = -1;
  let keptUntil = -1;
  let hasNullKey = false;
  try {
    const reader = open?.() ?? new RecordReader(batch, at);
    while (reader.remaining > 0) {
      reader.readSpan(span);
      const { timestamp } = span;
      if (timestamp > latestMs) latestMs = timestamp;
      if (timestamp !== -1 && (earliestMs === -1 || timestamp < earliestMs)) earliestMs = timestamp;
      if (span.keyLength === -1) hasNullKey = true;
      if (span.headers.length > 0) keptUntil = Math.max(keptUntil, keptUntilMs(span));
    }
    reader.finish();
  } catch (error) {
    // Clients retry CORRUPT_MESSAGE, but the CRC shows that the batch was built this way.
    if (!(error instanceof BarnabasError) || error.errorName !== 'CORRUPT_MESSAGE') throw error;
    throw new BarnabasError('INVALID_RECORD', error.message, error.facts, { cause: error });
  } finally {
    if (span.headers.length > 0) span.headers = [];
  }
  return { earliestMs, latestMs, maxTimestamp: Math.max(latestMs, keptUntil), hasNullKey };
}
