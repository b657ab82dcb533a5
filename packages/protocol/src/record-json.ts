/**
 * Lossless conversion between records and JSON lines, the format of `barnabas consume --format json` and of the
 * gateway's HTTP API.
 */
import { isUtf8 } from 'node:buffer';
import { TIME_FORMS, parseTime } from '@barnabas/common/text';

export interface InputHeader {
  readonly key: string;
  readonly value: Buffer | null;
}

export interface InputRecord {
  readonly key: Buffer | null;
  readonly value: Buffer | null;
  readonly headers?: readonly InputHeader[];
  readonly partition?: number;
  /** Milliseconds since the Unix epoch. */
  readonly timestamp?: number;
}

/**
 * Thrown for a line that is not a valid record. The message gives the cause and remedy, and the caller adds the line
 * number.
 */
export class RecordInputError extends Error {
  override readonly name = 'RecordInputError';
}

const FORM = '{"key":"k","value":"v","headers":[{"key":"h","value":"1"}],"timestamp":0,"partition":0}';
/** Of a record as it is printed. Where it was is read over. */
const KNOWN = new Set([
  'topic',
  'partition',
  'offset',
  'timestamp',
  'key',
  'keyBase64',
  'value',
  'valueBase64',
  // The console's export has them beside the bytes.
  'keyDecoded',
  'valueDecoded',
  'headers',
]);
const SHOWN_CHARACTERS = 60;

const strictUtf8 = new TextDecoder('utf-8', { fatal: true });

export function readJsonRecord(line: Buffer): InputRecord {
  const json = parsed(line);
  const unknown = Object.keys(json).find((name) => !KNOWN.has(name));
  if (unknown !== undefined) {
    throw new RecordInputError(
      `has ${shortenedJson(unknown)}, which no record has: a line is ${FORM}, with keyBase64 and valueBase64 for bytes`,
    );
  }
  const { headers, partition, timestamp } = json;
  return {
    key: bytesOf(json, 'key'),
    value: bytesOf(json, 'value'),
    ...(headers === undefined || headers === null ? {} : { headers: jsonHeaders(headers) }),
    ...(partition === undefined || partition === null
      ? {}
      : { partition: wholeNumber('partition', partition, 2 ** 31 - 1) }),
    // -1: it had none.
    ...(timestamp === undefined || timestamp === null || timestamp === -1 ? {} : { timestamp: timeOf(timestamp) }),
  };
}

function parsed(line: Buffer): Record<string, unknown> {
  let json: unknown;
  try {
    json = JSON.parse(strictUtf8.decode(line));
  } catch (error) {
    const hint =
      line[0] === 0x5b || line[0] === 0x7b
        ? `; each record is one line: "jq -c '.[]'" or "jq -c ." writes them so`
        : '';
    throw new RecordInputError(`is not JSON (${error instanceof Error ? error.message : String(error)})${hint}`);
  }
  if (typeof json === 'object' && json !== null && !Array.isArray(json)) return json as Record<string, unknown>;
  const hint = Array.isArray(json) ? `; "jq -c '.[]'" writes the elements of a list as lines` : '';
  throw new RecordInputError(`is no JSON object: a line is ${FORM}${hint}`);
}

function bytesOf(json: Readonly<Record<string, unknown>>, name: string): Buffer | null {
  const text = json[name];
  const base64 = json[`${name}Base64`];
  if (text !== undefined && base64 !== undefined)
    throw new RecordInputError(`has both ${name} and ${name}Base64: leave one out`);
  if (base64 !== undefined) {
    const bytes = Buffer.from(typeof base64 === 'string' ? base64 : '', 'base64');
    if (typeof base64 === 'string' && withoutPadding(bytes.toString('base64')) === withoutPadding(base64)) return bytes;
    throw new RecordInputError(`has ${shortenedJson(base64)} for ${name}Base64, which is not base64`);
  }
  if (text === undefined || text === null) return null;
  if (typeof text !== 'string') {
    throw new RecordInputError(
      `has ${shortenedJson(text)} for ${name}, which is a text or null: JSON inside of a text has its quotes as \\"`,
    );
  }
  if (/\p{Surrogate}/u.test(text))
    throw new RecordInputError(`has half a character in ${name}: write bytes that are no text as ${name}Base64`);
  return Buffer.from(text);
}

function withoutPadding(base64: string): string {
  return base64.replace(/={1,2}$/, '');
}

function jsonHeaders(headers: unknown): readonly InputHeader[] {
  if (!Array.isArray(headers))
    throw new RecordInputError(`has ${shortenedJson(headers)} for headers, which are a list: ${FORM}`);
  return headers.map((header: unknown) => {
    const { key, ...rest } = (typeof header === 'object' && header !== null ? header : {}) as Record<string, unknown>;
    const isSound =
      typeof key === 'string' && Object.keys(rest).every((name) => name === 'value' || name === 'valueBase64');
    if (!isSound)
      throw new RecordInputError(`has ${shortenedJson(header)} for a header, which is {"key":"h","value":"1"}`);
    return { key, value: bytesOf(rest, 'value') };
  });
}

function timeOf(value: unknown): number {
  const ms = typeof value === 'number' || typeof value === 'string' ? parseTime(String(value)) : undefined;
  if (ms !== undefined) return ms;
  throw new RecordInputError(`has ${shortenedJson(value)} for timestamp: write ${TIME_FORMS}`);
}

function wholeNumber(name: string, value: unknown, max: number): number {
  if (Number.isSafeInteger(value) && (value as number) >= 0 && (value as number) <= max) return value as number;
  throw new RecordInputError(`has ${shortenedJson(value)} for ${name}, which is a whole number from 0`);
}

/** Returns `{key: 'text'}` for valid UTF-8, `{keyBase64: '…'}` for other bytes, and `{key: null}` for null. */
export function jsonBytes(name: string, value: Uint8Array | null): Record<string, string | null> {
  if (value === null) return { [name]: null };
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
  return isUtf8(bytes) ? { [name]: bytes.toString() } : { [`${name}Base64`]: bytes.toString('base64') };
}

/** A record with its position in a log. */
export interface PlacedRecord {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly { readonly key: string; readonly value: Uint8Array | null }[];
}

export function toJsonRecord({ topic, partition, offset, timestamp, key, value, headers }: PlacedRecord): object {
  const named = headers.map((header) => ({ key: header.key, ...jsonBytes('value', header.value) }));
  const place = { topic, partition, offset, timestamp };
  return { ...place, ...jsonBytes('key', key), ...jsonBytes('value', value), headers: named };
}

export function shortenedJson(value: unknown): string {
  const text = JSON.stringify(value) ?? 'nothing';
  return text.length > SHOWN_CHARACTERS ? `${text.slice(0, SHOWN_CHARACTERS)}…` : text;
}
