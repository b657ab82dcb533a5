/**
 * Converts between Protobuf records and JavaScript values. Fields keep their .proto names, enums are represented by
 * name, times are Dates, and 64-bit integers beyond 2^53 are bigints. When encoding, strings are accepted for the last
 * two.
 */
import { dottedName } from '@barnabas/common';
import { common, parse, Root, Service, Type } from 'protobufjs';
import type { Enum, Field, NamespaceBase } from 'protobufjs';
import { readCallFrame } from '../format/call-frames.js';
import { readIndexes, writeIndexes } from '../format/framing.js';
import {
  bytesOf,
  checkedText,
  entriesOf,
  floatOf,
  formatAlternatives,
  isFields,
  shorten,
  toInteger,
  typeMismatch,
} from '../format/value-codec.js';
import type { Fields, FieldType, ValueCodec } from '../format/value-codec.js';
import type { SchemaSource } from '../format/schema.js';
import { withFieldIndexes } from './linear-parse.js';
import { fromMapKey, toMapKey, UNSIGNED } from './map-keys.js';
import { KNOWN_FILES } from './proto-file.js';
import { fromTimestamp, toTimestamp } from './proto-timestamps.js';

/**
 * `message` may include the package, and defaults to the first message. Throws an Error if it does not exist. With
 * `reader`, a record is decoded as the message of the same name in that schema.
 */
export function protoCodec(source: SchemaSource, message?: string, reader?: SchemaSource): ValueCodec {
  const file = loadFile(source);
  const readerFile = reader === undefined ? undefined : loadFile(reader);
  const indexes = message === undefined ? [0] : file.indexesOf(message);
  // The file of a service may import all of its messages.
  let first: Type | undefined;
  const defaultType = (): Type => (first ??= file.typeAt(indexes));
  const writtenType = (bytes?: Buffer): Type => {
    if (bytes === undefined) return defaultType();
    const call = readCallFrame(bytes);
    return call === undefined ? file.typeAt(readIndexes(bytes).indexes) : file.root.lookupType(`.${call.type}`);
  };
  const readType = (bytes?: Buffer): Type => {
    const written = writtenType(bytes);
    return readerFile === undefined ? written : readerFile.typeAt(readerFile.indexesOf(file.localName(written)));
  };
  return {
    encode: (value) =>
      Buffer.concat([
        writeIndexes(indexes),
        defaultType()
          .encode(toMessage(defaultType(), value, ''))
          .finish(),
      ]),
    decode: (bytes) => {
      const read = readType(bytes);
      const encoded = readCallFrame(bytes)?.request ?? bytes.subarray(readIndexes(bytes).end);
      return fromMessage(read, read.decode(encoded) as unknown as Fields);
    },
    fields: (bytes) => {
      const call = bytes && readCallFrame(bytes);
      return fieldsOf(call === undefined ? [readType(bytes)] : requestTypesOf(file.root, call.method));
    },
    typeName: (bytes) => writtenType(bytes).fullName.slice(1),
  };
}

/** The request types of all unary methods of a method's service, because their calls share a topic. */
function requestTypesOf(root: Root, method: string): readonly Type[] {
  const service = root.lookup(`.${method.split('/')[0]}`);
  return (service instanceof Service ? service.methodsArray : []).flatMap((one) =>
    one.requestStream === true || one.responseStream === true ? [] : (one.resolvedRequestType ?? []),
  );
}

function fieldsOf(types: readonly Type[]): ReadonlyMap<string, FieldType> {
  const fields = new Map<string, FieldType>();
  for (const field of types.flatMap(({ fieldsArray }) => fieldsArray)) {
    const type = field.repeated ? { items: fieldTypeOf(field) } : fieldTypeOf(field);
    const earlier = fields.get(field.name) ?? type;
    fields.set(
      field.name,
      JSON.stringify(earlier) === JSON.stringify(type) ? type : formatAlternatives([earlier, type]),
    );
  }
  return fields;
}

