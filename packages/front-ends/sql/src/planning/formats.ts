/** Serialization of keys, values and rows. Bytes that do not match the definition cause an error for that record. */
import { parseJson, stringifyJson } from '@barnabas/protocol';
import { framedValue } from '@barnabas/schemas';
import type { FieldType } from '@barnabas/schemas';
import { Serdes } from '@barnabas/streams';
import type { Serde } from '@barnabas/streams';
import type { Row } from '../expressions/scope.js';
import {
  cast,
  convert,
  isLossless,
  isStructOrMap,
  memberOf,
  parsed,
  toJson,
  narrowInteger,
} from '../values/convert.js';
import { typeText, VARCHAR } from '../values/types.js';
import type { NamedType, SqlType } from '../values/types.js';
import type { KeyFormat, Relation, RelationColumn } from './relation.js';

/** The values of a key's columns. */
export type KeyValues = readonly unknown[];

/** Errors omit record contents, because a user who can see a query's status may not be allowed to read its records. */
function convertValue(value: unknown, column: Omit<RelationColumn, 'isKey'>): unknown {
  const { name, type, isInferred = false, isUnread = false } = column;
  if (isUnread && isInferred) return null;
  const found = convert(value, type);
  if (found !== undefined && (isUnread || isLossless(value, found, type, isInferred))) return found;
  const remedy = isInferred
    ? '; the type was inferred, so declare the columns with CREATE OR REPLACE STREAM to choose another'
    : '';
  throw new Error(`${name} must be ${typeText(type)}, but is ${kindOf(value)}${remedy}`);
}

function kindOf(value: unknown): string {
  if (Array.isArray(value)) return 'an array';
  if (typeof value === 'bigint')
    return narrowInteger(value) === undefined
      ? 'a number that exceeds 64 bits'
      : 'a number with too many digits for it';
  if (typeof value === 'number' && !Number.isInteger(value)) return 'a number with a fraction';
  return typeof value === 'string' ? 'a string' : `a ${typeof value}`;
}

/** Serializes rows as JSON arrays, between steps and in stores. */
export function rowSerde(columns: readonly { readonly type: SqlType }[]): Serde<Row> {
  return {
    serialize: (row) => Buffer.from(stringifyJson(columns.map(({ type }, index) => toJson(row[index], type)))),
    deserialize(bytes) {
      const values = parseJson(bytes.toString()) as readonly unknown[];
      return columns.map(({ type }, index) => convert(values[index], type) ?? null);
    },
  };
}

const KAFKA_KEYS: Partial<Record<SqlType['kind'], Serde<unknown>>> = {
  INTEGER: Serdes.integer as Serde<unknown>,
  BIGINT: Serdes.bigint as Serde<unknown>,
  DOUBLE: Serdes.number as Serde<unknown>,
};

/** Serializes a relation's keys. A multi-column key is a JSON object. */
export function keySerde(columns: readonly NamedType[], format: KeyFormat): Serde<KeyValues> {
  const [only] = columns;
  if (only === undefined) return PASSED_KEY;
  if (columns.length > 1) {
    return {
      serialize: (values) =>
        Buffer.from(
          stringifyJson(
            Object.fromEntries(columns.map(({ name, type }, index) => [name, toJson(values[index], type)])),
          ),
        ),
      deserialize(bytes) {
        const value = parsed(bytes.toString());
        if (!isStructOrMap(value)) throw new Error('the key is not a JSON object');
        return columns.map((column) => convertValue(memberOf(value, column.name), column));
      },
    };
  }
  const { type } = only;
  const binary = format === 'kafka' ? KAFKA_KEYS[type.kind] : undefined;
  if (binary !== undefined) {
    const isLong = type.kind === 'BIGINT';
    return {
      serialize: ([value]) => binary.serialize(isLong ? BigInt(value as number) : value),
      deserialize: (bytes) => [convertValue(binary.deserialize(bytes), only)],
    };
  }
  if (format === 'json') {
    return {
      serialize: ([value]) => Buffer.from(stringifyJson(toJson(value, type))),
      deserialize: (bytes) => [convertValue(parsed(bytes.toString()) ?? bytes.toString(), only)],
    };
  }
  return {
    serialize: ([value]) =>
      type.kind === 'BYTES' ? (value as Uint8Array) : Buffer.from(String(cast(value, type, VARCHAR))),
    deserialize: (bytes) => [type.kind === 'BYTES' ? bytes : convertValue(bytes.toString(), only)],
  };
}

