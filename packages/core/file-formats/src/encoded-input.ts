/**
 * The unread bytes of a data file, with their position and encoding. Readers look for ASCII delimiters in the bytes and
 * decode only what lies between them, so every record has an exact byte position in any encoding.
 */
import { isUtf8 } from 'node:buffer';
import { TextDecoder } from 'node:util';
import { TextEncodingError, detectEncoding, encodingNamed } from '@barnabas/common/text';
import { DataFileError } from './types.js';
import type { DataOptions, Resume } from './types.js';

const SIGNATURES: readonly (readonly [hex: string, problem: string])[] = [
  ['504b0304', 'is a ZIP archive or an Excel workbook: unpack it, or save the sheet as CSV'],
  ['d0cf11e0', 'is an Excel 97 workbook: save the sheet as CSV'],
  ['1f8b', 'is compressed with gzip: decompress it first, for example with gunzip -c'],
  ['28b52ffd', 'is compressed with Zstandard: decompress it first, for example with zstd -dc'],
  ['5041523115', 'is a Parquet file: convert it to CSV or JSON Lines'],
];
const SIGNATURE_BYTES = 5;
/** Bytes that windows-1252 does not define, and sequences that are typical of Cyrillic, Greek and East Asian encodings. */
const NOT_WESTERN = /[\x81\x8d\x8f\x90\x9d]|[\x80-\xff]{4}|[\x82\x83].[\x82\x83]/;

export class EncodedInput {
  bytes: Buffer = Buffer.alloc(0);
  /** The file position of `bytes[0]`. */
  position: number;
  /** `auto` is UTF-8, with windows-1252 for text that is not valid UTF-8. Empty until the first bytes are known. */
  encoding = '';
  /** Bytes in a code unit. */
  width = 1;
  #decoder: TextDecoder | undefined;
  #hasGuessed = false;

  constructor(
    private readonly options: DataOptions,
    private readonly note: (message: string) => void,
    resume?: Resume,
  ) {
    this.position = resume?.position ?? 0;
    if (resume !== undefined) this.#use(resume.encoding);
  }

  append(chunk: Buffer): void {
    this.bytes = this.bytes.length === 0 ? chunk : Buffer.concat([this.bytes, chunk]);
  }

  drop(count: number): void {
    this.bytes = this.bytes.subarray(count);
    this.position += count;
  }

  /** Detects the encoding. Returns false while more bytes are needed. */
  begin(isComplete: boolean): boolean {
    if (this.encoding !== '') return true;
    if (this.bytes.length < (isComplete ? 1 : SIGNATURE_BYTES)) return false;
    const start = this.bytes.toString('hex', 0, SIGNATURE_BYTES);
    const [, problem] = SIGNATURES.find(([hex]) => start.startsWith(hex)) ?? [];
    if (problem !== undefined) throw new DataFileError(`the input ${problem}`);
    try {
      const { encoding, markBytes } = detectEncoding(this.bytes, true);
      const isEvident = markBytes > 0 || (encoding !== 'utf-8' && this.options.encoding === 'auto');
      this.#use(isEvident ? encoding : this.options.encoding);
      this.drop(markBytes);
    } catch (error) {
      throw error instanceof TextEncodingError ? new DataFileError(`cannot read the input: ${error.message}`) : error;
    }
    return true;
  }

  /** The code unit at a byte index; -1 beyond the end. */
  unitAt(index: number): number {
    if (this.width === 1) return this.bytes[index] ?? -1;
    if (index + 1 >= this.bytes.length) return -1;
    return this.encoding === 'utf-16le' ? this.bytes.readUInt16LE(index) : this.bytes.readUInt16BE(index);
  }

  /** The byte index of the next ASCII character with this code, or -1. */
  indexOf(code: number, from: number): number {
    if (this.width === 1) return this.bytes.indexOf(code, from);
    for (let index = from; index + 1 < this.bytes.length; index += 2) if (this.unitAt(index) === code) return index;
    return -1;
  }

  /** Returns undefined if the bytes are not valid in the encoding; `invalid` then gives the message. */
  decode(from: number, to: number, line: number): string | undefined {
    if (this.encoding === 'auto' || this.encoding === 'utf-8') {
      const text = this.bytes.toString('utf8', from, to);
      if (!text.includes('\ufffd') || isUtf8(this.bytes.subarray(from, to))) return text;
      if (this.encoding === 'utf-8' || NOT_WESTERN.test(this.bytes.toString('latin1', from, to))) return undefined;
      if (!this.#hasGuessed) {
        const option = this.options.optionNames.encoding;
        this.note(
          `line ${line} is not UTF-8 and is read as windows-1252; set ${option} if the file has another encoding`,
        );
      }
      this.#hasGuessed = true;
    }
    this.#decoder ??= new TextDecoder(this.encoding === 'auto' ? 'windows-1252' : this.encoding, { fatal: true });
    try {
      // Streaming mode: otherwise Node 20 decodes windows-1252 as ISO 8859-1, which has no euro sign.
      return this.#decoder.decode(this.bytes.subarray(from, to), { stream: true }) + this.#decoder.decode();
    } catch {
      this.#decoder = undefined;
      return undefined;
    }
  }

  invalid(line: number): string {
    const expected = this.encoding === 'auto' ? 'UTF-8 or windows-1252' : this.encoding;
    const option = this.options.optionNames.encoding;
    return `line ${line} is not valid ${expected}: set ${option} to the file's encoding, such as windows-1251 or shift_jis`;
  }

  tooLong(line: number): string {
    const { maxRecordBytes, optionNames } = this.options;
    return `line ${line} exceeds the limit of ${maxRecordBytes} bytes: raise ${optionNames.maxRecordBytes}`;
  }

  #use(label: string): void {
    const encoding = label === 'auto' ? label : encodingNamed(label);
    if (encoding === undefined) throw new DataFileError(`unknown encoding ${JSON.stringify(label)}`);
    this.encoding = encoding;
    this.width = encoding.startsWith('utf-16') ? 2 : 1;
  }
}
