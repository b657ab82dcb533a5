/**
 * Converts between Protobuf records and JavaScript values. Fields keep their .proto names, enums are represented by
 * name, times are Dates, and 64-bit integers beyond 2^53 are bigints. When encoding, strings are accepted for the last
 * two.
 */
import { timeOfField } from '@barnabas/common/text';
import { common, parse, Root, Type } from 'protobufjs';
import type { Enum, Field, MapField, NamespaceBase } from 'protobufjs';
import { readIndexes, writeIndexes } from '../codec/framing.js';
import { bytesOf, isFields, shorten, toInteger, within, typeMismatch } from '../codec/value-codec.js';
import type { Fields, FieldType, ValueCodec } from '../codec/value-codec.js';
import type { SchemaSource } from '../schema.js';
import { withFieldIndexes } from './linear-parse.js';
import { KNOWN_FILES } from './proto-file.js';

/** `message` may include the package, and defaults to the first message. Throws an Error if it does not exist. */
export function protoCodec({ text, references }: SchemaSource, message?: string): ValueCodec {
  const root = new Root();
  const files = new Map([
    ...Object.entries(KNOWN_FILES),
    ...references.map((reference) => [reference.name, reference.text] as const),
  ]);
  load(root, text, files, new Set());
  root.resolveAll();
  const { root: standaloneRoot, package: name = '' } = withFieldIndexes(() => parse(text, new Root()));
  const own = messagesIn(name === '' ? standaloneRoot : (standaloneRoot.lookup(name) as NamespaceBase));
  const typeAt = (indexes: readonly number[]): Type => {
    let [found, inner]: [Type | undefined, readonly Type[]] = [undefined, own];
    for (const index of indexes) {
      found = inner[index];
      inner = found === undefined ? [] : messagesIn(found);
    }
    if (found === undefined) throw new Error(`The schema has no message at index ${indexes.join('.')}`);
    return root.lookupType(found.fullName);
  };
  const indexes = message === undefined ? [0] : indexesOf(own, message, name);
  const type = typeAt(indexes);
  return {
    encode: (value) => {
      const object = toMessage(type, value, '');
      return Buffer.concat([writeIndexes(indexes), type.encode(type.fromObject(object)).finish()]);
    },
    decode: (bytes) => {
      const { indexes: chosen, end } = readIndexes(bytes);
      const written = typeAt(chosen);
      return fromMessage(written, written.decode(bytes.subarray(end)) as unknown as Fields);
    },
    fields: (bytes) => {
      const { fieldsArray } = bytes === undefined ? type : typeAt(readIndexes(bytes).indexes);
      return new Map(
        fieldsArray.map((field) => [field.name, field.repeated ? { items: fieldTypeOf(field) } : fieldTypeOf(field)]),
      );
    },
  };
}

function fieldTypeOf({ type, resolvedType, map }: Field): FieldType {
  if (map) return 'any';
  if (resolvedType instanceof Type) return resolvedType.fullName === '.google.protobuf.Timestamp' ? 'time' : 'any';
  if (resolvedType !== null || type === 'string') return 'string';
  if (type === 'float' || type === 'double') return 'number';
  return type === 'bool' ? 'boolean' : type === 'bytes' ? 'bytes' : 'integer';
}

function load(root: Root, text: string, files: ReadonlyMap<string, string>, loaded: Set<string>): void {
  const { imports = [], weakImports = [] } = withFieldIndexes(() => parse(text, root, { keepCase: true }));
  for (const path of [...imports, ...weakImports]) {
    if (loaded.has(path)) continue;
    loaded.add(path);
    const [known, builtIn] = [files.get(path), common.get(path)?.nested];
    if (known !== undefined) load(root, known, files, loaded);
    else if (builtIn !== undefined) root.addJSON(builtIn);
  }
}

const messagesIn = (space: NamespaceBase): readonly Type[] =>
  space.nestedArray.filter((object) => object instanceof Type);

function indexesOf(own: readonly Type[], message: string, name: string): readonly number[] {
  const path = (name !== '' && message.startsWith(`${name}.`) ? message.slice(name.length + 1) : message).split('.');
  let inner = own;
  return path.map((part) => {
    const index = inner.findIndex((type) => type.name === part);
    const found = inner[index];
    if (found === undefined) throw new Error(`The schema has no message ${message}`);
    inner = messagesIn(found);
    return index;
  });
}

const UNSIGNED = /^(u|fixed)/;

