/** Converts binary log decimals and temporal values to the text that SELECT returns. */
import type { Bytes } from './bytes.js';
import { TYPE } from './table-map.js';

/** Nine digits take four bytes, fewer take fewer. */
const BYTES_PER_DIGIT_COUNT = [0, 1, 1, 2, 2, 3, 3, 4, 4, 4];

/** A sign bit, then groups of digits, all inverted when the number is negative. */
export function decimalText(bytes: Bytes, precision: number, scale: number): string {
  const integerDigits = Math.max(0, precision - scale);
  const lead = BYTES_PER_DIGIT_COUNT[integerDigits % 9] ?? 0;
  const tail = BYTES_PER_DIGIT_COUNT[scale % 9] ?? 0;
  const length = lead + Math.floor(integerDigits / 9) * 4 + Math.floor(scale / 9) * 4 + tail;
  const raw = Buffer.from(bytes.take(length));
  const isNegative = ((raw[0] ?? 0x80) & 0x80) === 0;
  if (length > 0) raw[0] = (raw[0] ?? 0) ^ 0x80;
  if (isNegative) for (let index = 0; index < length; index++) raw[index] = (raw[index] ?? 0) ^ 0xff;
  let position = 0;
  const group = (size: number, digits: number): string => {
    position += size;
    return size === 0
      ? ''
      : raw
          .readUIntBE(position - size, size)
          .toString()
          .padStart(digits, '0');
  };
  let digits = group(lead, integerDigits % 9);
  for (let remaining = Math.floor(integerDigits / 9); remaining > 0; remaining--) digits += group(4, 9);
  let fraction = '';
  for (let remaining = Math.floor(scale / 9); remaining > 0; remaining--) fraction += group(4, 9);
  fraction += group(tail, scale % 9);
  const text = digits.replace(/^0+(?=\d)/, '') || '0';
  return `${isNegative ? '-' : ''}${text}${fraction === '' ? '' : `.${fraction}`}`;
}

export const twoDigits = (number: number): string => String(number).padStart(2, '0');
export const dateText = (year: number, month: number, day: number): string =>
  `${String(year).padStart(4, '0')}-${twoDigits(month)}-${twoDigits(day)}`;

/** Formats `digits` fractional digits, which are stored big-endian in (digits + 1) / 2 bytes. */
export function fractionText(stored: number, digits: number): string {
  if (digits === 0) return '';
  const kept = 2 * ((digits + 1) >> 1);
  return `.${String(stored).padStart(kept, '0').slice(0, digits)}`;
}

export function clockText(seconds: number): string {
  return `${twoDigits(Math.floor(seconds / 3600))}:${twoDigits(Math.floor(seconds / 60) % 60)}:${twoDigits(seconds % 60)}`;
}

/** The packed value has 17 bits for year and month, 5 for the day and 17 for the time. */
export function datetimeText(packed: number): string {
  const [date, clock] = [Math.floor(packed / 2 ** 17), packed % 2 ** 17];
  const yearMonth = date >> 5;
  return `${dateText(Math.floor(yearMonth / 13), yearMonth % 13, date & 31)} ${packedClock(clock)}`;
}

/** The packed value has the hours in its upper bits, then 6 bits each for minutes and seconds. */
export const packedClock = (packed: number): string =>
  `${twoDigits(packed >> 12)}:${twoDigits((packed >> 6) & 63)}:${twoDigits(packed & 63)}`;

/** Formats a temporal JSON value, which has the packed form in its upper bits and microseconds in the lower 24. */
export function packedTime(type: number, value: bigint): string {
  const size = value < 0n ? -value : value;
  const [packed, micros] = [Number(size >> 24n), Number(size & 0xffffffn)];
  const fraction = `.${String(micros).padStart(6, '0')}`;
  if (type === TYPE.time) return `${value < 0n ? '-' : ''}${packedClock(packed)}${fraction}`;
  const text = datetimeText(packed);
  return type === TYPE.date ? text.slice(0, 10) : text + fraction;
}
