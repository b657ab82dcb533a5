/**
 * Describes OpenTelemetry's messages using the fields in proto/otlp-fields.txt, and validates encoded messages against
 * them. Fields from later releases are skipped but preserved.
 */
import protobuf from 'protobufjs/minimal.js';
import { OTLP_FIELDS } from '../gen/opentelemetry/fields.js';
import { RequestBudget } from '../request-limits.js';

/** `id`: bytes that OpenTelemetry writes as hexadecimal digits in JSON. */
export type Scalar =
  | 'string'
  | 'bytes'
  | 'id'
  | 'bool'
  | 'enum'
  | 'int32'
  | 'uint32'
  | 'sint32'
  | 'int64'
  | 'uint64'
  | 'fixed32'
  | 'fixed64'
  | 'sfixed64'
  | 'double';

export interface Field {
  readonly number: number;
  readonly name: string;
  readonly type: Scalar | Shape;
  readonly isRepeated: boolean;
  readonly wireType: number;
}

export interface Shape {
  readonly byNumber: ReadonlyMap<number, Field>;
  readonly byName: ReadonlyMap<string, Field>;
}

export const LENGTH_DELIMITED = 2;
const WIRE_TYPES: Readonly<Record<Scalar, number>> = {
  string: LENGTH_DELIMITED,
  bytes: LENGTH_DELIMITED,
  id: LENGTH_DELIMITED,
  bool: 0,
  enum: 0,
  int32: 0,
  uint32: 0,
  sint32: 0,
  int64: 0,
  uint64: 0,
  fixed32: 5,
  fixed64: 1,
  sfixed64: 1,
  double: 1,
};
const ID = /^(trace|span|parentSpan)Id$/;
/** The nesting limit, which matches other Protocol Buffers implementations. */
export const MAX_DEPTH = 100;

/** The depth of a scope. Splitting an export creates an object for each field down to here, whether it is known or not. */
const SCOPE_DEPTH = 2;

const shapes = new Map<string, { byNumber: Map<number, Field>; byName: Map<string, Field> }>();

/** Looks up a message by name, such as `logs.v1.LogsData`. */
export function shapeOf(message: string): Shape {
  const existing = shapes.get(message);
  if (existing !== undefined) return existing;
  const shape = { byNumber: new Map<number, Field>(), byName: new Map<string, Field>() };
  // Register the shape before resolving its fields, because message types can be recursive.
  shapes.set(message, shape);
  for (const [key, [name, kind, isRepeated = false]] of Object.entries(OTLP_FIELDS[message] ?? {})) {
    const isMessage = kind in OTLP_FIELDS;
    const type = isMessage ? shapeOf(kind) : ID.test(name) ? 'id' : (kind as Scalar);
    const wireType = typeof type === 'string' ? WIRE_TYPES[type] : LENGTH_DELIMITED;
    const field = { number: Number(key), name, type, isRepeated, wireType };
    shape.byNumber.set(field.number, field);
    shape.byName.set(name, field);
  }
  return shape;
}

/** Validates an encoded message. Throws a RangeError that describes the problem, or INVALID_REQUEST at a limit. */
export function checkMessage(bytes: Uint8Array, shape: Shape): void {
  const reader = protobuf.Reader.create(bytes);
  check(reader, reader.len, shape, 0, new RequestBudget());
}

function check(reader: protobuf.Reader, end: number, shape: Shape, depth: number, budget: RequestBudget): void {
  if (depth > MAX_DEPTH) throw new RangeError(`messages are nested more than ${MAX_DEPTH} levels deep`);
  while (reader.pos < end) {
    const tag = reader.uint32();
    const [number, wireType] = [tag >>> 3, tag & 7];
    if (number === 0) throw new RangeError('field number 0 is not valid');
    const field = shape.byNumber.get(number);
    if (depth <= SCOPE_DEPTH) budget.charge('entries', 1);
    else if (field?.isRepeated !== false) budget.charge('values', 1);
    if (field === undefined) {
      reader.skipType(wireType);
      continue;
    }
    const isPacked = wireType === LENGTH_DELIMITED && field.isRepeated;
    if (wireType !== field.wireType && !isPacked) {
      throw new RangeError(`field ${field.name} has wire type ${wireType} instead of ${field.wireType}`);
    }
    if (wireType !== LENGTH_DELIMITED) {
      skipScalar(reader, field);
      continue;
    }
    const last = reader.uint32() + reader.pos;
    if (last > end) throw new RangeError(`field ${field.name} is longer than its message`);
    if (typeof field.type !== 'string') check(reader, last, field.type, depth + 1, budget);
    else if (field.wireType === LENGTH_DELIMITED) reader.pos = last;
    else {
      while (reader.pos < last) {
        budget.charge('values', 1);
        skipScalar(reader, field);
      }
    }
    if (reader.pos !== last) throw new RangeError(`field ${field.name} does not match its declared length`);
  }
  if (reader.pos !== end) throw new RangeError('a field is longer than its message');
}

function skipScalar(reader: protobuf.Reader, { name, type, wireType }: Field): void {
  const start = reader.pos;
  reader.skipType(wireType);
  if (wireType !== 0) return;
  // A 32-bit reader takes ten bytes if there are more than five, and would continue in the middle of another field.
  const length = reader.pos - start;
  if (length > 10 || (length > 5 && length < 10 && type !== 'int64' && type !== 'uint64')) {
    throw new RangeError(`field ${name} is out of range`);
  }
}
