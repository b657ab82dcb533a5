/**
 * Records of queues that wait for their time. Retention must not delete them before, and brokers do not decode records
 * on the hot path: so the largest timestamp in a batch's header also counts the time until which such a record is kept.
 * Timestamps of records are not touched.
 */
import type { Record, RecordHeader } from './types.js';

/** Not delivered by queues before this time: milliseconds since 1970, as text. */
export const DELIVER_AT_HEADER = 'barnabas.deliver.at.ms';

/** Delays a thin client's record by this many milliseconds, by the clock of the node that receives it. */
const DELAY_HEADER = 'barnabas.delay.ms';

/** A thin client's header as it is stored: a delay becomes a delivery time. A malformed delay is kept as it is. */
export function toStoredHeader(
  { key, value }: { readonly key: string; readonly value?: Buffer | undefined },
  now: number,
): RecordHeader {
  const delayMs = key === DELAY_HEADER && value !== undefined ? Number(value.toString()) : NaN;
  if (!Number.isSafeInteger(now + delayMs) || delayMs <= 0) return { key, value: value ?? null };
  return { key: DELIVER_AT_HEADER, value: Buffer.from(String(now + delayMs)) };
}

const [MIN_AFTER_MS, MAX_AFTER_MS] = [10 * 60_000, 24 * 3_600_000];

/**
 * Until when retention leaves the record in its log: from its time on as long again as it has waited, but ten minutes at
 * least and a day at most, for workers that are busy or away and for retries. Then it is as old as any record of that time. -1: it waits for no time.
 */
export function keptUntilMs({ headers, timestamp }: Pick<Record, 'headers' | 'timestamp'>): number {
  for (let index = 0; index < headers.length; index++) {
    const header = headers[index];
    if (header?.key !== DELIVER_AT_HEADER || header.value === null) continue;
    const dueMs = Number(Buffer.from(header.value).toString());
    if (!Number.isSafeInteger(dueMs) || dueMs <= timestamp) return -1;
    return waitsUntilMs(dueMs, timestamp);
  }
  return -1;
}

/** The same of a record whose time is known. */
export function waitsUntilMs(dueMs: number, timestamp: number): number {
  const waitMs = dueMs - Math.max(0, timestamp);
  return Math.min(Number.MAX_SAFE_INTEGER - 1, dueMs + Math.min(MAX_AFTER_MS, Math.max(MIN_AFTER_MS, waitMs)));
}
