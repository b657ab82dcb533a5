/** The pages of the dead letter calls: their tokens, and the truncated letters that they list. */
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { hasCallerGivenUp } from './letter-format.js';
import type { ParsedLetter } from './letter-format.js';

/** The offsets of a partition that remain to be read. */
export interface OffsetRange {
  readonly partition: number;
  from: number;
  /** Exclusive. */
  readonly until: number;
}

const MAX_HEADERS = 100;
/** The headers of a letter may always have this size together, however short its value is to be. */
const MIN_HEADER_BYTES = 4_096;

export function tokenOf(ranges: readonly OffsetRange[]): string {
  const remaining = ranges.filter(({ from, until }) => from < until);
  return remaining.map(({ partition, from, until }) => `${partition}:${from}:${until}`).join();
}

/** The part of `current` that the token leaves to be read. Throws INVALID_REQUEST. */
export function rangesOf(token: string, current: readonly OffsetRange[]): OffsetRange[] {
  if (token === '') return current.map((range) => ({ ...range }));
  return token.split(',').flatMap((text) => {
    if (!/^\d{1,9}:\d{1,16}:\d{1,16}$/.test(text))
      throw new BarnabasError('INVALID_REQUEST', 'page_token is not valid. Pass the next_page_token of a response.');
    const [partition = 0, from = 0, until = 0] = text.split(':').map(Number);
    const range = current[partition];
    return range ? [{ partition, from: Math.max(from, range.from), until: Math.min(until, range.until) }] : [];
  });
}

export function checkedRange(name: string, value: number, max: number): number {
  if (value >= 0 && value <= max) return value;
  throw new BarnabasError('INVALID_REQUEST', `${name} must be from 0 to ${max}, not ${value}`);
}

/** Copies the bytes, so that the letter does not keep its batch in memory. */
export function summaryOf(
  record: v1.ConsumedRecord,
  letter: ParsedLetter,
  maxBytes: number,
  nowMs: number,
): v1.DeadLetter {
  let truncated = false;
  const cut = (bytes: Buffer | undefined, max: number): Buffer | undefined => {
    truncated ||= (bytes?.length ?? 0) > max;
    return bytes && Buffer.from(bytes.subarray(0, max));
  };
  const headers: v1.Header[] = [];
  let remainingBytes = Math.max(maxBytes, MIN_HEADER_BYTES);
  for (const header of letter.headers.slice(0, MAX_HEADERS)) {
    remainingBytes -= header.key.length;
    if (remainingBytes < 0) break;
    const value = cut(header.value, remainingBytes);
    remainingBytes -= value?.length ?? 0;
    headers.push({ key: header.key, value });
  }
  const [key, value] = [cut(record.key, Math.max(maxBytes, MIN_HEADER_BYTES)), cut(record.value, maxBytes)];
  const text = (whole: string): string => whole.slice(0, MIN_HEADER_BYTES);
  return {
    position: { partition: record.partition, offset: record.offset },
    topic: text(letter.topic),
    partition: letter.partition,
    offset: letter.offset,
    reason: text(letter.reason),
    attempts: letter.attempts,
    timestampMs: record.timestampMs,
    key,
    value,
    headers,
    valueBytes: record.value?.length ?? 0,
    truncated: headers.length < letter.headers.length || truncated,
    omitted: text(letter.omitted),
    callerGaveUp: hasCallerGivenUp(letter, nowMs),
  };
}
