/** Parses RFC 5424 syslog messages, and RFC 3164 messages as devices send them in practice. Pure. */

import { FileText } from '../file/file-text.js';

export interface SyslogMessage {
  readonly facility: number;
  readonly severity: number;
  /** In ISO 8601 format, or null if the message has no valid timestamp. */
  readonly timestamp: string | null;
  readonly host: string | null;
  readonly app: string | null;
  readonly pid: string | null;
  readonly msgid: string | null;
  /** Structured data of RFC 5424: parameters by element. */
  readonly data: Readonly<Record<string, Readonly<Record<string, string>>>> | null;
  readonly message: string;
}

const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec'];
/** The priority that RFC 3164 requires for a message without one: facility user, severity notice. */
const DEFAULT_PRIORITY = 13;

export function parseSyslog(text: string, now: Date): SyslogMessage {
  const [head = '', digits] = /^<(\d{1,3})>/.exec(text) ?? [];
  const priority = digits === undefined || Number(digits) > 191 ? DEFAULT_PRIORITY : Number(digits);
  const level = { facility: priority >> 3, severity: priority & 7 };
  const rest = text.slice(head.length);
  return { ...level, ...(parseRfc5424(rest) ?? parseRfc3164(rest, now)) };
}

type Content = Omit<SyslogMessage, 'facility' | 'severity'>;

