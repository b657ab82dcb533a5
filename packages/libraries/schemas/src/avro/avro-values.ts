/**
 * Converts between Avro records and JavaScript values. Union values are unwrapped, but a branch can be selected
 * explicitly when encoding: {"string": "x"}. Decimals are strings, and longs beyond 2^53 are bigints.
 */
import { Type } from 'avsc';
import {
  bytesOf,
  formatAlternatives,
  isFields,
  shorten,
  toInteger,
  within,
  typeMismatch,
} from '../codec/value-codec.js';
import type { FieldType, ValueCodec } from '../codec/value-codec.js';
import type { SchemaSource } from '../schema.js';
import { decodeAvro } from './avro-counts.js';
import { parseAvro } from './avro-model.js';
import type { AvroType } from './avro-model.js';
import { exactLongs } from './exact-longs.js';

export function avroCodec(source: SchemaSource): ValueCodec {
  const registry = {};
  const make = (text: string): Type =>
    Type.forSchema(JSON.parse(text) as Parameters<typeof Type.forSchema>[0], {
      registry,
      wrapUnions: true,
      typeHook: exactLongs,
    });
  const parsed = source.references.map(({ text }, index) => {
    const before = source.references.slice(0, index);
    return parseAvro({ text, references: before }, false).text;
  });
  for (const text of parsed) make(text);
  const { type, text } = parseAvro(source, false);
  const own = make(text);
  return {
    encode: (value) => own.toBuffer(toAvro(type, value, '')),
    decode: (bytes, { hasDates = false } = {}) => fromAvro(type, decodeAvro(own, bytes), hasDates),
    fields: () =>
      new Map(type.kind === 'record' ? type.fields.map((field) => [field.name, fieldTypeOf(field.type)]) : []),
  };
}

function fieldTypeOf(type: AvroType): FieldType {
  switch (type.kind) {
    case 'boolean':
      return 'boolean';
    case 'int':
    case 'long':
      return 'integer';
    case 'float':
    case 'double':
      return 'number';
    case 'string':
    case 'enum':
      return 'string';
    case 'bytes':
      return type.scale === undefined ? 'bytes' : 'string';
    case 'fixed':
      return 'bytes';
    case 'array':
      return { items: fieldTypeOf(type.items) };
    case 'union':
      return formatAlternatives(type.branches.filter(({ kind }) => kind !== 'null').map(fieldTypeOf));
    default:
      return 'any';
  }
}

/** Throws an Error if the value does not fit the type. */
function toAvro(type: AvroType, value: unknown, path: string): unknown {
  const reject = (expected: string) => typeMismatch(path, expected, value);
  switch (type.kind) {
    case 'null':
      if (value === null || value === undefined) return null;
      throw reject('null');
    case 'boolean':
    case 'string':
      if (typeof value === type.kind) return value;
      throw reject(type.kind === 'string' ? 'a string' : 'true or false');
    case 'int':
    case 'long': {
      const given =
        value instanceof Date && type.unitMs !== undefined ? Math.floor(value.getTime() / type.unitMs) : value;
      const integer = toInteger(given, type.kind === 'int' ? 32 : 64);
      if (integer === undefined) throw reject(`an integer (${type.kind})`);
      return type.kind === 'int' ? Number(integer) : integer;
    }
    case 'float':
    case 'double':
      if (typeof value === 'number') return value;
      throw reject('a number');
    case 'bytes':
    case 'fixed': {
      const bytes =
        type.kind === 'bytes' && type.scale !== undefined ? decimalBytes(value, type.scale) : bytesOf(value);
      if (bytes === undefined) {
        throw reject(
          type.kind === 'bytes' && type.scale !== undefined
            ? `a decimal with scale ${type.scale}`
            : 'base64-encoded bytes',
        );
      }
      if (type.kind === 'fixed' && bytes.length !== type.size) throw reject(`${type.size} base64-encoded bytes`);
      return bytes;
    }
    case 'enum':
      if (typeof value === 'string' && type.symbols.includes(value)) return value;
      throw reject(`one of ${type.symbols.join(', ')}`);
    case 'array':
      if (!Array.isArray(value)) throw reject('an array');
      return value.map((item, index) => toAvro(type.items, item, `${path}[${index}]`));
    case 'map':
      if (!isFields(value)) throw reject('an object');
      return mapValues(value, (item, key) => toAvro(type.values, item, within(path, key)));
    case 'record': {
      if (!isFields(value)) throw reject(`an object (${type.name})`);
      const unknown = Object.keys(value).find((name) => !type.fields.some((field) => field.name === name));
      if (unknown !== undefined) throw new Error(`Unknown field ${within(path, unknown)} in ${type.name}`);
      return Object.fromEntries(
        type.fields.map((field) => {
          const fieldValue = value[field.name];
          // avsc fills in the default value.
          if (fieldValue === undefined && field.hasDefault) return [field.name, undefined];
          return [field.name, toAvro(field.type, fieldValue, within(path, field.name))];
        }),
      );
    }
    case 'union':
      return toUnion(type.branches, value, path);
  }
}

