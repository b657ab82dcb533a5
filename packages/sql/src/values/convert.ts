/**
 * Converts values between types, and to and from JSON. A failed conversion returns undefined, so that callers can
 * distinguish it from NULL.
 */
import { fromUnixTime, parseDate, timeOfField } from '@barnabas/common/text';
import { parseJson, stringifyJson } from '@barnabas/protocol';
import { arrayItems } from './array-text.js';
import { variantOf } from './types.js';
import type { SqlType } from './types.js';

const MIN_BIGINT = -(2n ** 63n);
const MAX_BIGINT = 2n ** 63n - 1n;
const INTEGER_TEXT = /^\s*[+-]?\d+\s*$/;
const NUMBER_TEXT = /^\s*[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?\s*$/;
/** What a Date can hold. */
const MAX_TIME = 8.64e15;

/** A number where that holds it exactly; undefined beyond 64 bits. */
export function wholeNumber(value: number | bigint): number | bigint | undefined {
  if (typeof value === 'number') return Number.isSafeInteger(value) ? value : undefined;
  if (value >= BigInt(Number.MIN_SAFE_INTEGER) && value <= BigInt(Number.MAX_SAFE_INTEGER)) return Number(value);
  return value >= MIN_BIGINT && value <= MAX_BIGINT ? value : undefined;
}

/** `value` as the type has it; it may be of any other type, or come from JSON. */
export function convert(value: unknown, type: SqlType): unknown {
  if (value === null || value === undefined) return null;
  switch (type.kind) {
    case 'BOOLEAN':
      if (typeof value === 'boolean') return value;
      return value === 'true' ? true : value === 'false' ? false : undefined;
    case 'INTEGER':
    case 'BIGINT': {
      const whole = toWhole(value instanceof Date ? value.getTime() : value);
      const fits = type.kind === 'BIGINT' || (typeof whole === 'number' && whole === (whole | 0));
      return fits ? whole : undefined;
    }
    case 'DOUBLE':
      if (typeof value === 'string') return toDouble(value);
      return typeof value === 'number' || typeof value === 'bigint' ? Number(value) : undefined;
    case 'VARCHAR':
      return toText(value);
    case 'BYTES':
      if (value instanceof Uint8Array) return value;
      return typeof value === 'string' ? Buffer.from(value, 'base64') : undefined;
    case 'TIMESTAMP':
      return toTime(value);
    case 'JSON':
      return value;
    case 'ARRAY':
      return Array.isArray(value) ? whole(value.map((item) => convert(item, type.element))) : undefined;
    case 'MAP':
      return isObject(value)
        ? members(Object.entries(value).map(([name, of]) => [name, convert(of, type.value)]))
        : undefined;
    case 'STRUCT':
      if (!isObject(value)) return undefined;
      return members(type.fields.map(({ name, type: of }) => [name, convert(memberOf(value, name), of)]));
    case 'NULL':
      return null;
  }
}

export const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Uint8Array);

/** A member by its name; if none has just that one, by its name in other letters. */
export function memberOf(value: Readonly<Record<string, unknown>>, name: string): unknown {
  if (Object.hasOwn(value, name)) return value[name];
  const lower = name.toLowerCase();
  const other = Object.keys(value).find((one) => one.toLowerCase() === lower);
  return other === undefined ? undefined : value[other];
}

const whole = (items: readonly unknown[]): unknown => (items.includes(undefined) ? undefined : items);
const members = (entries: readonly (readonly [string, unknown])[]): unknown =>
  entries.some(([, value]) => value === undefined) ? undefined : Object.fromEntries(entries);

function toWhole(value: unknown): number | bigint | undefined {
  if (typeof value === 'bigint') return wholeNumber(value);
  if (typeof value === 'number') return Number.isFinite(value) ? wholeNumber(BigInt(Math.trunc(value))) : undefined;
  if (typeof value === 'string' && INTEGER_TEXT.test(value))
    return wholeNumber(BigInt(value.trim().replace(/^\+/, '')));
  return undefined;
}

/** A number of JSON with all its digits, to compare it with others: 8.5 is not 8. Undefined for what is none. */
export function exactNumber(value: unknown): number | bigint | undefined {
  if (typeof value === 'number' || typeof value === 'bigint') return value;
  if (typeof value !== 'string') return undefined;
  return INTEGER_TEXT.test(value) ? BigInt(value.trim().replace(/^\+/, '')) : toDouble(value);
}

/** A finite number, or a text that is one; undefined for anything else. */
export function finiteNumber(value: unknown): number | undefined {
  const number = Number(exactNumber(value));
  return Number.isFinite(number) ? number : undefined;
}

function toDouble(text: string): number | undefined {
  if (NUMBER_TEXT.test(text)) return Number(text);
  return /^(NaN|-?Infinity)$/.test(text) ? Number(text) : undefined;
}

