/** Redraws lines in place on a terminal. Lines that exceed the terminal's height are omitted and shown as a count. */
import type { Writable } from 'node:stream';

const DEFAULT_ROWS = 24;
const DEFAULT_COLUMNS = 80;

export class Screen {
  #drawn = 0;

  constructor(
    private readonly terminal: Writable & { readonly rows?: number; readonly columns?: number },
    private readonly write: (text: string) => void,
  ) {}

  get columns(): number {
    return this.terminal.columns || DEFAULT_COLUMNS;
  }

  draw(lines: readonly string[]): void {
    // Reserve the last line for the cursor.
    const maxLines = Math.max(1, (this.terminal.rows || DEFAULT_ROWS) - 1);
    const displayed =
      lines.length <= maxLines
        ? lines
        : [...lines.slice(0, maxLines - 1), `… ${lines.length - maxLines + 1} more lines`];
    // Truncate long lines, because a wrapped line would be counted only once when the cursor moves back up.
    const cut = displayed.map((line) => line.slice(0, this.columns));
    const cursorUp = this.#drawn === 0 ? '' : `\u001B[${this.#drawn}A`;
    this.write(`${cursorUp}\r\u001B[J${cut.join('\n')}\n`);
    this.#drawn = cut.length;
  }
}
