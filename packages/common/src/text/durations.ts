/** Parses human-readable durations. */
import { parseTypedTime } from './times.js';

const DURATION = /^P(?=\d|T\d)(?:(\d+)W)?(?:(\d+)D)?(?:T(?=\d)(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d{1,3})?)S)?)?$/;
const UNITS_MS = [604_800_000, 86_400_000, 3_600_000, 60_000, 1_000] as const;

/** Milliseconds of an ISO 8601 duration without years and months, which have no fixed length: `P1DT2H30M`. */
export function parseDuration(text: string): number | undefined {
  return total(DURATION.exec(text));
}

/** Of weeks, days, hours, minutes and seconds. */
function total(found: RegExpExecArray | null): number | undefined {
  if (found === null) return undefined;
  const ms = UNITS_MS.reduce((sum, unit, index) => sum + Number(found[index + 1] ?? 0) * unit, 0);
  return Number.isSafeInteger(Math.round(ms)) ? Math.round(ms) : undefined;
}

const SPAN =
  /^(?=\d)(?:(\d+(?:\.\d+)?) ?w(?:eeks?)?)? ?(?:(\d+(?:\.\d+)?) ?d(?:ays?)?)? ?(?:(\d+(?:\.\d+)?) ?h(?:ours?|rs?)?)? ?(?:(\d+(?:\.\d+)?) ?m(?:in(?:ute)?s?)?)? ?(?:(\d+(?:\.\d+)?) ?s(?:ec(?:ond)?s?)?)?$/i;
const MILLISECONDS = /^(\d{1,15}) ?ms$/i;

/** Milliseconds of `1h30m`, `7d`, `2 days`, `500ms` or an ISO 8601 duration. */
export function parseSpan(text: string): number | undefined {
  const ms = MILLISECONDS.exec(text)?.[1];
  return ms === undefined ? (parseDuration(text) ?? total(SPAN.exec(text))) : Number(ms);
}

/**
 * Milliseconds since the Unix epoch of a point in time as `parseTypedTime` takes it, or so long before `now`: `-1h30m`,
 * `-P1D`.
 */
export function parseMoment(text: string, now: number): number | undefined {
  if (text === 'now') return now;
  const date = parseTypedTime(text);
  if (date !== undefined) return date;
  const ago = parseSpan(text.replace(/^-/, ''));
  return ago === undefined ? undefined : Math.max(0, now - ago);
}
