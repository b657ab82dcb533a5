/**
 * Decodes text files in UTF-8 or UTF-16 (either byte order), with or without a byte order mark. Other encodings cannot
 * be detected, so unless the caller specifies one, such text is rejected with the offending line. Pure.
 *
 *   decodeText(bytes)              decodes a whole file
 *   new TextReader().push(chunk)   decodes a file in chunks
 *   detectEncoding(start)          for callers that must track byte positions
 *
 * The byte order mark is always stripped. Line endings are preserved, and `linesOf` accepts those of every platform.
 */
import { isUtf8 } from 'node:buffer';
import { TextDecoder } from 'node:util';

/** The text is in an unknown encoding or does not match its declared one. The message gives the line and the remedy. */
export class TextEncodingError extends Error {
  /** The name of the error class. */
  override readonly name = 'TextEncodingError';
}

export type UnicodeEncoding = 'utf-8' | 'utf-16le' | 'utf-16be';

/** The result of detecting a text's encoding. */
export interface DetectedEncoding {
  /** The detected Unicode encoding. */
  readonly encoding: UnicodeEncoding;
  /** Length of the byte order mark at the start; 0 without one. */
  readonly markBytes: number;
}

const NEWLINE = 0x0a;
const REMEDY = 'save the file as UTF-8';
const MARKS: readonly (readonly [encoding: UnicodeEncoding | 'utf-32', mark: readonly number[]])[] = [
  ['utf-32', [0xff, 0xfe, 0, 0]],
  ['utf-32', [0, 0, 0xfe, 0xff]],
  ['utf-8', [0xef, 0xbb, 0xbf]],
  ['utf-16le', [0xff, 0xfe]],
  ['utf-16be', [0xfe, 0xff]],
];
/** Enough bytes to detect any byte order mark, or UTF-16 without one. */
const DETECTION_BYTES = 4;

/**
 * Detects a text's encoding from its byte order mark, or from the NUL byte that UTF-16 adds to each of the first two
 * characters. Defaults to `utf-8` without validating the text. Returns undefined if more bytes are needed, which never
 * happens with `isWhole`. Throws a TextEncodingError for UTF-32.
 */
export function detectEncoding(start: Uint8Array, isWhole: true): DetectedEncoding;
export function detectEncoding(start: Uint8Array, isWhole?: boolean): DetectedEncoding | undefined;
export function detectEncoding(start: Uint8Array, isWhole = false): DetectedEncoding | undefined {
  if (!isWhole && start.length < DETECTION_BYTES && needsMoreBytes(start)) return undefined;
  for (const [encoding, mark] of MARKS) {
    if (start.length < mark.length || !mark.every((byte, index) => start[index] === byte)) continue;
    if (encoding === 'utf-32') throw new TextEncodingError(`UTF-32 is not supported: ${REMEDY}`);
    return { encoding, markBytes: mark.length };
  }
  if (start.length < 2) return { encoding: 'utf-8', markBytes: 0 };
  const [first = 1, second = 1, third = first, fourth = second] = start;
  const isWide = (letter: number, nul: number) => letter !== 0 && nul === 0;
  if (isWide(first, second) && isWide(third, fourth)) return { encoding: 'utf-16le', markBytes: 0 };
  if (isWide(second, first) && isWide(fourth, third)) return { encoding: 'utf-16be', markBytes: 0 };
  return { encoding: 'utf-8', markBytes: 0 };
}

/** Whether the bytes could be the start of a byte order mark, or of a UTF-16 character that contains a NUL byte. */
function needsMoreBytes(start: Uint8Array): boolean {
  if (start.length <= 1 || (start[0] === 0) !== (start[1] === 0)) return true;
  return MARKS.some(([, mark]) => start.every((byte, index) => byte === mark[index]));
}

/** Returns an encoding's name in the Encoding Standard, such as `windows-1252` for latin1, or undefined if unknown. */
export function encodingNamed(label: string): string | undefined {
  try {
    return new TextDecoder(label).encoding;
  } catch {
    return undefined;
  }
}

/**
 * Decodes a complete text. `encoding` is `auto`, or an Encoding Standard label (utf-16le, windows-1252, shift_jis) if
 * the encoding is known. Throws only TextEncodingError.
 */
export function decodeText(bytes: Uint8Array, encoding = 'auto'): string {
  const detected = encoding === 'auto' ? detectEncoding(bytes, true) : undefined;
  // Several times faster than a TextDecoder in streaming mode.
  if (detected?.encoding === 'utf-8' && isUtf8(bytes))
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('utf8', detected.markBytes);
  const reader = new TextReader(encoding);
  return reader.push(bytes) + reader.end();
}

