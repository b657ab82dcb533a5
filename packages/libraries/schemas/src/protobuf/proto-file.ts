/**
 * The model of a .proto file, parsed from text or from the FileDescriptorProto that some clients send. Field types that
 * can be resolved are fully qualified, with a leading dot.
 */
import { common, parse, Root } from 'protobufjs';
import type { Enum, Field, MapField, NamespaceBase, ReflectionObject, Service, Type } from 'protobufjs';
import { withFieldIndexes } from './linear-parse.js';

export type Options = Readonly<Record<string, unknown>>;

export interface ProtoField {
  readonly name: string;
  readonly number: number;
  /** Undefined for a proto3 field without a label. */
  readonly label: 'optional' | 'required' | 'repeated' | undefined;
  /** The name of a scalar, message or enum type. For a map, the value type. */
  readonly type: string;
  /** The key type of a map. */
  readonly keyType?: string | undefined;
  readonly oneof?: string | undefined;
  /** A proto2 group. Not printed. */
  readonly isGroup?: boolean;
  readonly options: Options;
}

export interface ProtoEnum {
  readonly name: string;
  readonly values: readonly (readonly [name: string, number: number])[];
  /** As for messages. Not printed. */
  readonly reserved?: ProtoMessage['reserved'];
  readonly options: Options;
}

export interface ProtoMessage {
  readonly name: string;
  readonly fields: readonly ProtoField[];
  readonly messages: readonly ProtoMessage[];
  readonly enums: readonly ProtoEnum[];
  /** The names of the oneofs, including those without fields. Not printed. */
  readonly oneofs?: readonly string[];
  /** Reserved field number ranges (inclusive) and names. */
  readonly reserved: readonly (readonly [number, number] | string)[];
  readonly extensionRanges: readonly (readonly [number, number])[];
  readonly options: Options;
}

interface ProtoMethod {
  readonly name: string;
  readonly request: string;
  readonly isRequestStream: boolean;
  readonly response: string;
  readonly isResponseStream: boolean;
}

export interface ProtoFile {
  /** `proto2`, `proto3`, or an edition such as `2023`. */
  readonly syntax: string;
  readonly package: string;
  readonly imports: readonly { readonly path: string; readonly isPublic: boolean }[];
  readonly messages: readonly ProtoMessage[];
  readonly enums: readonly ProtoEnum[];
  readonly services: readonly { readonly name: string; readonly methods: readonly ProtoMethod[] }[];
  readonly options: Options;
  /**
   * For a file parsed from text, the declarations that the other members do not capture, such as enum value options.
   * Empty if there are none.
   */
  readonly unprinted?: string;
}

/** @internal Files that a schema can import without a reference. Google's well-known types come from protobufjs. */
export const KNOWN_FILES: Readonly<Record<string, string>> = {
  'confluent/meta.proto':
    'syntax = "proto3"; package confluent; message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; }',
  'confluent/type/decimal.proto':
    'syntax = "proto3"; package confluent.type; message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }',
  'google/type/date.proto':
    'syntax = "proto3"; package google.type; message Date { int32 year = 1; int32 month = 2; int32 day = 3; }',
  'google/type/timeofday.proto':
    'syntax = "proto3"; package google.type; message TimeOfDay { int32 hours = 1; int32 minutes = 2; int32 seconds = 3; int32 nanos = 4; }',
};

/** Whether an import without a reference is a file that ships with compilers. */
export const isBuiltIn = (path: string): boolean => /^(google|confluent)\//.test(path);

/** Limited because protobufjs compiles one function for all of a message's fields. */
const MAX_FIELDS = 3_000;

function parseText(text: string): ReturnType<typeof parse> {
  try {
    return withFieldIndexes(() => parse(text, new Root(), { keepCase: true }));
  } catch (error) {
    // At the end of the text, protobufjs uses the token null as if it were a string.
    const isTruncated = (error as Error).message.startsWith('Cannot read properties of null');
    throw isTruncated ? new Error('unexpected end of the schema. Check for a missing closing brace') : error;
  }
}

