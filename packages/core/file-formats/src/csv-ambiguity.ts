/**
 * Checks the guesses that could lose a row: which line is the header, and whether a quote joins several lines. Each check
 * returns a message that names the option that decides, or undefined if there is no doubt.
 */
import type { Row } from './csv-rows.js';
import { isIdentifier, mayBeNumber } from './csv-values.js';
import { quoted } from './types.js';
import type { CsvLayout, DataOptions } from './types.js';

export const COMMENT = /^(?:#[ #]|\/\/)/;
const YEAR = /^(?:19|20)\d\d$/;
const MONTH = '(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*\\.?';
/** Cells that are values although they are not plain numbers. */
const VALUES = [
  /^\[?\d{1,4}[-/.]\d{1,2}[-/.]\d{1,4}(?!\d)/, // dates, timestamps and IPv4 addresses
  /^\d{8}T\d{4}/,
  /(?:^|[\s:])\d{1,2}:\d\d(?::\d\d|\s*[ap]m$|$)/i,
  new RegExp(`^(?:[a-z]{3,9},? )?(?:\\d{1,2}[-/ .]+${MONTH}[-/ ,]+\\d{2,4}|${MONTH} \\d{1,2},? \\d{4})`, 'i'),
  /^[-+(]?\p{Sc}\s?-?\d[\d.,]*\)?$|^[-+]?\d[\d.,]*\s?[%\p{Sc}]$|^\+\d[\d ().-]*$/u,
  /^\{?[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\}?$|^(?=.*\d)[\da-f]{12,}$/i,
  /^[^\s@]+@[^\s@.]+\.[^\s@]+$|^https?:\/\/\S+$/,
  /^(?:true|false)$/i,
];
const MISSING_VALUE = /^(?:n\/?a|nan|null|none|nil|unknown|\\N|[-?.]+)$/i;
/** Longer cells are not examined. */
const MAX_VALUE_LENGTH = 300;
/** More lines than this above the header are unlikely to be a title. */
const MAX_TITLE_LINES = 30;

/** Whether a cell is unlikely to be a column name. Years are common names. */
export function isValue(cell: string): boolean {
  if (YEAR.test(cell) || cell.length > MAX_VALUE_LENGTH) return false;
  return mayBeNumber(cell) || isIdentifier(cell) || VALUES.some((pattern) => pattern.test(cell));
}

/** The non-empty cells of each column below the header, without the rows that repeat the header. */
function columnsBelow(header: Row, data: readonly Row[]): readonly (readonly string[])[] {
  const isRepeat = ({ cells }: Row) =>
    header.cells.length > 1 && header.cells.every((name, index) => name === cells[index]);
  const rows = data.filter((row) => !isRepeat(row));
  return header.cells.map((_, index) => rows.map(({ cells }) => cells[index] ?? '').filter(Boolean));
}

const isMostly = (cells: readonly string[], test: (cell: string) => boolean): boolean =>
  cells.filter(test).length * 2 > cells.length;

/** Whether the row has a name above a column of numbers, dates or similar values, which a data row would not have. */
export function isProvenHeader(header: Row, data: readonly Row[]): boolean {
  return columnsBelow(header, data).some((below, index) => {
    const name = header.cells[index] ?? '';
    const isName = name !== '' && !isValue(name) && !YEAR.test(name) && !MISSING_VALUE.test(name);
    return isName && !below.includes(name) && isMostly(below, (cell) => isValue(cell) || YEAR.test(cell));
  });
}

/** Whether the row has neighbouring columns such as 2024 and 2025. */
const isSeriesOfYears = (cells: readonly string[]): boolean =>
  cells.some(
    (cell, index) => YEAR.test(cell) && [1, 5, 10].includes(Math.abs(Number(cell) - Number(cells[index + 1]))),
  );

/** A cell of the row that belongs with the values below it. */
function dataCellOf(header: Row, data: readonly Row[], isProven: boolean): string | undefined {
  const columns = columnsBelow(header, data);
  const shapeOf = (cell: string) => cell.replace(/\d+/g, '0');
  return header.cells.find((cell, index) => {
    const below = columns[index] ?? [];
    if (isValue(cell)) return !isProven || below.some(isValue);
    if (isProven || cell === '') return false;
    // The delimiter is a guess too, and another one would cut a value out of this cell.
    if (cell.split(/[,;|\t]/).some(isValue)) return true;
    if (YEAR.test(cell)) return !isSeriesOfYears(header.cells) || isMostly(below, (one) => YEAR.test(one));
    // "login" above "login", "n/a" above numbers, or "A-1001" above "A-1002".
    if (below.includes(cell) || (MISSING_VALUE.test(cell) && isMostly(below, isValue))) return true;
    return /\d/.test(cell) && isMostly(below, (one) => shapeOf(one) === shapeOf(cell));
  });
}

export interface Guess {
  readonly lines: readonly string[];
  readonly above: readonly Row[];
  readonly header: Row;
  readonly data: readonly Row[];
  readonly isProven: boolean;
}

export const hasText = (line: string): boolean => /[^\s,;|]/.test(line);

/** The index of a line above the header that may be the real header or a row, rather than a title or a comment. */
function ambiguousLineOf({ lines, above, header, data, isProven }: Guess): number | undefined {
  const width = header.cells.length;
  const rowLike = above.find(({ cells }) => {
    const [first = '', filled] = [cells[0], cells.filter(Boolean).length];
    if (COMMENT.test(first)) return !isProven && cells.length === width;
    return filled > 1 && (isValue(first) || (cells.length >= width && filled * 2 > width));
  });
  if (rowLike !== undefined) return rowLike.first;
  const titles = lines
    .slice(0, header.first)
    .flatMap((line, index) => (hasText(line) && !COMMENT.test(line.replace(/^"/, '')) ? [index] : []));
  // An empty line sets a title apart, unless the whole file is double-spaced.
  const isSetApart = !hasText(lines[header.first - 1] ?? '') && data[0]?.first === header.last + 1;
  return (isProven || isSetApart) && titles.length <= MAX_TITLE_LINES ? undefined : titles[0];
}

export function headerAmbiguity(guess: Guess, { columns, headerLine }: DataOptions['optionNames']): string | undefined {
  const { lines, header, data, isProven } = guess;
  const value = dataCellOf(header, data, isProven);
  if (value !== undefined) {
    return `line ${header.first + 1} looks like data, not a header, because it contains ${quoted(value)}: name the columns with ${columns}, or set ${headerLine} to the line of the header`;
  }
  const other = ambiguousLineOf(guess);
  if (other === undefined) return undefined;
  return `the header may be line ${other + 1} (${quoted(lines[other] ?? '')}) or line ${header.first + 1} (${quoted(lines[header.first] ?? '')}): set ${headerLine} to the line of the header, or name the columns with ${columns} if there is none`;
}

/**
 * In a file without quoting, a value that begins with a quote would swallow the rows up to the next quote. `lines` are
 * those of one row, and `line` is the number of the first. Most TSV files use no quoting, whereas CSV files do, so their
 * lines must also have numbers in the same column.
 */
export function quoteAmbiguity(
  lines: readonly string[],
  line: number,
  { delimiter, columns, hasShortRows }: CsvLayout,
  { quoting, optionNames }: DataOptions,
): string | undefined {
  if (quoting !== undefined || lines.length < 2) return undefined;
  const rows = lines.filter((text) => text.trim() !== '').map((text) => text.split(delimiter));
  const hasNumbers = (at: number) => rows.every((cells) => isValue(cells[at] ?? '') || YEAR.test(cells[at] ?? ''));
  const areRows =
    delimiter === '\t'
      ? rows.filter(({ length }) => length >= (hasShortRows === true ? 2 : columns.length)).length > 1
      : rows.every(({ length }) => length === columns.length) && columns.some((_, index) => hasNumbers(index));
  if (!areRows) return undefined;
  return `line ${line} has a quote that is closed on line ${line + lines.length - 1}, but these lines also look like separate rows: set ${optionNames.quoting ?? 'quoting'} to none if quotes are ordinary characters, or to double if they enclose fields`;
}
