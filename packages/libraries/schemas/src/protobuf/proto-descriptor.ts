/**
 * Converts to and from FileDescriptorProto, the compiled form of a .proto file, which some clients register and
 * request. Extension options are omitted because their definitions are unavailable.
 */
import { FileDescriptorProto } from 'protobufjs/ext/descriptor';
import { placeholderFor } from './map-placeholders.js';
import { isMessage } from './proto-file.js';
import type { Options, ProtoEnum, ProtoField, ProtoFile, ProtoMessage, Types } from './proto-file.js';

/** Field names are those of descriptor.proto, in camel case. */
interface Descriptor {
  readonly name?: string;
  readonly package?: string;
  readonly syntax?: string;
  readonly edition?: string;
  readonly dependency?: readonly string[];
  readonly publicDependency?: readonly number[];
  readonly messageType?: readonly MessageDescriptor[];
  readonly enumType?: readonly EnumDescriptor[];
  readonly service?: readonly { readonly name?: string; readonly method?: readonly MethodDescriptor[] }[];
  readonly options?: Options;
}
interface MethodDescriptor {
  readonly name?: string;
  readonly inputType?: string;
  readonly outputType?: string;
  readonly clientStreaming?: boolean;
  readonly serverStreaming?: boolean;
}
interface EnumDescriptor {
  readonly name?: string;
  readonly value?: readonly { readonly name?: string; readonly number?: number }[];
  readonly options?: Options;
}
interface FieldDescriptor {
  readonly name?: string;
  readonly number?: number;
  readonly label?: string;
  readonly type?: string;
  readonly typeName?: string;
  readonly defaultValue?: string;
  readonly jsonName?: string;
  readonly oneofIndex?: number;
  readonly proto3Optional?: boolean;
  readonly options?: Options;
}
interface MessageDescriptor {
  readonly name?: string;
  readonly field?: readonly FieldDescriptor[];
  readonly nestedType?: readonly MessageDescriptor[];
  readonly enumType?: readonly EnumDescriptor[];
  readonly oneofDecl?: readonly { readonly name?: string }[];
  readonly reservedRange?: readonly Range[];
  readonly reservedName?: readonly string[];
  readonly extensionRange?: readonly Range[];
  readonly options?: Options;
}
interface Range {
  readonly start?: number;
  readonly end?: number;
}

function decodeDescriptor(bytes: Uint8Array): Descriptor {
  try {
    return FileDescriptorProto.toObject(FileDescriptorProto.decode(bytes), { enums: String, longs: Number });
  } catch {
    throw new Error('expected .proto source or a base64-encoded FileDescriptorProto');
  }
}

export function readDescriptor(bytes: Uint8Array): ProtoFile {
  const descriptor = decodeDescriptor(bytes);
  const { syntax = 'proto2', edition, dependency = [], publicDependency = [] } = descriptor;
  const isProto2 = syntax === 'proto2';
  return {
    syntax: syntax === 'editions' ? String(edition).replace('EDITION_', '') : syntax,
    package: descriptor.package ?? '',
    imports: dependency.map((path, index) => ({ path, isPublic: publicDependency.includes(index) })),
    messages: (descriptor.messageType ?? []).map((message) => messageOf(message, isProto2)),
    enums: (descriptor.enumType ?? []).map(enumOf),
    services: (descriptor.service ?? []).map(({ name = '', method = [] }) => ({
      name,
      methods: method.map((descriptor) => ({
        name: descriptor.name ?? '',
        request: descriptor.inputType ?? '',
        isRequestStream: descriptor.clientStreaming === true,
        response: descriptor.outputType ?? '',
        isResponseStream: descriptor.serverStreaming === true,
      })),
    })),
    options: snakeOptions(descriptor.options),
  };
}

