/**
 * A Protobuf writer for the generated encoders. It produces the same bytes as the writer of protobufjs, which allocates
 * two or three objects for every field. This one allocates only the result.
 *
 * Small fields are written to a scratch buffer. Large byte fields, and the lengths of large nested messages, are noted
 * as insertions, which `finish` merges with the scratch buffer. A large field is therefore copied only once.
 *
 * It has only the methods that the generated code calls, and throws a TypeError for a value that is not of the field's
 * TypeScript type.
 */

const SCRATCH_BYTES = 64 * 1024;
const MAX_VARINT_BYTES = 10;
/** Lengths below this take one byte. */
const SMALL_BYTES = 0x80;
/** Below this many bytes, a loop is faster than a native copy. */
const COPY_BY_LOOP_BELOW = 48;
const TWO_TO_32 = 2 ** 32;

export class MessageWriter {
  #scratch = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
  #position = 0;
  /** The number of insertions. The arrays are reused, so they may be longer. */
  #insertions = 0;
  /** Each insertion's position in the scratch buffer, in ascending order. */
  readonly #positions: number[] = [];
  /** Each insertion's bytes, or the length of a nested message. Until `ldelim`, it holds the message's start. */
  readonly #contents: (Uint8Array | number)[] = [];
  /** The number of bytes that the insertions add. */
  #insertedBytes = 0;
  /** The insertions of the nested messages that are still open. */
  readonly #open: number[] = [];

  /** Discards the message, and drops all references to its fields. */
  reset(): void {
    for (let index = 0; index < this.#insertions; index++) this.#contents[index] = 0;
    if (this.#scratch.length > SCRATCH_BYTES) this.#scratch = Buffer.allocUnsafeSlow(SCRATCH_BYTES);
    if (this.#open.length > 0) this.#open.length = 0;
    this.#position = 0;
    this.#insertions = 0;
    this.#insertedBytes = 0;
  }

  uint32(value: number): this {
    this.#position = writeUint32(this.#reserve(MAX_VARINT_BYTES), this.#position, value >>> 0);
    return this;
  }

  int32(value: number): this {
    const truncated = value | 0;
    return truncated < 0 ? this.int64(truncated) : this.uint32(truncated);
  }

  int64(value: number): this {
    if (typeof value !== 'number') throw new TypeError('A 64-bit field must be a number');
    const magnitude = Math.abs(value);
    let low = magnitude >>> 0;
    let high = ((magnitude - low) / TWO_TO_32) >>> 0;
    if (value < 0) {
      high = (low === 0 ? -high : ~high) >>> 0;
      low = -low >>> 0;
    }
    const scratch = this.#reserve(MAX_VARINT_BYTES);
    let position = this.#position;
    for (; high !== 0; high >>>= 7) {
      scratch[position++] = (low & 0x7f) | 0x80;
      low = ((low >>> 7) | (high << 25)) >>> 0;
    }
    for (; low >= 0x80; low >>>= 7) scratch[position++] = (low & 0x7f) | 0x80;
    scratch[position] = low;
    this.#position = position + 1;
    return this;
  }

  uint64(value: number): this {
    return this.int64(value);
  }

  bool(value: boolean): this {
    return this.uint32(value ? 1 : 0);
  }

  double(value: number): this {
    this.#position = this.#reserve(8).writeDoubleLE(value, this.#position);
    return this;
  }

  string(value: string): this {
    if (typeof value !== 'string') throw new TypeError('A string field must be a string');
    if (value.length < COPY_BY_LOOP_BELOW && this.#tryAscii(value)) return this;
    const length = Buffer.byteLength(value);
    if (length > SCRATCH_BYTES / 4) return this.bytes(Buffer.from(value));
    this.uint32(length);
    this.#reserve(length).write(value, this.#position, length);
    this.#position += length;
    return this;
  }

  bytes(value: Uint8Array): this {
    if (!ArrayBuffer.isView(value)) throw new TypeError('A bytes field must be a Uint8Array');
    const { length } = value;
    this.uint32(length);
    if (length >= SMALL_BYTES) {
      this.#insert(value);
      this.#insertedBytes += length;
      return this;
    }
    const scratch = this.#reserve(length);
    const position = this.#position;
    if (length >= COPY_BY_LOOP_BELOW) scratch.set(value, position);
    else for (let index = 0; index < length; index++) scratch[position + index] = value[index] as number;
    this.#position = position + length;
    return this;
  }

  /** Starts a nested message, and reserves one byte for its length. */
  fork(): this {
    this.#reserve(1);
    this.#open.push(this.#insertions);
    this.#insert(this.#position + 1 + this.#insertedBytes);
    this.#position += 1;
    return this;
  }

  /** Ends a nested message. */
  ldelim(): this {
    const insertion = this.#open.pop() as number;
    const length = this.#position + this.#insertedBytes - (this.#contents[insertion] as number);
    if (length < SMALL_BYTES) {
      // A small message contains no insertion, so its own is the last.
      this.#scratch[this.#positions[insertion] as number] = length;
      this.#insertions = insertion;
    } else {
      this.#contents[insertion] = length;
      for (let rest = length; rest >= 0x80; rest >>>= 7) this.#insertedBytes += 1;
    }
    return this;
  }

  finish(): Buffer {
    const message = Buffer.allocUnsafe(this.#position + this.#insertedBytes);
    let from = 0;
    let cursor = 0;
    for (let index = 0; index < this.#insertions; index++) {
      const position = this.#positions[index] as number;
      const content = this.#contents[index] as Uint8Array | number;
      cursor = this.#copy(message, cursor, from, position);
      if (typeof content === 'number') {
        cursor = writeUint32(message, cursor, content);
        from = position + 1;
      } else {
        message.set(content, cursor);
        cursor += content.length;
        from = position;
      }
    }
    this.#copy(message, cursor, from, this.#position);
    return message;
  }

  #tryAscii(value: string): boolean {
    const { length } = value;
    const scratch = this.#reserve(1 + length);
    const position = this.#position + 1;
    for (let index = 0; index < length; index++) {
      const code = value.charCodeAt(index);
      if (code >= 0x80) return false;
      scratch[position + index] = code;
    }
    scratch[position - 1] = length;
    this.#position = position + length;
    return true;
  }

  #insert(content: Uint8Array | number): void {
    this.#positions[this.#insertions] = this.#position;
    this.#contents[this.#insertions++] = content;
  }

  /** Copies a range of the scratch buffer, and returns the position after it in `message`. */
  #copy(message: Buffer, at: number, from: number, to: number): number {
    const scratch = this.#scratch;
    if (to - from >= COPY_BY_LOOP_BELOW) scratch.copy(message, at, from, to);
    else for (let index = from; index < to; index++) message[at + index - from] = scratch[index] as number;
    return at + to - from;
  }

  /** Returns the scratch buffer, with at least this many bytes free. */
  #reserve(bytes: number): Buffer {
    if (this.#position + bytes <= this.#scratch.length) return this.#scratch;
    const larger = Buffer.allocUnsafeSlow(2 * (this.#position + bytes));
    this.#scratch.copy(larger, 0, 0, this.#position);
    this.#scratch = larger;
    return larger;
  }
}

function writeUint32(bytes: Buffer, start: number, value: number): number {
  let position = start;
  let rest = value;
  for (; rest >= 0x80; rest >>>= 7) bytes[position++] = (rest & 0x7f) | 0x80;
  bytes[position] = rest;
  return position + 1;
}
