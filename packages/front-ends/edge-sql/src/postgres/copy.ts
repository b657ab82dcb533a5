/** COPY (SELECT …) TO STDOUT and COPY table TO STDOUT, for bulk export as tab-separated text, CSV or binary data. */
import { PostgresError, SQLSTATE } from './errors.js';
import { binaryTuple, copyData, copyOut } from './messages.js';
import type { Copy, Run, Step } from './running-statement.js';
import type { Column } from './types.js';

interface Format {
  readonly isCsv: boolean;
  readonly isBinary: boolean;
  readonly hasHeader: boolean;
  readonly delimiter: string;
  /** The string that represents NULL. */
  readonly nullText: string;
  readonly quote: string;
  /** Precedes a quote, and itself, inside a quoted value. */
  readonly escape: string;
}

interface CopyStatement {
  readonly query: string;
  /**
   * The number of characters before the query. If COPY names a table, it is adjusted for the text added to form a
   * query.
   */
  readonly shift: number;
  readonly format: Format;
}

const NAME = '(?:"(?:[^"]|"")+"|[\\p{L}_][\\p{L}\\p{N}_$]*)';
const TABLE = new RegExp(`^COPY\\s+(${NAME}(?:\\s*\\.\\s*${NAME})?)\\s*(?:\\(([^()]*)\\)\\s*)?(TO|FROM)\\s+`, 'iu');
const TARGET = /^STDOUT\b\s*(?:WITH\b)?\s*/i;
const OPTION = /\s*(\w+)\s*(?:=|AS\b)?\s*([eE]?'(?:[^']|'')*'|"\w+"|\w+)?\s*(?:,|$)?/y;
/** Options in the legacy syntax, where keywords such as CSV and HEADER have no value. */
const OLD_OPTION = /\s*(?:(CSV|HEADER|BINARY)\b|(DELIMITER|NULL|QUOTE|ESCAPE)\s*(?:AS\b)?\s*([eE]?'(?:[^']|'')*'))/iy;

const invalid = (reason: string, at: number, state: string = SQLSTATE.syntax): PostgresError =>
  new PostgresError(state, reason, { at });

export function copyOf(text: string): CopyStatement {
  const table = TABLE.exec(text);
  if (table !== null) {
    const [before, name = '', columns, direction = ''] = table;
    if (/^from$/i.test(direction)) {
      throw invalid('COPY FROM is not supported; use INSERT to write records', 0, SQLSTATE.notSupported);
    }
    const start = `SELECT ${columns?.trim() || '*'} FROM `;
    const format = formatOf(text, before.length);
    return { query: `${start}${name}`, shift: text.indexOf(name) - start.length, format };
  }
  const open = /^COPY\s*\(/i.exec(text)?.[0].length;
  if (open === undefined) throw invalid('expected a table name or a parenthesized SELECT after COPY', 'COPY'.length);
  const end = closingIndex(text, open);
  const to = /^\)\s*TO\s+/i.exec(text.slice(end))?.[0].length;
  if (to === undefined) throw invalid('expected TO STDOUT', Math.min(text.length, end + 1));
  return { query: text.slice(open, end), shift: open, format: formatOf(text, end + to) };
}

const TOKEN = /'(?:[^']|'')*'|"(?:[^"]|"")*"|--[^\n]*|\/\*[\s\S]*?\*\/|[()]|[^'"()/-]+|[\s\S]/g;

/** Finds the closing parenthesis that matches the one opened before `start`. */
function closingIndex(text: string, start: number): number {
  let depth = 1;
  TOKEN.lastIndex = start;
  for (let piece = TOKEN.exec(text); piece !== null; piece = TOKEN.exec(text)) {
    if (piece[0] === '(') depth += 1;
    if (piece[0] === ')') depth -= 1;
    if (depth === 0) return piece.index;
  }
  throw invalid('expected ")"', text.length);
}

function formatOf(text: string, at: number): Format {
  const target = TARGET.exec(text.slice(at))?.[0].length;
  if (target === undefined) throw invalid('COPY supports only STDOUT as its destination', at, SQLSTATE.notSupported);
  const options = optionsIn(text, at + target);
  const isCsv = /^csv$/i.test(options.get('format') ?? 'text');
  const isBinary = /^binary$/i.test(options.get('format') ?? 'text');
  if (!isCsv && !isBinary && !/^text$/i.test(options.get('format') ?? 'text')) {
    throw invalid('the COPY format must be text, csv or binary', at, SQLSTATE.notSupported);
  }
  const misplacedOption = (isCsv ? [] : ['quote', 'escape', ...(isBinary ? ['delimiter', 'null'] : [])]).find((name) =>
    options.has(name),
  );
  if (misplacedOption !== undefined)
    throw invalid(`the COPY option ${misplacedOption} does not apply to this format`, at, SQLSTATE.notSupported);
  if (!/^(?:utf\W?8|unicode)$/i.test(options.get('encoding') ?? 'utf8'))
    throw invalid('the COPY encoding must be UTF8', at, SQLSTATE.notSupported);
  const format: Format = {
    isCsv,
    isBinary,
    hasHeader: /^(true|on|1|match)$/i.test(options.get('header') ?? 'off'),
    delimiter: options.get('delimiter') ?? (isCsv ? ',' : '\t'),
    nullText: options.get('null') ?? (isCsv ? '' : '\\N'),
    quote: options.get('quote') ?? '"',
    escape: options.get('escape') ?? options.get('quote') ?? '"',
  };
  if (isBinary && format.hasHeader) throw invalid('binary COPY has no header line', at, SQLSTATE.notSupported);
  if (format.escape.length !== 1) throw invalid('the COPY escape must be one character', at, SQLSTATE.invalidParameter);
  if ([format.delimiter, format.quote].some((item) => item.length !== 1 || /[\r\n\\]/.test(item))) {
    throw invalid(
      'the COPY delimiter and quote must each be one character, other than a newline or backslash',
      at,
      SQLSTATE.invalidParameter,
    );
  }
  return format;
}

