/** Represents Avro longs as bigints, for the schema codec and Connect's Avro converter. */
import { types } from 'avsc';
import type { Type } from 'avsc';

/** avsc's own long loses digits above 2^53. */
const longType = types.LongType.__with({
  fromBuffer: (bytes: Buffer) => bytes.readBigInt64LE(),
  toBuffer: (value: bigint) => {
    const bytes = Buffer.alloc(8);
    bytes.writeBigInt64LE(value);
    return bytes;
  },
  fromJSON: BigInt,
  toJSON: Number,
  isValid: (value: unknown) => typeof value === 'bigint',
  compare: (one: bigint, other: bigint) => (one === other ? 0 : one < other ? -1 : 1),
});

/** An avsc `typeHook` that represents longs as bigints. */
export function exactLongs(schema: unknown): Type | undefined {
  const type = typeof schema === 'object' && schema !== null && 'type' in schema ? schema.type : schema;
  return type === 'long' ? longType : undefined;
}
