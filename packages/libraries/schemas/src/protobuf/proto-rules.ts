/**
 * The semantic checks that protoc applies to a parsed .proto file: invalid or duplicate numbers, names and labels. The
 * messages match protoc's, so that users can search for them. Pure.
 */
import { dottedName } from '@barnabas/common';
import { isMessage } from './proto-file.js';
import type { Options, ProtoEnum, ProtoField, ProtoFile, ProtoMessage, Types } from './proto-file.js';

const LAST_NUMBER = 536_870_911;
/** Field numbers reserved for the Protobuf implementation. */
const [FIRST_OWN, LAST_OWN] = [19_000, 19_999];
const KEY_TYPES = /^(?:u?int|s(?:int|fixed)|fixed)(?:32|64)$|^bool$|^string$/;

/** Throws an Error for the first violation. `types` covers the file and all its imports. */
export function checkProto(file: ProtoFile, types: Types): void {
  new Rules(file, types).check();
}

/** The options defined in descriptor.proto. Others are extensions, whose names are in parentheses. */
const OPTIONS = {
  file: [
    ...['java_package', 'java_outer_classname', 'java_multiple_files', 'java_generate_equals_and_hash'],
    ...['java_string_check_utf8', 'optimize_for', 'go_package', 'cc_generic_services', 'java_generic_services'],
    ...['py_generic_services', 'php_generic_services', 'deprecated', 'cc_enable_arenas', 'objc_class_prefix'],
    ...['csharp_namespace', 'swift_prefix', 'php_class_prefix', 'php_namespace', 'php_metadata_namespace'],
    ...['ruby_package', 'features'],
  ],
  message: [
    ...['message_set_wire_format', 'no_standard_descriptor_accessor', 'deprecated', 'map_entry', 'features'],
    'deprecated_legacy_json_field_conflicts',
  ],
  field: [
    ...['default', 'json_name', 'ctype', 'packed', 'jstype', 'lazy', 'unverified_lazy', 'deprecated', 'weak'],
    ...['debug_redact', 'retention', 'targets', 'edition_defaults', 'features', 'feature_support'],
  ],
  enum: ['allow_alias', 'deprecated', 'deprecated_legacy_json_field_conflicts', 'features'],
} as const;

function checkOptions(options: Options, kind: keyof typeof OPTIONS, place: string): void {
  const known: readonly string[] = OPTIONS[kind];
  const unknown = Object.keys(options).find((name) => /^[a-z_]\w*$/i.test(name) && !known.includes(name));
  if (unknown !== undefined) throw new Error(`${place}: unknown option ${JSON.stringify(unknown)}`);
}

class Rules {
  /** The kind of each fully qualified name. Names must be unique within a scope. */
  readonly #defined = new Map<string, string>();
  readonly #isProto3: boolean;

  constructor(
    private readonly file: ProtoFile,
    private readonly types: Types,
  ) {
    this.#isProto3 = file.syntax === 'proto3';
  }

  check(): void {
    const { package: name, messages, enums, services, options } = this.file;
    checkOptions(options, 'file', 'the file');
    for (const message of messages) this.#message(message, name);
    for (const protoEnum of enums) this.#enum(protoEnum, name);
    for (const service of services) {
      this.#define(service.name, name, 'service');
      for (const method of service.methods) this.#define(method.name, dottedName(name, service.name), 'method');
    }
  }