function toUnion(branches: readonly AvroType[], value: unknown, path: string): unknown {
  if (value === null || value === undefined) {
    if (branches.some(({ kind }) => kind === 'null')) return null;
    throw typeMismatch(path, `one of ${branches.map(branchName).join(', ')}`, value);
  }
  const [name, ...others] = isFields(value) ? Object.keys(value) : [];
  const named =
    others.length === 0 ? branches.find((branch) => name !== undefined && branchName(branch) === name) : undefined;
  const failures: unknown[] = [];
  if (named !== undefined && name !== undefined) {
    try {
      return { [name]: toAvro(named, (value as Readonly<Record<string, unknown>>)[name], path) };
    } catch (error) {
      // The value may be a map or a record that has one member of this name.
      if (!branches.some(({ kind }) => kind === 'map' || kind === 'record')) throw error;
      failures.push(error);
    }
  }
  const possible = branches.filter(({ kind }) => kind !== 'null');
  for (const branch of possible) {
    try {
      return { [branchName(branch)]: toAvro(branch, value, path) };
    } catch (error) {
      failures.push(error);
    }
  }
  if (possible.length === 1 || named !== undefined) throw failures[0];
  throw typeMismatch(path, `one of ${branches.map(branchName).join(', ')}`, value);
}

const branchName = (type: AvroType): string => ('name' in type ? type.name : type.kind);

function fromAvro(type: AvroType, value: unknown, hasDates: boolean): unknown {
  const inner = (of: AvroType, item: unknown) => fromAvro(of, item, hasDates);
  switch (type.kind) {
    case 'int':
    case 'long':
      if (hasDates && type.unitMs !== undefined) return new Date(Math.floor(Number(value) * type.unitMs));
      return type.kind === 'int' ? value : shorten(value as bigint);
    case 'bytes':
      return type.scale === undefined ? value : decimalText(value as Buffer, type.scale);
    case 'array':
      return (value as readonly unknown[]).map((item) => inner(type.items, item));
    case 'map':
      return mapValues(value as Readonly<Record<string, unknown>>, (item) => inner(type.values, item));
    case 'record': {
      const fields = value as Readonly<Record<string, unknown>>;
      return Object.fromEntries(type.fields.map((field) => [field.name, inner(field.type, fields[field.name])]));
    }
    case 'union': {
      if (value === null) return null;
      const [entry] = Object.entries(value as object) as [string, unknown][];
      const branch = type.branches.find((branch) => branchName(branch) === entry?.[0]);
      return branch === undefined ? value : inner(branch, entry?.[1]);
    }
    default:
      return value;
  }
}

function mapValues(value: Readonly<Record<string, unknown>>, change: (item: unknown, key: string) => unknown): object {
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, change(item, key)]));
}

// --- decimals: the unscaled value in big-endian two's complement ---

function decimalText(bytes: Buffer, scale: number): string {
  const unscaled = bytes.length === 0 ? 0n : BigInt.asIntN(bytes.length * 8, BigInt(`0x${bytes.toString('hex')}`));
  const digits = String(unscaled < 0n ? -unscaled : unscaled).padStart(scale + 1, '0');
  const text = scale === 0 ? digits : `${digits.slice(0, -scale)}.${digits.slice(-scale)}`;
  return unscaled < 0n ? `-${text}` : text;
}

function decimalBytes(value: unknown, scale: number): Buffer | undefined {
  const [, sign = '', whole = '', fraction = ''] = /^([+-]?)(\d{1,200})(?:\.(\d{1,200}))?$/.exec(String(value)) ?? [];
  if (whole === '' || !['string', 'number', 'bigint'].includes(typeof value) || fraction.length > scale)
    return undefined;
  const unscaled = BigInt(`${whole}${fraction.padEnd(scale, '0')}`) * (sign === '-' ? -1n : 1n);
  let size = 1;
  while (BigInt.asIntN(size * 8, unscaled) !== unscaled) size++;
  return Buffer.from(
    BigInt.asUintN(size * 8, unscaled)
      .toString(16)
      .padStart(size * 2, '0'),
    'hex',
  );
}
