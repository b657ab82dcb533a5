/** Converts between decimal strings and Kafka Connect's encoding: the unscaled value in big-endian two's complement. */

export function decimalToBytes(given: string, scale: number): Buffer {
  const text = plainDecimal(given);
  const [, sign = '', whole = '', fraction = ''] = /^([+-]?)(\d*)(?:\.(\d*))?$/.exec(text.trim()) ?? [];
  if (whole === '' && fraction === '') throw new Error(`Invalid decimal number: ${text}`);
  if (/[1-9]/.test(fraction.slice(scale)))
    throw new Error(`Decimal ${text} has more than ${scale} decimal ${scale === 1 ? 'place' : 'places'}`);
  const unscaled = BigInt(sign + whole + fraction.slice(0, scale).padEnd(scale, '0'));
  let length = 1;
  while (BigInt.asIntN(length * 8, unscaled) !== unscaled) length += 1;
  return Buffer.from(
    BigInt.asUintN(length * 8, unscaled)
      .toString(16)
      .padStart(length * 2, '0'),
    'hex',
  );
}

export function decimalFromBytes(bytes: Uint8Array, scale: number): string {
  if (bytes.length === 0) return '0';
  const unscaled = BigInt.asIntN(bytes.length * 8, BigInt(`0x${Buffer.from(bytes).toString('hex')}`));
  const digits = (unscaled < 0n ? -unscaled : unscaled).toString().padStart(scale + 1, '0');
  const integerDigits = digits.slice(0, digits.length - scale);
  const sign = unscaled < 0n ? '-' : '';
  return scale === 0 ? sign + integerDigits : `${sign}${integerDigits}.${digits.slice(-scale)}`;
}

/** More digits than any decimal may have. It keeps an exponent from producing an arbitrarily long string. */
const MAX_DIGITS = 10_000;

/** Expands an exponent, so that 1.5e3 becomes 1500. Other strings are returned unchanged. */
export function plainDecimal(text: string): string {
  const [, sign = '', whole = '', part = '', exponent] =
    /^\s*([+-]?)(\d+)(?:\.(\d*))?e([+-]?\d+)\s*$/i.exec(text) ?? [];
  if (exponent === undefined || Math.abs(Number(exponent)) > MAX_DIGITS) return text;
  const point = whole.length + Number(exponent);
  const digits = (whole + part).padEnd(point, '0');
  const fraction = point < 0 ? '0'.repeat(-point) + digits : digits.slice(point);
  return `${sign}${digits.slice(0, Math.max(0, point)) || '0'}${fraction === '' ? '' : `.${fraction}`}`;
}