  #define(name: string, scope: string, kind: string): void {
    const full = dottedName(scope, name);
    if (this.#defined.has(full)) {
      throw new Error(`${JSON.stringify(name)} is already defined in ${JSON.stringify(scope || this.file.package)}`);
    }
    this.#defined.set(full, kind);
  }

  #message(message: ProtoMessage, scope: string): void {
    const { name, fields, messages, enums, oneofs = [], reserved, extensionRanges } = message;
    const full = dottedName(scope, name);
    this.#define(name, scope, 'message');
    checkOptions(message.options, 'message', `message ${full}`);
    for (const field of fields) this.#define(field.name, full, 'field');
    for (const oneof of oneofs) {
      this.#define(oneof, full, 'oneof');
      if (!fields.some((field) => field.oneof === oneof))
        throw new Error(`oneof ${full}.${oneof} must have at least one field`);
    }
    for (const message of messages) this.#message(message, full);
    for (const protoEnum of enums) this.#enum(protoEnum, full);
    this.#ranges(full, reserved, extensionRanges);
    const numbers = new Map<number, string>();
    for (const field of fields) {
      this.#field(field, full, message);
      const other = numbers.get(field.number);
      if (other !== undefined) {
        throw new Error(
          `field number ${field.number} has already been used in ${JSON.stringify(full)} by field ${JSON.stringify(other)}`,
        );
      }
      numbers.set(field.number, field.name);
    }
    this.#jsonNames(full, fields);
  }

  #field(field: ProtoField, message: string, { reserved, extensionRanges }: ProtoMessage): void {
    const { name, number, label, keyType, oneof, options } = field;
    const place = `field ${message}.${name}`;
    if (number < 1) throw new Error(`${place} has the number ${number}: field numbers must be positive integers`);
    if (number > LAST_NUMBER) throw new Error(`${place}: field numbers cannot be greater than ${LAST_NUMBER}`);
    if (number >= FIRST_OWN && number <= LAST_OWN) {
      throw new Error(
        `${place} has the number ${number}: field numbers ${FIRST_OWN} to ${LAST_OWN} are reserved for the protocol buffer library`,
      );
    }
    for (const item of reserved) {
      if (item === name) throw new Error(`${place}: the name is reserved`);
      if (typeof item !== 'string' && isIn(number, item))
        throw new Error(`${place} uses the reserved number ${number}`);
    }
    // The parser adds an extension to the message that it extends, under its full name.
    const isExtension = name.startsWith('.');
    if (extensionRanges.some((range) => isIn(number, range)) !== isExtension) {
      throw new Error(`${place}: ${number} is ${isExtension ? 'not in' : 'in'} an extension range of ${message}`);
    }
    if (keyType !== undefined && !KEY_TYPES.test(keyType)) {
      throw new Error(`${place}: a map key must be a string, a bool or an integer type, not ${keyType}`);
    }
    if (keyType !== undefined && oneof !== undefined) throw new Error(`${place}: a map cannot be in a oneof`);
    checkOptions(options, 'field', place);
    this.#defaultValue(field, place);
    if (options['packed'] === true && !(label === 'repeated' && this.#isPackable(field.type))) {
      throw new Error(`${place}: only repeated numeric, bool and enum fields can be packed`);
    }
    if (!this.#isProto3) return;
    if (label === 'required') throw new Error(`${place}: required fields are not allowed in proto3`);
    if (options['default'] !== undefined) throw new Error(`${place}: default values are not allowed in proto3`);
  }

  #isPackable(type: string): boolean {
    const existingType = this.types.get(type);
    return existingType === undefined ? !['string', 'bytes'].includes(type) : !isMessage(existingType);
  }

  #defaultValue({ type, label, keyType, options }: ProtoField, place: string): void {
    const value = options['default'];
    if (value === undefined) return;
    if (label === 'repeated' || keyType !== undefined)
      throw new Error(`${place}: repeated fields cannot have a default value`);
    const existingType = this.types.get(type);
    if (isMessage(existingType)) throw new Error(`${place}: messages cannot have a default value`);
    const isRight =
      existingType !== undefined
        ? existingType.values.some(([name]) => name === value)
        : type === 'bool'
          ? typeof value === 'boolean'
          : type === 'string' || type === 'bytes'
            ? typeof value === 'string'
            : isInteger(type)
              ? typeof value === 'number' && Number.isInteger(value) && (value >= 0 || !/^(?:uint|fixed)/.test(type))
              : true;
    if (!isRight)
      throw new Error(
        `${place} has the default ${JSON.stringify(value)}, which is not a valid ${type.replace(/^\./, '')}`,
      );
  }

  #enum({ name, values, reserved = [], options }: ProtoEnum, scope: string): void {
    const full = dottedName(scope, name);
    this.#define(name, scope, 'enum');
    checkOptions(options, 'enum', `enum ${full}`);
    const [first] = values;
    if (first === undefined) throw new Error(`enum ${full} must contain at least one value`);
    const isOpen = this.#isProto3 || !this.file.syntax.startsWith('proto');
    if (isOpen && first[1] !== 0)
      throw new Error(`the first value of enum ${full} must be zero in ${this.file.syntax}`);
    const numbers = new Map<number, string>();
    for (const [value, number] of values) {
      // As in C++, enum values are siblings of their enum, not children of it.
      this.#define(value, scope, 'value');
      const other = numbers.get(number);
      if (other !== undefined && options['allow_alias'] !== true) {
        throw new Error(
          `${full}.${value} uses the same number as ${full}.${other}: if this is intended, set "option allow_alias = true;"`,
        );
      }
      numbers.set(number, value);
      if (number !== (number | 0)) throw new Error(`${full}.${value}: ${number} is outside the int32 range`);
      for (const item of reserved) {
        if (item === value) throw new Error(`${full}.${value}: the name is reserved`);
        if (typeof item !== 'string' && isIn(number, item))
          throw new Error(`${full}.${value} uses the reserved number ${number}`);
      }
    }
    if (options['allow_alias'] === true && numbers.size === values.length) {
      throw new Error(`enum ${full} sets allow_alias, but has no aliases. Remove the option`);
    }
  }

  #ranges(message: string, reserved: ProtoMessage['reserved'], extensions: ProtoMessage['extensionRanges']): void {
    if (this.#isProto3 && extensions.length > 0) {
      throw new Error(`message ${message}: extension ranges are not allowed in proto3`);
    }
    const numbers = reserved.filter((item) => typeof item !== 'string');
    const ranges = [...numbers, ...extensions].toSorted(([one], [other]) => one - other);
    for (const [index, [from, to]] of ranges.entries()) {
      if (from < 1 || to < from)
        throw new Error(`message ${message}: ${from} to ${to} is not a valid range of field numbers`);
      const next = ranges[index + 1];
      if (next !== undefined && next[0] <= to) {
        throw new Error(`message ${message}: the ranges ${from} to ${to} and ${next[0]} to ${next[1]} overlap`);
      }
    }
    const names = reserved.filter((item) => typeof item === 'string');
    const seen = new Set<string>();
    const duplicate = names.find((name) => seen.size === seen.add(name).size);
    if (duplicate !== undefined)
      throw new Error(`message ${message}: the name ${JSON.stringify(duplicate)} is reserved twice`);
  }

  /** Rejects names that collide in JSON, such as `foo_bar` and `fooBar`. */
  #jsonNames(message: string, fields: readonly ProtoField[]): void {
    const cache = new Map<string, string>();
    for (const { name, options } of fields) {
      const ownOption = options['json_name'];
      const json =
        typeof ownOption === 'string'
          ? ownOption
          : name.replaceAll(/_+(.?)/g, (_, character: string) => character.toUpperCase());
      const other = cache.get(json);
      if (other !== undefined && (this.#isProto3 || typeof ownOption === 'string')) {
        throw new Error(`fields ${other} and ${name} of ${message} have the same JSON name, ${json}`);
      }
      cache.set(json, name);
    }
  }
}

const isInteger = (type: string): boolean => /^(?:[su]?int|s?fixed)(?:32|64)$/.test(type);
const isIn = (number: number, [from, to]: readonly [number, number]): boolean => number >= from && number <= to;
