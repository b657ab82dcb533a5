/** Strict query string parsing. A missing, repeated or malformed parameter causes an INVALID_REQUEST that names it. */
import { TIME_FORMS, parseMoment } from '@barnabas/common/text';
import { BarnabasError } from '@barnabas/protocol';

/** Node.js accepts at most 16 KiB for the URL and headers. */
const MAX_TEXT = 15_000;

export class Parameters {
  constructor(private readonly searchParams: URLSearchParams) {}

  /** An empty string counts as absent, because a form sends one for a field that was left blank. */
  optional(name: string): string | undefined {
    const values = this.searchParams.getAll(name);
    if (values.length > 1) throw invalidRequest(`${name} is specified more than once`);
    const [value = ''] = values;
    if (value.length > MAX_TEXT) throw invalidRequest(`${name} exceeds the limit of ${MAX_TEXT} characters`);
    return value === '' ? undefined : value;
  }

  text(name: string): string {
    const value = this.optional(name);
    if (value === undefined) throw invalidRequest(`${name} is missing`);
    return value;
  }

  optionalInteger(name: string, max = Number.MAX_SAFE_INTEGER): number | undefined {
    const value = this.optional(name);
    if (value === undefined) return undefined;
    const number = /^\d{1,16}$/.test(value) ? Number(value) : Number.NaN;
    if (!(number <= max)) throw invalidRequest(`${name} must be an integer from 0 to ${max}`);
    return number;
  }

  /** Milliseconds since 1970, from any form that the command line accepts. */
  optionalTime(name: string): number | undefined {
    const value = this.optional(name);
    const ms = value === undefined ? undefined : parseMoment(value, Date.now());
    if (value !== undefined && ms === undefined)
      throw invalidRequest(`${name} must be a time: ${TIME_FORMS}, or a relative time such as -1h30m`);
    return ms;
  }

  integer(name: string): number {
    const value = this.optionalInteger(name);
    if (value === undefined) throw invalidRequest(`${name} is missing`);
    return value;
  }

  oneOf<T extends string>(name: string, values: readonly [T, ...T[]]): T {
    const value = this.optional(name) ?? values[0];
    const foundValue = values.find((item) => item === value);
    if (foundValue === undefined) throw invalidRequest(`${name} must be ${values.join(' or ')}`);
    return foundValue;
  }

  /** A JSON array of strings. */
  names(name: string, max: number): readonly string[] {
    const invalid = () => invalidRequest(`${name} must be a JSON array of at most ${max} strings`);
    let value: unknown;
    try {
      value = JSON.parse(this.text(name));
    } catch {
      throw invalid();
    }
    if (!Array.isArray(value) || value.length > max || !value.every((item) => typeof item === 'string'))
      throw invalid();
    return value;
  }

  /** `0:17,3:4`: an offset for each partition. */
  offsets(name: string): ReadonlyMap<number, number> | undefined {
    const value = this.optional(name);
    if (value === undefined) return undefined;
    if (!/^\d{1,9}:\d{1,15}(,\d{1,9}:\d{1,15})*$/.test(value))
      throw invalidRequest(`${name} must be PARTITION:OFFSET,…`);
    return new Map(value.split(',').map((pair) => pair.split(':').map(Number) as [number, number]));
  }
}

function invalidRequest(message: string): BarnabasError {
  return new BarnabasError('INVALID_REQUEST', message);
}
