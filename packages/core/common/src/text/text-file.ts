/** Reads a user-supplied text file, detecting its encoding. */
import { closeSync, openSync, readSync } from 'node:fs';
import { TextEncodingError, decodeText } from './encoding.js';
import { MAX_FILE_BYTES, tooLarge } from './limits.js';

/** The message gives the file, the problem and, if there is one, the remedy. */
export class TextFileError extends Error {
  override readonly name = 'TextFileError';

  constructor(
    readonly file: string,
    /** The problem, without the file name. */
    readonly problem: string,
    /** The system error code, such as ENOENT. Undefined if the file was read but is not valid text. */
    readonly code: string | undefined,
  ) {
    super(`${file} cannot be read: ${problem}`);
  }
}

const PROBLEMS: Readonly<Record<string, string>> = {
  ENOENT: 'it does not exist (ENOENT)',
  EACCES: 'this process has no permission to read it (EACCES)',
  EISDIR: 'it is a directory (EISDIR)',
};

/** Reads a text file, detecting its encoding. Throws only TextFileError. */
export function readTextFile(file: string | URL): string {
  try {
    return decodeText(readLimited(file));
  } catch (error) {
    throw textFileError(file, error);
  }
}

/** Reads in chunks, because a pipe or a device has no size to check beforehand. */
function readLimited(file: string | URL): Buffer {
  const descriptor = openSync(file, 'r');
  try {
    const chunks: Buffer[] = [];
    for (let total = 0; total <= MAX_FILE_BYTES; ) {
      const chunk = Buffer.allocUnsafe(64 * 1024);
      const length = readSync(descriptor, chunk);
      if (length === 0) return Buffer.concat(chunks);
      chunks.push(chunk.subarray(0, length));
      total += length;
    }
    throw new TextFileError(String(file), tooLarge(MAX_FILE_BYTES), undefined);
  } finally {
    closeSync(descriptor);
  }
}

/** Converts an error from reading or decoding a file to a TextFileError. */
export function textFileError(file: string | URL, error: unknown): TextFileError {
  if (error instanceof TextFileError) return error;
  const name = String(file);
  if (error instanceof TextEncodingError) return new TextFileError(name, error.message, undefined);
  const { code = 'failed' } = error as NodeJS.ErrnoException;
  return new TextFileError(name, PROBLEMS[code] ?? String(error), code);
}
