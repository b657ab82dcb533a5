/** Parses human-readable durations. */
import { parseTypedTime } from './times.js';

const DURATION = /^P(?=\d|T\d)(?:(\d+)W)?(?:(\d+)D)?(?:T(?=\d)(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d{1,3})?)S)?)?$/;
const UNITS_MS = [604_800_000, 86_400_000, 3_600_000, 60_000, 1_000] as const;

/** Parses an ISO 8601 duration such as `P1DT2H30M` to milliseconds. Years and months vary in length and are invalid. */
export function parseDuration(text: string): number | undefined {
  return total(DURATION.exec(text));
}

/** Sums the matched weeks, days, hours, minutes and seconds, in milliseconds. */
function total(found: RegExpExecArray | null): number | undefined {
  if (found === null) return undefined;
  const ms = UNITS_MS.reduce((sum, unit, index) => sum + Number(found[index + 1] ?? 0) * unit, 0);
  return Number.isSafeInteger(Math.round(ms)) ? Math.round(ms) : undefined;
}

const SPAN =
  /^(?=\d)(?:(\d+(?:\.\d+)?) ?w(?:eeks?)?)? ?(?:(\d+(?:\.\d+)?) ?d(?:ays?)?)? ?(?:(\d+(?:\.\d+)?) ?h(?:ours?|rs?)?)? ?(?:(\d+(?:\.\d+)?) ?m(?:in(?:ute)?s?)?)? ?(?:(\d+(?:\.\d+)?) ?s(?:ec(?:ond)?s?)?)?$/i;
const MILLISECONDS = /^(\d{1,15}) ?ms$/i;

/** Parses `1h30m`, `7d`, `2 days`, `500ms` or an ISO 8601 duration to milliseconds. */
export function parseSpan(text: string): number | undefined {
  const ms = MILLISECONDS.exec(text)?.[1];
  return ms === undefined ? (parseDuration(text) ?? total(SPAN.exec(text))) : Number(ms);
}

/**
 * Parses a point in time to milliseconds since the Unix epoch. Accepts the formats of `parseTypedTime`, or a duration
 * before `now`, such as `-1h30m` or `-P1D`.
 */
export function parseMoment(text: string, now: number): number | undefined {
  if (text === 'now') return now;
  const date = parseTypedTime(text);
  if (date !== undefined) return date;
  const ago = parseSpan(text.replace(/^-/, ''));
  return ago === undefined ? undefined : Math.max(0, now - ago);
}
