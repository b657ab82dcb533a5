/** Converts Unix timestamps for date and time columns. */
import { timeOfField } from '@barnabas/connect';

/**
 * Databases parse 8, 12 and 14 digits as a date, such as 20260131120000. Unix timestamps in seconds or finer units have
 * other lengths.
 */
const UNIX_TIME = /^(?:\d{10}|\d{13}|\d{16}|\d{19})$/;

/**
 * Converts a Unix timestamp for a date or time column, and returns undefined for anything else. Databases reject most
 * such numbers and misread some: MySQL reads 1712150000 as 15 December 2017, and PostgreSQL reads 1712341231 as a day
 * in the year 171234.
 */
export function unixTimeFor(value: unknown, type: string): Date | undefined {
  const text = typeof value === 'number' || typeof value === 'string' || typeof value === 'bigint' ? String(value) : '';
  const ms =
    /^(?:date(?:time)?|timestamp(?:tz)?)\b/i.test(type) && UNIX_TIME.test(text) ? timeOfField(text) : undefined;
  return ms === undefined ? undefined : new Date(ms);
}