interface LoadedFile {
  readonly root: Root;
  typeAt(indexes: readonly number[]): Type;
  indexesOf(message: string): readonly number[];
  /** The name without the package. */
  localName(type: Type): string;
}

/** Loads a file and its imports. Throws an Error if a type is not defined. */
export function loadRoot({ text, references }: SchemaSource): Root {
  const root = new Root();
  const files = new Map([
    ...Object.entries(KNOWN_FILES),
    ...references.map((reference) => [reference.name, reference.text] as const),
  ]);
  load(root, text, files, new Set());
  root.resolveAll();
  return root;
}

function loadFile(source: SchemaSource): LoadedFile {
  const [root, { text }] = [loadRoot(source), source];
  const { root: standaloneRoot, package: name = '' } = withFieldIndexes(() =>
    parse(text, new Root(), { keepCase: true }),
  );
  const own = messagesIn(name === '' ? standaloneRoot : (standaloneRoot.lookup(name) as NamespaceBase));
  const typeAt = (indexes: readonly number[]): Type => {
    let [found, inner]: [Type | undefined, readonly Type[]] = [undefined, own];
    for (const index of indexes) {
      found = inner[index] ?? (found && afterMapEntries(found, index));
      inner = found === undefined ? [] : messagesIn(found);
    }
    if (found === undefined) throw new Error(`The schema has no message at index ${indexes.join('.')}`);
    return root.lookupType(found.fullName);
  };
  return {
    root,
    typeAt,
    indexesOf: (message) => indexesOf(own, message, name),
    localName: ({ fullName }) => fullName.slice(name === '' ? 1 : name.length + 2),
  };
}

