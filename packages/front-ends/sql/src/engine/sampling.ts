/**
 * Finds a topic's format and columns, so that users do not have to declare them. A registered schema decides the types that
 * it states. Other columns are inferred from the newest records, and older records refine their types.
 */
import type { RegisteredSchema } from '@barnabas/client';
import { startOfNewestRecords } from '@barnabas/client/internals';
import { BarnabasError, parseJson } from '@barnabas/protocol';
import { frameCall, framedValue, headerOf, SchemaSerde } from '@barnabas/schemas';
import type { FieldType } from '@barnabas/schemas';
import type { SchemaDecoder } from '../planning/formats.js';
import type { RelationColumn, ValueFormat } from '../planning/relation.js';
import { inOrder } from '../running/partition-records.js';
import { isStructOrMap, narrowInteger } from '../values/convert.js';
import { BIGINT, BOOLEAN, BYTES, commonType, DOUBLE, JSON_TYPE, NULL, TIMESTAMP, VARCHAR } from '../values/types.js';
import type { SqlType } from '../values/types.js';
import type { Caller } from './caller.js';
import { QueryMemory } from './query-memory.js';
import { latestSchema } from '../definitions/value-schemas.js';

export interface Found {
  readonly format: ValueFormat;
  readonly columns: readonly RelationColumn[];
}

/** Maximum records sampled per partition. */
const RECORDS = 50;
const MAX_PARTITIONS = 20;
/** Of larger samples, only the newest values are kept. */
const MAX_SAMPLE_BYTES = 16 * 1024 * 1024;
/** This many of the latest records indicate a topic's current use, regardless of earlier ones. */
const NEWEST = 2;
/** Limits on the older records of all partitions together. */
const OLDER = { records: 10_000, bytes: 4 * 1024 * 1024 };
const TIMEOUT_MS = 10_000;

export interface Sampled {
  readonly topic: string;
  readonly partitions: number;
  /** A table's rows need a key. */
  readonly wantsKey: boolean;
}

export function sampleColumns(caller: Caller, schemas: SchemaDecoder, sampled: Sampled): Promise<Found> {
  const shared = new QueryMemory(caller.memory);
  const signal = AbortSignal.any([caller.signal, shared.signal]);
  return shared.during(() => sample({ ...caller, signal }, shared, schemas, sampled));
}

async function sample(
  { client, log, signal }: Caller,
  shared: QueryMemory,
  schemas: SchemaDecoder,
  { topic, partitions, wantsKey }: Sampled,
): Promise<Found> {
  const topicPartitions = Array.from({ length: Math.min(partitions, MAX_PARTITIONS) }, (_, partition) => ({
    topic,
    partition,
  }));
  const offsets = (spec: 'earliest' | 'latest') =>
    client.admin().listOffsets(topicPartitions.map((place) => ({ ...place, spec })));
  const [starts, ends] = await Promise.all([offsets('earliest'), offsets('latest')]);
  const read = await Promise.all(
    topicPartitions.map(async (place, index) => {
      const range = { ...place, from: starts[index]?.offset ?? 0, to: ends[index]?.offset ?? 0 };
      return { ...place, stopsAtEnd: true, from: await startOfNewestRecords(client.admin(), range, RECORDS) };
    }),
  );
  const inTime = AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]);
  const values: Buffer[] = [];
  let bytes = 0;
  let keys = 0;
  let records = 0;
  for await (const { key, value: stored, headers } of inOrder({ log, signal: inTime, shared }, read)) {
    const value = stored && framedValue(stored, headers);
    records += 1;
    if (key !== undefined && isText(key)) keys += 1;
    if (value === undefined) continue;
    const before = bytes;
    values.push(Buffer.from(value));
    bytes += value.length;
    while (bytes > MAX_SAMPLE_BYTES && values.length > NEWEST) bytes -= values.shift()?.length ?? 0;
    shared.take(bytes - before);
  }
  if (values.length === 0) {
    const schema = wantsKey ? undefined : await latestSchema(topic, client).catch(() => undefined);
    const fields =
      schema &&
      ((await callFields(schemas, schema, topic)) ?? (await new SchemaSerde(client).reader(schema.id)).fields?.());
    if (fields !== undefined && fields.size > 0)
      return { format: 'schema', columns: new Members().declare(fields).columns };
    throw new BarnabasError(
      'INVALID_REQUEST',
      `Cannot infer columns: topic ${topic} has no usable records. List the columns, as in (id VARCHAR KEY, total DOUBLE).`,
    );
  }
  const older = async function* (): AsyncGenerator<Buffer, void> {
    const averageBytes = values.reduce((sum, { length }) => sum + length, 1) / values.length;
    const longer = read.filter(({ from }, index) => from > (starts[index]?.offset ?? 0));
    const count = Math.floor(Math.min(OLDER.records, OLDER.bytes / averageBytes) / longer.length);
    const earlier = longer.map((place) => ({
      ...place,
      from: Math.max(starts[place.partition]?.offset ?? 0, place.from - count),
    }));
    if (earlier.length === 0) return;
    // The newest records are read again, and older ones may be larger than those.
    let remainingBytes = 2 * OLDER.bytes;
    try {
      for await (const { value, headers } of inOrder({ log, signal: inTime, shared }, earlier)) {
        if (value !== undefined) yield Buffer.from(framedValue(value, headers));
        remainingBytes -= value?.length ?? 0;
        if (remainingBytes < 0) return;
      }
    } catch (error) {
      // After a timeout the types stay as they are. A query reports the values that do not fit them.
      if (signal.aborted || !inTime.aborted) throw error;
    }
  };
  const columns = await columnsOf(values, older, schemas);
  // Tables require keys. In a stream, the key becomes a column only if every record has one.
  if (keys < records && wantsKey) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `A table holds the latest record for each key, but topic ${topic} has records whose key is missing or is not text. Create a STREAM instead.`,
    );
  }
  if (keys < records) return columns;
  const name = ['key', 'record_key'].find(
    (item) => !columns.columns.some((column) => column.name.toLowerCase() === item),
  );
  return { ...columns, columns: [{ name: name ?? 'the_key', type: VARCHAR, isKey: true }, ...columns.columns] };
}

