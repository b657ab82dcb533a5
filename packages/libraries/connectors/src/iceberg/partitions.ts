/** Partition specs: their configuration syntax, and the transforms that compute partition values from a row. */
import type { PartitionValue } from './manifests.js';
import type { PartitionField, PartitionSpec, StructType } from './metadata.js';
import { bigEndian } from './bounds.js';

type Row = Readonly<Record<string, unknown>>;

/** The first partition field id. */
const FIRST_ID = 1000;
const PERIODS = ['year', 'month', 'day', 'hour'];
const HOUR_MICROS = 3_600_000_000n;

/** Parses a list such as `day(time), region, bucket(id, 16)`, splitting at commas outside parentheses. */
export function parsePartitionBy(text: string): readonly { readonly column: string; readonly transform: string }[] {
  const parts = (text.match(/(?:\([^()]*\)|[^,])+/g) ?? []).map((part) => part.trim());
  return parts
    .filter((part) => part !== '')
    .map((part) => {
      if (!part.includes('(')) return { column: part, transform: 'identity' };
      const [, name = '', column = '', width] =
        /^(\w+)\(\s*([^,()\s](?:[^,()]*[^,()\s])?)\s*(?:,\s*(\d+)\s*)?\)$/.exec(part) ?? [];
      const transform = name.toLowerCase().replace(/s$/, '');
      if (PERIODS.includes(transform) && width === undefined) return { column, transform };
      if (['bucket', 'truncate'].includes(transform) && Number(width) > 0) {
        return { column, transform: `${transform}[${width}]` };
      }
      throw new Error(
        `Invalid partition field ${part}. Use COLUMN, year(COLUMN), month(…), day(…), hour(…), bucket(COLUMN, N) or truncate(COLUMN, N).`,
      );
    });
}

export function specFor(partitionBy: string, schema: StructType): PartitionSpec {
  const fields = parsePartitionBy(partitionBy).map(({ column, transform }, index): PartitionField => {
    const source = schema.fields.find((field) => field.name === column);
    if (source === undefined) {
      const names = schema.fields.map((field) => field.name).join(', ');
      throw new Error(
        `Cannot partition the table by ${column}: the first records have no such field. Their fields are ${names}.`,
      );
    }
    const suffix = transform === 'identity' ? '' : `_${transform.replace(/\[\d+\]/, '').replace('truncate', 'trunc')}`;
    return { 'source-id': source.id, 'field-id': FIRST_ID + index, name: `${column}${suffix}`, transform };
  });
  return { 'spec-id': 0, fields };
}

/** Expects a row in the Parquet writer's input format. */
export function partitionOf(spec: PartitionSpec, schema: StructType, row: Row): PartitionValue[] {
  return spec.fields.map(({ 'source-id': id, transform, name }) => {
    const source = schema.fields.find((field) => field.id === id);
    if (source === undefined || typeof source.type !== 'string') {
      throw new Error(`Partition field ${name} refers to a nested column, which is not supported`);
    }
    const type = resultType(transform, source.type);
    const value = row[source.name] ?? null;
    return { type, value: value === null ? null : applyTransform(transform, source.type, value) };
  });
}

function resultType(transform: string, source: string): string {
  if (transform === 'day') return 'date';
  return transform === 'identity' || transform.startsWith('truncate') ? source : 'int';
}

function applyTransform(transform: string, type: string, value: unknown): unknown {
  if (transform === 'identity') return value;
  if (transform === 'void') return null;
  if (PERIODS.includes(transform)) return period(transform, type, value);
  const [, name, width] = /^(\w+)\[(\d+)\]$/.exec(transform) ?? [];
  if (name === 'truncate') return truncateValue(value, Number(width));
  if (name === 'bucket') return (murmur3(hashInput(type, value)) & 0x7fffffff) % Number(width);
  throw new Error(`Partition transform ${transform} is not supported`);
}

/** Counts periods since the Unix epoch. */
function period(transform: string, type: string, value: unknown): number {
  const micros = type === 'date' ? BigInt(value as number) * 24n * HOUR_MICROS : (value as bigint);
  const hours = (micros - (((micros % HOUR_MICROS) + HOUR_MICROS) % HOUR_MICROS)) / HOUR_MICROS;
  if (transform === 'hour') return Number(hours);
  if (transform === 'day') return Math.floor(Number(hours) / 24);
  const date = new Date(Number(hours) * 3_600_000);
  const years = date.getUTCFullYear() - 1970;
  return transform === 'year' ? years : years * 12 + date.getUTCMonth();
}

function truncateValue(value: unknown, width: number): unknown {
  if (typeof value === 'string') return [...value].slice(0, width).join('');
  if (value instanceof Uint8Array) return value.subarray(0, width);
  // Wraps around at the smallest int, as in Iceberg's Java library.
  if (typeof value === 'number') return (value - (((value % width) + width) % width)) | 0;
  const integer = value as bigint;
  const by = BigInt(width);
  return integer - (((integer % by) + by) % by);
}

/** The input to the bucket hash. Integers and times are hashed as 64-bit values. */
function hashInput(type: string, value: unknown): Buffer {
  if (type.startsWith('decimal')) return bigEndian(value as bigint);
  if (type === 'uuid') return Buffer.from(String(value).replaceAll('-', ''), 'hex');
  if (typeof value === 'string') return Buffer.from(value);
  if (value instanceof Uint8Array) return Buffer.from(value);
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64LE(BigInt(value as number | bigint));
  return bytes;
}

/** Murmur3 with 32 bits and the seed 0. */
export function murmur3(bytes: Buffer): number {
  const rotateLeft = (value: number, by: number): number => (value << by) | (value >>> (32 - by));
  const mixBits = (word: number): number => Math.imul(rotateLeft(Math.imul(word, 0xcc9e2d51), 15), 0x1b873593);
  const alignedLength = bytes.length - (bytes.length % 4);
  let hash = 0;
  for (let index = 0; index < alignedLength; index += 4) {
    hash = (Math.imul(rotateLeft(hash ^ mixBits(bytes.readInt32LE(index)), 13), 5) + 0xe6546b64) | 0;
  }
  let tail = 0;
  for (let index = bytes.length - 1; index >= alignedLength; index--) tail = (tail << 8) | (bytes[index] ?? 0);
  if (alignedLength < bytes.length) hash ^= mixBits(tail);
  hash ^= bytes.length;
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return hash ^ (hash >>> 16);
}
