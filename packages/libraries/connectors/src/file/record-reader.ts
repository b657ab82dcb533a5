/**
 * Splits a text file into records: single lines, or multiline records that run from one line matching a pattern to the
 * next. Performs no I/O, and buffers only the incomplete record.
 *
 * Invariant: apart from a byte order mark, the records cover the file without gaps or overlaps; `end` is where the next
 * one begins.
 */
import { TextEncodingError, detectEncoding } from '@barnabas/connect';
import type { Checkpoint } from '@barnabas/connect';
import { FileText } from './file-text.js';

export interface TextRecord {
  /** Excludes the trailing line break. */
  readonly text: string;
  /** The file position of the first byte after the record. */
  readonly end: number;
  /** The record's last bytes, used to recognize its position later. */
  readonly tail: Buffer;
  /** Whether it contains bytes that are invalid in the file's encoding. */
  readonly isMalformed: boolean;
  /** Present for a row of a data file. `text` is then JSON, unless the row has a problem. */
  readonly data?: { readonly checkpoint: Checkpoint; readonly key?: string | null; readonly problem?: string };
}

/** What the log follower needs from the reader of a format. */
export type FileReader = Pick<
  RecordReader,
  'encoding' | 'readTo' | 'hasCompleteLines' | 'unfinished' | 'push' | 'flush' | 'end'
>;

export interface RecordOptions {
  /**
   * An Encoding Standard label, such as utf-8, utf-16le, windows-1252 or shift_jis. An encoding detected in the file
   * takes precedence.
   */
  readonly encoding: string;
  /** A matching line starts a new record. If omitted, each line is a record. */
  readonly start?: RegExp;
  /** A longer record is split. */
  readonly maxBytes: number;
}

/** The number of bytes at the end of a record that are compared to find its position again. */
export const TAIL_BYTES = 64;

export class RecordReader {
  /** Undefined until the encoding has been detected from the file's first bytes. */
  #text: FileText | undefined;
  /** Bytes of the unfinished record, from `#position` of the file. */
  #remainder: Buffer = Buffer.alloc(0);
  #position: number;
  /** The start of the incomplete line in `#remainder`, and how far it has been scanned for a line break. */
  #line = 0;
  #scanned = 0;

  /** `head`: the file's first bytes, at least up to `position` or a few hundred. */
  constructor(
    private readonly options: RecordOptions,
    position: number,
    head: Buffer = Buffer.alloc(0),
  ) {
    this.#position = position;
    if (position > 0) this.#begin(head, true);
  }

  /** The encoding's name in the Encoding Standard. */
  get encoding(): string {
    return this.#text?.encoding ?? this.options.encoding;
  }

  /** Where the unfinished record begins. */
  get position(): number {
    return this.#position;
  }

  /** The position up to which the file has been read. */
  get readTo(): number {
    return this.#position + this.#remainder.length;
  }

  /** Whether complete lines are buffered, waiting for the rest of their record. */
  get hasCompleteLines(): boolean {
    return this.#line > 0 || (this.#text === undefined && this.#remainder.length > 0);
  }

  /** The buffered text that is waiting for a line break. */
  get unfinished(): string {
    return this.#remainder.length === 0 ? '' : this.#decode(0, this.#remainder.length).text;
  }

  /** Appends the file's next bytes and returns the records that they complete. */
  push(chunk: Buffer): TextRecord[] {
    this.#remainder = this.#remainder.length === 0 ? chunk : Buffer.concat([this.#remainder, chunk]);
    return this.#splitRecords(false);
  }

