/**
 * Decodes binary log rows. A value is the text that SELECT returns in UTC, a number for numeric types, or the raw bytes
 * of a text or blob, which the caller decodes. NULL is null, and a column that was not logged is undefined.
 */
import { narrowInteger } from '@barnabas/common';
import { numberOfFloat } from '@barnabas/protocol';
import { BinlogError, Bytes } from './bytes.js';
import { columnContent } from './compressed.js';
import { changedJsonText, jsonText } from './json.js';
import type { LoggedColumn, TableMap } from './table-map.js';
import { TYPE } from './table-map.js';
import { clockText, dateText, datetimeText, decimalText, fractionText, packedClock, twoDigits } from './times.js';

export type LoggedRow = readonly unknown[];

export interface RowChange {
  readonly before: LoggedRow | undefined;
  readonly after: LoggedRow | undefined;
}

export type RowsKind = 'insert' | 'update' | 'delete';

/** `body` is the event after its table id and flags. With `isPartial`, an update's after image contains JSON diffs. */
export function* readRows(kind: RowsKind, body: Buffer, table: TableMap, isPartial = false): Generator<RowChange> {
  const bytes = new Bytes(body);
  const count = bytes.length();
  if (count !== table.columns.length) {
    throw new BinlogError(
      `A row event for ${table.schema}.${table.name} has ${count} columns, but the table has ${table.columns.length}`,
    );
  }
  const first = bytes.bits(count);
  const second = kind === 'update' ? bytes.bits(count) : first;
  // Zero-length rows would cause an infinite loop.
  if (!first.includes(true)) throw new BinlogError(`A row event for ${table.schema}.${table.name} has no columns`);
  while (bytes.left > 0) {
    const json = new Map<LoggedColumn, Buffer>();
    const row = readRow(bytes, table.columns, first, (column, value) => {
      if (isPartial) json.set(column, value);
      return jsonText(value);
    });
    if (kind === 'insert') yield { before: undefined, after: row };
    else if (kind === 'delete') yield { before: row, after: undefined };
    else {
      const changed = isPartial ? changedColumns(bytes, table.columns) : undefined;
      const after = readRow(bytes, table.columns, second, (column, value) =>
        changed?.has(column) === true ? changedJsonText(json.get(column) ?? Buffer.alloc(0), value) : jsonText(value),
      );
      yield { before: row, after };
    }
  }
}

/** Returns the JSON columns that contain diffs instead of values. */
function changedColumns(bytes: Bytes, columns: readonly LoggedColumn[]): ReadonlySet<LoggedColumn> {
  if ((bytes.length() & 1) === 0) return new Set();
  const all = columns.filter(({ type }) => type === TYPE.json);
  const isChanged = bytes.bits(all.length);
  return new Set(all.filter((_, index) => isChanged[index]));
}

type ReadJson = (column: LoggedColumn, value: Buffer) => string;

function readRow(
  bytes: Bytes,
  columns: readonly LoggedColumn[],
  isLogged: readonly boolean[],
  readJson: ReadJson,
): unknown[] {
  const isNull = bytes.bits(isLogged.filter((item) => item).length);
  let position = 0;
  return columns.map((column, index) => {
    if (isLogged[index] !== true) return undefined;
    if (isNull[position++] === true) return null;
    return column.type === TYPE.json ? readJson(column, bytes.take(bytes.uint(column.size))) : readValue(bytes, column);
  });
}