function toText(value: unknown): string {
  if (typeof value === 'string') return value;
  return typeof value === 'object' ? stringifyJson(value) : String(value);
}

/**
 * Numbers count from 1970, in the unit that their size tells. Texts are read as PostgreSQL reads them, in UTC without a
 * zone.
 */
function toTime(value: unknown): number | undefined {
  if (value instanceof Date) return timeWithin(value.getTime());
  if (typeof value === 'number' || typeof value === 'bigint') return timeWithin(fromUnixTime(Number(value)));
  if (typeof value !== 'string') return undefined;
  const date = parseDate(value, { first: 'month' }) ?? timeOfField(value);
  return date === undefined && INTEGER_TEXT.test(value) ? toTime(Number(value)) : date;
}

/** Milliseconds that are a time; undefined beyond what a Date can hold. */
export const timeWithin = (ms: number): number | undefined => (Math.abs(ms) <= MAX_TIME ? Math.trunc(ms) : undefined);

/** For stringifyJson: times in ISO 8601, bytes in base64, numbers that JSON lacks as texts. */
export function toJson(value: unknown, type: SqlType): unknown {
  if (value === null || value === undefined) return null;
  switch (type.kind) {
    case 'DOUBLE':
      return Number.isFinite(value) ? value : String(value);
    case 'TIMESTAMP':
      return new Date(value as number).toISOString();
    case 'BYTES':
      return Buffer.from(value as Uint8Array).toString('base64');
    case 'ARRAY':
      return (value as readonly unknown[]).map((item) => toJson(item, type.element));
    case 'MAP':
      return Object.fromEntries(Object.entries(value).map(([name, of]) => [name, toJson(of, type.value)]));
    case 'STRUCT': {
      const fields = value as Readonly<Record<string, unknown>>;
      return Object.fromEntries(type.fields.map(({ name, type: of }) => [name, toJson(fields[name], of)]));
    }
    default:
      return value;
  }
}

const TRUTHS: Readonly<Record<string, boolean>> = {
  t: true,
  true: true,
  y: true,
  yes: true,
  on: true,
  1: true,
  f: false,
  false: false,
  n: false,
  no: false,
  off: false,
  0: false,
};

/** To the nearest whole number; of two the one further from 0. */
export const roundAway = (value: number): number => Math.sign(value) * Math.round(Math.abs(value));

/** To the nearest whole number; of two the even one, as doubles are rounded. */
export function roundEven(value: number): number {
  const below = Math.floor(value);
  if (value - below !== 0.5) return Math.round(value);
  return below % 2 === 0 ? below : below + 1;
}

/** To so many digits behind the point, by the digits that people read. */
export function roundTo(value: number, digits: number): number {
  const shifted = Number(`${Math.abs(value)}e${digits}`);
  return Number.isNaN(shifted) ? value : Math.sign(value) * Number(`${Math.round(shifted)}e${-digits}`);
}

/** As PostgreSQL has it: a fraction is rounded, true is 1, and yes is true. */
function roundedFor(value: unknown, from: SqlType, { kind }: SqlType): unknown {
  if (kind === 'BOOLEAN' && typeof value === 'number') return value !== 0;
  if (kind === 'BOOLEAN' && typeof value === 'string') return TRUTHS[value.trim().toLowerCase()];
  if (kind !== 'INTEGER' && kind !== 'BIGINT') return value;
  if (typeof value === 'boolean') return Number(value);
  if (typeof value !== 'number') return value;
  return from.kind === 'DOUBLE' && variantOf(from) !== 'numeric' ? roundEven(value) : roundAway(value);
}

/** CAST: as `convert`, with times and nested values as people read them. */
export function cast(value: unknown, from: SqlType, to: SqlType): unknown {
  if (value === null) return null;
  if (from.kind === to.kind && from.kind === 'TIMESTAMP') return value;
  if (to.kind === 'JSON') return (from.kind === 'VARCHAR' ? parsed(value as string) : undefined) ?? toJson(value, from);
  if (to.kind !== 'VARCHAR') {
    if (from.kind === 'VARCHAR' && isNested(to)) {
      const items = to.kind === 'ARRAY' ? arrayItems(value as string) : undefined;
      if (items !== undefined && to.kind === 'ARRAY') return items.map((item) => cast(item, from, to.element));
      return convert(parsed(value as string), to) ?? null;
    }
    // As JSON times are texts, so that their milliseconds are not taken for a number of some unit.
    return convert(isNested(from) ? toJson(value, from) : roundedFor(value, from, to), to) ?? null;
  }
  const plain = toJson(value, from);
  return typeof plain === 'string' ? plain : stringifyJson(plain);
}

const isNested = ({ kind }: SqlType): boolean => kind === 'ARRAY' || kind === 'MAP' || kind === 'STRUCT';

/** undefined for what is no JSON. */
export function parsed(text: string): unknown {
  try {
    return parseJson(text);
  } catch {
    return undefined;
  }
}
