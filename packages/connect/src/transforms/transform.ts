/** What single message transforms work on, and what they share. */
import { numberOf } from '@barnabas/protocol';
import type { ConfigKey, ConnectHeader, ConnectorConfig, Schema } from '../api.js';
import { key } from '../config/keys.js';
import type { ConfigReader } from '../config/keys.js';

/** A record on its way: of a source before it is written, of a sink after it was read. */
export interface ConnectRecord {
  readonly topic: string;
  /** undefined: chosen by the key. */
  readonly partition: number | undefined;
  /** Of a sink's record. */
  readonly offset?: bigint;
  readonly timestampMs: number | undefined;
  readonly keySchema: Schema | undefined;
  readonly key: unknown;
  readonly valueSchema: Schema | undefined;
  readonly value: unknown;
  readonly headers: readonly ConnectHeader[];
}

/** undefined: the record is dropped. Throws for a record that it cannot take. */
export type Transform = (record: ConnectRecord) => ConnectRecord | undefined;
export type Predicate = (record: ConnectRecord) => boolean;

export interface Kind<Made> {
  readonly keys: readonly ConfigKey[];
  make(config: ConfigReader, all: ConnectorConfig): Made;
}

/** A transform of one side, which exists twice: `$Key` and `$Value`. */
export type SideTransform = (side: Side) => Kind<Transform>;
export type Side = 'key' | 'value';

export interface SideValue {
  readonly schema: Schema | undefined;
  readonly value: unknown;
}

export const take = (record: ConnectRecord, side: Side): SideValue =>
  side === 'key'
    ? { schema: record.keySchema, value: record.key }
    : { schema: record.valueSchema, value: record.value };

export const put = (record: ConnectRecord, side: Side, { schema, value }: SideValue): ConnectRecord =>
  side === 'key' ? { ...record, keySchema: schema, key: value } : { ...record, valueSchema: schema, value };

/** A text in a configuration as the JSON value that it is, or as itself. */
export function literal(text: string): unknown {
  if (text === 'true' || text === 'false') return text === 'true';
  // 007 is no number of JSON: its digits mean something.
  return /^-?(?:0|[1-9]\d*)(?:\.\d+)?$/.test(text) ? numberOf(text) : text;
}

export function define(
  name: string,
  type: ConfigKey['type'],
  fallback: string | undefined,
  documentation: string,
  validate?: ConfigKey['validate'],
): ConfigKey {
  return key(name, type, fallback, fallback === undefined ? 'high' : 'medium', documentation, validate);
}

/** Of transforms that read fields. */
export const FILLS_DEFAULTS = 'replace.null.with.default';
export const fillsDefaults = define(
  FILLS_DEFAULTS,
  'boolean',
  'true',
  'Replace null fields with their schema’s default value, if there is one.',
);
