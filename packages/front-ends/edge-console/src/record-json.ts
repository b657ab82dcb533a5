/**
 * Converts records to JSON for the console. Text is kept as text, other data is shown in hexadecimal, and long values
 * are truncated unless the full value is requested.
 */
import { isUtf8 } from 'node:buffer';
import type { v1 } from '@barnabas/protocol';
import type { Decode, Decoded } from './decoding.js';

/** A key, a value or a header value. Null represents a Kafka null. */
export type Cell = {
  /** The size in bytes before truncation. */
  readonly size: number;
  /** Absent if the data is not text. */
  readonly text?: string;
  readonly hex?: string;
  /** The data was truncated. */
  readonly cut?: true;
  /** The data decoded to JSON with its registered schema, and truncated like text. */
  readonly decoded?: Decoded;
} | null;

export interface ShownRecord {
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  readonly key: Cell;
  readonly value: Cell;
  readonly headers: readonly (readonly [name: string, value: Cell])[];
  /** The fields of a JSON value. See fieldsOf. */
  readonly fields?: readonly (readonly [path: string, text: string])[];
  /** The number of omitted headers. */
  readonly moreHeaders?: number;
}

/** How much of a record is shown. */
export interface TruncationLimits {
  readonly characters: number;
  readonly bytes: number;
  readonly headers: number;
}

export const PREVIEW: TruncationLimits = { characters: 1_000, bytes: 64, headers: 20 };
export const NO_TRUNCATION: TruncationLimits = { characters: Infinity, bytes: Infinity, headers: Infinity };

export function showRecord(record: v1.ConsumedRecord, limits: TruncationLimits, decode?: Decode): ShownRecord {
  const { partition, offset, timestampMs, key, value, headers } = record;
  const displayed = headers.slice(0, limits.headers);
  return {
    partition,
    offset,
    timestamp: timestampMs,
    key: withDecoded(showBytes(key, limits), decode?.(key), limits),
    value: withDecoded(showBytes(value, limits), decode?.(value, record.headers), limits),
    headers: displayed.map(
      (header) => [truncateText(header.key, limits).text, showBytes(header.value, limits)] as const,
    ),
    ...(displayed.length < headers.length && { moreHeaders: headers.length - displayed.length }),
  };
}

export function withDecoded(cell: Cell, decoded: Decoded | undefined, limits: TruncationLimits): Cell {
  if (cell === null || decoded === undefined) return cell;
  const { text, isCut } = truncateText(decoded.json, limits);
  return { ...cell, decoded: { schema: decoded.schema, json: isCut ? `${text}…` : text } };
}

/** Control characters that do not occur in text. Tab, line feed and carriage return count as text. */

const CONTROL = /[\u0000-\u0008\u000b\u000c\u000e-\u001a\u001c-\u001f]/;

export function showBytes(bytes: Uint8Array | undefined, limits: TruncationLimits): Cell {
  if (bytes === undefined) return null;
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const size = buffer.length;
  if (isUtf8(buffer)) {
    // A character takes at most 4 bytes, so decode no more than needed.
    const begin = buffer.subarray(0, Math.min(size, limits.characters * 4 + 4)).toString('utf8');
    const { text, isCut } = truncateText(begin, limits);
    if (!CONTROL.test(text)) return { size, text, ...(isCut && { cut: true }) };
  }
  const shown = buffer.subarray(0, Math.min(size, limits.bytes));
  return { size, hex: shown.toString('hex'), ...(shown.length < size && { cut: true }) };
}

function truncateText(
  text: string,
  { characters }: TruncationLimits,
): { readonly text: string; readonly isCut: boolean } {
  if (text.length <= characters) return { text, isCut: false };
  const isSplit = /[\ud800-\udbff]/.test(text.charAt(characters - 1));
  return { text: text.slice(0, isSplit ? characters - 1 : characters), isCut: true };
}
