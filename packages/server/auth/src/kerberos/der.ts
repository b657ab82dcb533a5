/** The subset of ASN.1 DER that Kerberos messages need. Readers throw RangeError for malformed input. */

/** A value with its tag: 0x60 + n for [APPLICATION n], 0xa0 + n for the field [n] of a sequence. */
export interface DerValue {
  readonly tag: number;
  readonly content: Buffer;
}

export const TAG = { integer: 0x02, bitString: 0x03, octets: 0x04, text: 0x1b, time: 0x18, sequence: 0x30 } as const;

/** Reads all consecutive values. */
export function readAll(bytes: Buffer): DerValue[] {
  const values: DerValue[] = [];
  let position = 0;
  while (position < bytes.length) {
    const tag = bytes.readUInt8(position);
    let length = bytes.readUInt8(position + 1);
    position += 2;
    if (length > 0x84 || length === 0x80) throw new RangeError('invalid DER length');
    if (length > 0x80) {
      const size = length - 0x80;
      length = bytes.readUIntBE(position, size);
      position += size;
    }
    if (position + length > bytes.length) throw new RangeError('truncated DER value');
    values.push({ tag, content: bytes.subarray(position, position + length) });
    position += length;
  }
  return values;
}

/** Reads exactly one value, which must have this tag. */
export function readOne(bytes: Buffer, tag: number): Buffer {
  const [value, ...rest] = readAll(bytes);
  if (value?.tag !== tag || rest.length > 0) throw new RangeError(`expected a value with tag ${tag}`);
  return value.content;
}

/** A sequence of numbered fields. */
export class DerFields {
  readonly #fields: ReadonlyMap<number, Buffer>;

  /** `application` is the number of the APPLICATION tag that wraps the sequence, if any. */
  constructor(bytes: Buffer, application?: number) {
    const sequence = application === undefined ? bytes : readOne(bytes, 0x60 + application);
    this.#fields = new Map(readAll(readOne(sequence, TAG.sequence)).map(({ tag, content }) => [tag - 0xa0, content]));
  }

  has(field: number): boolean {
    return this.#fields.has(field);
  }

  raw(field: number): Buffer {
    const content = this.#fields.get(field);
    if (content === undefined) throw new RangeError(`the field ${field} is missing`);
    return content;
  }

  integer(field: number): number {
    const content = readOne(this.raw(field), TAG.integer);
    if (content.length > 6) throw new RangeError('the number is too large');
    return content.readIntBE(0, content.length);
  }

  octets(field: number): Buffer {
    return readOne(this.raw(field), TAG.octets);
  }

  text(field: number): string {
    return readOne(this.raw(field), TAG.text).toString('utf8');
  }

  /** Returns 32 flag bits, with the first flag as the most significant bit. */
  flags(field: number): number {
    return readOne(this.raw(field), TAG.bitString).readUInt32BE(1);
  }

  /** Parses a time such as `20261222084409Z` to epoch milliseconds. */
  time(field: number): number {
    const text = readOne(this.raw(field), TAG.time).toString('latin1');
    const time = Date.parse(text.replace(/^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)Z$/, '$1-$2-$3T$4:$5:$6Z'));
    if (Number.isNaN(time)) throw new RangeError('invalid time');
    return time;
  }
}

export function write(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  if (content.length < 0x80) return Buffer.concat([Buffer.from([tag, content.length]), content]);
  const length = Buffer.alloc(5);
  length.writeUInt8(0x84, 0);
  length.writeUInt32BE(content.length, 1);
  const firstNonZero = length.subarray(1).findIndex((byte) => byte !== 0) + 1;
  return Buffer.concat([Buffer.from([tag, 0x80 + 5 - firstNonZero]), length.subarray(firstNonZero), content]);
}

export function writeInteger(value: number): Buffer {
  const bytes = Buffer.alloc(6);
  bytes.writeIntBE(value, 0, 6);
  let start = 0;
  // Drop leading bytes that only extend the sign.
  while (start < 5 && bytes.readInt16BE(start) >> 7 === (value < 0 ? -1 : 0)) start++;
  return write(TAG.integer, bytes.subarray(start));
}

/** Writes a sequence of numbered fields. */
export const writeSequence = (fields: readonly (readonly [field: number, value: Buffer])[]): Buffer =>
  write(TAG.sequence, ...fields.map(([field, value]) => write(0xa0 + field, value)));
