/**
 * Derives an index mapping from a record schema, so that numbers and times have the correct types from the start. Pure.
 */
import type { Schema } from '@barnabas/connect';

type Mapping = Readonly<Record<string, unknown>>;

const LOGICAL: Readonly<Record<string, string>> = {
  'org.apache.kafka.connect.data.Timestamp': 'date',
  'org.apache.kafka.connect.data.Date': 'date',
  'org.apache.kafka.connect.data.Time': 'date',
  'org.apache.kafka.connect.data.Decimal': 'double',
};

const PLAIN = {
  int8: 'byte',
  int16: 'short',
  int32: 'integer',
  int64: 'long',
  float32: 'float',
  float64: 'double',
  boolean: 'boolean',
  bytes: 'binary',
} as const;

/** Longer strings are indexed only for full-text search. */
const MAX_KEYWORD_LENGTH = 256;

/** Servers reject deeper mappings, and a schema may be recursive. */
const MAX_DEPTH = 20;

export function mappingOf(schema: Schema, depth = 1): Mapping {
  const logical = schema.name === undefined ? undefined : LOGICAL[schema.name];
  if (logical !== undefined) return { type: logical };
  switch (schema.type) {
    case 'struct': {
      if (depth >= MAX_DEPTH) return { type: 'object' };
      const fields = schema.fields ?? [];
      return {
        properties: Object.fromEntries(fields.map((field) => [field.name, mappingOf(field.schema, depth + 1)])),
      };
    }
    case 'array':
      // Any field can hold multiple values, so an array needs no special mapping.
      return schema.values === undefined ? { type: 'object' } : mappingOf(schema.values, depth + 1);
    case 'map':
      return { type: 'object' };
    case 'string':
      return { type: 'text', fields: { keyword: { type: 'keyword', ignore_above: MAX_KEYWORD_LENGTH } } };
    default:
      return { type: PLAIN[schema.type] };
  }
}
