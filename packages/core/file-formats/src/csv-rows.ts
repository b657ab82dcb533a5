/**
 * Turns lines into rows of cells with csv-parse. Keeps track of the lines that each row covers, and resumes at the next
 * line after a malformed row.
 */
import { withoutStackTraces } from '@barnabas/common';
import { CsvError, parse } from 'csv-parse/sync';
import type { Options } from 'csv-parse/sync';
import type { Quoting } from './types.js';

export interface Row {
  /** Unquoted cells are trimmed. Empty if the row has a problem. */
  readonly cells: readonly string[];
  /** Indexes of its first and last line. */
  readonly first: number;
  readonly last: number;
  readonly problem: 'unclosed-quote' | 'text-after-quote' | undefined;
}

/** After a malformed row, this many lines are parsed at once, so that a file full of them still takes linear time. */
const MIN_WINDOW = 8;
/** csv-parse is slow for rows of differing lengths, such as blank ones, so it stops after this many lines without quotes. */
const PLAIN_RUN = 8;

/**
 * `mayContinue` is asked about a quoted cell that is still open after the last line, with the index of the row's first line.
 * If it returns true, the rows end before that line.
 */
export function splitRows(
  lines: readonly string[],
  delimiter: string,
  mayContinue: (first: number) => boolean = () => false,
  quoting: Quoting = 'double',
): Row[] {
  // relax_quotes allows a quote inside an unquoted cell (5" disk). With trim, text after a closing quote is still an error.
  const options = {
    delimiter,
    record_delimiter: '\n',
    trim: true,
    relax_quotes: true,
    relax_column_count: true,
    quote: quoting === 'none' ? false : '"',
  };
  const rows: Row[] = [];
  const isPlain = (line: string): boolean => (quoting === 'none' || !line.includes('"')) && !line.includes('\n');
  let window = lines.length;
  /** Grows while a quoted cell continues beyond the lines that were parsed. */
  let minLines = 1;
  for (let next = 0; next < lines.length; ) {
    const line = lines[next] as string;
    if (isPlain(line)) {
      rows.push({
        cells: line.split(delimiter).map((cell) => cell.trim()),
        first: next,
        last: next,
        problem: undefined,
      });
      next += 1;
      continue;
    }
    const end = Math.min(lines.length, next + window);
    let to = Math.min(end, next + minLines);
    for (let run = 0; to < end && run < PLAIN_RUN; to++) run = isPlain(lines[to] as string) ? run + 1 : 0;
    // csv-parse creates an error for each row whose length differs from that of the first, even if it accepts the row.
    const { records, error } = withoutStackTraces(() =>
      parseUntilError(`${lines.slice(next, to).join('\n')}\n`, options),
    );
    const isMultiline = error !== undefined || records.length !== to - next;
    for (const cells of records) {
      const last = isMultiline ? next + lineBreaksIn(cells) : next;
      rows.push({ cells, first: next, last, problem: undefined });
      next = last + 1;
    }
    const isUnclosed = error?.code === 'CSV_QUOTE_NOT_CLOSED';
    minLines = isUnclosed && to < lines.length ? 2 * (to - next) : 1;
    if (error === undefined || (isUnclosed && to < lines.length)) window *= 2;
    else if (isUnclosed && mayContinue(next)) break;
    else {
      rows.push(malformedRow(lines[next] ?? '', next, options, isUnclosed));
      next += 1;
      window = MIN_WINDOW;
    }
  }
  return rows;
}

function parseUntilError(text: string, options: Options): { records: string[][]; error?: CsvError } {
  try {
    return { records: parse(text, options) };
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    const to = Number(error['records']);
    return { records: to > 0 ? parse(text, { ...options, to }) : [], error };
  }
}

function malformedRow(line: string, index: number, options: Options, isUnclosed: boolean): Row {
  const place = { first: index, last: index };
  // Many TSV files use no quoting at all, so a cell may simply begin with a quote.
  if (options.delimiter === '\t') {
    return { ...place, cells: parse(line, { ...options, quote: false })[0] ?? [], problem: undefined };
  }
  const isOpen = isUnclosed || parseUntilError(line, options).error?.code === 'CSV_QUOTE_NOT_CLOSED';
  return { ...place, cells: [], problem: isOpen ? 'unclosed-quote' : 'text-after-quote' };
}

function lineBreaksIn(cells: readonly string[]): number {
  let count = 0;
  for (const cell of cells)
    for (let index = cell.indexOf('\n'); index !== -1; index = cell.indexOf('\n', index + 1)) count += 1;
  return count;
}

/** The number of cells up to the last one that is not empty. */
export function filledLength(cells: readonly string[]): number {
  let { length } = cells;
  while (length > 0 && cells[length - 1] === '') length -= 1;
  return length;
}