export function readProtoText(text: string): ProtoFile {
  if (text.split(/[{}]/).some((part) => part.split(';').length > MAX_FIELDS)) {
    throw new Error(`a message can have at most ${MAX_FIELDS} fields`);
  }
  const { root, package: name = '', imports = [], weakImports = [] } = parseText(text);
  const space = name === '' ? root : (root.lookup(name) as NamespaceBase | null);
  const own = (space?.nestedArray ?? []).filter((object) => object.constructor.name !== 'Namespace');
  const edition = /^[^\S\n\r\u2028\u2029]*edition\s*=\s*["'](\w+)["']/m.exec(text)?.[1];
  const named = /^[^\S\n\r\u2028\u2029]*syntax\s*=\s*["'](proto[23])["']/m.exec(text)?.[1] ?? 'proto2';
  const syntax = edition ?? named;
  const publicImports = new Set(
    Array.from(text.matchAll(/^[^\S\n\r\u2028\u2029]*import\s+public\s+["']([^"']+)["']/gm), ([, path]) => path),
  );
  return {
    syntax,
    package: name,
    imports: [...imports, ...weakImports].map((path) => ({ path, isPublic: publicImports.has(path) })),
    ...typesOf(own, syntax === 'proto2'),
    services: own.filter((object): object is Service => object.constructor.name === 'Service').map(serviceOf),
    options: space?.options ?? {},
    unprinted: unprintedOf(root).sort().join('\n'),
  };
}

/** Collects the declarations that are not printed. Changing only one of them still creates a new version. */
function unprintedOf(object: ReflectionObject): string[] {
  const { valuesOptions = {}, reserved = [] } = object.constructor.name === 'Enum' ? (object as Enum) : {};
  const { nestedArray = [], fieldsArray = [], oneofsArray = [], methodsArray = [] } = object as Partial<Type & Service>;
  const { extend, id, type } = object as Partial<Field>;
  // `options` has only the last value of a repeated custom option, such as the tags of a field.
  const parsedOptions = (object.parsedOptions ?? []) as readonly Options[];
  const isPrinted = !['Service', 'Method', 'OneOf'].includes(object.constructor.name);
  const options = parsedOptions.filter((parsedOption) => !isPrinted || Object.keys(parsedOption)[0]?.startsWith('('));
  const facts = [...options, ...Object.entries(valuesOptions), ...reserved, ...(extend ? [[extend, id, type]] : [])];
  return [
    ...(facts.length === 0 ? [] : [`${object.fullName} ${JSON.stringify(facts)}`]),
    ...[...nestedArray, ...fieldsArray, ...oneofsArray, ...methodsArray].flatMap(unprintedOf),
  ];
}

function typesOf(nested: readonly ReflectionObject[], isProto2: boolean): Pick<ProtoFile, 'messages' | 'enums'> {
  const messages = nested.filter((object): object is Type => object.constructor.name === 'Type');
  return {
    messages: messages.map((message) => messageOf(message, isProto2)),
    enums: nested.filter((object): object is Enum => object.constructor.name === 'Enum').map(enumOf),
  };
}

function messageOf(type: Type, isProto2: boolean): ProtoMessage {
  const ranges = (type.extensions ?? []).map(([from = 0, to = 0]) => [from, to] as const);
  return {
    name: type.name,
    fields: type.fieldsArray.map((field) => fieldOf(field, isProto2)),
    ...typesOf(type.nestedArray, isProto2),
    oneofs: type.oneofsArray.map((oneOf) => oneOf.name).filter((item) => !item.startsWith('_')),
    reserved: reservedOf(type.reserved),
    extensionRanges: ranges,
    options: type.options ?? {},
  };
}

function reservedOf(reserved: readonly (number[] | string)[] | undefined): ProtoMessage['reserved'] {
  return (reserved ?? []).map((item) => (typeof item === 'string' ? item : ([item[0] ?? 0, item[1] ?? 0] as const)));
}

function fieldOf(field: Field, isProto2: boolean): ProtoField {
  const { proto3_optional: isOptional, ...options } = (field.options ?? {}) as Options;
  const isInOneof = field.partOf !== null && isOptional !== true;
  // protobufjs leaves out `optional`.
  const plain = isOptional === true || (isProto2 && !isInOneof && !field.map) ? 'optional' : undefined;
  const { rule } = field as { readonly rule?: ProtoField['label'] };
  return {
    name: field.name,
    number: field.id,
    label: rule ?? plain,
    type: field.type,
    ...(field.map ? { keyType: (field as unknown as MapField).keyType } : {}),
    ...(isInOneof ? { oneof: field.partOf?.name } : {}),
    ...((field.parent?.get(field.type) as { readonly group?: boolean } | null)?.group === true
      ? { isGroup: true }
      : {}),
    options,
  };
}

function enumOf({ name, values, reserved, options }: Enum): ProtoEnum {
  return { name, values: Object.entries(values), reserved: reservedOf(reserved), options: options ?? {} };
}

function serviceOf({ name, methodsArray }: Service): ProtoFile['services'][number] {
  return {
    name,
    methods: methodsArray.map((method) => ({
      name: method.name,
      request: method.requestType,
      isRequestStream: method.requestStream === true,
      response: method.responseType,
      isResponseStream: method.responseStream === true,
    })),
  };
}

// --- names ---

const SCALARS = new Set([
  ...['double', 'float', 'int32', 'int64', 'uint32', 'uint64', 'sint32', 'sint64'],
  ...['fixed32', 'fixed64', 'sfixed32', 'sfixed64', 'bool', 'string', 'bytes'],
]);

/** Messages and enums by fully qualified name, with a leading dot. */
export type Types = ReadonlyMap<string, ProtoMessage | ProtoEnum>;

export const isMessage = (type: ProtoMessage | ProtoEnum | undefined): type is ProtoMessage =>
  type !== undefined && 'fields' in type;

export function typesIn({ package: name, messages, enums }: ProtoFile): Types {
  const found = new Map<string, ProtoMessage | ProtoEnum>();
  const visit = (prefix: string, of: Pick<ProtoFile, 'messages' | 'enums'>): void => {
    for (const protoEnum of of.enums) found.set(`${prefix}.${protoEnum.name}`, protoEnum);
    for (const message of of.messages) {
      found.set(`${prefix}.${message.name}`, message);
      visit(`${prefix}.${message.name}`, message);
    }
  };
  visit(name === '' ? '' : `.${name}`, { messages, enums });
  return found;
}

/** Returns the built-in file at this path, if there is one. */
export function builtIn(path: string): ProtoFile | undefined {
  const text = KNOWN_FILES[path];
  if (text !== undefined) return readProtoText(text);
  const json = common.get(path);
  if (json?.nested === undefined) return undefined;
  const root = Root.fromJSON(json);
  const space = root.lookup('google.protobuf') as NamespaceBase;
  const types = typesOf(space.nestedArray, false);
  return { syntax: 'proto3', package: 'google.protobuf', imports: [], ...types, services: [], options: {} };
}

/**
 * Returns the file with relative type names fully qualified. Throws an Error for an undefined type, unless an
 * unavailable import could define it.
 */
export function withFullNames(file: ProtoFile, known: Types, isComplete: boolean): ProtoFile {
  const find = (name: string, scope: string): string => {
    if (SCALARS.has(name)) return name;
    if (name.startsWith('.')) {
      if (known.has(name) || !isComplete) return name;
    } else {
      for (let index = scope; ; index = index.slice(0, index.lastIndexOf('.'))) {
        if (known.has(`${index}.${name}`)) return `${index}.${name}`;
        if (index === '') break;
      }
      if (!isComplete) return name;
    }
    throw new Error(`undefined type ${name} in ${scope.slice(1)}`);
  };
  const message = (protoMessage: ProtoMessage, outer: string): ProtoMessage => {
    const scope = `${outer}.${protoMessage.name}`;
    const fields = protoMessage.fields.map((field) => ({ ...field, type: find(field.type, scope) }));
    return { ...protoMessage, fields, messages: protoMessage.messages.map((inner) => message(inner, scope)) };
  };
  const scope = file.package === '' ? '' : `.${file.package}`;
  const services = file.services.map((service) => ({
    ...service,
    methods: service.methods.map((method) => ({
      ...method,
      request: find(method.request, `${scope}.${service.name}`),
      response: find(method.response, `${scope}.${service.name}`),
    })),
  }));
  return { ...file, messages: file.messages.map((protoMessage) => message(protoMessage, scope)), services };
}
