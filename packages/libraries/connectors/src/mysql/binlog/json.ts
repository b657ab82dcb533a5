/**
 * Converts MySQL's binary JSON to the text that SELECT returns, with full numeric precision. MariaDB stores JSON as
 * text.
 *
 * With binlog_row_value_options=PARTIAL_JSON, the log contains only an update's changes: the members that it replaced,
 * inserted or removed.
 */
import { BinlogError, Bytes } from './bytes.js';
import { decimalText, packedTime } from './times.js';
import { TYPE } from './table-map.js';

const KIND = {
  smallObject: 0,
  largeObject: 1,
  smallArray: 2,
  largeArray: 3,
  literal: 4,
  int16: 5,
  uint16: 6,
  int32: 7,
  uint32: 8,
  int64: 9,
  uint64: 10,
  double: 11,
  string: 12,
  opaque: 15,
} as const;

/** Deeper than MySQL's own limit of 100. */
const MAX_DEPTH = 200;

/** A scalar's text, or the contents of an array or object. */
type Json = string | Json[] | Map<string, Json>;

export const jsonText = (value: Buffer): string => textOf(parse(value));

function parse(value: Buffer): Json {
  // MySQL logs an empty value if a JSON column was not given one.
  return value.length === 0 ? 'null' : read(value[0] ?? 0, value.subarray(1), 0);
}

function textOf(json: Json): string {
  if (typeof json === 'string') return json;
  if (Array.isArray(json)) return `[${json.map(textOf).join(', ')}]`;
  return `{${[...json].map(([key, value]) => `${JSON.stringify(key)}: ${textOf(value)}`).join(', ')}}`;
}

const CHANGE = { replace: 0, insert: 1, remove: 2 } as const;

/**
 * Each entry in `changes` has an operation, a path and, except for a removal, a value. Paths and values are
 * length-prefixed.
 */
export function changedJsonText(before: Buffer, changes: Buffer): string {
  const bytes = new Bytes(changes);
  // The path `$` refers to the only element of this wrapper.
  const root: Json[] = [parse(before)];
  while (bytes.left > 0) {
    const change = bytes.uint(1);
    const path = [0, ...stepsOf(bytes.text(bytes.length()))];
    const value = change === CHANGE.remove ? undefined : parse(bytes.take(bytes.length()));
    let holder: Json | undefined = root;
    for (const step of path.slice(0, -1)) holder = memberOf(holder, step);
    apply(holder, path.at(-1) ?? 0, value, change === CHANGE.insert);
  }
  return textOf(root[0] ?? 'null');
}

/** Splits a path such as `$.a."b c"[2]`. */
const stepsOf = (path: string): (string | number)[] =>
  [...path.matchAll(/\.\s*("(?:[^"\\]|\\.)*"|[^.[\s]+)|\[\s*(\d+)\s*\]/g)].map(([, key, index]) => {
    if (key === undefined) return Number(index);
    return key.startsWith('"') ? String(JSON.parse(key)) : key;
  });

const memberOf = (holder: Json | undefined, step: string | number): Json | undefined =>
  Array.isArray(holder) ? holder[Number(step)] : holder instanceof Map ? holder.get(String(step)) : undefined;

function apply(holder: Json | undefined, step: string | number, value: Json | undefined, isNew: boolean): void {
  if (Array.isArray(holder)) holder.splice(Number(step), isNew ? 0 : 1, ...(value === undefined ? [] : [value]));
  else if (!(holder instanceof Map))
    throw new BinlogError('A partial JSON update refers to a member that does not exist');
  else if (value === undefined) holder.delete(String(step));
  else {
    holder.set(String(step), value);
    if (!isNew) return;
    // MySQL sorts shorter keys first.
    const entries = [...holder].map(([key, json]) => ({ key, one: json, bytes: Buffer.from(key) }));
    entries.sort((a, b) => a.bytes.length - b.bytes.length || Buffer.compare(a.bytes, b.bytes));
    holder.clear();
    for (const { key, one } of entries) holder.set(key, one);
  }
}

