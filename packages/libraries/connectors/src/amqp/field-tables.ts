/**
 * AMQP 0-9-1 field tables, the format of message headers, with full precision and types, because amqplib rounds
 * integers beyond 2^53. Type tags follow RabbitMQ's errata. Pure.
 *
 *   name: 1-byte length, text      value: 1-byte tag, then data of that type
 */
import { narrowInteger } from '@barnabas/common';
import { numberOfFloat } from '@barnabas/protocol';

type Table = Readonly<Record<string, unknown>>;

/** A value with an explicit type for amqplib. */
interface Typed {
  readonly '!': 'int64' | 'double' | 'timestamp';
  readonly value: number | bigint;
}

class TableReader {
  #position = 0;

  constructor(private readonly bytes: Buffer) {}

  table(end = this.bytes.length): Table {
    const entries: [string, unknown][] = [];
    while (this.#position < end) entries.push([this.#take(this.#readNumber(1)).toString('utf8'), this.#readValue()]);
    return Object.fromEntries(entries);
  }

  #readValue(): unknown {
    const tag = this.#take(1).toString('latin1');
    switch (tag) {
      case 'S':
        return this.#take(this.#readNumber(4)).toString('utf8');
      case 'x':
        return this.#take(this.#readNumber(4));
      case 't':
        return this.#readNumber(1) !== 0;
      case 'b':
        return this.#take(1).readInt8();
      case 'B':
        return this.#readNumber(1);
      case 's':
      case 'U':
        return this.#take(2).readInt16BE();
      case 'u':
        return this.#readNumber(2);
      case 'I':
        return this.#take(4).readInt32BE();
      case 'i':
        return this.#readNumber(4);
      case 'l':
      case 'L':
        return narrowInteger(this.#take(8).readBigInt64BE());
      case 'f':
        return numberOfFloat(this.#take(4).readFloatBE());
      case 'd':
        return this.#take(8).readDoubleBE();
      case 'D':
        return decimal(this.#readNumber(1), this.#take(4).readInt32BE());
      case 'T':
        return new Date(Number(this.#take(8).readBigUInt64BE()) * 1_000);
      case 'V':
        return null;
      case 'F':
        return this.table(this.#readNumber(4) + this.#position);
      case 'A': {
        const [end, values] = [this.#readNumber(4) + this.#position, [] as unknown[]];
        while (this.#position < end) values.push(this.#readValue());
        return values;
      }
      default:
        throw new Error(`An AMQP message header has unknown type ${tag}`);
    }
  }

  #readNumber(size: number): number {
    return this.#take(size).readUIntBE(0, size);
  }

  #take(size: number): Buffer {
    const part = this.bytes.subarray(this.#position, this.#position + size);
    if (part.length < size) throw new Error('The headers of an AMQP message are truncated');
    this.#position += size;
    return part;
  }
}

export const readTable = (bytes: Buffer): Table => new TableReader(bytes).table();

/** Formats a decimal as a string, with full precision. */
function decimal(places: number, digits: number): string {
  const text = String(Math.abs(digits)).padStart(places + 1, '0');
  const integerDigits = text.slice(0, text.length - places);
  return `${digits < 0 ? '-' : ''}${integerDigits}${places === 0 ? '' : `.${text.slice(-places)}`}`;
}

/** Converts a header value to a form that amqplib writes losslessly. Returns undefined for values sent as strings. */
export function headerValue(value: unknown): string | boolean | number | Buffer | Typed | null | undefined {
  if (value === undefined || value === null) return null;
  if (value instanceof Uint8Array) return Buffer.from(value);
  if (value instanceof Date) {
    const seconds = value.getTime() / 1_000;
    return seconds >= 0 && Number.isInteger(seconds) ? { '!': 'timestamp', value: seconds } : undefined;
  }
  switch (typeof value) {
    case 'string':
    case 'boolean':
      return value;
    case 'number':
      return Number.isSafeInteger(value) ? value : { '!': 'double', value };
    case 'bigint':
      return BigInt.asIntN(64, value) === value ? { '!': 'int64', value } : undefined;
    default:
      return undefined;
  }
}

/** The encoded size of a header: name, tag and value. */
export function sizeOfHeader(name: string, value: ReturnType<typeof headerValue>): number {
  const size =
    typeof value === 'string'
      ? 4 + Buffer.byteLength(value)
      : Buffer.isBuffer(value)
        ? 4 + value.length
        : typeof value === 'boolean'
          ? 1
          : value === null
            ? 0
            : typeof value === 'number'
              ? sizeOfInteger(value)
              : 8;
  return 2 + Buffer.byteLength(name) + size;
}

/** amqplib uses the smallest type that fits. */
const sizeOfInteger = (value: number): number =>
  [1, 2, 4].find((size) => value >= -(2 ** (8 * size - 1)) && value < 2 ** (8 * size - 1)) ?? 8;
