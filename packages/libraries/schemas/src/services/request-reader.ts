/**
 * Validates an encoded request against its type and reads its key, without decoding the message. Unknown fields are
 * skipped. A known field with another wire type is rejected, because its receiver would silently ignore it.
 *
 * A key is the text of its value (a number for an enum), so it is the same in every method and for every encoding of
 * that value. As in a decoder, the last occurrence of a field counts, and an absent field without presence has its
 * default. An unset field with presence, or one inside an unset message, gives no key.
 */
import { isUtf8 } from 'node:buffer';
import { Type, types } from 'protobufjs';
import type { Field } from 'protobufjs';

const [VARINT, FIXED64, LENGTH_DELIMITED, START_GROUP, END_GROUP, FIXED32] = [0, 1, 2, 3, 4, 5];
/** The default limit of the Protobuf libraries. */
const MAX_DEPTH = 100;
const MAX_VARINT_BYTES = 10;
const NO_BYTES: Buffer = Buffer.alloc(0);

interface FieldRule {
  readonly name: string;
  readonly wireType: number;
  readonly isRepeated: boolean;
  readonly isText: boolean;
  readonly oneof: object | null;
  readonly message: MessageRule | undefined;
}

interface MessageRule {
  readonly fields: Map<number, FieldRule>;
  readonly required: readonly Field[];
}

const UNKNOWN_GROUP: MessageRule = { fields: new Map(), required: [] };
const rules = new WeakMap<Type, MessageRule>();

function ruleOf(type: Type): MessageRule {
  const known = rules.get(type);
  if (known !== undefined) return known;
  const rule = { fields: new Map<number, FieldRule>(), required: type.fieldsArray.filter(({ required }) => required) };
  rules.set(type, rule);
  for (const field of type.fieldsArray) rule.fields.set(field.id, field.map ? mapRule(field) : valueRule(field));
  return rule;
}

function valueRule(field: Field, type = field.type, resolved = field.resolvedType): FieldRule {
  const message = resolved instanceof Type ? ruleOf(resolved) : undefined;
  const scalar = (types.basic as Readonly<Record<string, number>>)[type] ?? VARINT;
  const features = (field as unknown as { readonly _features: Readonly<Record<string, unknown>> })._features;
  return {
    name: field.fullName.slice(1),
    wireType: message === undefined ? scalar : field.delimited && !field.map ? START_GROUP : LENGTH_DELIMITED,
    isRepeated: field.repeated,
    isText: type === 'string' && features['utf8_validation'] !== 'NONE',
    oneof: field.partOf,
    message,
  };
}

function mapRule(field: Field): FieldRule {
  const value = valueRule(field);
  const key = valueRule(field, (field as unknown as { readonly keyType: string }).keyType, null);
  const message = {
    fields: new Map([
      [1, key],
      [2, value],
    ]),
    required: [],
  };
  return { ...value, wireType: LENGTH_DELIMITED, isText: false, message };
}

/**
 * Returns the fields along a path such as `a.b`, or undefined if the type has no field `a`. Throws an Error if the path
 * cannot be a key.
 */
export function findKeyField(type: Type, path: string): readonly Field[] | undefined {
  const fields: Field[] = [];
  let owner: Field['resolvedType'] = type;
  for (const name of path.split('.')) {
    const field: Field | undefined =
      owner instanceof Type ? owner.fieldsArray.find((candidate) => candidate.name === name) : undefined;
    const parent = fields.at(-1);
    if (field === undefined && parent === undefined) return undefined;
    if (field === undefined) throw new Error(`${parent?.type} has no field ${name}`);
    if (field.repeated || field.map) throw new Error(`${name} is ${field.map ? 'a map' : 'repeated'}`);
    fields.push(field);
    owner = field.resolvedType;
  }
  if (owner instanceof Type) throw new Error('it is a message, not one of its fields');
  if (/^(?:float|double)$/.test(fields.at(-1)?.type ?? '')) throw new Error('it is a floating-point number');
  return fields;
}

export class RequestReader {
  /** Equal for two readers if they give every request the same key. */
  readonly keyIdentity: string;
  readonly #rule: MessageRule;
  readonly #keyType: string;
  #bytes = NO_BYTES;
  #position = 0;
  /** The range of the key's value. `#keyStart` is negative if there is none. */
  #keyStart = -1;
  #keyEnd = 0;
  /** How many of the messages around the key field are set. */
  #setParents = 0;

  constructor(
    type: Type,
    private readonly keyPath: readonly Field[] = [],
  ) {
    const leaf = keyPath.at(-1);
    this.#rule = ruleOf(type);
    this.#keyType = leaf?.resolvedType ? 'int32' : (leaf?.type ?? '');
    const form = this.#keyType.replace(/\d+$/, '').replace('bytes', 'string');
    this.keyIdentity = `${keyPath.map(({ id }) => id).join('.')} ${form}`;
  }

