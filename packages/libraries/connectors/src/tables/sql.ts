/**
 * The SQL shared by all databases, with a Dialect for the differences. Identifiers are quoted and values are passed as
 * parameters, which prevents SQL injection.
 */
import type { Schema } from '@barnabas/connect';

export interface TableName {
  readonly schema?: string;
  readonly name: string;
}

export interface Column {
  readonly name: string;
  readonly type: string;
  readonly isNullable: boolean;
  /** The database computes this column and rejects explicit values. */
  readonly isGenerated?: boolean;
  /** An identity column that accepts explicit values only with an override (PostgreSQL's GENERATED ALWAYS). */
  readonly isNumbered?: boolean;
}

/** `ignore` leaves a row with the same key as it is. */
export type InsertMode = 'insert' | 'upsert' | 'ignore';

export interface Dialect {
  readonly quoteName: (name: string) => string;
  /** Returns the placeholder for a value of this column type. Numbers start at 1. */
  readonly parameter: (number: number, type: string) => string;
  readonly insert: (mode: InsertMode) => string;
  /**
   * Returns the conflict clause of an `upsert` or `ignore`. `others` lists the non-key columns, quoted like the key.
   */
  readonly onConflict: (mode: InsertMode, key: readonly string[], others: readonly string[]) => string;
  readonly addColumn: string;
  readonly tableOptions: string;
  /** The column type for a field. */
  readonly columnType: (schema: Schema, isKey: boolean) => string;
  /** Converts a value that is neither null nor undefined for the driver. */
  readonly valueFor: (value: unknown, type: string) => unknown;
}

/** Parses `name` or `schema.name`. A part that contains dots must be in double quotes. */
export function parseTableName(text: string): TableName {
  const match = /^(?:("(?:[^"]|"")+"|[^".]+)\.)?("(?:[^"]|"")+"|[^".]+)$/u.exec(text.trim());
  if (match === null) throw new Error(`Invalid table name ${text}: expected NAME or SCHEMA.NAME`);
  const unquote = (name: string): string => (name.startsWith('"') ? name.slice(1, -1).replaceAll('""', '"') : name);
  const [, schema, name = ''] = match;
  return schema === undefined ? { name: unquote(name) } : { schema: unquote(schema), name: unquote(name) };
}

export function quoteTable({ quoteName }: Pick<Dialect, 'quoteName'>, { schema, name }: TableName): string {
  return schema === undefined ? quoteName(name) : `${quoteName(schema)}.${quoteName(name)}`;
}

/** Infers a schema for a schemaless value. */
export function guessSchema(value: unknown): Schema {
  if (typeof value === 'boolean') return { type: 'boolean', optional: true };
  if (typeof value === 'number' || typeof value === 'bigint' || value instanceof Number) {
    return { type: 'bytes', name: 'org.apache.kafka.connect.data.Decimal', optional: true };
  }
  if (value instanceof Date) return { type: 'int64', name: 'org.apache.kafka.connect.data.Timestamp', optional: true };
  if (value instanceof Uint8Array) return { type: 'bytes', optional: true };
  return { type: typeof value === 'object' && value !== null ? 'struct' : 'string', optional: true };
}

export function createTable(
  { quoteName, tableOptions }: Dialect,
  table: string,
  columns: readonly Column[],
  key: readonly string[],
): string {
  const lines = columns.map(
    ({ name, type, isNullable }) => `${quoteName(name)} ${type}${isNullable ? '' : ' NOT NULL'}`,
  );
  if (key.length > 0) lines.push(`PRIMARY KEY (${key.map(quoteName).join(', ')})`);
  return `CREATE TABLE IF NOT EXISTS ${table} (${lines.join(', ')})${tableOptions}`;
}

/** New columns are nullable, because existing rows have no value for them. */
export function addColumns({ quoteName, addColumn }: Dialect, table: string, columns: readonly Column[]): string {
  const actions = columns.map(({ name, type }) => `${addColumn} ${quoteName(name)} ${type}`);
  return `ALTER TABLE ${table} ${actions.join(', ')}`;
}

type Typed = Pick<Column, 'name' | 'type' | 'isNumbered'>;

/** Returns placeholders for all values, row by row. */
function placeholders({ parameter }: Dialect, columns: readonly Typed[], rows: number): string {
  let number = 0;
  const row = (): string => `(${columns.map(({ type }) => parameter(++number, type)).join(', ')})`;
  return Array.from({ length: rows }, row).join(', ');
}

/** Parameters are the rows' values, one row after the other. */
export function insertRows(
  dialect: Dialect,
  table: string,
  columns: readonly Typed[],
  rows: number,
  mode: InsertMode,
  key: readonly string[],
): string {
  const { quoteName } = dialect;
  const names = columns.map(({ name }) => quoteName(name)).join(', ');
  const override = columns.some(({ isNumbered }) => isNumbered) ? ' OVERRIDING SYSTEM VALUE' : '';
  const insert = `${dialect.insert(mode)} INTO ${table} (${names})${override} VALUES ${placeholders(dialect, columns, rows)}`;
  if (mode === 'insert') return insert;
  const others = columns.filter(({ name }) => !key.includes(name)).map(({ name }) => quoteName(name));
  return insert + dialect.onConflict(mode, key.map(quoteName), others);
}

export function deleteRows(dialect: Dialect, table: string, key: readonly Typed[], rows: number): string {
  const names = key.map(({ name }) => dialect.quoteName(name)).join(', ');
  return `DELETE FROM ${table} WHERE (${names}) IN (${placeholders(dialect, key, rows)})`;
}
