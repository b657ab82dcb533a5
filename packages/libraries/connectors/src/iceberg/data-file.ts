/** Writes rows as a Parquet file with Iceberg field ids, and collects the file's manifest metadata. */
import type { SchemaElement } from 'hyparquet' with { 'resolution-mode': 'import' };
import { boundOf, lower, upper } from './bounds.js';
import type { ColumnType, StructType } from './metadata.js';
import { decimalBytes, decimalOf } from './schema.js';

type Row = Readonly<Record<string, unknown>>;

/** Statistics for file pruning, by the id of each top-level column. */
export interface Metrics {
  readonly values: ReadonlyMap<number, bigint>;
  readonly nulls: ReadonlyMap<number, bigint>;
  readonly nans: ReadonlyMap<number, bigint>;
  readonly lower: ReadonlyMap<number, Buffer>;
  readonly upper: ReadonlyMap<number, Buffer>;
}

export async function encodeRows(schema: StructType, rows: readonly Row[]): Promise<Buffer> {
  const { parquetWriteBuffer } = await import('hyparquet-writer');
  const columnData = schema.fields.map(({ name }) => ({ name, data: rows.map((row) => row[name] ?? null) }));
  const root: SchemaElement = { name: 'table', num_children: schema.fields.length };
  const elements = schema.fields.flatMap((column) => elementsOf(column.name, column.type, column.required, column.id));
  const options = { columnData, schema: [root, ...elements], rowGroupSize: 100_000, createdBy: 'barnabas' };
  return Buffer.from(parquetWriteBuffer(options));
}

function elementsOf(name: string, type: ColumnType, isRequired: boolean, id: number): SchemaElement[] {
  const own = { name, field_id: id, repetition_type: isRequired ? 'REQUIRED' : 'OPTIONAL' } as const;
  if (typeof type === 'string') return [{ ...own, ...physical(type) }];
  switch (type.type) {
    case 'struct': {
      const inner = type.fields.flatMap((column) => elementsOf(column.name, column.type, column.required, column.id));
      return [{ ...own, num_children: type.fields.length }, ...inner];
    }
    case 'list':
      return [
        { ...own, converted_type: 'LIST', num_children: 1 },
        { name: 'list', repetition_type: 'REPEATED', num_children: 1 },
        ...elementsOf('element', type.element, type['element-required'], type['element-id']),
      ];
    case 'map':
      return [
        { ...own, converted_type: 'MAP', num_children: 1 },
        { name: 'key_value', repetition_type: 'REPEATED', num_children: 2 },
        ...elementsOf('key', type.key, true, type['key-id']),
        ...elementsOf('value', type.value, type['value-required'], type['value-id']),
      ];
  }
}

/** The Parquet representation of a primitive Iceberg type. */
export function physical(type: string): Partial<SchemaElement> {
  switch (type) {
    case 'boolean':
      return { type: 'BOOLEAN' };
    case 'int':
      return { type: 'INT32' };
    case 'long':
      return { type: 'INT64' };
    case 'float':
      return { type: 'FLOAT' };
    case 'double':
      return { type: 'DOUBLE' };
    case 'string':
      return { type: 'BYTE_ARRAY', converted_type: 'UTF8' };
    case 'binary':
      return { type: 'BYTE_ARRAY' };
    case 'date':
      return { type: 'INT32', converted_type: 'DATE' };
    case 'time':
      return { type: 'INT64', logical_type: { type: 'TIME', isAdjustedToUTC: false, unit: 'MICROS' } };
    case 'timestamp':
    case 'timestamptz':
      return {
        type: 'INT64',
        logical_type: { type: 'TIMESTAMP', isAdjustedToUTC: type === 'timestamptz', unit: 'MICROS' },
      };
    case 'uuid':
      return { type: 'FIXED_LEN_BYTE_ARRAY', type_length: 16, logical_type: { type: 'UUID' } };
    default:
  }
  const decimal = decimalOf(type);
  if (decimal === undefined) {
    return { type: 'FIXED_LEN_BYTE_ARRAY', type_length: Number(/^fixed\[(\d+)\]$/.exec(type)?.[1]) };
  }
  const { precision, scale } = decimal;
  const own = { converted_type: 'DECIMAL', precision, scale } as const;
  if (precision <= 18) return { ...own, type: precision <= 9 ? 'INT32' : 'INT64' };
  return { ...own, type: 'FIXED_LEN_BYTE_ARRAY', type_length: decimalBytes(precision) };
}

export function metricsOf(schema: StructType, rows: readonly Row[]): Metrics {
  const metrics = {
    values: new Map<number, bigint>(),
    nulls: new Map<number, bigint>(),
    nans: new Map<number, bigint>(),
    lower: new Map<number, Buffer>(),
    upper: new Map<number, Buffer>(),
  };
  for (const { id, name, type } of schema.fields) {
    if (typeof type !== 'string') continue;
    const values = rows.map((row) => row[name]).filter((value) => value !== null && value !== undefined);
    metrics.values.set(id, BigInt(rows.length));
    metrics.nulls.set(id, BigInt(rows.length - values.length));
    const numbers = values.filter((value) => !Number.isNaN(value));
    if (type === 'float' || type === 'double') metrics.nans.set(id, BigInt(values.length - numbers.length));
    const bounds = boundOf(type, numbers);
    if (bounds === undefined) continue;
    metrics.lower.set(id, lower(type, bounds.min));
    const max = upper(type, bounds.max);
    if (max !== undefined) metrics.upper.set(id, max);
  }
  return metrics;
}
