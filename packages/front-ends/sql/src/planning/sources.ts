/** The streams and tables that a query reads. Each topic is read once. */
import { Serdes } from '@barnabas/streams';
import type { Processor, ProcessorContext, StreamRecord, StreamsBuilder } from '@barnabas/streams';
import { SqlError } from '../language/errors.js';
import type { Column, Row } from '../expressions/scope.js';
import { isNamedSource } from '../language/ast.js';
import type { Source } from '../language/ast.js';
import { TIMESTAMP } from '../values/types.js';
import type { Flow, StreamFlow, TableFlow } from './intermediate-result.js';
import { ROWTIME } from './intermediate-result.js';
import { keySerde, rowSerde, valueReader } from './formats.js';
import type { KeyValues, SchemaDecoder, ValueReader } from './formats.js';
import type { Catalog, Relation } from './relation.js';

export interface SourceParts {
  readonly builder: StreamsBuilder;
  readonly catalog: Catalog;
  readonly schemas: SchemaDecoder | undefined;
}

export class Sources {
  readonly #read = new Map<string, { readonly relation: Relation; readonly flow: Flow }>();

  constructor(private readonly parts: SourceParts) {}

  /** The relations read so far. */
  get relations(): readonly Relation[] {
    return [...this.#read.values()].map(({ relation }) => relation);
  }

  flow(source: Source): Flow {
    const { name, alias, at } = source;
    if (!isNamedSource(source)) {
      const reason = source.rows === undefined ? 'a subquery is not supported here' : 'FROM is missing';
      throw new SqlError(
        `${reason}: a streaming query must read a stream or table, which you can create with CREATE … AS`,
        at,
      );
    }
    const relation = this.parts.catalog(name);
    if (relation === undefined) {
      throw new SqlError(
        `stream or table ${name} does not exist; list them with SHOW STREAMS and SHOW TABLES, or define one on a topic with CREATE STREAM`,
        at,
        'relation',
      );
    }
    const topic = relation.topic;
    const existing = this.#read.get(topic);
    if (existing !== undefined && existing.relation.name !== relation.name) {
      throw new SqlError(
        `${existing.relation.name} and ${relation.name} both use topic ${topic}, but a query can read a topic only once`,
        at,
      );
    }
    const flow = existing?.flow ?? this.#open(relation);
    this.#read.set(topic, { relation, flow });
    const columns = flow.columns.map((column) => ({ ...column, source: alias }));
    return { ...flow, columns };
  }

  #open(relation: Relation): Flow {
    const { builder, schemas } = this.parts;
    const { columns: defined, topic, kind } = relation;
    const keyColumns = defined.filter(({ isKey }) => isKey);
    const serde = keySerde(keyColumns, relation.keyFormat);
    const at = keyColumns.length === 0 ? undefined : keyColumns.map((column) => defined.indexOf(column));
    const key = { columns: keyColumns, serde, at };
    const ownColumns: readonly Column[] = defined.map(({ name, type }) => ({ name, type, source: relation.name }));
    const reader = valueReader(relation, schemas);
    const hasRowtime = kind === 'STREAM';
    const columns = hasRowtime
      ? [...ownColumns, { name: ROWTIME, type: TIMESTAMP, source: relation.name, isHidden: true }]
      : ownColumns;
    // Decoding may have to wait for a schema, which table lookups cannot do.
    if (kind === 'TABLE' && reader.ready === undefined) {
      const table = builder.table(topic, { key: serde, value: Serdes.bytes });
      const rows = table.mapValues((value, of) => rowOf(relation, reader, of, Buffer.from(value)) as Row, {
        value: rowSerde(columns),
      });
      return { kind, table: rows, columns, key } satisfies TableFlow;
    }
    const records = builder.stream(topic, { key: serde, value: Serdes.bytes });
    const stream = records.processValues(() => new RowReader(relation, reader));
    if (kind === 'STREAM') return { kind, stream, columns, key } satisfies StreamFlow;
    return { kind, table: stream.toTable({ key: serde, value: rowSerde(columns) }), columns, key } satisfies TableFlow;
  }
}

/** Builds a row from the value's columns and the key's columns. */
export function rowOf(
  { columns }: Relation,
  reader: ValueReader,
  key: KeyValues | null,
  value: Buffer | null,
): unknown[] {
  const row = value === null ? columns.map(() => null) : [...reader.read(value)];
  let next = 0;
  columns.forEach(({ isKey }, index) => {
    if (isKey) row[index] = key?.[next++] ?? null;
  });
  return row;
}

/** Converts records to rows, preserving their order even while waiting for a schema. */
class RowReader implements Processor<KeyValues, Uint8Array, KeyValues, Row> {
  #context: ProcessorContext<KeyValues, Row> | undefined;
  readonly #timeAt: number;

  constructor(
    private readonly relation: Relation,
    private readonly reader: ValueReader,
  ) {
    this.#timeAt = relation.columns.findIndex(({ name }) => name === relation.timestamp);
  }

  init(context: ProcessorContext<KeyValues, Row>): void {
    this.#context = context;
  }

  process(record: StreamRecord<KeyValues, Uint8Array>): void | Promise<void> {
    const stored = record.value as Buffer | null;
    const value = stored && (this.reader.frame?.(stored, record.headers) ?? stored);
    const waiting = value === null ? undefined : this.reader.ready?.(value);
    if (waiting === undefined) return this.#forward(record, value);
    return waiting.then(() => this.#forward(record, value));
  }

  #forward(record: StreamRecord<KeyValues, Uint8Array>, value: Buffer | null): void {
    const isDeletion = value === null && this.relation.kind === 'TABLE';
    if (isDeletion) return this.#context?.forward(record.withValue(null as never));
    const row = rowOf(this.relation, this.reader, record.key, value);
    const rowTime = this.#timeAt === -1 ? null : row[this.#timeAt];
    const timestamp = typeof rowTime === 'number' && rowTime >= 0 ? rowTime : record.timestamp;
    if (this.relation.kind === 'STREAM') row.push(timestamp);
    return this.#context?.forward(record.withValue(row).withTimestamp(timestamp));
  }
}
