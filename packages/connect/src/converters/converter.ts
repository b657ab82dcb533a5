/** Between bytes in a topic and the values with schemas that connectors see. */
import type { ConfigKey, ConnectorConfig, Schema } from '../api.js';

export interface SchemaAndValue {
  readonly schema?: Schema;
  readonly value: unknown;
}

export interface Converter {
  /** null: a tombstone. Throws an Error for what it cannot write, and SchemaOnItsWay. */
  toBytes(topic: string, schema: Schema | undefined, value: unknown): Uint8Array | null;
  fromBytes(topic: string, bytes: Uint8Array | null): SchemaAndValue;
}

/**
 * A converter has asked a registry for a schema that it needs. The same call succeeds, or says what is wrong with the
 * record, once `arrived` has resolved; that rejects when the registry does not answer.
 */
export class SchemaOnItsWay extends Error {
  override readonly name = 'SchemaOnItsWay';
  constructor(readonly arrived: Promise<void>) {
    super('a schema is on its way');
  }
}

/** Gets the keys below `key.converter.`, `value.converter.` or `header.converter.`, without the prefix. */
export type ConverterFactory = (config: ConnectorConfig, use: 'key' | 'value' | 'header') => Converter;

export interface ConverterKind {
  readonly make: ConverterFactory;
  /** Keys that are checked, and hidden if they are passwords. */
  readonly keys: readonly ConfigKey[];
}

export const NOTHING: SchemaAndValue = { value: null };
export const withSchema = (schema: Schema | undefined, value: unknown): SchemaAndValue =>
  schema === undefined ? { value } : { schema, value };

/** A value is not of the kind that its schema says. */
export const wrong = (expected: string, value: unknown): Error =>
  new Error(`${expected} expected, not ${value === null ? 'null' : Array.isArray(value) ? 'an array' : typeof value}`);
