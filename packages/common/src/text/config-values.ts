/**
 * Values of configuration keys as people type them: `retention.ms=7d`, `max.message.bytes=2MB`. What has no unit, or none
 * that the key could have, stays as it is, so that the cluster judges it.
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

/** The same of `key=value`. */
export function typedAssignment(text: string): string {
  const at = text.indexOf('=');
  return at <= 0 ? text : `${text.slice(0, at)}=${typedValue(text.slice(0, at).trim(), text.slice(at + 1))}`;
}
