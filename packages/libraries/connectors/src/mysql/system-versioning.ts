/**
 * Handles MariaDB's system-versioned tables (WITH SYSTEM VERSIONING), which retain historical rows with a column for
 * the end of their validity. SELECT returns only current rows, but the log contains changes to both kinds. Pure.
 */
import type { LoggedRow } from './binlog/rows.js';
import type { CatalogColumn } from './catalog.js';

/** The index of the row-end column in logged rows, and the number of columns before the hidden ones. */
export interface History {
  readonly end: number;
  readonly shown: number;
}

/** The columns that MariaDB appends implicitly. The catalog does not list them. */
const HIDDEN = { start: 'row_start', end: 'row_end' };

/**
 * `names` and `key` come from the log, and `now` from the catalog. Returns undefined if the table is not
 * system-versioned.
 */
export function historyOf(
  names: readonly string[],
  key: readonly number[],
  now: ReadonlyMap<string, Pick<CatalogColumn, 'isRowEnd'>>,
): History | undefined {
  const own = names.findIndex((name) => now.get(name)?.isRowEnd === true);
  if (own !== -1) return { end: own, shown: names.length };
  const end = names.length - 1;
  const isHidden = names[end] === HIDDEN.end && names[end - 1] === HIDDEN.start && !now.has(HIDDEN.end);
  // If there is a primary key, it includes the row-end column.
  return isHidden && (key.length === 0 || key.includes(end)) ? { end, shown: end - 1 } : undefined;
}

/**
 * Row-end values of current rows: the maximum 32-bit timestamp, that of MariaDB 11.5, and the maximum transaction id.
 */
const FOREVER = new Set(['2038-01-19 03:14:07.999999', '2106-02-07 06:28:15.999999', '18446744073709551615']);

/** Returns the row unless it is historical. */
export function rowOfNow(row: LoggedRow | undefined, history: History | undefined): LoggedRow | undefined {
  if (row === undefined || history === undefined) return row;
  return FOREVER.has(String(row[history.end])) ? row : undefined;
}