/** For streams without a key column, the key is passed through unchanged. */
export const PASSED_KEY: Serde<KeyValues> = {
  serialize: ([bytes]) => bytes as Uint8Array,
  deserialize: (bytes) => [Buffer.from(bytes)],
};

/** Decodes a relation's record values to columns. */
export interface ValueReader {
  /** Returns a record's value in the form that `ready` and `read` take, if that depends on its headers. */
  readonly frame?: typeof framedValue;
  /** If the value cannot be decoded yet, returns a promise that resolves when it can. */
  readonly ready?: (bytes: Buffer) => Promise<void> | undefined;
  /** Key columns are undefined in the result. */
  readonly read: (bytes: Buffer) => readonly unknown[];
}

/** Decodes records with their registered schemas, once those are loaded. */
export interface SchemaDecoder {
  ready(bytes: Buffer): Promise<void> | undefined;
  /** With `hasDates`, values that the schema declares as times are returned as Dates instead of numbers. */
  decode(bytes: Buffer, options?: { readonly hasDates?: boolean }): unknown;
  /** The fields that the record's schema declares. */
  fields?(bytes: Buffer): ReadonlyMap<string, FieldType> | undefined;
}

export function valueReader({ columns, valueFormat }: Relation, schemas: SchemaDecoder | undefined): ValueReader {
  const rowFromObject = (value: unknown, dated = value): readonly unknown[] => {
    if (!isStructOrMap(value) || !isStructOrMap(dated)) throw new Error('the value is not a JSON object');
    return columns.map((column) => {
      if (column.isKey) return undefined;
      return convertValue(memberOf(hasTime(column.type) ? dated : value, column.name), column);
    });
  };
  switch (valueFormat) {
    case 'json':
      return { read: (bytes) => rowFromObject(parsed(bytes.toString())) };
    case 'text':
      return {
        read: (bytes) => columns.map((column) => (column.isKey ? undefined : convertValue(bytes.toString(), column))),
      };
    case 'schema': {
      if (schemas === undefined) throw new Error('the schema registry is not available here');
      const isDated = columns.some(({ type }) => hasTime(type));
      return {
        frame: framedValue,
        ready: (bytes) => schemas.ready(bytes),
        read: (bytes) =>
          rowFromObject(schemas.decode(bytes), isDated ? schemas.decode(bytes, { hasDates: true }) : undefined),
      };
    }
  }
}

function hasTime(type: SqlType): boolean {
  switch (type.kind) {
    case 'ARRAY':
      return hasTime(type.element);
    case 'MAP':
      return hasTime(type.value);
    case 'STRUCT':
      return type.fields.some((field) => hasTime(field.type));
    default:
      return type.kind === 'TIMESTAMP';
  }
}

/** Encodes a row with a registered schema. Throws if the row does not conform. */
export type RowEncoder = (row: Row) => Buffer;

/** Serializes query output. It includes the key columns, so that consumers need only the value. */
export function valueSerde(
  { columns, valueFormat }: Pick<Relation, 'columns' | 'valueFormat'>,
  encoder?: RowEncoder,
): Serde<Row> {
  if (valueFormat === 'schema' && encoder === undefined) throw new Error('the schema format requires an encoder');
  const text = columns.findIndex(({ isKey }) => !isKey);
  return {
    serialize: (row) => {
      if (encoder !== undefined) return encoder(row);
      if (valueFormat === 'text')
        return Buffer.from(String(cast(row[text], columns[text]?.type ?? VARCHAR, VARCHAR) ?? ''));
      return Buffer.from(
        stringifyJson(Object.fromEntries(columns.map(({ name, type }, index) => [name, toJson(row[index], type)]))),
      );
    },
    deserialize: () => {
      throw new Error('a query must not deserialize its own output');
    },
  };
}
