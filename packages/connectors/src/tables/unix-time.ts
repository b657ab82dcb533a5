/** Converts Unix timestamps for date and time columns. */
import { timeOfField } from '@barnabas/connect';

/** Databases take 8, 12 and 14 digits for a date: 20260131120000. Those of seconds, and of smaller units, are others. */
const UNIX_TIME = /^(?:\d{10}|\d{13}|\d{16}|\d{19})$/;

/**
 * The time of a number for a column of `type`; undefined for anything else. Databases would refuse most of them, and take
 * some for other days: 1712150000 is the 15th of December 2017 to MySQL, and 1712341231 a day of the year 171234 to
 * PostgreSQL.
 */
export function unixTimeFor(value: unknown, type: string): Date | undefined {
  const text = typeof value === 'number' || typeof value === 'string' || typeof value === 'bigint' ? String(value) : '';
  const ms =
    /^(?:date(?:time)?|timestamp(?:tz)?)\b/i.test(type) && UNIX_TIME.test(text) ? timeOfField(text) : undefined;
  return ms === undefined ? undefined : new Date(ms);
}
