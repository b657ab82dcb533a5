/**
 * Avro object container files, as Iceberg's manifests are. avsc encodes and decodes all values; a `long` is read as a
 * bigint. The few lines of framing stay here because avsc's file encoder is a stream and cannot write Iceberg's metadata
 * into the header. Does no I/O.
 */
import { randomBytes } from 'node:crypto';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import type * as Avsc from 'avsc';
import { decompress } from '@barnabas/protocol';

export interface AvroField {
  readonly name: string;
  readonly type: AvroType;
  readonly default?: unknown;
  /** Iceberg's field id, which is stable across renames. */
  readonly 'field-id'?: number;
}

export type AvroType = string | readonly AvroType[] | AvroObject;

type AvroObject =
  | { readonly type: 'record'; readonly name: string; readonly fields: readonly AvroField[] }
  | { readonly type: 'array'; readonly items: AvroType; readonly logicalType?: string; readonly 'element-id'?: number }
  | { readonly type: 'map'; readonly values: AvroType }
  | {
      readonly type: 'fixed';
      readonly name: string;
      readonly size: number;
      readonly logicalType?: string;
      readonly precision?: number;
      readonly scale?: number;
    }
  | {
      readonly type: string;
      readonly logicalType?: string;
      readonly 'adjust-to-utc'?: boolean;
      readonly precision?: number;
      readonly scale?: number;
    };

type Row = Readonly<Record<string, unknown>>;

const MAGIC = Buffer.from('Obj\x01', 'latin1');
const SYNC = { type: 'fixed', name: 'Sync', size: 16 } as const;
const HEADER: AvroType = {
  type: 'record',
  name: 'Header',
  fields: [
    { name: 'meta', type: { type: 'map', values: 'bytes' } },
    { name: 'sync', type: SYNC },
  ],
};
const BLOCK: AvroType = {
  type: 'record',
  name: 'Block',
  fields: [
    { name: 'count', type: 'long' },
    { name: 'data', type: 'bytes' },
    { name: 'sync', type: SYNC },
  ],
};

/** avsc generates code for each type, and a table has few schemas. */
const types = new Map<string, Avsc.Type>();
const MAX_TYPES = 64;

function typeOf(schema: AvroType): Avsc.Type {
  const text = JSON.stringify(schema);
  const existingType = types.get(text);
  if (existingType !== undefined) return existingType;
  const avsc = require('avsc') as typeof Avsc;
  // avsc's own long loses digits above 2^53, and snapshot IDs are larger.
  const longType = avsc.types.LongType.__with({
    fromBuffer: (bytes: Buffer) => bytes.readBigInt64LE(),
    toBuffer(value: bigint | number) {
      const bytes = Buffer.alloc(8);
      bytes.writeBigInt64LE(BigInt(value));
      return bytes;
    },
    fromJSON: BigInt,
    toJSON: Number,
    isValid: (value: unknown) => typeof value === 'bigint' || Number.isSafeInteger(value),
    compare: (one: bigint, other: bigint) => Number(one > other) - Number(one < other),
  });
  const typeHook = (one: unknown) =>
    one === 'long' || (one as { type?: unknown } | null)?.type === 'long' ? longType : undefined;
  const type = avsc.Type.forSchema(JSON.parse(text) as Avsc.Schema, { typeHook });
  if (types.size >= MAX_TYPES) types.clear();
  types.set(text, type);
  return type;
}

/** The header gets the schema as it is given, with Iceberg's field IDs, and `metadata`. Throws if a row does not fit. */
export function writeAvro(schema: AvroType, rows: readonly Row[], metadata: Readonly<Record<string, string>>): Buffer {
  const sync = randomBytes(SYNC.size);
  const texts = Object.entries({ ...metadata, 'avro.schema': JSON.stringify(schema), 'avro.codec': 'deflate' });
  const meta = Object.fromEntries(texts.map(([name, text]) => [name, Buffer.from(text)]));
  const type = typeOf(schema);
  const data = deflateRawSync(Buffer.concat(rows.map((row) => type.toBuffer(row))));
  const blocks = rows.length === 0 ? [] : [typeOf(BLOCK).toBuffer({ count: rows.length, data, sync })];
  return Buffer.concat([MAGIC, typeOf(HEADER).toBuffer({ meta, sync }), ...blocks]);
}

export interface AvroFile {
  readonly schema: AvroType;
  readonly rows: readonly Row[];
  /** The header's entries, except Avro's own. */
  readonly metadata: Readonly<Record<string, string>>;
}

export function readAvro(file: Buffer): AvroFile {
  if (!file.subarray(0, MAGIC.length).equals(MAGIC)) throw new Error('is not an Avro file');
  const input = { bytes: file, offset: MAGIC.length };
  const { meta, sync } = next(typeOf(HEADER), input) as { meta: Readonly<Record<string, Buffer>>; sync: Buffer };
  const schema = JSON.parse(String(meta['avro.schema'])) as AvroType;
  const type = typeOf(schema);
  const rows: Row[] = [];
  while (input.offset < file.length) {
    const block = next(typeOf(BLOCK), input) as { count: bigint; data: Buffer; sync: Buffer };
    if (!block.sync.equals(sync)) throw new Error('is a corrupt Avro file');
    const records = { bytes: decompressBlock(String(meta['avro.codec'] ?? 'null'), block.data), offset: 0 };
    for (let remaining = block.count; remaining > 0n; remaining--) rows.push(next(type, records) as Row);
  }
  const metadata = Object.entries(meta).filter(([name]) => !name.startsWith('avro.'));
  return { schema, rows, metadata: Object.fromEntries(metadata.map(([name, text]) => [name, String(text)])) };
}

/** Decodes one value and advances the offset. */
function next(type: Avsc.Type, input: { readonly bytes: Buffer; offset: number }): unknown {
  const { value, offset } = type.decode(input.bytes, input.offset) as { value: unknown; offset: number };
  if (offset < 0) throw new Error('is a corrupt Avro file');
  input.offset = offset;
  return value;
}

function decompressBlock(codec: string, block: Buffer): Buffer {
  switch (codec) {
    case 'null':
      return block;
    case 'deflate':
      return inflateRawSync(block);
    case 'snappy':
      // A checksum of four bytes follows.
      return decompress('snappy', block.subarray(0, -4));
    case 'zstandard':
      return decompress('zstd', block);
    default:
      throw new Error(`is compressed with ${codec}, which is not supported`);
  }
}