  /** Returns the request's key, if it has one. Throws an Error that says why the request is malformed. */
  read(request: Buffer): Buffer | undefined {
    this.#bytes = request;
    this.#position = 0;
    this.#keyStart = -1;
    this.#setParents = 0;
    try {
      this.#message(this.#rule, request.length, 0, this.keyPath.length > 0, 0);
      return this.#key();
    } finally {
      this.#bytes = NO_BYTES;
    }
  }

  /** `group` is the field number of a group, which has an end tag instead of a length. */
  #message(rule: MessageRule, end: number, depth: number, holdsKey: boolean, group: number): void {
    if (depth > MAX_DEPTH) throw new Error(`messages are nested more than ${MAX_DEPTH} levels deep`);
    const keyField = holdsKey ? this.keyPath[depth] : undefined;
    const seen = rule.required.length === 0 ? undefined : new Set<number>();
    while (this.#position < end || group !== 0) {
      const tag = this.#varint(end);
      const [number, wireType] = [tag >>> 3, tag & 7];
      if (number === 0 || tag > 0xffff_ffff) throw new Error(`invalid field number before byte ${this.#position}`);
      if (wireType === END_GROUP && number === group) break;
      const field = rule.fields.get(number);
      seen?.add(number);
      const isKey = number === keyField?.id;
      if (isKey) this.#setParents = Math.max(this.#setParents, depth + 1);
      else if (keyField?.partOf && keyField.partOf === field?.oneof) {
        // A later member of a oneof replaces the earlier one.
        this.#keyStart = -1;
        this.#setParents = depth;
      }
      if (field === undefined || wireType === field.wireType) this.#value(field, number, wireType, end, depth, isKey);
      else if (wireType === LENGTH_DELIMITED && field.isRepeated && field.message === undefined) {
        const packedEnd = this.#endAfter(this.#varint(end), end);
        while (this.#position < packedEnd) this.#value(field, number, field.wireType, packedEnd, depth, false);
      } else throw new Error(`field ${field.name} has wire type ${wireType} instead of ${field.wireType}`);
    }
    if (seen === undefined) return;
    const missing = rule.required.find(({ id }) => !seen.has(id));
    if (missing !== undefined) throw new Error(`required field ${missing.fullName.slice(1)} is missing`);
  }

  #value(
    field: FieldRule | undefined,
    number: number,
    wireType: number,
    end: number,
    depth: number,
    isKey: boolean,
  ): void {
    let start = this.#position;
    if (wireType === START_GROUP) return this.#message(field?.message ?? UNKNOWN_GROUP, end, depth + 1, isKey, number);
    if (wireType === VARINT) this.#varint(end);
    else if (wireType === FIXED64) this.#position = this.#endAfter(8, end);
    else if (wireType === FIXED32) this.#position = this.#endAfter(4, end);
    else if (wireType === LENGTH_DELIMITED) {
      const valueEnd = this.#endAfter(this.#varint(end), end);
      if (field?.message !== undefined) return this.#message(field.message, valueEnd, depth + 1, isKey, 0);
      start = this.#position;
      this.#position = valueEnd;
      if (field?.isText === true && !isUtf8(this.#bytes.subarray(start, valueEnd)))
        throw new Error(`field ${field.name} is not valid UTF-8`);
    } else throw new Error(`field ${number} has invalid wire type ${wireType}`);
    if (!isKey) return;
    this.#keyStart = start;
    this.#keyEnd = this.#position;
  }

  /** Inexact above 2^53, which exceeds every tag and length. */
  #varint(end: number): number {
    let value = 0;
    for (let index = 0, factor = 1; index < MAX_VARINT_BYTES; index++, factor *= 128) {
      const byte = this.#bytes[this.#endAfter(1, end) - 1] as number;
      this.#position += 1;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
    throw new Error(`a number before byte ${this.#position} is longer than ${MAX_VARINT_BYTES} bytes`);
  }

  #endAfter(length: number, end: number): number {
    if (this.#position + length > end) throw new Error(`the field at byte ${this.#position} is truncated`);
    return this.#position + length;
  }

  #key(): Buffer | undefined {
    const [leaf, type] = [this.keyPath.at(-1), this.#keyType];
    const isSet = this.#keyStart >= 0;
    if (leaf === undefined || (!isSet && (leaf.hasPresence || this.#setParents < this.keyPath.length - 1)))
      return undefined;
    const value = isSet ? this.#bytes.subarray(this.#keyStart, this.#keyEnd) : NO_BYTES;
    if (type === 'string' || type === 'bytes') return value;
    const bitsPerByte = type.includes('fixed') ? 8 : 7;
    const raw = value.reduceRight((sum, byte) => (sum << BigInt(bitsPerByte)) | BigInt(byte % 2 ** bitsPerByte), 0n);
    if (type === 'bool') return Buffer.from(String(raw !== 0n));
    const bits = type.endsWith('32') ? 32 : 64;
    const unsigned = BigInt.asUintN(bits, raw);
    if (type.startsWith('sint')) return Buffer.from(String((unsigned >> 1n) ^ -(unsigned & 1n)));
    return Buffer.from(String(/^(?:uint|fixed)/.test(type) ? unsigned : BigInt.asIntN(bits, raw)));
  }
}
