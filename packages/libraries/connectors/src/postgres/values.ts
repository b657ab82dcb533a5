/**
 * Converts PostgreSQL text values to Connect values. Times (in ISO 8601, with microseconds) and decimals remain
 * strings, because JavaScript's types would lose precision. The schema records the original column type, so that a sink
 * can recreate the column.
 */
import type { Schema, SchemaField } from '@barnabas/connect';
import { nullable } from '../tables/events.js';
import type { EventColumn, Origin } from '../tables/events.js';
import { TYPE_PARAMETER } from './sql.js';

/** Object ids of built-in types; they never change. */
const OID = {
  bool: 16,
  bytea: 17,
  int8: 20,
  int2: 21,
  int4: 23,
  oid: 26,
  float4: 700,
  float8: 701,
  timestamp: 1114,
  timestamptz: 1184,
} as const;

export function schemaOf(oid: number, typeName: string): Schema {
  return { type: plainType(oid), optional: true, parameters: { [TYPE_PARAMETER]: typeName } };
}

function plainType(oid: number): Schema['type'] {
  switch (oid) {
    case OID.bool:
      return 'boolean';
    case OID.bytea:
      return 'bytes';
    case OID.int2:
      return 'int16';
    case OID.int4:
      return 'int32';
    case OID.int8:
    case OID.oid:
      return 'int64';
    case OID.float4:
      return 'float32';
    case OID.float8:
      return 'float64';
    default:
      return 'string';
  }
}

/** `text` must come from a session with time zone UTC, ISO dates and hexadecimal bytea output. */
export function valueOf(oid: number, text: string): unknown {
  switch (oid) {
    case OID.bool:
      return text === 't';
    case OID.bytea:
      return Buffer.from(text.slice(2), 'hex');
    case OID.int8: {
      const number = Number(text);
      return Number.isSafeInteger(number) ? number : BigInt(text);
    }
    case OID.int2:
    case OID.int4:
    case OID.oid:
    case OID.float4:
    case OID.float8:
      return Number(text);
    case OID.timestamp:
      return text.replace(' ', 'T');
    case OID.timestamptz:
      return text.replace(' ', 'T').replace(/\+00$/, 'Z');
    default:
      return text;
  }
}

export function eventColumn(name: string, oid: number, type: string, isKey: boolean): EventColumn {
  return { name, isKey, schema: schemaOf(oid, type), valueOf: (text) => valueOf(oid, String(text)) };
}

export const SOURCE_FIELDS: readonly SchemaField[] = [
  { name: 'txId', schema: nullable('int64') },
  { name: 'lsn', schema: { type: 'string' } },
];

export interface LogOrigin extends Origin {
  readonly source: { readonly txId: number | null; readonly lsn: string };
}

export const originOf = (lsn: string, txId: number | null, timeMs: number): LogOrigin => ({
  source: { txId, lsn },
  timeMs,
});

/** The type that an `eventColumn` was made with. */
export const typeOf = ({ schema }: EventColumn): string => schema.parameters?.[TYPE_PARAMETER] ?? 'text';
