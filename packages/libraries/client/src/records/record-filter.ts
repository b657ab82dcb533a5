/** The consumer's `filter` option, and its conversion to the wire format. */
import { checkFilter } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { RecordBytes } from './records.js';

/** Selects records on the server. A record must meet all conditions. */
export interface RecordFilter {
  /** The key must be exactly this. */
  readonly key?: RecordBytes;
  /** The key must start with this. */
  readonly keyPrefix?: RecordBytes;
  /** The record must have each of these headers with the given value, or with any value if that is `true`. */
  readonly headers?: Readonly<Record<string, RecordBytes | true>>;
}

const isBytes = (value: unknown): boolean => typeof value === 'string' || value instanceof Uint8Array;
const isNonIterableObject = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !(Symbol.iterator in value);

/** A misspelled or undefined condition is rejected, because it would match every record. */
export function isRecordFilter(value: unknown): boolean {
  if (!isNonIterableObject(value)) return false;
  return Object.entries(value).every(([name, condition]: [string, unknown]) => {
    if (name !== 'headers') return (name === 'key' || name === 'keyPrefix') && isBytes(condition);
    return isNonIterableObject(condition) && Object.values(condition).every((item) => item === true || isBytes(item));
  });
}

/** Returns undefined for a filter without conditions. Throws INVALID_REQUEST for one that exceeds the limits. */
export function toWireFilter({ key, keyPrefix, headers = {} }: RecordFilter): v1.RecordFilter | undefined {
  const filter: v1.RecordFilter = {
    key: key === undefined ? undefined : Buffer.from(key),
    keyPrefix: keyPrefix === undefined ? undefined : Buffer.from(keyPrefix),
    headers: Object.entries(headers).map(([name, value]) => ({
      key: name,
      value: value === true ? undefined : Buffer.from(value),
    })),
  };
  checkFilter(filter);
  return key === undefined && keyPrefix === undefined && filter.headers.length === 0 ? undefined : filter;
}

/** Bytes that are valid UTF-8 are returned as strings. */
export function fromWireFilter({ key, keyPrefix, headers }: v1.RecordFilter): RecordFilter {
  const readable = (bytes: Buffer): RecordBytes =>
    Buffer.from(bytes.toString()).equals(bytes) ? bytes.toString() : bytes;
  const conditions = headers.map(({ key: name, value }) => [name, value === undefined || readable(value)] as const);
  return {
    ...(key && { key: readable(key) }),
    ...(keyPrefix && { keyPrefix: readable(keyPrefix) }),
    ...(conditions.length > 0 && { headers: Object.fromEntries(conditions) }),
  };
}