function toMessage(type: Type, value: unknown, path: string): Record<string, unknown> {
  if (!isFields(value)) throw typeMismatch(path, `an object (${type.name})`, value);
  const entries = Object.entries(value).flatMap(([name, given]) => {
    const field = type.fields[name] ?? type.fieldsArray.find((field) => camelCase(field.name) === name);
    if (field === undefined) throw new Error(`Unknown field ${within(path, name)} in ${type.name}`);
    if (given === null || given === undefined) return [];
    return [[field.name, toField(field, given, within(path, name))] as const];
  });
  return Object.fromEntries(entries);
}

const camelCase = (name: string): string =>
  name.replace(/_([a-z0-9])/g, (_, character: string) => character.toUpperCase());

function toField(field: Field, value: unknown, path: string): unknown {
  if (field.map) {
    if (!isFields(value)) throw typeMismatch(path, 'an object', value);
    const entries = Object.entries(value).map(([key, item]) => {
      const isInteger = /int|fixed/.test((field as unknown as MapField).keyType);
      if (isInteger && !/^-?\d+$/.test(key)) throw typeMismatch(within(path, key), 'keyed by an integer', key);
      return [key, toValue(field, item, within(path, key))];
    });
    return Object.fromEntries(entries);
  }
  if (!field.repeated) return toValue(field, value, path);
  if (!Array.isArray(value)) throw typeMismatch(path, 'an array', value);
  return value.map((item, index) => toValue(field, item, `${path}[${index}]`));
}

function toValue({ type, resolvedType }: Field, value: unknown, path: string): unknown {
  if (resolvedType instanceof Type) {
    return resolvedType.fullName === '.google.protobuf.Timestamp'
      ? toTimestamp(value, path)
      : toMessage(resolvedType, value, path);
  }
  if (resolvedType !== null) {
    const { values } = resolvedType;
    if (typeof value === 'string' && values[value] !== undefined) return values[value];
    if (toInteger(value, 32) !== undefined) return value;
    throw typeMismatch(path, `one of ${Object.keys(values).join(', ')}`, value);
  }
  switch (type) {
    case 'string':
      if (typeof value === 'string') return value;
      throw typeMismatch(path, 'a string', value);
    case 'bool':
      if (typeof value === 'boolean') return value;
      throw typeMismatch(path, 'true or false', value);
    case 'float':
    case 'double':
      if (typeof value === 'number') return value;
      throw typeMismatch(path, 'a number', value);
    case 'bytes': {
      const bytes = bytesOf(value);
      if (bytes !== undefined) return bytes;
      throw typeMismatch(path, 'base64-encoded bytes', value);
    }
    default: {
      const bits = type.endsWith('64') ? 64 : 32;
      const integer = toInteger(value, bits, UNSIGNED.test(type));
      if (integer === undefined) throw typeMismatch(path, `an integer (${type})`, value);
      return bits === 64 ? String(integer) : Number(integer);
    }
  }
}

function toTimestamp(value: unknown, path: string): object {
  const ms = value instanceof Date || typeof value === 'string' ? timeOfField(value) : undefined;
  if (ms === undefined) throw typeMismatch(path, 'a timestamp such as 2026-01-31T12:00:00Z', value);
  const seconds = Math.floor(ms / 1_000);
  return { seconds: String(seconds), nanos: (ms - seconds * 1_000) * 1e6 };
}

/** Unset fields are omitted if they track presence. Other fields get their default value. */
function fromMessage(type: Type, message: Fields): unknown {
  if (type.fullName === '.google.protobuf.Timestamp') {
    return new Date(Number(String(message['seconds'])) * 1_000 + Math.floor(Number(message['nanos']) / 1e6));
  }
  const entries = type.fieldsArray.flatMap((field) => {
    const isSet = Object.hasOwn(message, field.name) && message[field.name] !== null;
    const hasPresence = field.partOf !== null || (field.resolvedType instanceof Type && !field.repeated && !field.map);
    if (!isSet && hasPresence) return [];
    const value = message[field.name];
    if (field.map) {
      const items = Object.entries((value ?? {}) as Fields).map(([key, item]) => [key, fromValue(field, item)]);
      return [[field.name, Object.fromEntries(items)] as const];
    }
    if (!field.repeated) return [[field.name, fromValue(field, value)] as const];
    return [[field.name, ((value ?? []) as readonly unknown[]).map((item) => fromValue(field, item))] as const];
  });
  return Object.fromEntries(entries);
}

function fromValue({ type, resolvedType }: Field, value: unknown): unknown {
  if (resolvedType instanceof Type) return fromMessage(resolvedType, value as Fields);
  if (resolvedType !== null) return (resolvedType as Enum).valuesById[Number(value)] ?? value;
  if (type === 'bytes') return Buffer.from(value as Uint8Array);
  return type.endsWith('64') ? shorten(BigInt(String(value))) : value;
}
