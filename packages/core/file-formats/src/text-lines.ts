/** Splits encoded input into numbered lines at LF, CRLF or CR. Buffers at most one line of the maximum length. */
import type { EncodedInput } from './encoded-input.js';

export interface Line {
  /** Without the line ending. Empty if the line has a problem. */
  readonly text: string;
  readonly number: number;
  /** The byte position after the line ending. */
  readonly end: number;
  /** Why the line cannot be read. */
  readonly problem: string | undefined;
}

const LF = 0x0a;
const CR = 0x0d;
/** A byte order mark left by concatenating files, or the end-of-file character of DOS. */
const STRAY_MARK = /^(?:\ufeff|\x1a$)/;

export class TextLines {
  /** The start of the current line was dropped because the line is too long. */
  #isOverlong = false;

  constructor(
    private readonly input: EncodedInput,
    private readonly maxBytes: number,
    private number: number,
  ) {}

  /** Removes the complete lines from the input. With `isPaused`, a final CR does not wait for an LF. */
  take(isPaused: boolean): Line[] {
    const { input } = this;
    const { width } = input;
    const lines: Line[] = [];
    let from = 0;
    let [lf, cr] = [input.indexOf(LF, 0), input.indexOf(CR, 0)];
    while (lf !== -1 || cr !== -1) {
      const isCr = cr !== -1 && (lf === -1 || cr < lf);
      const to = isCr ? cr : lf;
      if (isCr && !isPaused && input.unitAt(to + width) === -1) break;
      const end = to + (isCr && lf === cr + width ? 2 * width : width);
      lines.push(this.#toLine(from, to, end));
      this.#advance();
      from = end;
      if (lf !== -1 && lf < from) lf = input.indexOf(LF, from);
      if (cr !== -1 && cr < from) cr = input.indexOf(CR, from);
    }
    input.drop(from);
    if (input.bytes.length > this.maxBytes + width) {
      // The last code unit stays: it may be a CR.
      input.drop(input.bytes.length - (input.bytes.length % width) - width);
      this.#isOverlong = true;
    }
    return lines;
  }

  /** The last line if it has no line ending. It stays in the input. */
  peekRest(): Line | undefined {
    const { length } = this.input.bytes;
    return length === 0 ? undefined : this.#toLine(0, length, length);
  }

  takeRest(): Line[] {
    const rest = this.peekRest();
    if (rest === undefined) return [];
    this.input.drop(this.input.bytes.length);
    this.#advance();
    return [rest];
  }

  #advance(): void {
    this.number += 1;
    this.#isOverlong = false;
  }

  #toLine(from: number, to: number, after: number): Line {
    const { input, number } = this;
    const end = input.position + after;
    if (this.#isOverlong || to - from > this.maxBytes) return { text: '', number, end, problem: input.tooLong(number) };
    const text = input.decode(from, to, number);
    if (text === undefined) return { text: '', number, end, problem: input.invalid(number) };
    return { text: text.replace(STRAY_MARK, ''), number, end, problem: undefined };
  }
}
