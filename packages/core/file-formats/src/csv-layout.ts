/** Detects the delimiter, the header and the column types of a CSV file from its first lines. */
import { COMMENT, hasText, headerAmbiguity, isProvenHeader, isValue, quoteAmbiguity } from './csv-ambiguity.js';
import { filledLength, splitRows } from './csv-rows.js';
import type { Row } from './csv-rows.js';
import { chooseStyles } from './csv-values.js';
import { DataFileError, quoted } from './types.js';
import type { CsvLayout, DataOptions } from './types.js';

/** In order of preference if several fit equally well: text often contains commas, and rarely tabs. */
const DELIMITERS = ['\t', ';', '|', ','] as const;
/** Excel reads the delimiter from a first line like this. */
const DELIMITER_LINE = /^\s*"?sep=([^"])"?[\s,;]*$/i;
const JSON_START = /^\s*(?:\{\s*(?:"|$)|\[\s*(?:[{\]]|$))/;
const MAX_COLUMNS = 20_000;
/** If at least this many rows, and a quarter of all, are short, that is the file's style and not damage. */
const MIN_SHORT_ROWS = 3;
const MAX_LISTED = 12;

export interface DetectedLayout {
  readonly layout: CsvLayout;
  /** The index of the first line after the header. */
  readonly dataStart: number;
  /** The header as it is written, to recognize it when it is repeated. */
  readonly header: readonly string[] | undefined;
  readonly notes: readonly string[];
  /** Set if reading the file with this layout could lose a row. The message names the option that decides. */
  readonly ambiguity: string | undefined;
}

/** The sample as one delimiter cuts it. */
interface Candidate {
  readonly delimiter: string;
  /** Without empty and malformed rows. */
  readonly rows: readonly Row[];
  /** The most frequent number of cells; 1 if the delimiter cuts no row. */
  readonly width: number;
  /** The index of the header in `rows`. */
  readonly header: number;
  /** Rows of that width from the header on. */
  readonly matches: number;
}

/** Returns undefined if the lines contain no row. */
export function detectLayout(sample: readonly string[], options: DataOptions): DetectedLayout | undefined {
  const { headerLine, columns: givenNames, optionNames } = options;
  const declared = DELIMITER_LINE.exec(sample[0] ?? '')?.[1];
  const skipped = Math.max(declared === undefined ? 0 : 1, (headerLine ?? 1) - 1);
  const lines = sample.map((line, index) => (index < skipped ? '' : line));
  const firstLine = lines.find((line) => line.trim() !== '');
  if (firstLine === undefined) return undefined;
  if (JSON_START.test(firstLine)) throw new DataFileError('the input is JSON, not CSV: use the format json');
  const fixed = options.delimiter ?? declared ?? options.defaultDelimiter;
  const isFirstRowKnown = headerLine !== undefined || givenNames !== undefined;
  const candidates = (fixed === undefined ? DELIMITERS : [fixed]).map((item) => candidateOf(lines, item, options));
  const { delimiter, rows, header: index, width } = bestOf(candidates, lines);
  if (width === 1 && fixed !== undefined && (options.delimiter ?? declared) === undefined) {
    checkSingleColumn(lines, fixed, options);
  }
  const header = givenNames !== undefined && headerLine === undefined ? undefined : rows[index];
  const data = header === undefined ? rows : rows.slice(index + 1);
  if (header === undefined && givenNames === undefined) {
    if (/^[\s,;|"]*$/.test(lines.join(''))) return undefined;
    throw new DataFileError(`the header ${quoted(firstLine)} is not valid CSV: check its quotes`);
  }
  const notes: string[] = [];
  let ambiguity: string | undefined;
  if (header !== undefined && !isFirstRowKnown) {
    const isProven = isProvenHeader(header, data);
    ambiguity = headerAmbiguity({ lines, above: rows.slice(0, index), header, data, isProven }, optionNames);
    const chosen = `line ${header.first + 1} is the header (${formatList(header.cells.filter(Boolean))})`;
    if (lines.slice(0, header.first).some(hasText)) {
      notes.push(`${chosen}, and the lines above it are skipped; set ${optionNames.headerLine} to choose another line`);
    } else if (!isProven && data.length > 0) {
      notes.push(`${chosen}; if the file has no header, name the columns with ${optionNames.columns}`);
    }
  } else if (header !== undefined && header.first > skipped) {
    const isMalformed = lines.slice(0, header.first).some(hasText);
    if (isMalformed)
      ambiguity = `the header ${quoted(firstLine)} on line ${skipped + 1} is not valid CSV: check its quotes`;
    else if (!isProvenHeader(header, data)) {
      ambiguity = `${optionNames.headerLine} is ${skipped + 1}, but that line has no names: choose another line, or name the columns with ${optionNames.columns}`;
    }
  }
  const columns = namesOf(givenNames ?? usedCells(header?.cells ?? [], data), notes);
  const styles = stylesOf(columns, data, { ...options, delimiter }, notes);
  const shortRows = data.filter(({ cells }) => cells.length > 1 && cells.length < columns.length);
  const hasShortRows =
    shortRows.length >= MIN_SHORT_ROWS && shortRows.length * 4 >= data.length && shortRows.length < data.length;
  if (hasShortRows) {
    notes.push(
      `many rows have fewer fields than the header, first on line ${(shortRows[0]?.first ?? 0) + 1}; their last columns are null`,
    );
  }
  const dataStart = header === undefined ? skipped : header.last + 1;
  const layout = { delimiter, columns, styles, ...(hasShortRows && { hasShortRows }) };
  for (const { first, last } of rows)
    ambiguity ??= quoteAmbiguity(lines.slice(first, last + 1), first + 1, layout, options);
  return { layout, dataStart, header: header?.cells, notes, ambiguity };
}

/** Rejects a file that has one column with its format's delimiter, if another delimiter plainly separates its fields. */
function checkSingleColumn(lines: readonly string[], expected: string, options: DataOptions): void {
  for (const other of DELIMITERS.filter((item) => item !== expected)) {
    const { rows, header: index, matches, width } = candidateOf(lines, other, options);
    const header = rows[index];
    if (header === undefined || header.cells.length < 2 || width === 1 || matches * 2 <= rows.length - index) continue;
    if (index > 0 && !isProvenHeader(header, rows.slice(index + 1))) continue;
    throw new DataFileError(
      `the fields on line ${header.first + 1} are separated by ${quoted(other)}, not by ${quoted(expected)}: use the format csv, or set ${options.optionNames.delimiter} to ${quoted(expected)} if the file has a single column`,
    );
  }
}

function candidateOf(lines: readonly string[], delimiter: string, options: DataOptions): Candidate {
  const { headerLine, columns, quoting } = options;
  const isFirstRowKnown = headerLine !== undefined || columns !== undefined;
  const rows = splitRows(lines, delimiter, undefined, quoting).filter(({ cells }) => filledLength(cells) > 0);
  const counts = new Map<number, number>();
  for (const { cells } of rows) if (cells.length > 1) counts.set(cells.length, (counts.get(cells.length) ?? 0) + 1);
  const [width = 1] = [...counts].sort(([a, aCount], [b, bCount]) => bCount - aCount || b - a)[0] ?? [];
  const header = isFirstRowKnown ? 0 : headerIndex(rows, width);
  const matches = rows.slice(header).filter(({ cells }) => cells.length === width).length;
  const isHeaderSplit = (rows[0]?.cells.length ?? 0) > 1 && (header === 0 || rows[0]?.cells.length === width);
  // A delimiter that occurs in a few rows only is part of the text of a single column.
  const isMajority = (count: number, all: number) => count > 1 && count * 2 > all;
  const isFrequent =
    headerLine === undefined &&
    (isMajority(matches, rows.length - header) || isMajority(counts.get(width) ?? 0, rows.length));
  const fits = width > 1 && columns?.length !== 1 && (isHeaderSplit || isFrequent);
  return fits
    ? { delimiter, rows, width, header, matches }
    : { delimiter, rows, width: 1, header: isFirstRowKnown ? 0 : headerIndex(rows, 1), matches: 0 };
}

/** The header is the first row that names every column. Titles and comments above it have fewer cells. */
function headerIndex(rows: readonly Row[], width: number): number {
  const regular = rows.filter(({ cells }) => width === 1 || cells.length === width);
  const isUsed = (column: number) => regular.filter(({ cells }) => cells[column] !== '').length * 2 >= regular.length;
  const used = Array.from({ length: width }, (_, column) => column).filter(isUsed);
  // The first column may be unnamed, as the index column of pandas and R is.
  const isComplete = ({ cells }: Row) =>
    cells.length >= Math.min(2, width) &&
    used.every((column) => (column === 0 && width > 1) || (cells[column] ?? '') !== '') &&
    (filledLength(cells) > 1 || !regular.some((row) => filledLength(row.cells) > 1));
  const complete = rows.findIndex((row) => isComplete(row) && !COMMENT.test(row.cells[0] ?? ''));
  if (complete === -1) return 0;
  // A padded title ends with empty cells, so a first row with a gap elsewhere is a header with an unnamed column.
  const { cells: top = [] } = rows[0] ?? {};
  const hasGap = filledLength(top) === width && top.includes('') && top.filter(Boolean).length > 1;
  if (hasGap && !isProvenHeader(rows[complete] as Row, rows.slice(complete + 1))) return 0;
  if (rows[complete]?.cells.some(isValue) !== true) return complete;
  // That row is data, so the header is a comment or leaves some columns unnamed.
  const partial = rows.slice(0, complete).findLastIndex(({ cells }) => cells.filter(Boolean).length * 2 > used.length);
  return partial === -1 ? complete : partial;
}

function bestOf(candidates: readonly Candidate[], lines: readonly string[]): Candidate {
  const matching = candidates.filter(({ matches }) => matches > 0);
  // In "id,tags" above "1,a;b;c", semicolons fit too, but their header would be a row of the other candidate.
  const isClean = (one: Candidate): number => {
    const text = lines[one.rows[one.header]?.first ?? 0]?.replace(/"[^"]*"/g, '') ?? '';
    return Number(matching.every((other) => other === one || text.split(other.delimiter).length !== other.width));
  };
  const [best] = matching.toSorted((a, b) => isClean(b) - isClean(a) || b.matches - a.matches);
  // A single column: commas in it must be quoted.
  return best ?? (candidates.at(-1) as Candidate);
}

/** Without the unnamed columns at the end that have no values. */
function usedCells(header: readonly string[], data: readonly Row[]): readonly string[] {
  const used = data.reduce((max, { cells }) => Math.max(max, filledLength(cells)), filledLength(header));
  return header.slice(0, used);
}

function namesOf(cells: readonly string[], notes: string[]): readonly string[] {
  if (cells.length > MAX_COLUMNS) {
    throw new DataFileError(`the header has ${cells.length} columns, and the limit is ${MAX_COLUMNS}`);
  }
  const written = new Set(cells.map((cell) => cell.trim()));
  const names = new Set<string>();
  const renamed: string[] = [];
  for (const [index, cell] of cells.entries()) {
    let name = cell.trim();
    if (name === '' || names.has(name)) {
      name = `${name === '' ? 'column' : name}_${index + 1}`;
      while (written.has(name) || names.has(name)) name += '_';
      renamed.push(name);
    }
    names.add(name);
  }
  if (renamed.length > 0) notes.push(`columns with an empty or duplicate name are called ${formatList(renamed)}`);
  return [...names];
}

function stylesOf(
  columns: readonly string[],
  data: readonly Row[],
  options: DataOptions & { readonly delimiter: string },
  notes: string[],
): CsvLayout['styles'] {
  const { delimiter, decimalSeparator, textColumns = [], optionNames } = options;
  const asText = new Set(
    textColumns.includes('*')
      ? columns.keys()
      : textColumns.map((name) => columnIndex(columns, name, optionNames.textColumns)),
  );
  const values = columns.map((_, index) =>
    asText.has(index) ? [] : data.map(({ cells }) => cells[index] ?? '').filter(Boolean),
  );
  const choices = chooseStyles(values, delimiter, decimalSeparator);
  for (const [at, { ambiguous }] of choices.entries()) {
    if (ambiguous === undefined) continue;
    notes.push(
      `column ${quoted(columns[at] ?? '')} is kept as text because it contains ${quoted(ambiguous)}; set ${optionNames.decimalSeparator} to "." or "," to read it as numbers`,
    );
  }
  const withComma = columns.filter((_, index) => choices[index]?.style === 'comma');
  if (decimalSeparator === undefined && withComma.length > 0) {
    notes.push(
      `the comma in ${formatList(withComma)} is read as a decimal separator; set ${optionNames.decimalSeparator} or ${optionNames.textColumns} to change this`,
    );
  }
  return choices.map(({ style }, index) => (asText.has(index) ? 'text' : style));
}

/** The index of the column that an option names. Letter case matters only if it tells two columns apart. */
export function columnIndex(columns: readonly string[], name: string, option: string): number {
  const exact = columns.indexOf(name);
  const index = exact === -1 ? columns.findIndex((column) => column.toLowerCase() === name.toLowerCase()) : exact;
  if (index !== -1) return index;
  throw new DataFileError(`${option} names the column ${quoted(name)}, but the columns are ${formatList(columns)}`);
}

function formatList(names: readonly string[]): string {
  const displayed = names.slice(0, MAX_LISTED).map(quoted).join(', ');
  return names.length > MAX_LISTED ? `${displayed} and ${names.length - MAX_LISTED} more` : displayed;
}