  #splitRecords(isFinal: boolean): TextRecord[] {
    if (this.#text === undefined && !this.#begin(this.#remainder, isFinal)) return [];
    // Earlier releases treated a UTF-16 line break as one byte, and may have stored the offset just after that byte.
    if (this.#text?.isWide === true && this.#position % 2 === 1 && this.#remainder.length > 0) this.#drop(1);
    const records: TextRecord[] = [];
    let start = 0;
    const emit = (to: number): void => {
      while (start < to) {
        const end = to - start > this.options.maxBytes ? this.#boundary(start + this.options.maxBytes, start) : to;
        records.push(this.#record(start, end));
        start = end;
      }
    };
    for (let end = this.#lineEnd(); end !== -1; end = this.#lineEnd()) {
      const first = this.options.start;
      if (first === undefined) emit(end);
      else {
        if (this.#line > start && this.#startsRecord(first, end)) emit(this.#line);
        if (end - start >= this.options.maxBytes) emit(end);
      }
      this.#line = end;
      this.#scanned = end;
    }
    while (this.#remainder.length - start > this.options.maxBytes) {
      emit(this.#boundary(start + this.options.maxBytes, start));
      this.#line = start;
    }
    this.#drop(start);
    return records;
  }

  /** Emits the buffered complete lines as a record. Called when the file has been idle. */
  flush(): TextRecord[] {
    const first = this.#text === undefined ? this.#splitRecords(true) : [];
    if (this.#line === 0) return first;
    const record = this.#record(0, this.#line);
    this.#drop(this.#line);
    return [...first, record];
  }

  /** Handles the end of the file, where the last line needs no line break. */
  end(): TextRecord[] {
    const leading = this.#text === undefined ? this.#splitRecords(true) : [];
    if (this.#remainder.length === 0) return leading;
    const first = this.options.start;
    const before =
      first !== undefined && this.#line > 0 && this.#startsRecord(first, this.#remainder.length) ? this.flush() : [];
    this.#line = this.#remainder.length;
    return [...leading, ...before, ...this.flush()];
  }

  /** Detects the encoding from the file's first bytes. Returns false if there are not enough yet. */
  #begin(head: Buffer, isFinal: boolean): boolean {
    try {
      const detected = detectEncoding(head, isFinal);
      if (detected === undefined) return false;
      const named = new FileText(this.options.encoding);
      // Without a byte order mark, UTF-16 is recognized by its NUL bytes, which UTF-8 text does not contain.
      this.#text = detected.markBytes > 0 || named.encoding === 'utf-8' ? new FileText(detected.encoding) : named;
      if (this.#position === 0) this.#drop(detected.markBytes);
    } catch (error) {
      if (!(error instanceof TextEncodingError)) throw error;
      this.#text = new FileText(this.options.encoding);
    }
    return true;
  }

  #startsRecord(start: RegExp, lineEnd: number): boolean {
    return start.test(withoutBreak(this.#decode(this.#line, lineEnd).text));
  }

  #drop(bytes: number): void {
    const rest = this.#remainder.subarray(bytes);
    // Copy a small remainder, so that it does not keep the whole chunk in memory.
    this.#remainder = bytes > rest.length ? Buffer.from(rest) : rest;
    this.#position += bytes;
    this.#line = Math.max(0, this.#line - bytes);
    this.#scanned = Math.max(this.#line, this.#scanned - bytes);
  }

  #record(from: number, to: number): TextRecord {
    const { text, isMalformed } = this.#decode(from, to);
    return {
      text: withoutBreak(text),
      isMalformed,
      end: this.#position + to,
      tail: this.#remainder.subarray(Math.max(from, to - TAIL_BYTES), to),
    };
  }

  #decode(from: number, to: number): { readonly text: string; readonly isMalformed: boolean } {
    return this.#text?.decode(this.#remainder.subarray(from, to)) ?? { text: '', isMalformed: false };
  }

  /** Returns the position after the next line break, or -1. */
  #lineEnd(): number {
    if (this.#text?.isWide !== true) {
      const index = this.#remainder.indexOf(10, this.#scanned);
      if (index === -1) this.#scanned = this.#remainder.length;
      return index === -1 ? -1 : index + 1;
    }
    const low = this.#text.encoding === 'utf-16le' ? 0 : 1;
    // Characters start at even file positions, and so do records.
    let position = this.#scanned - (this.#scanned % 2);
    for (; position + 1 < this.#remainder.length; position += 2) {
      if (this.#remainder[position + low] === 10 && this.#remainder[position + 1 - low] === 0) return position + 2;
    }
    this.#scanned = position;
    return -1;
  }

  /** Returns the last character boundary at or before `at`. */
  #boundary(at: number, start: number): number {
    let place = at;
    if (this.#text?.isWide === true) {
      place -= (place - start) % 2;
      const high = this.#remainder[place - (this.#text.encoding === 'utf-16le' ? 1 : 2)] ?? 0;
      return high >= 0xd8 && high < 0xdc && place - 2 > start ? place - 2 : Math.max(place, start + 2);
    }
    if (this.#text?.encoding !== 'utf-8') return place;
    while (place > start + 1 && place > at - 3 && ((this.#remainder[place] ?? 0) & 0xc0) === 0x80) place--;
    return place;
  }
}

function withoutBreak(text: string): string {
  if (!text.endsWith('\n')) return text;
  return text.slice(0, text.endsWith('\r\n') ? -2 : -1);
}