/** The columns of a topic that has no calls yet, if it has the name of a service in its schema. */
async function callFields(schemas: SchemaDecoder, { id, type }: RegisteredSchema, topic: string) {
  if (type !== 'PROTOBUF') return undefined;
  const call = frameCall(id, 'unknown', `${topic.replace(/\.dead$/, '')}/`, Buffer.alloc(0));
  await schemas.ready(call);
  const fields = schemas.fields?.(call);
  return fields !== undefined && fields.size > 1 ? fields : undefined;
}

const strictUtf8 = new TextDecoder('utf-8', { fatal: true });

function isText(bytes: Uint8Array): boolean {
  try {
    return !strictUtf8.decode(bytes).includes('\0');
  } catch {
    return false;
  }
}

async function columnsOf(
  values: readonly Buffer[],
  older: () => AsyncIterable<Buffer>,
  schemas: SchemaDecoder,
): Promise<Found> {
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
    const isMajority = objects.length * 2 > values.length || newest.flatMap(read).length === NEWEST;
    if (!isMajority || !objects.every(isStructOrMap)) continue;
    const members = new Members();
    const readable = format === 'schema' ? values.filter((value) => read(value).length > 0) : [];
    for (const value of readable) members.declare(schemas.fields?.(value) ?? new Map());
    for (const object of objects) members.add(object);
    for await (const value of members.mayBeRefined ? older() : []) {
      if (format === 'schema') await schemas.ready(value);
      read(value).filter(isStructOrMap).forEach(members.refine);
    }
    return { format, columns: members.columns };
  }
  return { format: 'text', columns: [{ name: 'line', type: VARCHAR, isKey: false }] };
}

const DECLARED = {
  boolean: BOOLEAN,
  integer: BIGINT,
  number: DOUBLE,
  string: VARCHAR,
  bytes: BYTES,
  time: TIMESTAMP,
  any: JSON_TYPE,
};

function declaredType(field: FieldType): SqlType {
  if (typeof field === 'string') return DECLARED[field];
  return { kind: 'ARRAY', element: declaredType(field.items) };
}

const elementOf = (type: SqlType): SqlType => (type.kind === 'ARRAY' ? elementOf(type.element) : type);

/** Collects the types of a topic's fields. */
class Members {
  readonly #types = new Map<string, SqlType>();
  readonly #declared = new Set<string>();
  /** Fields with an integer that a DOUBLE would round. */
  readonly #long = new Set<string>();

  #merge(name: string, type: SqlType): void {
    this.#types.set(name, commonType(this.#types.get(name) ?? NULL, type) ?? JSON_TYPE);
  }

  #observe(name: string, value: unknown): void {
    if ([value].flat(Infinity).some((item) => typeof item === 'bigint')) this.#long.add(name);
    const type = typeOf(value);
    const isTooLong = typeof value === 'bigint' && type.kind === 'JSON' && this.#types.get(name)?.kind === 'BIGINT';
    if (!this.#declared.has(name) || isTooLong) this.#merge(name, type);
  }

  declare(fields: ReadonlyMap<string, FieldType>): this {
    for (const [name, field] of fields) {
      this.#merge(name, declaredType(field));
      this.#declared.add(name);
    }
    return this;
  }

  add(object: Readonly<Record<string, unknown>>): void {
    for (const [name, value] of Object.entries(object)) this.#observe(name, value);
  }

  get mayBeRefined(): boolean {
    return [...this.#types].some(
      ([name, type]) => !this.#declared.has(name) && /^(?:NULL|BIGINT|DOUBLE)$/.test(elementOf(type).kind),
    );
  }

  /** An older record can type a field that was always null, or widen a number. It adds no field and no other type. */
  readonly refine = (object: Readonly<Record<string, unknown>>): void => {
    for (const [name, value] of Object.entries(object)) {
      const [known, type] = [this.#types.get(name), typeOf(value)];
      const common = known && commonType(known, type);
      if (known?.kind === 'NULL' || (common !== undefined && elementOf(common).kind !== 'JSON'))
        this.#observe(name, value);
    }
  };

  get columns(): readonly RelationColumn[] {
    const taken = new Set<string>();
    return [...this.#types].flatMap(([name, found]) => {
      if (taken.has(name.toLowerCase())) return [];
      taken.add(name.toLowerCase());
      const wouldRound = elementOf(found).kind === 'DOUBLE' && this.#long.has(name);
      const type = wouldRound ? JSON_TYPE : found.kind === 'NULL' ? VARCHAR : found;
      return [{ name, type, isKey: false, ...(!this.#declared.has(name) && { isInferred: true }) }];
    });
  }
}

function typeOf(value: unknown): SqlType {
  switch (typeof value) {
    case 'boolean':
      return BOOLEAN;
    case 'bigint':
      // Beyond 64 bits, only JSON preserves all digits.
      return narrowInteger(value) === undefined ? JSON_TYPE : BIGINT;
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
