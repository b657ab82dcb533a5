// A sample program that writes a typical log file: one line per event, occasional stack traces, and rotation when the
// file is full.
import fs from 'node:fs';
import path from 'node:path';

const LINES_PER_FILE = 100;

export class Program {
  #lines = 0;

  constructor(
    private readonly folder: string,
    readonly name: string,
  ) {
    fs.mkdirSync(folder, { recursive: true });
  }

  /** Handles an order. Every tenth order fails. */
  serve(order: number): void {
    const time = new Date().toISOString();
    if (order % 10 !== 0) this.#write(`${time} INFO ${this.name}: order ${order} done`);
    else
      this.#write(
        `${time} ERROR ${this.name}: order ${order} failed\n    at pay (${this.name}.js:7)\n    at serve (${this.name}.js:3)`,
      );
  }

  #write(text: string): void {
    const file = path.join(this.folder, `${this.name}.log`);
    if (this.#lines === LINES_PER_FILE) {
      fs.renameSync(file, `${file}.1`);
      this.#lines = 0;
    }
    fs.appendFileSync(file, `${text}\n`);
    this.#lines += 1;
  }
}
