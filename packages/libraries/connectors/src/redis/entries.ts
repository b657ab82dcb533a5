/** Redis stream entries: their ids, and their conversion to records. Pure. */
import { isUtf8 } from 'node:buffer';
import type { Schema, SourceRecord } from '@barnabas/connect';
import type { Reply } from './resp.js';

export interface Entry {
  readonly id: string;
  /** Alternating names and values. Undefined if the entry was deleted after delivery to a consumer. */
  readonly fields: readonly Buffer[] | undefined;
}

/** Ids have the form MILLISECONDS-NUMBER, with 64 bits each. */
export function isAfter(id: string, other: string): boolean {
  const [[time, count], [otherTime, otherCount]] = [partsOf(id), partsOf(other)];
  return time > otherTime || (time === otherTime && count > otherCount);
}

function partsOf(id: string): readonly [bigint, bigint] {
  const [time = '0', count = '0'] = id.split('-');
  return [BigInt(time), BigInt(count)];
}

/** Parses the reply of XREAD or XREADGROUP, by stream. A null reply means a timeout. */
export function entriesOf(reply: Reply): Map<string, Entry[]> {
  const streams = (reply ?? []) as readonly (readonly [
    Buffer,
    readonly (readonly [Buffer, readonly Buffer[] | null])[],
  ])[];
  return new Map(
    streams.map(([name, entries]) => [
      name.toString(),
      entries.map(([id, fields]) => ({ id: id.toString(), fields: fields ?? undefined })),
    ]),
  );
}

const TEXT: Schema = { type: 'string' };
const ENTRY: Schema = {
  type: 'struct',
  fields: [
    { name: 'id', schema: TEXT },
    { name: 'stream', schema: TEXT },
    { name: 'body', schema: { type: 'map', keys: TEXT, values: TEXT } },
  ],
};

const BYTES: Schema = { type: 'bytes' };
const BYTES_ENTRY: Schema = {
  ...ENTRY,
  fields: (ENTRY.fields ?? []).map((field) =>
    field.name === 'body' ? { name: 'body', schema: { type: 'map', keys: TEXT, values: BYTES } } : field,
  ),
};

type Content = Pick<SourceRecord, 'key' | 'keySchema' | 'value' | 'valueSchema'>;

/** If any value of an entry is not valid UTF-8, all its values are kept as bytes. */
export function recordOf(stream: string, { id, fields = [] }: Entry): Content {
  const isText = fields.every((field) => isUtf8(field));
  const body: Record<string, string | Buffer> = {};
  for (let index = 0; index < fields.length; index += 2) {
    // A field may be called __proto__.
    const bytes = fields[index + 1] ?? Buffer.alloc(0);
    const value = isText ? bytes.toString() : bytes;
    Object.defineProperty(body, fields[index]?.toString() ?? '', { value, enumerable: true, writable: true });
  }
  const valueSchema = isText ? ENTRY : BYTES_ENTRY;
  return { key: id, keySchema: TEXT, value: { id, stream, body }, valueSchema };
}
