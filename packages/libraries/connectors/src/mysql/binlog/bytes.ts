/**
 * Reads the fields of a binary log event sequentially. Truncated or invalid data throws a BinlogError and never yields
 * a wrong value.
 */

/** The data is not a valid event, or the event is not supported. */
export class BinlogError extends Error {
  override readonly name = 'BinlogError';
}

export class Bytes {
  #position = 0;

  constructor(private readonly buffer: Buffer) {}

  get left(): number {
    return this.buffer.length - this.#position;
  }

  take(length: number): Buffer {
    if (length > this.left) throw new BinlogError(`A binary log event is truncated by ${length - this.left} bytes`);
    this.#position += length;
    return this.buffer.subarray(this.#position - length, this.#position);
  }

  rest(): Buffer {
    return this.take(this.left);
  }

  /** Little-endian, of 1 to 6 bytes. */
  uint(length: number): number {
    return this.#number(length).readUIntLE(0, length);
  }

  int(length: number): number {
    return this.#number(length).readIntLE(0, length);
  }

  /** Big-endian, of 0 to 6 bytes. */
  uintBE(length: number): number {
    return length === 0 ? 0 : this.#number(length).readUIntBE(0, length);
  }

  #number(length: number): Buffer {
    if (length < 1 || length > 6)
      throw new BinlogError(`The binary log contains an integer with an unsupported length of ${length} bytes`);
    return this.take(length);
  }

  uint64(): bigint {
    return this.take(8).readBigUInt64LE();
  }

  /** Reads MySQL's length-encoded integer of 1 to 9 bytes. */
  length(): number {
    const first = this.uint(1);
    if (first < 251) return first;
    if (first === 252) return this.uint(2);
    if (first === 253) return this.uint(3);
    const value = first === 254 ? this.uint64() : -1n;
    if (value < 0n || value > BigInt(Number.MAX_SAFE_INTEGER))
      throw new BinlogError(`The binary log contains an invalid length that starts with byte ${first}`);
    return Number(value);
  }

  /** Reads an event, including the header that holds its length. */
  event(): Buffer {
    const length = this.left < 13 ? 0 : this.buffer.readUInt32LE(this.#position + 9);
    if (length < 19) throw new BinlogError(`A binary log event is too short: ${length} bytes`);
    return this.take(length);
  }

  text(length: number): string {
    return this.take(length).toString('utf8');
  }

  /** Reads `count` bits, starting with the lowest bit of the first byte or, with `isHighFirst`, the highest. */
  bits(count: number, isHighFirst = false): boolean[] {
    const bytes = this.take((count + 7) >> 3);
    return Array.from({ length: count }, (_, index) => {
      const bit = isHighFirst ? 7 - (index & 7) : index & 7;
      return (((bytes[index >> 3] ?? 0) >> bit) & 1) === 1;
    });
  }
}
