/**
 * JSON whose numbers keep all their digits: integers that a number cannot hold are read as bigint, and bigints are
 * written. Ordinary texts take the engine's own parser.
 */
import { randomUUID } from 'node:crypto';
import { ExactNumber, areExactNumbersThere, calculableNumberOf, numberOf } from './exact-number.js';

/** Where a number may begin, one of more digits than it may hold. Texts of many digits begin with a quotation mark. */
const LONG_INTEGER = /(^|[\s:,[])-?\d{16}/;
/** The same, also behind a point, and exponents that a double may not have. */
const LONG_NUMBER = /(^|[\s:,[])-?(?:[\d.]{16}|[\d.]{1,16}[eE][+-]?\d{3})/;

/** Fractions are doubles. */
export function parseJson(text: string): unknown {
  const parsed: unknown = JSON.parse(text);
  return LONG_INTEGER.test(text) ? new ExactReader(text, wholeOrDouble).read() : parsed;
}

/** For records in transit: a fraction that a double would round is parsed as an ExactNumber. */
export function parseJsonExactly(text: string): unknown {
  const parsed: unknown = JSON.parse(text);
  return LONG_NUMBER.test(text) ? new ExactReader(text, numberOf).read() : parsed;
}

/** For programs that calculate with the values: no number is a bigint. */
export function parseCalculableJson(text: string): unknown {
  const parsed: unknown = JSON.parse(text);
  return LONG_NUMBER.test(text) ? new ExactReader(text, calculableNumberOf).read() : parsed;
}

/** Stands before the digits of a number that JSON.stringify would round. No text of a record begins with it. */
const DIGITS = randomUUID();
const digits = new RegExp(`"${DIGITS}([^"]+)"`, 'g');

/** JSON.stringify, but for numbers with more digits than a double holds. Undefined for what JSON has nothing for. */
export function stringifyCalculableJson(value: unknown): string | undefined {
  if (!areExactNumbersThere()) return JSON.stringify(value) as string | undefined;
  const text = JSON.stringify(value, function (this: Readonly<Record<string, unknown>>, key, shown: unknown) {
    const original = this[key];
    return original instanceof ExactNumber ? DIGITS + original.text : shown;
  }) as string | undefined;
  return text?.replace(digits, '$1');
}

/** For what is text in the end: each number is the text that stands there, such as 1.10. */
export function parseJsonTexts(text: string): unknown {
  JSON.parse(text);
  return new ExactReader(text, (token) => token).read();
}

function wholeOrDouble(text: string): number | bigint {
  const value = Number(text);
  return /^-?\d+$/.test(text) && !Number.isSafeInteger(value) ? BigInt(text) : value;
}

/** Like JSON.stringify. Bytes are written in base64, and numbers that JSON lacks as texts: "NaN", "Infinity". */
export function stringifyJson(value: unknown): string {
  switch (typeof value) {
    case 'bigint':
      return value.toString();
    case 'number':
      if (Number.isFinite(value)) return Object.is(value, -0) ? '-0' : String(value);
      return JSON.stringify(String(value));
    case 'object': {
      if (value === null) return 'null';
      if (value instanceof ExactNumber) return value.text;
      if (value instanceof Map) return stringifyJson(Object.fromEntries(value));
      if (value instanceof Uint8Array) return JSON.stringify(Buffer.from(value).toString('base64'));
      if ('toJSON' in value && typeof value.toJSON === 'function')
        return stringifyJson((value.toJSON as () => unknown)());
      if (Array.isArray(value)) return `[${value.map((item) => stringifyJson(item)).join(',')}]`;
      const members = Object.entries(value).filter(([, member]) => member !== undefined);
      return `{${members.map(([name, member]) => `${JSON.stringify(name)}:${stringifyJson(member)}`).join(',')}}`;
    }
    default:
      return JSON.stringify(value) ?? 'null';
  }
}

const TEXT = /"[^"\\]*(?:\\.[^"\\]*)*"/y;

/** Reads a text that JSON.parse has taken already, so that nothing is checked again. */
class ExactReader {
  #at = 0;

  constructor(
    private readonly text: string,
    private readonly numberFrom: (token: string) => unknown,
  ) {}

  read(): unknown {
    this.#skip(/\s*/y);
    const first = this.text[this.#at];
    if (first === '{') return this.#members('}', () => this.#member(), Object.fromEntries);
    if (first === '[')
      return this.#members(
        ']',
        () => this.read(),
        (items) => items,
      );
    if (first === '"') return JSON.parse(this.#skip(TEXT));
    const token = this.#skip(/[^\s,\]}]+/y);
    return /^[-\d]/.test(token) ? this.numberFrom(token) : JSON.parse(token);
  }

  #member(): readonly [string, unknown] {
    this.#skip(/\s*/y);
    const name: unknown = JSON.parse(this.#skip(TEXT));
    this.#skip(/\s*:/y);
    return [String(name), this.read()];
  }

  #members<Item>(end: string, item: () => Item, build: (items: Item[]) => unknown): unknown {
    const items: Item[] = [];
    this.#at += 1;
    this.#skip(/\s*/y);
    while (this.text[this.#at] !== end) {
      items.push(item());
      this.#skip(/\s*,?\s*/y);
    }
    this.#at += 1;
    return build(items);
  }

  #skip(pattern: RegExp): string {
    pattern.lastIndex = this.#at;
    const [found = ''] = pattern.exec(this.text) ?? [];
    this.#at += found.length;
    return found;
  }
}