function messageOf(message: MessageDescriptor, isProto2: boolean): ProtoMessage {
  const { name = '', field = [], nestedType = [], enumType = [], oneofDecl = [] } = message;
  const entries = new Map(
    nestedType.filter(({ options }) => options?.['mapEntry'] === true).map((entry) => [entry.name, entry]),
  );
  const range = ({ start = 0, end = 0 }: Range) => [start, end - 1] as const;
  return {
    name,
    fields: field.map((descriptor) => {
      // A message elsewhere may have the name of an entry type.
      const [last, parent = name] = (descriptor.typeName ?? '').split('.').reverse();
      const entry = parent === name ? entries.get(last) : undefined;
      return fieldOf(descriptor, entry?.field, oneofDecl, isProto2);
    }),
    messages: nestedType
      .slice(0, nestedType.findLastIndex((descriptor) => !entries.has(descriptor.name)) + 1)
      .map((descriptor) =>
        entries.has(descriptor.name) ? placeholderFor(descriptor.name ?? '') : messageOf(descriptor, isProto2),
      ),
    enums: enumType.map(enumOf),
    reserved: [...(message.reservedRange ?? []).map(range), ...(message.reservedName ?? [])],
    extensionRanges: (message.extensionRange ?? []).map(range),
    options: snakeOptions(message.options),
  };
}

const scalarName = (type = ''): string => type.replace('TYPE_', '').toLowerCase();
const typeOf = (field: FieldDescriptor | undefined): string => field?.typeName ?? scalarName(field?.type);

function fieldOf(
  field: FieldDescriptor,
  entry: readonly FieldDescriptor[] | undefined,
  oneofs: readonly { readonly name?: string }[],
  isProto2: boolean,
): ProtoField {
  const { name = '', number = 0, label = 'LABEL_OPTIONAL', oneofIndex, proto3Optional, defaultValue } = field;
  const given = label.replace('LABEL_', '').toLowerCase() as 'optional' | 'required' | 'repeated';
  const isInOneof = oneofIndex !== undefined && proto3Optional !== true;
  const isPlain = given === 'optional' && (isInOneof || (!isProto2 && proto3Optional !== true));
  const value = defaultValue === undefined ? {} : { default: defaultOf(field, defaultValue) };
  return {
    name,
    number,
    label: isPlain || entry !== undefined ? undefined : given,
    type: entry === undefined ? typeOf(field) : typeOf(entry[1]),
    ...(entry === undefined ? {} : { keyType: typeOf(entry[0]) }),
    ...(isInOneof ? { oneof: oneofs[oneofIndex]?.name } : {}),
    options: { ...value, ...snakeOptions(field.options) },
  };
}

function defaultOf({ type }: FieldDescriptor, text: string): unknown {
  if (type === 'TYPE_BOOL') return text === 'true';
  return type === 'TYPE_STRING' || type === 'TYPE_BYTES' || type === 'TYPE_ENUM' ? text : Number(text);
}

function enumOf({ name = '', value = [], options }: EnumDescriptor): ProtoEnum {
  return { name, values: value.map((item) => [item.name ?? '', item.number ?? 0]), options: snakeOptions(options) };
}

/** Converts option names to the snake case used in .proto files. */
function snakeOptions(options: Options = {}): Options {
  const scalarOptions = Object.entries(options).filter(([, value]) => typeof value !== 'object' && value !== null);
  return Object.fromEntries(
    scalarOptions.map(([key, value]) => [key.replace(/[A-Z]/g, (one) => `_${one.toLowerCase()}`), value]),
  );
}

// --- writing descriptors ---

export function writeDescriptor({ file, types }: { readonly file: ProtoFile; readonly types: Types }): Uint8Array {
  const isEdition = !file.syntax.startsWith('proto');
  const descriptor: Descriptor = {
    ...(file.package === '' ? {} : { package: file.package }),
    ...(file.syntax === 'proto2' ? {} : { syntax: isEdition ? 'editions' : file.syntax }),
    ...(isEdition ? { edition: `EDITION_${file.syntax}` } : {}),
    dependency: file.imports.map(({ path }) => path),
    publicDependency: file.imports.flatMap(({ isPublic }, index) => (isPublic ? [index] : [])),
    messageType: file.messages.map((message) => messageDescriptor(message, types, file.syntax === 'proto3')),
    enumType: file.enums.map(enumDescriptor),
    service: file.services.map(({ name, methods }) => ({
      name,
      method: methods.map((method) => ({
        name: method.name,
        inputType: method.request,
        clientStreaming: method.isRequestStream,
        outputType: method.response,
        serverStreaming: method.isResponseStream,
      })),
    })),
    options: camelOptions(file.options),
  };
  return FileDescriptorProto.encode(FileDescriptorProto.fromObject(descriptor)).finish();
}