function read(kind: number, value: Buffer, depth: number): Json {
  if (depth > MAX_DEPTH) throw new BinlogError('A JSON value is nested too deeply');
  const bytes = new Bytes(value);
  switch (kind) {
    case KIND.smallObject:
    case KIND.largeObject:
      return container(value, kind === KIND.largeObject, true, depth);
    case KIND.smallArray:
    case KIND.largeArray:
      return container(value, kind === KIND.largeArray, false, depth);
    case KIND.literal:
      return ['null', 'true', 'false'][bytes.uint(1)] ?? 'null';
    case KIND.int16:
      return String(bytes.int(2));
    case KIND.uint16:
      return String(bytes.uint(2));
    case KIND.int32:
      return String(bytes.int(4));
    case KIND.uint32:
      return String(bytes.uint(4));
    case KIND.int64:
      return BigInt.asIntN(64, bytes.uint64()).toString();
    case KIND.uint64:
      return bytes.uint64().toString();
    case KIND.double:
      return doubleText(bytes.take(8).readDoubleLE());
    case KIND.string:
      return JSON.stringify(bytes.text(variableLength(bytes)));
    case KIND.opaque: {
      const type = bytes.uint(1);
      return opaque(type, bytes.take(variableLength(bytes)));
    }
    default:
      throw new BinlogError(`A JSON value has unknown type ${kind}`);
  }
}

/**
 * Formats a double as MySQL does. If the decimal point is within 15 digits or there is a fraction, it has no exponent
 * and always has a point.
 */
function doubleText(number: number): string {
  const [, digits = '', fraction = '', exponent = '0'] = /^-?(\d)\.?(\d*)e(.+)$/.exec(number.toExponential()) ?? [];
  const sign = number < 0 || Object.is(number, -0) ? '-' : '';
  const point = Number(exponent) + 1;
  if (point < -14 || (point > 15 && fraction.length < point))
    return `${sign}${digits}${fraction && `.${fraction}`}e${Number(exponent)}`;
  const all = digits + fraction;
  if (point <= 0) return `${sign}0.${'0'.repeat(-point)}${all}`;
  return `${sign}${all.slice(0, point).padEnd(point, '0')}.${all.slice(point) || '0'}`;
}

/** Seven bits per byte, least significant first. */
function variableLength(bytes: Bytes): number {
  let length = 0;
  for (let shift = 0; shift < 35; shift += 7) {
    const byte = bytes.uint(1);
    length += (byte & 0x7f) * 2 ** shift;
    if (byte < 0x80) return length;
  }
  throw new BinlogError('A JSON value has an unterminated length field');
}

/**
 * An object or array consists of sizes, key offsets, value offsets, keys and values. Offsets are relative to its start.
 */
function container(value: Buffer, isLarge: boolean, isObject: boolean, depth: number): Json {
  const size = isLarge ? 4 : 2;
  const bytes = new Bytes(value);
  const count = bytes.uint(size);
  const whole = bytes.uint(size);
  if (whole > value.length || count * (size + 1) > whole) throw new BinlogError('A JSON value is truncated');
  const keys = isObject
    ? Array.from({ length: count }, () => {
        const at = bytes.uint(size);
        return from(value, at).text(bytes.uint(2));
      })
    : [];
  const values = Array.from({ length: count }, () => {
    const kind = bytes.uint(1);
    const held = bytes.take(size);
    return read(kind, isInline(kind, isLarge) ? held : from(value, held.readUIntLE(0, size)).rest(), depth + 1);
  });
  return isObject ? new Map(values.map((value, index) => [keys[index] ?? '', value])) : values;
}

function from(value: Buffer, at: number): Bytes {
  const bytes = new Bytes(value);
  bytes.take(at);
  return bytes;
}

const isInline = (kind: number, isLarge: boolean): boolean =>
  kind === KIND.literal ||
  kind === KIND.int16 ||
  kind === KIND.uint16 ||
  (isLarge && (kind === KIND.int32 || kind === KIND.uint32));

/** Values of SQL types, as MySQL shows them. */
function opaque(type: number, value: Buffer): string {
  const bytes = new Bytes(value);
  switch (type) {
    case TYPE.decimal:
      return decimalText(bytes, bytes.uint(1), bytes.uint(1));
    case TYPE.date:
    case TYPE.datetime:
    case TYPE.timestamp:
    case TYPE.time:
      return JSON.stringify(packedTime(type, BigInt.asIntN(64, bytes.uint64())));
    default:
      return JSON.stringify(`base64:type${type}:${value.toString('base64')}`);
  }
}
