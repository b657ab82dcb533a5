/** Shows and reads times in UTC or in the browser's time zone. The browser remembers the choice. */
const STORAGE_KEY = 'barnabas.time-zone';

export const isLocalTime = () => localStorage.getItem(STORAGE_KEY) === 'local';

export function setLocalTime(isLocal) {
  if (isLocal) localStorage.setItem(STORAGE_KEY, 'local');
  else localStorage.removeItem(STORAGE_KEY);
}

/** The name of the chosen zone, for labels. */
export const zone = () => (isLocalTime() ? 'local' : 'UTC');

/** Milliseconds that the chosen zone is ahead of UTC at that time. */
export const offsetMs = (at) => (isLocalTime() ? -new Date(at).getTimezoneOffset() * 60_000 : 0);

function offsetText(at) {
  const offset = offsetMs(at);
  return `${offset < 0 ? '-' : '+'}${new Date(Math.abs(offset)).toISOString().slice(11, 16)}`;
}

/** `2026-07-01 12:00:00.000`, without the zone. */
export function time(ms) {
  if (!(ms >= 0)) return '';
  const date = new Date(ms + offsetMs(ms));
  return Number.isNaN(date.getTime()) ? String(ms) : date.toISOString().replace('T', ' ').replace('Z', '');
}

/** ISO 8601, with the offset of the chosen zone. */
export function isoTime(ms) {
  const displayed = time(ms);
  return displayed.includes(' ') ? `${displayed.replace(' ', 'T')}${isLocalTime() ? offsetText(ms) : 'Z'}` : displayed;
}

const HAS_ZONE = /(?:\d(?:z|\s*(?:utc|gmt))|:\d\d(?:[.,]\d+)?\s*[+-]\d\d?(?::?\d\d)?)$/i;
const HAS_DATE = /^\d{4}[-/.]\d\d?[-/.]\d|[a-z]{3}.*\d{4}/i;
const lacksZone = (text) => HAS_DATE.test(text) && !HAS_ZONE.test(text);
const withClock = (text) => (text.includes(':') ? text : `${text} 00:00`);

/** The gateway reads a date without a zone as UTC. In local time, this adds the local offset to what the user typed. */
export function typedTime(typed) {
  const text = typed.trim();
  if (!isLocalTime() || !lacksZone(text)) return text;
  const timeMs = new Date(withClock(text)).getTime();
  if (Number.isNaN(timeMs)) throw new Error(`Cannot parse the time "${text}". Use the format 2026-07-01 12:00.`);
  return `${withClock(text)}${offsetText(timeMs)}`;
}

/** A time in a link is UTC unless it has a zone, whichever zone the reader has chosen. */
export const linkedTime = (text) =>
  text !== undefined && isLocalTime() && lacksZone(text) ? `${withClock(text)}Z` : text;

export const TIME_EXAMPLES = '2026-07-01 12:00, or -1h';
