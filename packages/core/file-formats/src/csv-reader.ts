/**
 * Reads CSV and TSV as JSON objects whose fields are named by the header. Holds back the first lines to detect the layout;
 * after that, memory use is bounded by one chunk and one row.
 */
import { quoteAmbiguity } from './csv-ambiguity.js';
import { columnIndex, detectLayout } from './csv-layout.js';
import { filledLength, splitRows } from './csv-rows.js';
import type { Row } from './csv-rows.js';
import { mayBeNumber, scalarJson } from './csv-values.js';
import { EncodedInput } from './encoded-input.js';
import { TextLines } from './text-lines.js';
import type { Line } from './text-lines.js';
import { DataFileError, quoted } from './types.js';
import type { CsvLayout, DataItem, DataOptions, DataReader, Resume } from './types.js';

/** The layout is detected from this many lines or bytes, whichever is reached first. */
const SAMPLE_LINES = 1_000;
const SAMPLE_BYTES = 1024 * 1024;
const TOTAL = /^(?:grand |sub)?(?:totals?|sum)\s*:?$/i;
/** Columns that get a note about mixed types. */
const MAX_MIXED_NOTES = 10;

/** Reads CSV or TSV incrementally, as JSON objects whose fields are named by the header. */
export class CsvReader implements DataReader {
  readonly #input: EncodedInput;
  readonly #lines: TextLines;
  /** Lines that are not part of a returned row yet. */
  #pending: Line[] = [];
  #items: DataItem[] = [];
  #table: Table | undefined;
  #isHolding = false;

  /** Creates a reader. With `resume`, the input must start at its byte position. */
  constructor(
    private readonly options: DataOptions,
    resume?: Resume,
  ) {
    this.#input = new EncodedInput(options, this.#addNote, resume);
    this.#lines = new TextLines(this.#input, options.maxRecordBytes, resume?.line ?? 1);
    if (resume?.layout !== undefined)
      this.#table = new Table(resume.layout, resume.layout.columns, options, this.#addNote);
  }

  /** Whether `flush` may return more items. */
  get isHolding(): boolean {
    return this.#isHolding;
  }

  /** Reads the next chunk of input, and returns the items that are ready. */
  push(chunk: Buffer): DataItem[] {
    this.#input.append(chunk);
    if (this.#input.begin(false)) {
      this.#pending = this.#pending.concat(this.#lines.take(false));
      this.#read('more');
    }
    this.#isHolding = this.#pending.length > 0 || this.#input.bytes.length > 0;
    return this.#items.splice(0);
  }

