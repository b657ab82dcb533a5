/**
 * Retention of delayed queue records. Retention must not delete a record before it is due, and brokers do not decode
 * records on the hot path. The max timestamp in the batch header therefore also covers the time until which such a
 * record must be retained. Record timestamps are unchanged.
 */
import type { Record, RecordHeader } from './types.js';

/** The header that gives a queue record's earliest delivery time, as a string of milliseconds since the Unix epoch. */
export const DELIVER_AT_HEADER = 'barnabas.deliver.at.ms';

/** Delays a thin client's record by this many milliseconds, by the clock of the node that receives it. */
const DELAY_HEADER = 'barnabas.delay.ms';

/**
 * Converts a thin client's header for storage: a delay becomes a delivery time. A malformed delay is left unchanged.
 */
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
 * Returns the time until which a delayed record is exempt from retention, or -1 if it is not delayed. This is its
 * delivery time plus a grace period for retries and for busy or unavailable workers. The grace period equals the delay,
 * clamped to between ten minutes and one day. After that, the record ages as if it had been written at the returned
 * time.
 */
export function keptUntilMs({ headers, timestamp }: Pick<Record, 'headers' | 'timestamp'>): number {
  const dueMs = deliveryTimeMs(headers);
  return dueMs === undefined || dueMs <= timestamp ? -1 : waitsUntilMs(dueMs, timestamp);
}

/** Returns the latest valid delivery time in a record's headers. Forwarded headers may come with an earlier one. */
export function deliveryTimeMs(headers: Record['headers']): number | undefined {
  let latestMs: number | undefined;
  for (let index = 0; index < headers.length; index++) {
    const header = headers[index];
    if (header?.key !== DELIVER_AT_HEADER || header.value === null) continue;
    const dueMs = Number(Buffer.from(header.value).toString());
    if (Number.isSafeInteger(dueMs)) latestMs = Math.max(latestMs ?? dueMs, dueMs);
  }
  return latestMs;
}

/** Like `keptUntilMs`, for a record whose delivery time is already known. */
export function waitsUntilMs(dueMs: number, timestamp: number): number {
  const waitMs = dueMs - Math.max(0, timestamp);
  return Math.min(Number.MAX_SAFE_INTEGER - 1, dueMs + Math.min(MAX_AFTER_MS, Math.max(MIN_AFTER_MS, waitMs)));
}
