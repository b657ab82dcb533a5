/**
 * Converts OpenTelemetry messages to and from OTLP's JSON encoding: lowerCamelCase names, hexadecimal ids, numeric
 * enums, and 64-bit integers as strings. Unknown fields are ignored.
 */
import { KEEP_TURN, dottedName, isObject } from '@barnabas/common';
import type { Steps } from '@barnabas/common';
import protobuf from 'protobufjs/minimal.js';
import { LENGTH_DELIMITED, MAX_DEPTH } from './message-schemas.js';
import type { Field, Scalar, Shape } from './message-schemas.js';

type Members = Record<string, unknown>;

/** `bytes` must already be validated. */
export function toJsonValue(bytes: Uint8Array, shape: Shape): Members {
  const reader = protobuf.Reader.create(bytes);
  return readMessage(reader, reader.len, shape);
}

function readMessage(reader: protobuf.Reader, end: number, shape: Shape): Members {
  const members: Members = {};
  while (reader.pos < end) {
    const tag = reader.uint32();
    const field = shape.byNumber.get(tag >>> 3);
    if (field === undefined) {
      reader.skipType(tag & 7);
      continue;
    }
    const { name, isRepeated, wireType } = field;
    if (!isRepeated) {
      members[name] = readValue(reader, field);
      continue;
    }
    const values = (members[name] ??= []) as unknown[];
    if ((tag & 7) === wireType) values.push(readValue(reader, field));
    else {
      // A packed repeated field.
      const last = reader.uint32() + reader.pos;
      while (reader.pos < last) values.push(readValue(reader, field));
    }
  }
  return members;
}

function readValue(reader: protobuf.Reader, { type }: Field): unknown {
  if (typeof type !== 'string') {
    const length = reader.uint32();
    return readMessage(reader, reader.pos + length, type);
  }
  switch (type) {
    case 'string':
      return reader.string();
    case 'bytes':
      return Buffer.from(reader.bytes()).toString('base64');
    case 'id':
      return Buffer.from(reader.bytes()).toString('hex');
    case 'bool':
      return reader.bool();
    case 'enum':
    case 'int32':
      return reader.int32();
    case 'uint32':
      return reader.uint32();
    case 'sint32':
      return reader.sint32();
    case 'fixed32':
      return reader.fixed32();
    case 'int64':
    case 'uint64':
    case 'fixed64':
    case 'sfixed64':
      // A Long, whose string form preserves all digits.
      return String(reader[type]());
    case 'double': {
      const value = reader.double();
      return Number.isFinite(value) ? value : String(value);
    }
  }
}

/** The depth of log records, spans and metrics. */
const ITEM_DEPTH = 3;
const ITEMS_PER_STEP = 200;

/** `value` is a result of parseJson. Throws a RangeError that names the invalid field and the expected value. */
export function* fromJsonValueInSteps(
  value: unknown,
  shape: Shape,
  place = '',
  depth = 0,
  progress = { items: 0 },
): Steps<Uint8Array> {
  const writer = protobuf.Writer.create();
  if (++progress.items % ITEMS_PER_STEP === 0) yield KEEP_TURN;
  if (depth === ITEM_DEPTH || !isObject(value)) {
    writeMessage(writer, value, shape, place, depth);
    return writer.finish();
  }
  for (const [name, member] of Object.entries(value)) {
    const field = shape.byName.get(name);
    if (field?.isRepeated !== true || typeof field.type === 'string' || !Array.isArray(member)) {
      writeMember(writer, name, member, shape, place, depth);
      continue;
    }
    for (const [index, item] of member.entries()) {
      const bytes = yield* fromJsonValueInSteps(
        item,
        field.type,
        `${dottedName(place, name)}[${index}]`,
        depth + 1,
        progress,
      );
      writer.uint32((field.number << 3) | LENGTH_DELIMITED).bytes(bytes);
    }
  }
  return writer.finish();
}

function writeMessage(writer: protobuf.Writer, value: unknown, shape: Shape, place: string, depth: number): void {
  if (!isObject(value)) throw invalidValue(place, 'an object');
  if (depth > MAX_DEPTH) throw new RangeError(`objects are nested more than ${MAX_DEPTH} levels deep`);
  for (const [name, member] of Object.entries(value)) writeMember(writer, name, member, shape, place, depth);
}