function readValue(bytes: Bytes, { type, size, scale, isUnsigned, values }: LoggedColumn): unknown {
  const readInteger = (length: number): number => (isUnsigned ? bytes.uint(length) : bytes.int(length));
  const fraction = (): string => fractionText(bytes.uintBE((size + 1) >> 1), size);
  switch (type) {
    case TYPE.tiny:
      return readInteger(1);
    case TYPE.short:
      return readInteger(2);
    case TYPE.int24:
      return readInteger(3);
    case TYPE.long:
      return readInteger(4);
    case TYPE.longlong: {
      const value = bytes.uint64();
      return narrowInteger(isUnsigned ? value : BigInt.asIntN(64, value));
    }
    case TYPE.float:
      return numberOfFloat(bytes.take(4).readFloatLE());
    case TYPE.double:
      return bytes.take(8).readDoubleLE();
    case TYPE.decimal:
      return decimalText(bytes, size, scale);
    case TYPE.year: {
      const year = bytes.uint(1);
      return year === 0 ? 0 : 1900 + year;
    }
    case TYPE.date: {
      const value = bytes.uint(3);
      return dateText(value >> 9, (value >> 5) & 15, value & 31);
    }
    case TYPE.timestamp:
      return timestampText(bytes.uint(4));
    case TYPE.timestamp2:
      return timestampText(bytes.uintBE(4)) + fraction();
    case TYPE.datetime: {
      const value = Number(bytes.uint64());
      const [date, clock] = [Math.floor(value / 1e6), value % 1e6];
      return `${dateText(Math.floor(date / 1e4), Math.floor(date / 100) % 100, date % 100)} ${decimalClock(clock)}`;
    }
    case TYPE.datetime2:
      // The highest bit is the sign, which is always positive for dates.
      return datetimeText(bytes.uintBE(5) % 2 ** 39) + fraction();
    case TYPE.time: {
      const value = bytes.int(3);
      return `${value < 0 ? '-' : ''}${decimalClock(Math.abs(value))}`;
    }
    case TYPE.time2:
      return timeText(bytes, size);
    case TYPE.bit:
      return bitText(bytes.take((size + 7) >> 3), size);
    case TYPE.enum: {
      const number = bytes.uint(size);
      // 0 represents an invalid value.
      return number === 0 ? Buffer.alloc(0) : (values[number - 1] ?? throwMissing('ENUM'));
    }
    case TYPE.set: {
      const bits = bytes.bits(size * 8);
      const chosen = bits.flatMap((isSet, index) => (isSet ? [values[index] ?? throwMissing('SET')] : []));
      return Buffer.concat(chosen.flatMap((item, index) => (index === 0 ? [item] : [Buffer.from(','), item])));
    }
    case TYPE.string:
    case TYPE.varchar:
    case TYPE.varString:
      return bytes.take(bytes.uint(size > 255 ? 2 : 1));
    case TYPE.varcharCompressed:
      return columnContent(bytes.take(bytes.uint(size > 255 ? 2 : 1)));
    case TYPE.blobCompressed:
      return columnContent(bytes.take(bytes.uint(size)));
    case TYPE.blob:
    case TYPE.vector:
    case TYPE.geometry:
      return bytes.take(bytes.uint(size));
    default:
      throw new BinlogError(`A column has unknown type ${type}`);
  }
}

function throwMissing(type: string): never {
  throw new BinlogError(
    `The binary log lacks the value names for a column of type ${type}. Set binlog_row_metadata=FULL.`,
  );
}

const decimalClock = (clock: number): string =>
  `${twoDigits(Math.floor(clock / 1e4))}:${twoDigits(Math.floor(clock / 100) % 100)}:${twoDigits(clock % 100)}`;

function timestampText(seconds: number): string {
  // MySQL's zero date.
  if (seconds === 0) return '0000-00-00 00:00:00';
  const days = Math.floor(seconds / 86_400);
  return `${new Date(days * 86_400_000).toISOString().slice(0, 10)} ${clockText(seconds % 86_400)}`;
}

/** Negative times, including their fractions, count down from the middle of the range. */
function timeText(bytes: Bytes, digits: number): string {
  const length = (digits + 1) >> 1;
  const middle = 2 ** 23 * 2 ** (8 * length);
  const value = bytes.uintBE(3 + length) - middle;
  const [clock, stored] = [Math.floor(Math.abs(value) / 2 ** (8 * length)), Math.abs(value) % 2 ** (8 * length)];
  return `${value < 0 ? '-' : ''}${packedClock(clock)}${fractionText(stored, digits)}`;
}

/** Formats bits as a string of 0 and 1, as PostgreSQL does. */
export function bitText(bytes: Buffer, size: number): string {
  const text = [...bytes].map((byte) => byte.toString(2).padStart(8, '0')).join('');
  return text.slice(text.length - size);
}
