/** Identifies rows by their key values. Pure. */
import { toJson } from '../shared/json.js';

function textOf(value: unknown): string | null {
  if (value === null || value === undefined) return null;
  if (value instanceof Uint8Array) return Buffer.from(value).toString('hex');
  if (value instanceof Date) return value.toISOString();
  // A number is the same row as its text: a key without a schema may have either.
  return typeof value === 'object' ? toJson(value) : String(value as string | number | bigint | boolean);
}

/** The same text for the same values, with all their digits and bytes. */
export const identityOf = (values: readonly unknown[]): string => JSON.stringify(values.map(textOf));