function messageDescriptor(message: ProtoMessage, types: Types, isProto3: boolean): MessageDescriptor {
  const { name, messages, enums, reserved, extensionRanges, options } = message;
  // protobufjs adds an extension to the message that it extends, under its full name.
  const fields = message.fields.filter((field) => !field.name.startsWith('.'));
  const oneofs = [...new Set(fields.flatMap(({ oneof }) => (oneof === undefined ? [] : [oneof])))];
  // In proto3, `optional` creates a synthetic oneof for the field, after all other oneofs.
  const optionalFields = isProto3
    ? fields.filter(({ label }) => label === 'optional').map(({ name: field }) => `_${field}`)
    : [];
  const declared = [...oneofs, ...optionalFields];
  const maps = fields.filter(({ keyType }) => keyType !== undefined);
  const range = ([from, to]: readonly [number, number]) => ({ start: from, end: to + 1 });
  return {
    name,
    field: fields.map((field) => {
      if (field.keyType === undefined) return fieldDescriptor(field, types, declared);
      const { number, options: own } = field;
      const entry = {
        name: field.name,
        number,
        label: 'LABEL_REPEATED',
        type: 'TYPE_MESSAGE',
        typeName: entryName(field.name),
      };
      return { ...entry, options: camelOptions(own) };
    }),
    nestedType: [
      ...messages.map((message) => messageDescriptor(message, types, isProto3)),
      ...maps.map((field) => ({
        name: entryName(field.name),
        field: [
          { name: 'key', number: 1, label: 'LABEL_OPTIONAL', ...typeFields(field.keyType ?? 'string', types) },
          { name: 'value', number: 2, label: 'LABEL_OPTIONAL', ...typeFields(field.type, types) },
        ],
        options: { mapEntry: true },
      })),
    ],
    enumType: enums.map(enumDescriptor),
    oneofDecl: declared.map((item) => ({ name: item })),
    reservedRange: reserved.flatMap((item) => (typeof item === 'string' ? [] : [range(item)])),
    reservedName: reserved.filter((item) => typeof item === 'string'),
    extensionRange: extensionRanges.map(range),
    options: camelOptions(options),
  };
}

/** The name that compilers give to a map's entry message. */
const entryName = (field: string): string =>
  `${field.replace(/(^|_)([a-z0-9]?)/g, (_, _line, character: string) => character.toUpperCase())}Entry`;

function fieldDescriptor(field: ProtoField, types: Types, oneofs: readonly string[]): FieldDescriptor {
  const { name, number, label, type, oneof, options } = field;
  const { default: value, json_name: jsonName, ...others } = options;
  return {
    name,
    number,
    label: `LABEL_${(label ?? 'optional').toUpperCase()}`,
    ...typeFields(type, types),
    ...(field.isGroup === true ? { type: 'TYPE_GROUP' } : {}),
    ...(oneof === undefined ? {} : { oneofIndex: oneofs.indexOf(oneof) }),
    ...(oneofs.includes(`_${name}`) ? { oneofIndex: oneofs.indexOf(`_${name}`), proto3Optional: true } : {}),
    ...(value === undefined ? {} : { defaultValue: String(value) }),
    ...(typeof jsonName === 'string' ? { jsonName } : {}),
    options: camelOptions(others),
  };
}

function typeFields(type: string, types: Types): Pick<FieldDescriptor, 'type' | 'typeName'> {
  const existingType = types.get(type);
  if (existingType !== undefined)
    return { type: isMessage(existingType) ? 'TYPE_MESSAGE' : 'TYPE_ENUM', typeName: type };
  // The kind of an unknown type is left for the reader to resolve.
  return /^[a-z0-9]+$/.test(type) ? { type: `TYPE_${type.toUpperCase()}` } : { typeName: type };
}

function enumDescriptor({ name, values, options }: ProtoEnum): EnumDescriptor {
  return { name, value: values.map(([value, number]) => ({ name: value, number })), options: camelOptions(options) };
}

/** The model has only the last value of these. */
const REPEATED_OPTIONS = ['targets', 'edition_defaults'];

function camelOptions(options: Options): Options {
  const own = Object.entries(options).filter(([key]) => /^[a-z_]+$/.test(key) && !REPEATED_OPTIONS.includes(key));
  return Object.fromEntries(
    own.map(([key, value]) => [
      key.replace(/_([a-z])/g, (_, character: string) => character.toUpperCase()),
      key === 'features' ? camelOptions(value as Options) : value,
    ]),
  );
}
