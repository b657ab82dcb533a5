/** Builds records from a table's rows and change events. Performs no I/O. */
import type { Schema, SchemaField, SourceRecord } from '@barnabas/connect';
import { identityOf } from './row-identity.js';

/**
 * `rows` emits the current row, or a tombstone for a deleted one. `changes` emits change events in Debezium's format.
 */
export type EventFormat = 'rows' | 'changes';

export interface EventColumn {
  readonly name: string;
  readonly schema: Schema;
  readonly isKey: boolean;
  /** Converts a non-null database value to the record's value. */
  readonly valueOf: (given: unknown) => unknown;
}

export interface EventTable {
  readonly schema: string;
  readonly name: string;
  readonly topic: string;
  readonly columns: readonly EventColumn[];
  /** The fields of `source` other than schema and table, with `output=changes`. */
  readonly sourceFields: readonly SchemaField[];
}

export type Row = Readonly<Record<string, unknown>>;
export type Event = Pick<SourceRecord, 'topic' | 'key' | 'keySchema' | 'value' | 'valueSchema' | 'timestampMs'>;

export interface Origin {
  /** The values of the table's `sourceFields`. */
  readonly source: Row;
  readonly timeMs: number;
}

export const nullable = (type: Schema['type']): Schema => ({ type, optional: true });

export class TableEvents {
  readonly #keySchema: Schema | undefined;
  readonly #rowSchema: Schema;
  readonly #valueSchema: Schema;
  /** Schemas for partial rows, keyed by the names of the missing columns. */
  readonly #partial = new Map<string, Schema>();

  constructor(
    readonly table: EventTable,
    private readonly format: EventFormat,
  ) {
    const struct = (columns: readonly EventColumn[], name: string): Schema => ({
      type: 'struct',
      name: `${table.topic}.${name}`,
      fields: columns.map((column) => ({ name: column.name, schema: column.schema })),
    });
    const key = table.columns.filter((column) => column.isKey);
    this.#keySchema = key.length === 0 ? undefined : struct(key, 'Key');
    this.#rowSchema = { ...struct(table.columns, 'Value'), optional: true };
    this.#valueSchema = format === 'rows' ? this.#rowSchema : this.#changeSchema(this.#rowSchema);
  }

  /** `row` is the value itself, or the row's state after the change. */
  #schemaOf(row: Row | undefined): Schema {
    const missingColumns = this.table.columns
      .filter(({ name }) => row !== undefined && !(name in row))
      .map(({ name }) => name);
    if (missingColumns.length === 0) return this.#valueSchema;
    const id = JSON.stringify(missingColumns);
    const fields = (this.#rowSchema.fields ?? []).filter(({ name }) => !missingColumns.includes(name));
    const rowSchema: Schema = { ...this.#rowSchema, fields };
    const schema = this.#partial.get(id) ?? (this.format === 'rows' ? rowSchema : this.#changeSchema(rowSchema));
    this.#partial.set(id, schema);
    return schema;
  }

  /** Builds a row from values in column order. An undefined value could not be recovered, and its column is omitted. */
  row(values: readonly unknown[]): Row {
    return Object.fromEntries(
      this.table.columns.flatMap(({ name, valueOf }, index) => {
        const value = values[index];
        return value === undefined ? [] : [[name, value === null ? null : valueOf(value)]];
      }),
    );
  }

  /** Returns the records for one change. A key change becomes a delete and an insert. */
  events(operation: 'r' | 'c' | 'u' | 'd', before: Row | undefined, after: Row | undefined, origin: Origin): Event[] {
    const events: Event[] = [];
    const [oldKey, newKey] = [before, after].map((row) => (row === undefined ? undefined : this.#key(row)));
    const identity = (key: Row | undefined): string => identityOf(Object.values(key ?? {}));
    const isRemoved = before !== undefined && (after === undefined || identity(oldKey) !== identity(newKey));
    if (this.format === 'changes') {
      const value = this.#change(operation, before, after, origin);
      events.push(this.#event(after === undefined ? oldKey : newKey, value, origin, this.#schemaOf(after)));
    }
    // A tombstone needs a key. It also lets compaction remove the changes of the row.
    if (isRemoved && oldKey !== undefined) events.push(this.#event(oldKey, undefined, origin));
    if (this.format === 'rows' && after !== undefined) {
      events.push(this.#event(newKey, after, origin, this.#schemaOf(after)));
    }
    return events;
  }

  #event(key: Row | undefined, value: Row | undefined, origin: Origin, schema = this.#valueSchema): Event {
    return {
      topic: this.table.topic,
      timestampMs: origin.timeMs,
      ...(key === undefined || this.#keySchema === undefined ? {} : { key, keySchema: this.#keySchema }),
      ...(value === undefined ? {} : { value, valueSchema: schema }),
    };
  }

  #key(row: Row): Row | undefined {
    const key = this.table.columns.filter((column) => column.isKey);
    return key.length === 0 ? undefined : Object.fromEntries(key.map(({ name }) => [name, row[name] ?? null]));
  }

  #change(operation: string, before: Row | undefined, after: Row | undefined, origin: Origin): Row {
    const { schema, name } = this.table;
    return {
      before: before ?? null,
      after: after ?? null,
      source: { schema, table: name, ...origin.source },
      op: operation,
      ts_ms: origin.timeMs,
    };
  }

  #changeSchema(after: Schema): Schema {
    const source: Schema = {
      type: 'struct',
      fields: [
        { name: 'schema', schema: { type: 'string' } },
        { name: 'table', schema: { type: 'string' } },
        ...this.table.sourceFields,
      ],
    };
    return {
      type: 'struct',
      name: `${this.table.topic}.Envelope`,
      fields: [
        { name: 'before', schema: this.#rowSchema },
        { name: 'after', schema: after },
        { name: 'source', schema: source },
        { name: 'op', schema: { type: 'string' } },
        { name: 'ts_ms', schema: nullable('int64') },
      ],
    };
  }
}
