/**
 * Lossless parsing of numbers. A value becomes a number if a double can represent it, a bigint if it is a larger
 * integer, and an ExactNumber otherwise. Pure.
 */

let hasCreatedAny = false;

/** Whether this process has created an ExactNumber. Until it has, plain JSON.stringify is sufficient. */
export const areExactNumbersThere = (): boolean => hasCreatedAny;

/** A number with more digits than a double can hold. It is rounded in arithmetic, but its string form is exact. */
export class ExactNumber extends Number {
  /** `text` must be a JSON number. */
  constructor(readonly text: string) {
    super(text);
    hasCreatedAny = true;
  }

  /** Returns the number with all its digits. */
  override toString(): string {
    return this.text;
  }

  /** Returns the exact digits, which `JSON.stringify` writes as a string. */
  toJSON(): string {
    return this.text;
  }
}

/** Parses a JSON number, such as -1.5e3, without losing precision. */
export function numberOf(text: string): number | bigint | ExactNumber {
  const value = Number(text);
  if (/^-?\d+$/.test(text)) return Number.isSafeInteger(value) ? value : BigInt(text);
  return calculableNumberOf(text);
}

/**
 * Like `numberOf`, but returns large integers as ExactNumber, because bigints cannot be mixed with numbers in
 * arithmetic.
 */
export function calculableNumberOf(text: string): number | ExactNumber {
  const value = Number(text);
  return digitsOf(String(value)) === digitsOf(text) ? value : new ExactNumber(text);
}

/** Returns the value as a double if no precision is lost. Some programs print the double 0.1 as 0.10000000000000001. */
export function asDouble(value: unknown): number | undefined {
  if (typeof value === 'number') return value;
  if (typeof value === 'bigint') return BigInt(Number(value)) === value ? Number(value) : undefined;
  if (!(value instanceof ExactNumber)) return undefined;
  const double = Number(value);
  const length = value.text.replace(/e.*$/i, '').replace(/^[-0.]+|\D/g, '').length;
  if (!Number.isFinite(double) || length < 17 || length > 100) return undefined;
  return digitsOf(double.toPrecision(length)) === digitsOf(value.text) ? double : undefined;
}

/** Returns a 32-bit float as it is usually displayed: 0.1 instead of the equivalent 0.10000000149011612. */
export function numberOfFloat(float: number): number {
  if (!Number.isFinite(float) || Number.isSafeInteger(float)) return float;
  for (let digits = 6; digits < 9; digits++) {
    const number = Number(float.toPrecision(digits));
    if (Math.fround(number) === float) return number;
  }
  return Number(float.toPrecision(9));
}

/** Returns a number's canonical form: both 1.50 and 15e-1 give 15e-1. Returns undefined if the text is not a number. */
function digitsOf(text: string): string | undefined {
  const [, sign = '', whole = '', part = '', exponent = '0'] =
    /^(-?)(\d+)(?:\.(\d+))?(?:e([+-]?\d+))?$/i.exec(text) ?? [];
  if (whole === '') return undefined;
  const all = (whole + part).replace(/^0+/, '');
  const digits = all.replace(/(?<!0)0+$/, '');
  return digits === '' ? `${sign}0` : `${sign}${digits}e${Number(exponent) - part.length + all.length - digits.length}`;
}
