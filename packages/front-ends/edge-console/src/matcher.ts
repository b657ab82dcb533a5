/** Tests whether a record matches a console search, and extracts the fields that can be shown as columns. */
import { MAX_NESTING, isJsonTooDeep } from '@barnabas/common/text';
import { parseJson } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { compileFilter } from '@barnabas/sql/filter';
import type { Fields } from '@barnabas/sql/filter';
import type { Decode } from './decoding.js';
import { fieldsOf, valuesAt } from './fields.js';
import type { ShownRecord } from './record-json.js';

/** An undefined filter matches everything. */
export interface Filters {
  /** Must match the whole key. */
  readonly key: string | undefined;
  /** Must appear in the key, the value or a header. Case is ignored. */
  readonly text: string | undefined;
  /** An SQL condition on the fields. */
  readonly where: string | undefined;
}

/** No columns are extracted from larger values. */
const MAX_PARSED_BYTES = 64 * 1024;

/** Adds the fields of a JSON value, for display as columns. */
export function withFields(
  shown: ShownRecord,
  { value, headers }: v1.ConsumedRecord,
  decode?: Decode,
  maxText?: number,
): ShownRecord {
  if (value === undefined || value.length > MAX_PARSED_BYTES) return shown;
  const fields = fieldsOf(jsonIn(decode?.(value, headers)?.json ?? value), maxText);
  return fields.length === 0 ? shown : { ...shown, fields };
}

/** Returns undefined if the text is not valid JSON. */
function jsonIn(text: Buffer | string): unknown {
  const startsWithBracket =
    typeof text === 'string' ? /^\s*[{[]/.test(text) : BRACKETS.has(text.find((byte) => byte > 0x20));
  if (!startsWithBracket) return undefined;
  try {
    const json = text.toString();
    return json.length > 2 * MAX_NESTING && isJsonTooDeep(json) ? undefined : parseJson(json);
  } catch {
    return undefined;
  }
}

const BRACKETS = new Set<number | undefined>([0x7b, 0x5b]);

export interface Matcher {
  readonly matches: (record: v1.ConsumedRecord) => boolean;
  /** The fields in the condition that no record tested so far contained. They may be misspelled. */
  readonly missingFields: () => readonly string[];
}

/** Throws INVALID_REQUEST for a syntax error in the condition. */
export function matcherOf({ key, text, where }: Filters, decode: Decode, nowMs: number): Matcher {
  const filter = where === undefined || where.trim() === '' ? undefined : compileFilter(where, nowMs);
  const missing = new Set(filter?.paths);
  let isTested = false;
  const wholeKey = key === undefined ? undefined : Buffer.from(key);
  const has = text === undefined ? undefined : finderOf(text, decode);
  return {
    missingFields: () => (isTested ? [...missing] : []),
    matches: (record) => {
      if (wholeKey !== undefined && record.key?.equals(wholeKey) !== true) return false;
      if (has !== undefined && !has(record.value, record.headers) && !has(record.key)) {
        if (!record.headers.some((header) => has(header.value) || has(Buffer.from(header.key)))) return false;
      }
      if (filter === undefined) return true;
      const fields = fieldsIn(record, decode);
      isTested = true;
      for (const path of missing) if (fields(path).length > 0) missing.delete(path);
      return filter.matches(fields);
    },
  };
}

/** Returns a case-insensitive substring test. If the text is ASCII, the bytes are read as Latin-1 instead of UTF-8. */
function finderOf(
  text: string,
  decode: Decode,
): (bytes: Buffer | undefined, headers?: readonly v1.Header[]) => boolean {
  const isPlain = /^[\x20-\x7e]*$/.test(text);
  const pattern = new RegExp(text.replaceAll(/[$()*+./?[\\\]^{|}]/g, String.raw`\$&`), isPlain ? 'i' : 'iu');
  return (bytes, headers) =>
    bytes !== undefined &&
    (pattern.test(bytes.toString(isPlain ? 'latin1' : 'utf8')) || pattern.test(decode(bytes, headers)?.json ?? ''));
}

/** The fields of the value; failing that, `key`, `key.FIELD` and `header.NAME`. */
function fieldsIn(record: v1.ConsumedRecord, decode: Decode): Fields {
  const parsed = new Map<Buffer | undefined, unknown>();
  const jsonOf = (bytes: Buffer | undefined): unknown => {
    if (bytes === undefined) return undefined;
    if (!parsed.has(bytes)) parsed.set(bytes, jsonIn(decode(bytes, record.headers)?.json ?? bytes));
    return parsed.get(bytes);
  };
  return (field) => {
    const values = valuesAt(jsonOf(record.value), field);
    if (values.length > 0) return values;
    const [, scope = '', path = ''] = /^(key|headers?)(?:\.(.*))?$/is.exec(field) ?? [];
    if (scope === '') return [];
    if (scope.toLowerCase() === 'key') {
      return path === '' && record.key !== undefined ? [record.key.toString()] : valuesAt(jsonOf(record.key), path);
    }
    const namedHeaders = record.headers.filter((header) => header.key.toLowerCase() === path.toLowerCase());
    return namedHeaders.map((header) => header.value?.toString() ?? null);
  };
}