function parseRfc5424(text: string): Content | undefined {
  const match = /^1 (\S+) (\S+) (\S+) (\S+) (\S+) (?=-|\[)/.exec(text);
  if (match === null) return undefined;
  const [head, ...fields] = match;
  const [time, host, app, pid, msgid] = fields.map((field) => (field === '-' ? null : field));
  const { data, end } = structuredData(text, head.length);
  if (end === undefined) return undefined;
  return {
    timestamp: time !== null && time !== undefined && !Number.isNaN(Date.parse(time)) ? time : null,
    host: host ?? null,
    app: app ?? null,
    pid: pid ?? null,
    msgid: msgid ?? null,
    data,
    // A byte order mark says that the text is UTF-8.
    message: text.slice(end).replace(/^ ?\uFEFF?/, ''),
  };
}

/** Parses `-`, or elements such as `[id name="value"]`, in which `"`, `\` and `]` are escaped with a backslash. */
function structuredData(text: string, from: number): { readonly data: SyslogMessage['data']; readonly end?: number } {
  if (text[from] === '-') return { data: null, end: from + 1 };
  const data: Record<string, Record<string, string>> = {};
  const element = /\[([^\s="\]]+)((?: [^\s="\]]+="(?:[^"\\\]]|\\.)*")*)\]/suy;
  const parameter = / ([^\s="\]]+)="((?:[^"\\\]]|\\.)*)"/gsu;
  element.lastIndex = from;
  let end: number | undefined;
  for (let match = element.exec(text); match !== null; match = element.exec(text)) {
    end = element.lastIndex;
    const parameters = [...(match[2] ?? '').matchAll(parameter)];
    data[match[1] ?? ''] = Object.fromEntries(
      parameters.map(([, name = '', value = '']) => [name, value.replace(/\\(["\\\]])/g, '$1')]),
    );
  }
  return end === undefined ? { data } : { data, end };
}

/**
 * Matches `Jan  2 01:02:03`, to which devices may add a year, fractional seconds and a zone, or ISO 8601 as rsyslog
 * forwards it.
 */
const CLOCK = '\\d\\d:\\d\\d:\\d\\d(?:[.,]\\d+)?';
const TIME = new RegExp(
  `^(?:[*.]?([A-Z][a-z]{2}) +(\\d{1,2})(?: (\\d{4}))? (${CLOCK})(?: (UTC|GMT|Z))?:? |(\\d{4}-\\d\\d-\\d\\d[T ]${CLOCK}\\S*) )`,
);

function parseRfc3164(text: string, now: Date): Content {
  const match = TIME.exec(text);
  const timestamp = match === null ? undefined : timeOf(match, now);
  const none = { msgid: null, data: null };
  if (match === null || timestamp === undefined) {
    return { ...none, timestamp: null, host: null, app: null, pid: null, message: text };
  }
  const rest = text.slice(match[0].length);
  const [, host = null, app = null, pid = null, message = rest] =
    /^(\S+) (?:([^\s:[\]]{1,48})(?:\[([^\]]*)\])?: ?)?(.*)$/su.exec(rest) ?? [];
  return { ...none, timestamp, host, app, pid, message };
}

/** Returns the time in ISO 8601 format. A time without a zone is taken as local time. */
function timeOf(
  [, monthName = '', day, ownYear, clock = '', zone, iso]: readonly string[],
  now: Date,
): string | undefined {
  if (iso !== undefined) return Number.isNaN(Date.parse(iso)) ? undefined : iso;
  const month = MONTHS.indexOf(monthName);
  if (month === -1) return undefined;
  const [hour = 0, minute = 0, seconds = 0] = clock.replace(',', '.').split(':').map(Number);
  const second = Math.trunc(seconds);
  const dateInYear = (year: number): Date => {
    const parts = [
      year,
      month,
      Number(day),
      hour,
      minute,
      second,
      Math.trunc((seconds - second) * 1_000 + 1e-6),
    ] as const;
    return zone === undefined ? new Date(...parts) : new Date(Date.UTC(...parts));
  };
  if (ownYear !== undefined) return dateInYear(Number(ownYear)).toISOString();
  // The year is missing. Choose the one that does not put the message in the future, allowing for clock skew.
  const year = now.getFullYear();
  return dateInYear(dateInYear(year).getTime() > now.getTime() + 86_400_000 ? year - 1 : year).toISOString();
}

/** Devices also send windows-1252, though the RFCs ask for UTF-8. */
const utf8 = new FileText('utf-8');
export const textOfMessage = (bytes: Buffer): string => utf8.decode(bytes).text.replace(/[\r\n\0]+$/, '');

/**
 * Splits a TCP stream into length-prefixed or newline-terminated messages (RFC 6587). Oversized messages are truncated.
 */
export class SyslogFrames {
  #remainder: Buffer = Buffer.alloc(0);
  /** The remainder of an oversized message to discard: a byte count, or everything up to the line break. */
  #left: number | 'line' = 0;
  #truncated = 0;

  constructor(private readonly maxBytes: number) {}

  /** The number of truncated messages. */
  get truncated(): number {
    return this.#truncated;
  }

  push(chunk: Buffer): string[] {
    this.#remainder = this.#remainder.length === 0 ? chunk : Buffer.concat([this.#remainder, chunk]);
    const messages: string[] = [];
    for (let frame = this.#next(); frame !== undefined; frame = this.#next()) {
      const text = textOfMessage(frame);
      if (text !== '') messages.push(text);
    }
    return messages;
  }

  /** Returns any unterminated message left when the sender closes the connection. */
  end(): string[] {
    return this.#remainder.length === 0 ? [] : this.push(Buffer.from('\n'));
  }

  #next(): Buffer | undefined {
    if (!this.#skipRemainder()) return undefined;
    const counted = /^([1-9]\d{0,8}) (?=<|$)/.exec(this.#remainder.toString('latin1', 0, 12));
    const lineEnd = this.#remainder.indexOf(10);
    const from = counted?.[0].length ?? 0;
    const to = counted === null ? lineEnd : from + Number(counted[1]);
    const max = from + this.maxBytes;
    if (to > max || (to === -1 && this.#remainder.length > max)) {
      if (this.#remainder.length < max) return undefined;
      this.#truncated += 1;
      this.#left = counted === null ? 'line' : to - max;
      return this.#take(from, max, max);
    }
    if (to === -1 || to > this.#remainder.length) return undefined;
    return this.#take(from, to, counted === null ? to + 1 : to);
  }

  #take(from: number, to: number, next: number): Buffer {
    const frame = this.#remainder.subarray(from, to);
    this.#remainder = this.#remainder.subarray(next);
    return frame;
  }

  /** Returns false until the rest of an oversized message has been discarded. */
  #skipRemainder(): boolean {
    if (this.#left === 0) return true;
    const end = this.#left === 'line' ? this.#remainder.indexOf(10) + 1 : Math.min(this.#left, this.#remainder.length);
    const isFinished = this.#left === 'line' ? end > 0 : end === this.#left;
    if (this.#left !== 'line') this.#left -= end;
    else if (isFinished) this.#left = 0;
    this.#remainder = isFinished ? this.#remainder.subarray(end) : Buffer.alloc(0);
    return isFinished;
  }
}
