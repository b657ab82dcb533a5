/** Infers a topic's format and columns from its newest records, so that users do not have to declare them. */
import { BarnabasError, parseJson } from '@barnabas/protocol';
import { headerOf } from '@barnabas/schemas';
import type { SchemaDecoder } from '../planning/formats.js';
import type { RelationColumn, ValueFormat } from '../planning/relation.js';
import { inOrder } from '../running/partition-records.js';
import { isObject, wholeNumber } from '../values/convert.js';
import { BIGINT, BOOLEAN, commonType, DOUBLE, JSON_TYPE, NULL, VARCHAR } from '../values/types.js';
import type { SqlType } from '../values/types.js';
import type { Caller } from './caller.js';

export interface Found {
  readonly format: ValueFormat;
  readonly columns: readonly RelationColumn[];
}

/** Maximum records sampled per partition. */
const RECORDS = 50;
const MAX_PARTITIONS = 20;
/** This many of the latest records indicate a topic's current use, regardless of earlier ones. */
const NEWEST = 2;
const TIMEOUT_MS = 10_000;

export interface Sampled {
  readonly topic: string;
  readonly partitions: number;
  /** A table's rows need a key. */
  readonly wantsKey: boolean;
}

export async function sampleColumns(
  { client, log, signal }: Caller,
  schemas: SchemaDecoder,
  { topic, partitions, wantsKey }: Sampled,
): Promise<Found> {
  const places = Array.from({ length: Math.min(partitions, MAX_PARTITIONS) }, (_, partition) => ({ topic, partition }));
  const offsets = (spec: 'earliest' | 'latest') =>
    client.admin().listOffsets(places.map((place) => ({ ...place, spec })));
  const [starts, ends] = await Promise.all([offsets('earliest'), offsets('latest')]);
  const read = places.map((place, at) => ({
    ...place,
    stopsAtEnd: true,
    from: Math.max(starts[at]?.offset ?? 0, (ends[at]?.offset ?? 0) - RECORDS),
  }));
  const inTime = AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]);
  const values: Buffer[] = [];
  let keys = 0;
  let records = 0;
  for await (const { key, value } of inOrder({ log, signal: inTime }, read)) {
    records += 1;
    if (key !== undefined && isText(key)) keys += 1;
    if (value !== undefined) values.push(Buffer.from(value));
  }
  if (values.length === 0) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `Cannot infer columns: topic ${topic} has no usable records. List the columns, as in (id VARCHAR KEY, total DOUBLE).`,
    );
  }
  const found = await columnsOf(values, schemas);
  // Tables require keys. In a stream, the key becomes a column only if every record has one.
  if (keys < records && wantsKey) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `A table holds the latest record for each key, but topic ${topic} has records whose key is missing or is not text. Create a STREAM instead.`,
    );
  }
  if (keys < records) return found;
  const name = ['key', 'record_key'].find((one) => !found.columns.some((column) => column.name.toLowerCase() === one));
  return { ...found, columns: [{ name: name ?? 'the_key', type: VARCHAR, isKey: true }, ...found.columns] };
}

const strictUtf8 = new TextDecoder('utf-8', { fatal: true });

function isText(bytes: Uint8Array): boolean {
  try {
    return !strictUtf8.decode(bytes).includes('\0');
  } catch {
    return false;
  }
}

async function columnsOf(values: readonly Buffer[], schemas: SchemaDecoder): Promise<Found> {
  const byFormat = {
    json: (value: Buffer) => parseJson(value.toString()),
    schema: (value: Buffer) => schemas.decode(value),
  };
  for (const format of ['schema', 'json'] as const) {
    if (format === 'schema') {
      if (!values.every((value) => headerOf(value) !== undefined)) continue;
      for (const value of values) await schemas.ready(value);
    }
    const read = (value: Buffer): unknown[] => {
      try {
        return [byFormat[format](value)];
      } catch {
        return [];
      }
    };
    const objects = values.flatMap(read);
    const newest = values.slice(-NEWEST);
    // A stray non-object record does not make the topic text, nor do lines from before it switched to objects.
    const isMost = objects.length * 2 > values.length || newest.flatMap(read).length === NEWEST;
    if (isMost && objects.every(isObject)) return { format, columns: membersOf(objects as never) };
  }
  return { format: 'text', columns: [{ name: 'line', type: VARCHAR, isKey: false }] };
}

function membersOf(objects: readonly Readonly<Record<string, unknown>>[]): readonly RelationColumn[] {
  const types = new Map<string, SqlType>();
  for (const object of objects) {
    for (const [name, value] of Object.entries(object)) {
      types.set(name, commonType(types.get(name) ?? NULL, typeOf(value)) ?? JSON_TYPE);
    }
  }
  const taken = new Set<string>();
  return [...types].flatMap(([name, type]) => {
    const isNew = !taken.has(name.toLowerCase());
    taken.add(name.toLowerCase());
    return isNew ? [{ name, type: type.kind === 'NULL' ? VARCHAR : type, isKey: false }] : [];
  });
}

function typeOf(value: unknown): SqlType {
  switch (typeof value) {
    case 'boolean':
      return BOOLEAN;
    case 'bigint':
      // Beyond 64 bits, only JSON preserves all digits.
      return wholeNumber(value) === undefined ? JSON_TYPE : BIGINT;
    case 'number':
      return Number.isSafeInteger(value) ? BIGINT : DOUBLE;
    case 'string':
      return VARCHAR;
    default:
      break;
  }
  if (value === null) return NULL;
  if (!Array.isArray(value)) return JSON_TYPE;
  const element = value.map(typeOf).reduce<SqlType>((one, other) => commonType(one, other) ?? JSON_TYPE, NULL);
  return element.kind === 'NULL' ? JSON_TYPE : { kind: 'ARRAY', element };
}