/** An index beyond the nested messages has counted map entry types. Returns the message if only one can be meant. */
function afterMapEntries(parent: Type, index: number): Type | undefined {
  const messages = messagesIn(parent);
  const last = messages.length + parent.fieldsArray.filter(({ map }) => map).length - 1;
  return index === last || (index < last && messages.length === 1) ? messages.at(-1) : undefined;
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

function toMessage(type: Type, value: unknown, path: string): Record<string, unknown> {
  if (!isFields(value)) throw typeMismatch(path, `an object (${type.name})`, value);
  // Without a prototype, because a field may be named like one of its members.
  const message = Object.create(null) as Record<string, unknown>;
  for (const [name, given] of [...Object.entries(value), ...gettersOf(type, value)]) {
    const field = Object.hasOwn(type.fields, name)
      ? type.fields[name]
      : type.fieldsArray.find((field) => camelCase(field.name) === name);
    if (field === undefined) throw new Error(`Unknown field ${dottedName(path, name)} in ${type.name}`);
    if (given === null || given === undefined) continue;
    const rival = (field.partOf?.oneof ?? [field.name]).find((other) => other in message);
    if (rival !== undefined)
      throw new Error(`Only one of the fields ${dottedName(path, rival)} and ${dottedName(path, name)} can be set`);
    message[field.name] = toField(field, given, dottedName(path, name));
  }
  const missing = type.fieldsArray.find((field) => field.required && !(field.name in message));
  if (missing !== undefined) throw typeMismatch(dottedName(path, missing.name), 'set', undefined);
  return message;
}

/** The fields that an instance provides through getters of its class. Generated classes keep defaults there as data. */
function gettersOf(type: Type, value: Fields): [string, unknown][] {
  const isGetter = (owner: object | null, name: string): boolean => {
    if (owner === null) return false;
    const property = Object.getOwnPropertyDescriptor(owner, name);
    return property === undefined ? isGetter(Reflect.getPrototypeOf(owner), name) : 'get' in property;
  };
  if (Reflect.getPrototypeOf(value) === Object.prototype) return [];
  return type.fieldsArray.flatMap((field): [string, unknown][] => {
    const names = [field.name, camelCase(field.name)];
    const getter = names.find((name) => name !== '__proto__' && isGetter(value, name));
    return getter === undefined || names.some((name) => Object.hasOwn(value, name)) ? [] : [[getter, value[getter]]];
  });
}

const camelCase = (name: string): string =>
  name.replace(/_([a-z0-9])/g, (_, character: string) => character.toUpperCase());

function toField(field: Field, value: unknown, path: string): unknown {
  if (field.map) {
    const entries = entriesOf(value, path).map(([key, item]) => [
      toMapKey(field, key, path),
      toValue(field, item, dottedName(path, key)),
    ]);
    return Object.fromEntries(entries);
  }
  if (!field.repeated) return toValue(field, value, path);
  if (!Array.isArray(value)) throw typeMismatch(path, 'an array', value);
  return Array.from(value, (item, index) => toValue(field, item, `${path}[${index}]`));
}

/** The readers of a closed enum, as in proto2, ignore a number that it does not declare. */
const isClosed = (type: Enum): boolean =>
  (type as unknown as { _features: Fields })._features['enum_type'] === 'CLOSED';

function toValue({ type, resolvedType }: Field, value: unknown, path: string): unknown {
  if (resolvedType instanceof Type) {
    return resolvedType.fullName === '.google.protobuf.Timestamp'
      ? toTimestamp(value, path)
      : toMessage(resolvedType, value, path);
  }
  if (resolvedType !== null) {
    const { values } = resolvedType;
    if (typeof value === 'string' && Object.hasOwn(values, value)) return values[value];
    const isAllowed = (number: number) => !isClosed(resolvedType) || number in resolvedType.valuesById;
    if (toInteger(value, 32) !== undefined && isAllowed(Number(value))) return Number(value);
    throw typeMismatch(path, `one of ${Object.keys(values).join(', ')}`, value);
  }
  switch (type) {
    case 'string':
      return checkedText(value, path);
    case 'bool':
      if (typeof value === 'boolean') return value;
      throw typeMismatch(path, 'true or false', value);
    case 'float':
    case 'double':
      return floatOf(value, type, path);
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

/**
 * Unset fields are omitted if they track presence, and other fields get their default value. The default of an unset
 * proto2 scalar can be read but is not enumerable, so the field stays unset if the value is encoded again.
 */
function fromMessage(type: Type, message: Fields): unknown {
  if (type.fullName === '.google.protobuf.Timestamp') return fromTimestamp(message);
  const defaults: Field[] = [];
  const entries = type.fieldsArray.flatMap((field) => {
    const isSet = Object.hasOwn(message, field.name) && message[field.name] !== null;
    const hasPresence = !field.repeated && !field.map && (field.hasPresence || field.resolvedType instanceof Type);
    if (!isSet && hasPresence) {
      if (field.partOf === null && !(field.resolvedType instanceof Type)) defaults.push(field);
      return [];
    }
    const value = message[field.name];
    if (field.map) {
      const items = Object.entries((value ?? {}) as Fields).map(([key, item]) => [
        fromMapKey(field, key),
        fromValue(field, item),
      ]);
      return [[field.name, Object.fromEntries(items)] as const];
    }
    if (!field.repeated) return [[field.name, fromValue(field, value)] as const];
    return [[field.name, ((value ?? []) as readonly unknown[]).map((item) => fromValue(field, item))] as const];
  });
  const fields = Object.fromEntries(entries);
  for (const field of defaults) defineDefault(fields, field.name, fromValue(field, message[field.name]));
  return fields;
}

function defineDefault(fields: object, name: string, fallback: unknown): void {
  Object.defineProperty(fields, name, {
    configurable: true,
    get: () => fallback,
    set: (value: unknown) => {
      Object.defineProperty(fields, name, { value, enumerable: true, writable: true });
    },
  });
}

function fromValue({ type, resolvedType }: Field, value: unknown): unknown {
  if (resolvedType instanceof Type) return fromMessage(resolvedType, (value ?? resolvedType.create()) as Fields);
  if (resolvedType !== null) return (resolvedType as Enum).valuesById[Number(value)] ?? value;
  if (type === 'bytes') return Buffer.from(value as Uint8Array);
  return type.endsWith('64') ? shorten(BigInt(String(value))) : value;
}