function writeMember(
  writer: protobuf.Writer,
  name: string,
  member: unknown,
  shape: Shape,
  place: string,
  depth: number,
): void {
  const field = shape.byName.get(name);
  if (field === undefined || member === null) return;
  const childPath = dottedName(place, name);
  if (!field.isRepeated) writeValue(writer, member, field, childPath, depth);
  else if (!Array.isArray(member)) throw invalidValue(childPath, 'an array');
  else writeValues(writer, member, field, childPath, depth);
}

function writeValues(writer: protobuf.Writer, items: unknown[], field: Field, at: string, depth: number): void {
  const { number, type, wireType } = field;
  if (typeof type !== 'string' || wireType === LENGTH_DELIMITED) {
    for (const [index, item] of items.entries()) writeValue(writer, item, field, `${at}[${index}]`, depth);
    return;
  }
  writer.uint32((number << 3) | LENGTH_DELIMITED).fork();
  for (const [index, item] of items.entries()) writeScalar(writer, item, type, `${at}[${index}]`);
  writer.ldelim();
}

function writeValue(writer: protobuf.Writer, value: unknown, field: Field, at: string, depth: number): void {
  const { number, type, wireType } = field;
  writer.uint32((number << 3) | wireType);
  if (typeof type !== 'string') {
    writer.fork();
    writeMessage(writer, value, type, at, depth + 1);
    writer.ldelim();
  } else writeScalar(writer, value, type, at);
}

function writeScalar(writer: protobuf.Writer, value: unknown, type: Scalar, at: string): void {
  switch (type) {
    case 'string':
      if (typeof value !== 'string') throw invalidValue(at, 'a string');
      writer.string(value);
      return;
    case 'bytes':
      if (typeof value !== 'string' || !/^[\w+/-]*={0,2}$/.test(value)) throw invalidValue(at, 'bytes in base64');
      writer.bytes(Buffer.from(value, 'base64'));
      return;
    case 'id':
      if (typeof value !== 'string' || !/^([\da-f]{2})*$/i.test(value)) throw invalidValue(at, 'hexadecimal digits');
      writer.bytes(Buffer.from(value, 'hex'));
      return;
    case 'bool':
      if (typeof value !== 'boolean') throw invalidValue(at, 'true or false');
      writer.bool(value);
      return;
    case 'double':
      writer.double(doubleOf(value, at));
      return;
    case 'enum':
      writer.int32(Number(integerOf(value, 'int32', at)));
      return;
    case 'int32':
    case 'uint32':
    case 'sint32':
    case 'fixed32':
      writer[type](Number(integerOf(value, type, at)));
      return;
    case 'int64':
    case 'uint64':
    case 'fixed64':
    case 'sfixed64':
      writer[type](String(integerOf(value, type, at)));
  }
}

function doubleOf(value: unknown, at: string): number {
  const isText = typeof value === 'string' && value.trim() !== '';
  const number = typeof value === 'number' || typeof value === 'bigint' || isText ? Number(value) : Number.NaN;
  if (Number.isNaN(number) && value !== 'NaN') throw invalidValue(at, 'a number');
  return number;
}

function integerOf(value: unknown, type: string, at: string): bigint {
  const isInteger =
    typeof value === 'string' ? /^-?\d{1,20}$/.test(value) : typeof value === 'bigint' || Number.isInteger(value);
  const integer = isInteger ? BigInt(value as string | number | bigint) : undefined;
  const isSigned = /^s?(int|fixed)/.test(type) && !/^fixed/.test(type);
  const bits = type.endsWith('64') ? 64 : 32;
  const fits = integer !== undefined && (isSigned ? BigInt.asIntN(bits, integer) : BigInt.asUintN(bits, integer));
  if (integer === undefined || fits !== integer) {
    throw invalidValue(at, `${isSigned ? 'a signed' : 'an unsigned'} ${bits}-bit integer`);
  }
  return integer;
}

function invalidValue(at: string, what: string): RangeError {
  return new RangeError(`${at === '' ? 'the message' : at} must be ${what}`);
}
