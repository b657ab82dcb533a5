/**
 * Parses configuration values with units, such as `retention.ms=7d` and `max.message.bytes=2MB`. A value without a unit
 * that applies to its key is passed on unchanged, for the cluster to validate.
 */
import { parseSpan } from './durations.js';

/** By the end of a key: how many ms its unit has. */
const TIMES: readonly (readonly [key: RegExp, unitMs: number])[] = [
  [/[._]ms$/, 1],
  [/[._]seconds$/, 1_000],
  [/[._]minutes$/, 60_000],
  [/[._]hours$/, 3_600_000],
];
/** `producer_byte_rate` is bytes a second. */
const SIZES = /[._](bytes|byte_rate)$/;
const SIZE = /^(\d+(?:\.\d+)?) ?([kmgt])(i?)b?$/i;

export function typedValue(key: string, text: string): string {
  const unitMs = TIMES.find(([pattern]) => pattern.test(key))?.[1];
  if (unitMs !== undefined && /[a-z]/i.test(text)) {
    const count = (parseSpan(text.trim()) ?? Number.NaN) / unitMs;
    return Number.isSafeInteger(count) ? String(count) : text;
  }
  const [, number, unit = '', binary] = (SIZES.test(key) && SIZE.exec(text.trim())) || [];
  if (number === undefined) return text;
  const bytes = Number(number) * (binary === '' ? 1_000 : 1_024) ** ('kmgt'.indexOf(unit.toLowerCase()) + 1);
  return Number.isSafeInteger(bytes) ? String(bytes) : text;
}

/** The same for the text values of an object. */
export function typedValues<T>(values: Readonly<Record<string, T>>): Record<string, T | string> {
  const entries = Object.entries(values);
  return Object.fromEntries(
    entries.map(([key, value]) => [key, typeof value === 'string' ? typedValue(key, value) : value]),
  );
}

const TIME_UNITS = [
  [86_400_000, 'd'],
  [3_600_000, 'h'],
  [60_000, 'm'],
  [1_000, 's'],
] as const;
const SIZE_UNITS = ['k', 'M', 'G', 'T'];

/** A duration or size in units that `typedValue` accepts, such as `7d` or `1 GiB`. Undefined if that adds nothing. */
export function humanValue(key: string, text: string): string | undefined {
  const unitMs = TIMES.find(([pattern]) => pattern.test(key))?.[1];
  if ((unitMs === undefined && !SIZES.test(key)) || !/^-?\d+$/.test(text)) return undefined;
  const count = Number(text);
  if (count >= Number.MAX_SAFE_INTEGER || (count === -1 && key.includes('retention'))) return 'unlimited';
  if (count * (unitMs ?? 1) < 1_000) return undefined;
  return unitMs === undefined ? humanSize(count) : humanSpan(count * unitMs);
}

function humanSpan(ms: number): string {
  let rest = ms;
  const parts = TIME_UNITS.map(([unit, name]) => {
    const count = name === 's' ? rest / unit : Math.floor(rest / unit);
    rest %= unit;
    return count === 0 ? '' : `${count}${name}`;
  });
  return parts.join('');
}

function humanSize(bytes: number): string {
  const base = bytes % 1_000 === 0 || bytes < 1_024 ? 1_000 : 1_024;
  const power = SIZE_UNITS.findLastIndex((_, index) => bytes >= base ** (index + 1));
  const unit = SIZE_UNITS[power] ?? '';
  return `${Number((bytes / base ** (power + 1)).toFixed(2))} ${base === 1_000 ? unit : `${unit.toUpperCase()}i`}B`;
}

/** The same of `key=value`. */
export function typedAssignment(text: string): string {
  const index = text.indexOf('=');
  return index <= 0
    ? text
    : `${text.slice(0, index)}=${typedValue(text.slice(0, index).trim(), text.slice(index + 1))}`;
}