/** Decodes text from chunks that may be split at any byte. Its methods throw only TextEncodingError. */
export class TextReader {
  #decoder: TextDecoder | undefined;
  #encoding: string | undefined;
  /** Bytes not yet passed to the decoder: those needed to detect the encoding, or an incomplete character. */
  #rest: Uint8Array = new Uint8Array(0);
  #lines = 0;

  /** `encoding` has the same meaning as in `decodeText`. */
  constructor(encoding = 'auto') {
    if (encoding !== 'auto') this.#begin(encoding);
  }

  /** The encoding's name in the Encoding Standard, or undefined until it has been detected from the first bytes. */
  get encoding(): string | undefined {
    return this.#encoding;
  }

  /** Adds a chunk and returns the text that can now be decoded. */
  push(chunk: Uint8Array): string {
    return this.#read(chunk, false);
  }

  /** Returns the remaining text. Throws if the input ends in the middle of a character. */
  end(): string {
    return this.#read(new Uint8Array(0), true);
  }

  #begin(encoding: string): void {
    try {
      this.#decoder = new TextDecoder(encoding, { fatal: true });
    } catch {
      throw new TextEncodingError(`unknown encoding ${JSON.stringify(encoding)}: use utf-8 or windows-1252`);
    }
    this.#encoding = this.#decoder.encoding;
  }

  #read(chunk: Uint8Array, isLast: boolean): string {
    let bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk]);
    if (this.#decoder === undefined) {
      const detected = detectEncoding(bytes, isLast);
      if (detected === undefined) {
        this.#rest = Uint8Array.from(bytes);
        return '';
      }
      this.#begin(detected.encoding);
    }
    // The decoder does not report the position of an error, so UTF-8 is validated here, in complete characters.
    const completeLength =
      this.#encoding === 'utf-8' && !isLast ? bytes.length - cutCharacterBytes(bytes) : bytes.length;
    this.#rest = Uint8Array.from(bytes.subarray(completeLength));
    bytes = bytes.subarray(0, completeLength);
    if (this.#encoding === 'utf-8' && !isUtf8(bytes)) throw this.#notUtf8(bytes);
    const text = this.#decode(bytes, isLast);
    for (let index = text.indexOf('\n'); index !== -1; index = text.indexOf('\n', index + 1)) this.#lines++;
    return text;
  }

  #decode(bytes: Uint8Array, isLast: boolean): string {
    try {
      // Always use streaming mode. Otherwise Node.js 20 decodes windows-1252 as ISO 8859-1, which lacks the euro sign.
      const text = this.#decoder?.decode(bytes, { stream: true }) ?? '';
      return isLast ? text + (this.#decoder?.decode() ?? '') : text;
    } catch {
      const place = this.#lines === 0 ? 'it' : `the text after line ${this.#lines}`;
      throw new TextEncodingError(`${place} is not ${this.#encoding?.toUpperCase() ?? ''}: ${REMEDY}`);
    }
  }

  #notUtf8(bytes: Uint8Array): TextEncodingError {
    const line = this.#lines + lineThatIsNotUtf8(bytes);
    return new TextEncodingError(
      `line ${line} is not UTF-8: ${REMEDY}, for example with "iconv -f WINDOWS-1252 -t UTF-8"`,
    );
  }
}

/** Returns the number of trailing bytes that form an incomplete UTF-8 character. */
function cutCharacterBytes(bytes: Uint8Array): number {
  for (let distance = 1; distance <= Math.min(3, bytes.length); distance++) {
    const byte = bytes[bytes.length - distance] ?? 0;
    if (byte >= 0xc0) return distance < (byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : 2) ? distance : 0;
    if (byte < 0x80) return 0;
  }
  return 0;
}

function lineThatIsNotUtf8(bytes: Uint8Array): number {
  let line = 1;
  for (let from = 0; from < bytes.length; line++) {
    const end = bytes.indexOf(NEWLINE, from);
    if (end === -1 || !isUtf8(bytes.subarray(from, end))) return line;
    from = end + 1;
  }
  return line;
}

/** Splits text at Unix, Windows or classic Mac OS line endings. A final line ending does not add an empty line. */
export function linesOf(text: string): readonly string[] {
  const lines = text.split(/\r\n|\r|\n/);
  if (lines.at(-1) === '') lines.pop();
  return lines;
}

/** Strips the final line ending that editors add. For passwords and tokens. */
export function withoutLastLineEnd(text: string): string {
  return text.replace(/(?:\r\n|\r|\n)$/, '');
}
