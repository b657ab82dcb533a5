/**
 * Derives table columns from record schemas, or from the values of schemaless records. Performs no I/O.
 *
 * New columns are optional, so that records without them remain valid. A schemaless number becomes a double, because a
 * later value may have a fraction.
 */
import type { Schema } from '@barnabas/connect';
import { asDouble } from '@barnabas/protocol';
import type { Column, ColumnType, StructType } from './metadata.js';

/** A record's type, without field ids. */
export type Shape =
  /**
   * `isGuess` means that the type was inferred from a value, which an existing column of another type may also accept.
   */
  | { readonly kind: 'primitive'; readonly type: string; readonly isGuess: boolean }
  | { readonly kind: 'struct'; readonly fields: ReadonlyMap<string, Shape> }
  | { readonly kind: 'list'; readonly element: Shape }
  | { readonly kind: 'map'; readonly key: Shape; readonly value: Shape };

const LOGICAL = 'org.apache.kafka.connect.data.';
const PRIMITIVES: Readonly<Partial<Record<Schema['type'], string>>> = {
  int8: 'int',
  int16: 'int',
  int32: 'int',
  int64: 'long',
  float32: 'float',
  float64: 'double',
  boolean: 'boolean',
  string: 'string',
  bytes: 'binary',
};
const MAX_DIGITS = 38;

const primitive = (type: string, isGuess = false): Shape => ({ kind: 'primitive', type, isGuess });

/** Returns undefined if no type can be inferred yet, as for null, an empty list or an empty object. */
export function shapeOf(schema: Schema | undefined, value: unknown): Shape | undefined {
  return schema === undefined ? shapeOfValue(value) : shapeOfSchema(schema);
}

function shapeOfSchema(schema: Schema): Shape | undefined {
  const { type, name, parameters } = schema;
  if (name === `${LOGICAL}Timestamp`) return primitive('timestamptz');
  if (name === `${LOGICAL}Date`) return primitive('date');
  if (name === `${LOGICAL}Time`) return primitive('time');
  if (name === `${LOGICAL}Decimal`) {
    const digits = Number(parameters?.['connect.decimal.precision'] ?? MAX_DIGITS);
    return primitive(`decimal(${Math.min(digits, MAX_DIGITS)}, ${parameters?.scale ?? 0})`);
  }
  if (type === 'struct') {
    return structOf((schema.fields ?? []).map((field) => [field.name, shapeOfSchema(field.schema)]));
  }
  const values = schema.values === undefined ? undefined : shapeOfSchema(schema.values);
  if (type === 'array') return values && { kind: 'list', element: values };
  if (type === 'map') {
    const key = schema.keys === undefined ? undefined : shapeOfSchema(schema.keys);
    return values && { kind: 'map', key: key ?? primitive('string'), value: values };
  }
  return primitive(PRIMITIVES[type] ?? 'string');
}

function shapeOfValue(value: unknown): Shape | undefined {
  switch (typeof value) {
    case 'boolean':
      return primitive('boolean', true);
    case 'number':
      return primitive('double', true);
    case 'bigint':
      return primitive(BigInt.asIntN(64, value) === value ? 'long' : 'string', true);
    case 'string':
      return primitive('string', true);
    case 'object':
      break;
    default:
      return undefined;
  }
  if (value === null) return undefined;
  if (value instanceof Date) return primitive('timestamptz', true);
  if (value instanceof Uint8Array) return primitive('binary', true);
  // A number that does not fit in a double gets a string column, which preserves its digits.
  if (value instanceof Number) return primitive(asDouble(value) === undefined ? 'string' : 'double', true);
  if (Array.isArray(value)) {
    const element = value.map(shapeOfValue).reduce(merged, undefined);
    return element && { kind: 'list', element };
  }
  return structOf(Object.entries(value).map(([name, member]) => [name, shapeOfValue(member)]));
}

function structOf(fields: readonly (readonly [string, Shape | undefined])[]): Shape | undefined {
  const known = fields.filter((field): field is readonly [string, Shape] => field[1] !== undefined);
  return known.length === 0 ? undefined : { kind: 'struct', fields: new Map(known) };
}