/** Parses `(FORMAT csv, HEADER)`, or the legacy syntax `CSV HEADER DELIMITER ';'`. */
function optionsIn(text: string, start: number): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  const isNew = text[start] === '(';
  const end = isNew ? closingIndex(text, start + 1) : text.length;
  const pattern = isNew ? OPTION : OLD_OPTION;
  for (
    let position = isNew ? start + 1 : start;
    text.slice(position, end).trim() !== '';
    position = pattern.lastIndex
  ) {
    pattern.lastIndex = position;
    const [, word, second, third] = pattern.exec(text.slice(0, end)) ?? [];
    const [name, value] = isNew ? [word, second ?? 'true'] : [word ?? second, third ?? 'true'];
    if (name === undefined || !OPTIONS.has(name.toLowerCase())) throw invalid('unknown COPY option', position);
    if (/^(csv|binary)$/i.test(name)) found.set('format', name);
    else found.set(name.toLowerCase(), unquote(value));
  }
  return found;
}

const OPTIONS = new Set('format header delimiter null quote escape encoding csv binary'.split(' '));

function unquote(value: string): string {
  const inner = /^[eE]?'([\s\S]*)'$/.exec(value)?.[1]?.replaceAll("''", "'");
  if (inner === undefined) return value.replaceAll('"', '');
  return /^e/i.test(value) ? inner.replace(/\\t/g, '\t').replace(/\\\\/g, '\\') : inner;
}

const ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t', '\\': '\\\\' };

/** Converts the rows of a query to COPY data. */
export function copied(run: Run, format: Format): Run {
  const { columns = [] } = run;
  let count = 0;
  const next = async (): Promise<Step> => {
    const step = await run.next();
    if (step.kind === 'row') count += 1;
    return step.kind === 'end' ? { kind: 'end', tag: `COPY ${count}` } : step;
  };
  return {
    columns: undefined,
    copy: format.isBinary ? binaryCopy(columns) : textCopy(columns, format),
    next,
    close: () => run.close(),
  };
}

function textCopy(columns: readonly Column[], format: Format): Copy {
  const line = (values: readonly (string | null)[]) => copyData(Buffer.from(lineOf(values, format)));
  return {
    begin: [copyOut(columns.length), ...(format.hasHeader ? [line(columns.map(({ name }) => name))] : [])],
    row: (values) => line(texts(columns, values)),
    end: () => [],
  };
}

/** The signature, the flags and the length of the header extension. */
const BINARY_HEADER = Buffer.concat([Buffer.from('PGCOPY\n\xff\r\n\0', 'latin1'), Buffer.alloc(8)]);
const BINARY_TRAILER = Buffer.from([0xff, 0xff]);

/** PostgreSQL sends the header in one message with the first row or the trailer, and clients rely on that. */
function binaryCopy(columns: readonly Column[]): Copy {
  const unsent = [BINARY_HEADER];
  return {
    begin: [copyOut(columns.length, 1)],
    row: (values) => copyData(...unsent.splice(0), binaryTuple(columns, values)),
    end: () => [copyData(...unsent.splice(0), BINARY_TRAILER)],
  };
}

const texts = (columns: readonly Column[], values: readonly unknown[]): readonly (string | null)[] =>
  columns.map(({ type }, index) => {
    const value = values[index];
    return value === null || value === undefined ? null : type.text(value);
  });

function lineOf(values: readonly (string | null)[], { isCsv, delimiter, nullText, quote, escape }: Format): string {
  const displayed = values.map((value) => {
    if (value === null) return nullText;
    if (!isCsv) {
      return value
        .replace(/[\n\r\t\\]/g, (item) => ESCAPES[item] ?? item)
        .replaceAll(delimiter, (item) => (item === '\t' ? item : `\\${item}`));
    }
    // Also quote a value that would be read as NULL or as the end-of-data marker.
    const isPlain =
      value !== nullText && value !== '\\.' && ![delimiter, quote, '\n', '\r'].some((item) => value.includes(item));
    return isPlain
      ? value
      : `${quote}${value.replace(/[^]/g, (item) => (item === quote || item === escape ? escape + item : item))}${quote}`;
  });
  return `${displayed.join(delimiter)}\n`;
}
