/** Collects benchmark results. Prints each row as it is added, and outputs all rows as a table and as JSON. */
import fs from 'node:fs';
import os from 'node:os';

export interface Row {
  readonly name: string;
  readonly value: number;
  readonly unit: string;
  readonly note?: string;
  /** The target value. */
  readonly goal?: { readonly text: string; readonly met: boolean };
}

/** The context that each part of the benchmark receives. */
export interface Bench {
  readonly rows: Rows;
  /** A directory used only by this run. */
  readonly directory: string;
  /** The amount of data per measurement, and its ratio to the default amount. */
  readonly bytes: number;
  readonly scale: number;
}

export const atLeast = (value: number, goal: number, text: string) => ({
  text: `at least ${text}`,
  met: value >= goal,
});
export const atMost = (value: number, goal: number, text: string) => ({ text: `at most ${text}`, met: value <= goal });

export class Rows {
  readonly #rows: Row[] = [];

  add(row: Row): void {
    this.#rows.push(row);
    const goalText = row.goal === undefined ? '' : `  [${goalOf(row)}]`;
    console.error(`  ${row.name}: ${format(row)}${row.note === undefined ? '' : `  (${row.note})`}${goalText}`);
  }

  get missesGoals(): boolean {
    return this.#rows.some((row) => row.goal?.met === false);
  }

  report(file: string): void {
    const table = this.#rows.map((row) => [row.name, format(row), row.note ?? '', goalOf(row)]);
    const widths = [0, 1, 2].map((column) => Math.max(...table.map((cells) => cells[column]?.length ?? 0)));
    for (const cells of table) {
      console.log(
        cells
          .map((cell, column) => cell.padEnd(widths[column] ?? 0))
          .join('  ')
          .trimEnd(),
      );
    }
    const machine = {
      node: process.version,
      cpu: os.cpus()[0]?.model,
      cores: os.cpus().length,
      memoryBytes: os.totalmem(),
    };
    const report = { at: new Date().toISOString(), machine, rows: this.#rows };
    fs.writeFileSync(file, `${JSON.stringify(report, null, 2)}\n`);
    console.log(`written to ${file}`);
  }
}

const format = ({ value, unit }: Row) =>
  `${value >= 1000 ? Math.round(value).toLocaleString('en') : value >= 10 ? value.toFixed(1) : value.toFixed(2)} ${unit}`;
const goalOf = ({ goal }: Row) => (goal === undefined ? '' : `${goal.met ? 'met' : 'MISSED'}: ${goal.text}`);
