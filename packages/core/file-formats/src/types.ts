/** The interface of data file readers. A reader does no I/O: its caller pushes bytes and receives records. */

/** The whole file is unreadable. The message gives the cause and the remedy. */
export class DataFileError extends Error {
  /** The name of the error class. */
  override readonly name = 'DataFileError';
}

export type DataOption =
  | 'encoding'
  | 'maxRecordBytes'
  | 'keyField'
  | 'delimiter'
  | 'headerLine'
  | 'columns'
  | 'decimalSeparator'
  | 'textColumns';

/** `double`: a field may be enclosed in double quotes. `none`: a quote is an ordinary character. */
export type Quoting = 'double' | 'none';

/** Options of the CSV and JSON readers. */
export interface DataOptions {
  /** `auto`, or a label of the Encoding Standard. A byte order mark takes precedence. */
  readonly encoding: string;
  /** The maximum size of one record, in bytes. */
  readonly maxRecordBytes: number;
  /** The column or field that becomes the record key. */
  readonly keyField?: string | undefined;
  /** Default: detected. */
  readonly delimiter?: string | undefined;
  /** The delimiter that the format implies. Unlike `delimiter`, it is rejected if the file plainly uses another one. */
  readonly defaultDelimiter?: string | undefined;
  /** Default: `double`, but a quoted field whose lines look like separate rows is an error. */
  readonly quoting?: Quoting | undefined;
  /** The line of the column names, from 1. Default: detected. */
  readonly headerLine?: number | undefined;
  /** Column names for a file without a header, or in place of the names on `headerLine`. */
  readonly columns?: readonly string[] | undefined;
  /** Decides what `1,000` and `1.000` mean. Default: ambiguous numbers stay text. */
  readonly decimalSeparator?: '.' | ',' | undefined;
  /** Columns that are never converted to numbers or booleans; `*` is all of them. */
  readonly textColumns?: readonly string[] | undefined;
  /** The caller's spelling of each option, for messages. */
  readonly optionNames: Readonly<Record<DataOption, string>> & { readonly quoting?: string };
}

/**
 * How a column's values are converted.
 *
 *   text    never
 *   plain   12.5 and 1.234 are numbers
 *   strict  12.5 is a number, but 1.234 stays text because the point may group thousands
 *   point   1,234.5 is a number
 *   comma   1.234,5 is a number
 */
export type ColumnStyle = 'text' | 'plain' | 'strict' | 'point' | 'comma';

export interface CsvLayout {
  readonly delimiter: string;
  readonly columns: readonly string[];
  readonly styles: readonly ColumnStyle[];
  /** The file's writer omits empty fields at the end of a row, so a short row is not an error. */
  readonly hasShortRows?: boolean;
}

/** The state that a reader needs to resume in the middle of a file. It is JSON, so that callers can store it. */
export interface Checkpoint {
  /** The file's text encoding. */
  readonly encoding: string;
  /** The number of the next line. */
  readonly line: number;
  /** The detected layout of a CSV file. */
  readonly layout?: CsvLayout;
  /** The position is inside a top-level JSON array. */
  readonly isInArray?: boolean;
}

/** A checkpoint and the position at which it applies. */
export interface Resume extends Checkpoint {
  /** The byte position in the file: the `end` of the last item that was read. */
  readonly position: number;
}

interface Located {
  /** The first line, from 1. */
  readonly line: number;
  /** The byte position after the item, at which a reader can resume with `checkpoint`. */
  readonly end: number;
  readonly checkpoint: Checkpoint;
}

/** A reader's output: a record, an unreadable row, or a note for the user. */
export type DataItem =
  | (Located & { readonly kind: 'record'; readonly json: string; readonly key: string | null })
  /** A row that cannot be read. The message names its line. Reading continues after it. */
  | (Located & { readonly kind: 'bad'; readonly message: string })
  /** A decision about the input that the user should know. */
  | { readonly kind: 'note'; readonly message: string };

/** Every method may throw a DataFileError. The items do not depend on where the chunks are cut. */
export interface DataReader {
  /** Whether `flush` may return more items. */
  readonly isHolding: boolean;
  /** Reads the next chunk of input, and returns the items that are ready. */
  push(chunk: Buffer): DataItem[];
  /**
   * The input has paused: returns the complete rows that were held back to detect the layout. With `mayBeEnd`, a last row
   * that lacks only its line ending is returned too.
   */
  flush(mayBeEnd: boolean): DataItem[];
  /** Ends the input, and returns the remaining items. */
  end(): DataItem[];
}

const MAX_QUOTED_CHARACTERS = 60;

/** A value from the file, made safe and short for a message. */
export function quoted(text: string): string {
  return JSON.stringify(text.length > MAX_QUOTED_CHARACTERS ? `${text.slice(0, MAX_QUOTED_CHARACTERS)}…` : text);
}
