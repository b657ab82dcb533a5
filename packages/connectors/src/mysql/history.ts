/**
 * Handles MariaDB's system-versioned tables (WITH SYSTEM VERSIONING), which retain historical rows with a column for
 * the end of their validity. SELECT returns only current rows, but the log contains changes to both kinds. Pure.
 */
import type { LoggedRow } from './binlog/rows.js';
import type { CatalogColumn } from './catalog.js';

/** Where the end of a row's time is in the rows of the log, and how many columns before the hidden ones. */
export interface History {
  readonly end: number;
  readonly shown: number;
}

/** Names of the columns that MariaDB adds by itself, behind the others. The catalog does not list them. */
const HIDDEN = { start: 'row_start', end: 'row_end' };

/** `names`, `key`: as the log has them. `now`: the table's columns by the catalog. Undefined: the table keeps no rows of the past. */
export function historyOf(
  names: readonly string[],
  key: readonly number[],
  now: ReadonlyMap<string, Pick<CatalogColumn, 'isRowEnd'>>,
): History | undefined {
  const own = names.findIndex((name) => now.get(name)?.isRowEnd === true);
  if (own !== -1) return { end: own, shown: names.length };
  const end = names.length - 1;
  const isHidden = names[end] === HIDDEN.end && names[end - 1] === HIDDEN.start && !now.has(HIDDEN.end);
  // With a primary key, the end is part of it.
  return isHidden && (key.length === 0 || key.includes(end)) ? { end, shown: end - 1 } : undefined;
}

/** The end of rows that are valid: by 32 bits, by those of MariaDB 11.5, or the number of a transaction. */
const FOREVER = new Set(['2038-01-19 03:14:07.999999', '2106-02-07 06:28:15.999999', '18446744073709551615']);

/** The row, unless it is one of the past. */
export function rowOfNow(row: LoggedRow | undefined, history: History | undefined): LoggedRow | undefined {
  if (row === undefined || history === undefined) return row;
  return FOREVER.has(String(row[history.end])) ? row : undefined;
}