/** Returns a type that can hold both, falling back to string. */
export function merged(one: Shape | undefined, other: Shape | undefined): Shape | undefined {
  if (one === undefined || other === undefined) return one ?? other;
  if (one.kind === 'struct' && other.kind === 'struct') {
    const fields = new Map(one.fields);
    for (const [name, shape] of other.fields) {
      const mergedShape = merged(fields.get(name), shape);
      if (mergedShape !== undefined) fields.set(name, mergedShape);
    }
    return { kind: 'struct', fields };
  }
  if (one.kind === 'list' && other.kind === 'list') {
    const element = merged(one.element, other.element);
    return element && { kind: 'list', element };
  }
  if (one.kind === 'map' && other.kind === 'map') {
    const value = merged(one.value, other.value);
    return value && { ...one, value };
  }
  if (one.kind !== 'primitive' || other.kind !== 'primitive') return primitive('string', true);
  const isGuess = one.isGuess && other.isGuess;
  if (one.type === other.type) return primitive(one.type, isGuess);
  const wider = widenedType(one.type, other.type) ?? widenedType(other.type, one.type);
  return primitive(wider ?? 'string', isGuess);
}

/** Returns `to` if Iceberg allows promoting a column from `from` to that type. */
function widenedType(from: string, to: string): string | undefined {
  if ((from === 'int' && to === 'long') || (from === 'float' && to === 'double')) return to;
  const [less, more] = [decimalOf(from), decimalOf(to)];
  return less && more && less.scale === more.scale && less.precision < more.precision ? to : undefined;
}

export function decimalOf(type: string): { readonly precision: number; readonly scale: number } | undefined {
  const [, precision, scale] = /^decimal\((\d+), *(\d+)\)$/.exec(type) ?? [];
  return precision === undefined ? undefined : { precision: Number(precision), scale: Number(scale) };
}

/** The minimum bytes needed for a signed decimal of this precision. */
export function decimalBytes(precision: number): number {
  return Math.ceil(((10n ** BigInt(precision) - 1n).toString(2).length + 1) / 8);
}

/**
 * Adds missing fields to the struct and widens columns as the shape requires. Returns the same object if nothing
 * changes.
 */
export function evolved(struct: StructType, shape: Shape, nextId: () => number): StructType {
  if (shape.kind !== 'struct') return struct;
  const fields = struct.fields.map((column): Column => {
    const wanted = shape.fields.get(column.name);
    const type = wanted === undefined ? column.type : evolvedType(column.type, wanted, nextId);
    return type === column.type ? column : { ...column, type };
  });
  const names = new Set(struct.fields.map((column) => column.name));
  const added = [...shape.fields].filter(([name]) => !names.has(name));
  // As in Iceberg, columns get their ids before their nested fields.
  const ids = added.map(() => nextId());
  added.forEach(([name, wanted], index) =>
    fields.push({ id: ids[index] ?? 0, name, required: false, type: typeFor(wanted, nextId) }),
  );
  const isSame = added.length === 0 && fields.every((column, index) => column === struct.fields[index]);
  return isSame ? struct : { ...struct, fields };
}

function evolvedType(type: ColumnType, shape: Shape, nextId: () => number): ColumnType {
  if (typeof type === 'string') {
    return shape.kind === 'primitive' && !shape.isGuess ? (widenedType(type, shape.type) ?? type) : type;
  }
  if (type.type === 'struct') return evolved(type, shape, nextId);
  if (type.type === 'list' && shape.kind === 'list') {
    const element = evolvedType(type.element, shape.element, nextId);
    return element === type.element ? type : { ...type, element };
  }
  if (type.type === 'map' && shape.kind === 'map') {
    const value = evolvedType(type.value, shape.value, nextId);
    return value === type.value ? type : { ...type, value };
  }
  return type;
}

function typeFor(shape: Shape, nextId: () => number): ColumnType {
  switch (shape.kind) {
    case 'primitive':
      return shape.type;
    case 'struct':
      return evolved({ type: 'struct', fields: [] }, shape, nextId);
    case 'list': {
      const id = nextId();
      const element = typeFor(shape.element, nextId);
      return { type: 'list', 'element-id': id, 'element-required': false, element };
    }
    case 'map': {
      const [keyId, valueId] = [nextId(), nextId()];
      const [key, value] = [typeFor(shape.key, nextId), typeFor(shape.value, nextId)];
      return { type: 'map', 'key-id': keyId, key, 'value-id': valueId, 'value-required': false, value };
    }
  }
}
