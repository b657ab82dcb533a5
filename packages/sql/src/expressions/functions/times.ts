/** Date and time functions. All use UTC. */
import { SqlError } from '../../errors.js';
import { convert } from '../../values/convert.js';
import { BIGINT, DOUBLE, NUMERIC, TIMESTAMP, VARCHAR, variantOf } from '../../values/types.js';
import { as, strict } from '../operands.js';
import type { Compiled } from '../scope.js';
import { checkCount, define, fixed } from './make.js';
import type { FunctionDefinition, Make } from './make.js';
import { shownTime } from './time-text.js';

const UNIT_MS: Readonly<Record<string, number>> = {
  second: 1_000,
  minute: 60_000,
  hour: 3_600_000,
  day: 86_400_000,
  /** Weeks begin on Mondays, and 1970 began on a Thursday. */
  week: 7 * 86_400_000,
};
const MONDAY_MS = 4 * 86_400_000;

/** As in PostgreSQL, plural units such as days are accepted. */
const unitOf = (text: string): string => text.toLowerCase().replace(/s$/, '');

/** An unknown unit is an error if it is a literal, and yields NULL if it comes from a column. */
const withUnit =
  (units: readonly string[], make: Make): Make =>
  (given, at) => {
    const unit = given[0]?.text;
    if (unit !== undefined && !units.includes(unitOf(unit))) {
      throw new SqlError(
        `unit ${JSON.stringify(unit)} is not supported here; the valid units are ${units.join(', ')}`,
        at,
      );
    }
    return make(given, at);
  };

function truncated(unit: string, time: number): number | undefined {
  const name = unitOf(unit);
  const date = new Date(time);
  if (name === 'month') return Date.UTC(date.getUTCFullYear(), date.getUTCMonth());
  if (name === 'quarter') return Date.UTC(date.getUTCFullYear(), 3 * Math.floor(date.getUTCMonth() / 3));
  if (name === 'year') return Date.UTC(date.getUTCFullYear(), 0);
  const size = UNIT_MS[name];
  if (size === undefined) return undefined;
  const shift = name === 'week' ? MONDAY_MS : 0;
  return Math.floor((time - shift) / size) * size + shift;
}

const DAY_MS = 86_400_000;

/** The ISO 8601 week number. Week 1 contains the year's first Thursday. */
function weekOf(date: Date): number {
  const monday = truncated('week', date.getTime()) ?? 0;
  const thursday = new Date(monday + 3 * DAY_MS);
  return Math.floor((thursday.getTime() - Date.UTC(thursday.getUTCFullYear(), 0)) / (7 * DAY_MS)) + 1;
}

function addMonths(time: number, months: number): number | undefined {
  const date = new Date(time);
  const day = date.getUTCDate();
  date.setUTCMonth(date.getUTCMonth() + months);
  // In JavaScript, 31 January plus one month is 3 March.
  if (date.getUTCDate() !== day) date.setUTCDate(0);
  return Number.isNaN(date.getTime()) ? undefined : date.getTime();
}

const PARTS: Readonly<Record<string, (date: Date) => number>> = {
  year: (date) => date.getUTCFullYear(),
  quarter: (date) => Math.floor(date.getUTCMonth() / 3) + 1,
  month: (date) => date.getUTCMonth() + 1,
  week: weekOf,
  day: (date) => date.getUTCDate(),
  hour: (date) => date.getUTCHours(),
  minute: (date) => date.getUTCMinutes(),
  dow: (date) => date.getUTCDay(),
  isodow: (date) => date.getUTCDay() || 7,
  doy: (date) => Math.floor((date.getTime() - Date.UTC(date.getUTCFullYear(), 0)) / DAY_MS) + 1,
  isoyear: (date) => new Date((truncated('week', date.getTime()) ?? 0) + 3 * DAY_MS).getUTCFullYear(),
  decade: (date) => Math.floor(date.getUTCFullYear() / 10),
  century: (date) => Math.ceil(date.getUTCFullYear() / 100),
};

/** Fields that include a fractional part. */
const FRACTIONS: Readonly<Record<string, (time: number) => number>> = {
  second: (time) => (((time % 60_000) + 60_000) % 60_000) / 1_000,
  millisecond: (time) => ((time % 60_000) + 60_000) % 60_000,
  epoch: (time) => time / 1_000,
};

const part: Make = (given, at) => {
  const fraction = FRACTIONS[unitOf(given[0]?.text ?? '')];
  if (fraction !== undefined)
    return fixed([VARCHAR, TIMESTAMP], NUMERIC, (_: string, time: number) => fraction(time))(given, at);
  return fixed([VARCHAR, TIMESTAMP], BIGINT, (unit: string, time: number) => {
    const name = unitOf(unit);
    return PARTS[name]?.(new Date(time)) ?? (FRACTIONS[name] && Math.floor(FRACTIONS[name](time)));
  })(given, at);
};

/** Seconds since the Unix epoch or in an interval, including the fraction. */
const epoch: Make = (given, at) => {
  checkCount(given, 1, 1, at);
  const [value] = given as [Compiled];
  const ms = variantOf(value.type) === 'interval' ? value : as(value, TIMESTAMP, at);
  return strict([ms], NUMERIC, ([time]) => Number(time) / 1_000);
};

export const TIMES: readonly FunctionDefinition[] = [
  define(
    'DATE_TRUNC',
    'unit, time',
    'The start of the second, minute, hour, day, week, month, quarter or year, in UTC.',
    withUnit([...Object.keys(UNIT_MS), 'month', 'quarter', 'year'], fixed([VARCHAR, TIMESTAMP], TIMESTAMP, truncated)),
  ),
  define(
    'DATE_PART',
    'unit, time',
    'year, quarter, month, week, day, doy, dow (0: Sunday), isodow (7: Sunday), hour, minute, second or epoch, in UTC.',
    withUnit([...Object.keys(PARTS), ...Object.keys(FRACTIONS)], part),
  ),
  define(
    'ADD_MONTHS',
    'time, n',
    'Adds n months, using the last day of the month if the day does not exist.',
    fixed([TIMESTAMP, BIGINT], TIMESTAMP, addMonths),
  ),
  define(
    'TO_TIMESTAMP',
    'number',
    'Converts seconds, milliseconds, microseconds or nanoseconds since 1970 to a timestamp; the unit is inferred from the magnitude.',
    fixed([DOUBLE], TIMESTAMP, (count: number) =>
      Number.isInteger(count) ? convert(count, TIMESTAMP) : Math.round(count * 1_000),
    ),
  ),
  define(
    'TO_MILLISECONDS',
    'time',
    'Milliseconds since 1970.',
    fixed([TIMESTAMP], BIGINT, (time: number) => time),
  ),
  define(
    'TO_CHAR',
    'time, pattern',
    "Formats a timestamp with a pattern such as 'YYYY-MM-DD HH24:MI:SS'.",
    fixed([TIMESTAMP, VARCHAR], VARCHAR, (time: number, pattern: string) => shownTime(new Date(time), pattern)),
  ),
];

/** The functions that implement EXTRACT(epoch …) and NOW(). */
export const TIME_FORMS: readonly FunctionDefinition[] = [
  define('EPOCH', 'time', 'EXTRACT(epoch FROM …).', epoch),
  define('NOW', '', 'The time of the statement.', ([time]) => time as Compiled),
];