  /** Returns held items when the input pauses. `mayBeEnd` also accepts a complete last line without a newline. */
  flush(mayBeEnd: boolean): DataItem[] {
    this.#isHolding = false;
    if (!this.#input.begin(mayBeEnd)) return [];
    this.#pending = this.#pending.concat(this.#lines.take(true));
    const rest = mayBeEnd ? this.#lines.peekRest() : undefined;
    this.#read('paused', rest);
    if (rest !== undefined && this.#completesRow(rest)) {
      this.#pending.push(...this.#lines.takeRest());
      this.#read('paused');
    }
    return this.#items.splice(0);
  }

  /** Ends the input, and returns the remaining items. */
  end(): DataItem[] {
    this.#isHolding = false;
    if (!this.#input.begin(true)) return [];
    this.#pending = this.#pending.concat(this.#lines.take(true), this.#lines.takeRest());
    this.#read('ended');
    return this.#items.splice(0);
  }

  readonly #addNote = (message: string): void => void this.#items.push({ kind: 'note', message });

  #completesRow(rest: Line): boolean {
    const layout = this.#table?.layout;
    if (layout === undefined || rest.problem !== undefined) return false;
    const texts = [...this.#pending, rest].map(({ text }) => text);
    return (
      (splitRows(texts, layout.delimiter, () => true, this.options.quoting)[0]?.cells.length ?? 0) >=
      layout.columns.length
    );
  }

  #read(state: 'more' | 'paused' | 'ended', rest?: Line): void {
    const table = (this.#table ??= this.#detect(state, rest));
    if (table === undefined) return;
    const lines = this.#pending;
    const lastEnd = lines.at(-1)?.end ?? 0;
    const mayContinue = (first: number) =>
      state !== 'ended' && lastEnd - (lines[first]?.end ?? 0) <= this.options.maxRecordBytes;
    const texts = lines.map(({ text }) => text);
    const rows = splitRows(texts, table.layout.delimiter, mayContinue, this.options.quoting);
    for (const row of rows) this.#add(row, lines, table);
    this.#pending = lines.slice((rows.at(-1)?.last ?? -1) + 1);
  }

  #detect(state: 'more' | 'paused' | 'ended', rest: Line | undefined): Table | undefined {
    const lines = rest === undefined || rest.problem !== undefined ? this.#pending : [...this.#pending, rest];
    const above = (this.options.headerLine ?? 1) - 1;
    const last = lines.findIndex(({ end }, index) => index + 1 >= above + SAMPLE_LINES || end >= SAMPLE_BYTES);
    if (last === -1 && state === 'more') return undefined;
    const sample = last === -1 ? lines : lines.slice(0, Math.max(last + 1, 2));
    const problem = sample.find((line) => line.problem !== undefined)?.problem;
    if (problem !== undefined) throw new DataFileError(problem);
    const texts = sample.map(({ text }) => text);
    const detected = detectLayout(texts, this.options);
    if (detected === undefined) {
      const { headerLine, optionNames } = this.options;
      if (last !== -1) throw new DataFileError(`there is no header in the first ${sample.length} lines`);
      if (state === 'ended' && headerLine !== undefined && sample.length > 0) {
        throw new DataFileError(`${optionNames.headerLine} is ${headerLine}, but the input ends before that line`);
      }
      return undefined;
    }
    // During a pause, a line without rows below it may be a title.
    if (state === 'paused' && last === -1 && texts.slice(detected.dataStart).every((text) => text.trim() === '')) {
      return undefined;
    }
    if (detected.ambiguity !== undefined) throw new DataFileError(detected.ambiguity);
    detected.notes.forEach(this.#addNote);
    this.#pending = this.#pending.slice(detected.dataStart);
    return new Table(detected.layout, detected.header, this.options, this.#addNote);
  }

  #add(row: Row, lines: readonly Line[], table: Table): void {
    const [{ number: line }, { number: lastLine, end }] = [lines[row.first] as Line, lines[row.last] as Line];
    let message: string | undefined;
    for (let index = row.first; index <= row.last; index++) message ??= lines[index]?.problem;
    if (row.last > row.first) {
      const texts = lines.slice(row.first, row.last + 1).map(({ text }) => text);
      message ??= quoteAmbiguity(texts, line, table.layout, this.options);
    }
    message ??= table.problemOf(row, line);
    if (message === undefined && !table.isData(row.cells, line)) return;
    const checkpoint = { encoding: this.#input.encoding, line: lastLine + 1, layout: table.layout };
    if (message !== undefined) this.#items.push({ kind: 'bad', message, line, end, checkpoint });
    else {
      const json = table.jsonOf(row.cells, line);
      this.#items.push({ kind: 'record', json, key: table.keyOf(row.cells), line, end, checkpoint });
    }
  }
}

/** Checks and converts the rows of one layout. */
class Table {
  /** `{"id":`, `,"city":` and so on. */
  readonly #prefixes: readonly string[];
  readonly #keyColumn: number | undefined;
  readonly #mixedColumns = new Set<number>();
  readonly #noted = new Set<'header' | 'total'>();

  constructor(
    readonly layout: CsvLayout,
    private readonly header: readonly string[] | undefined,
    private readonly options: DataOptions,
    private readonly note: (message: string) => void,
  ) {
    const { keyField, optionNames } = options;
    this.#prefixes = layout.columns.map((name, index) => `${index === 0 ? '{' : ','}${JSON.stringify(name)}:`);
    this.#keyColumn = keyField === undefined ? undefined : columnIndex(layout.columns, keyField, optionNames.keyField);
  }

  problemOf({ cells, problem }: Row, line: number): string | undefined {
    if (problem === 'unclosed-quote') return `line ${line} has a quote that is not closed`;
    if (problem !== undefined) return `line ${line} has text after a closing quote: write a quote inside a field as ""`;
    const { columns, delimiter, hasShortRows = false } = this.layout;
    const filled = filledLength(cells);
    if (filled === 0 || (cells.length >= (hasShortRows ? 2 : columns.length) && filled <= columns.length))
      return undefined;
    const count = filled > columns.length ? filled : cells.length;
    const remedy = count > columns.length ? `; put quotes around a field that contains ${quoted(delimiter)}` : '';
    return `line ${line} has ${count} ${count === 1 ? 'field' : 'fields'} instead of ${columns.length}: ${quoted(cells.join(delimiter))}${remedy}`;
  }

  /** False for an empty row, and for the header that is repeated where files were concatenated. */
  isData(cells: readonly string[], line: number): boolean {
    if (filledLength(cells) === 0) return false;
    const { header } = this;
    if (header !== undefined && header.length > 1 && header.every((name, index) => name === (cells[index] ?? ''))) {
      this.#noteOnce('header', `line ${line} repeats the header; such lines are skipped`);
      return false;
    }
    if (TOTAL.test(cells[0] ?? ''))
      this.#noteOnce('total', `line ${line} looks like a row of totals, and is loaded as a record`);
    return true;
  }

  keyOf(cells: readonly string[]): string | null {
    const key = this.#keyColumn === undefined ? '' : (cells[this.#keyColumn] ?? '');
    return key === '' ? null : key;
  }

  jsonOf(cells: readonly string[], line: number): string {
    const { styles } = this.layout;
    let json = '';
    for (let index = 0; index < styles.length; index++) {
      const [cell, style] = [cells[index] ?? '', styles[index] ?? 'text'];
      const scalar = scalarJson(cell, style);
      if (scalar === undefined && style !== 'text') this.#noteMixed(index, cell, line);
      json += (this.#prefixes[index] ?? '') + (scalar ?? JSON.stringify(cell));
    }
    return `${json}}`;
  }

  #noteOnce(kind: 'header' | 'total', message: string): void {
    if (!this.#noted.has(kind)) this.note(message);
    this.#noted.add(kind);
  }

  #noteMixed(column: number, cell: string, line: number): void {
    if (this.#mixedColumns.has(column) || this.#mixedColumns.size >= MAX_MIXED_NOTES) return;
    this.#mixedColumns.add(column);
    const { decimalSeparator, textColumns } = this.options.optionNames;
    const remedy = mayBeNumber(cell)
      ? `${decimalSeparator} decides how to read it`
      : `${textColumns} keeps the whole column as text`;
    const name = quoted(this.layout.columns[column] ?? '');
    this.note(`line ${line}: ${quoted(cell)} stays text, although numbers in column ${name} are converted; ${remedy}`);
  }
}
