/** The comparison's results and its Markdown report. */
import fs from 'node:fs';
import os from 'node:os';
import { median } from '../measure.js';
import { versions } from './external-dependencies.js';
import { KAFKA_HEAP } from './servers.js';

export interface Variant {
  readonly server: 'kafka' | 'barnabas';
  readonly label: string;
  /** Kafka's rows are compared with Barnabas' reference row of the same group. */
  readonly isReference?: boolean;
  readonly group?: string;
  /** The client that measured it. */
  readonly client?: string;
}

export interface Figure {
  readonly what?: string;
  readonly unit: string;
  readonly value: number;
}

interface Row {
  readonly test: string;
  readonly variant: Variant;
  readonly what: string;
  readonly unit: string;
  /** One for each round. */
  readonly values: number[];
}

export class Results {
  readonly failures: string[] = [];
  readonly #rows: Row[] = [];
  readonly #startedAt = new Date();

  constructor(private readonly rounds: number) {}

  add(test: string, variant: Variant, { what = '', unit, value }: Figure): void {
    let row = this.#rows.find(
      (candidate) => candidate.test === test && candidate.variant === variant && candidate.what === what,
    );
    if (row === undefined) this.#rows.push((row = { test, variant, what, unit, values: [] }));
    row.values.push(value);
  }

  /** The matching row for Barnabas with its own client. */
  #ratio(row: Row): string {
    return this.#comparison(row, ({ isReference }) => isReference === true) ?? '?';
  }

  /** Barnabas with the client of this row, where that was measured. */
  #sameClient(row: Row): string {
    return this.#comparison(row, ({ server, client }) => server === 'barnabas' && client === row.variant.client) ?? '';
  }

  /** Compared within each round, because the speed of a shared machine varies. */
  #comparison(row: Row, isWanted: (variant: Variant) => boolean): string | undefined {
    if (row.variant.server !== 'kafka') return '';
    const isMatch = ({ test, what, variant }: Row): boolean =>
      test === row.test && what === row.what && variant.group === row.variant.group && isWanted(variant);
    const reference = this.#rows.find(isMatch)?.values ?? [];
    if (reference.length !== row.values.length) return undefined;
    return `${median(row.values.map((value, index) => (reference[index] ?? NaN) / value)).toFixed(2)} ×`;
  }

  markdown(titles: Readonly<Record<string, string>>): string {
    const lines = [
      '# Barnabas beside Apache Kafka',
      `${this.#startedAt.toISOString()}, ${this.rounds} round(s), in turns. ${os.cpus().length} cores (${os.cpus()[0]?.model}), which servers and clients share; ${versions()}, ${KAFKA_HEAP} for each broker.`,
      '',
      'Medians of the rounds. The last columns are Barnabas / Kafka: for rates more than 1 is better for Barnabas, for times and memory less than 1.',
    ];
    for (const [test, title] of Object.entries(titles)) {
      const rows = this.#rows.filter((row) => row.test === test);
      if (rows.length === 0) continue;
      lines.push(
        '',
        `## ${title}`,
        '',
        '| | median | lowest – highest | Barnabas / this | with the same client |',
        '|---|---:|---:|---:|---:|',
      );
      for (const row of rows) {
        const range = `${format(Math.min(...row.values))} – ${format(Math.max(...row.values))}`;
        const description = row.what === '' ? '' : `: ${row.what}`;
        lines.push(
          `| ${row.variant.label}${description} | ${format(median(row.values))} ${row.unit} | ${range} | ${this.#ratio(row)} | ${this.#sameClient(row)} |`,
        );
      }
    }
    if (this.failures.length > 0)
      lines.push('', '## Failed', ...this.failures.map((text) => `- ${text.replaceAll('\n', ' ')}`));
    return `${lines.join('\n')}\n`;
  }

  write(file: string, titles: Readonly<Record<string, string>>): void {
    fs.writeFileSync(file, this.markdown(titles));
  }
}

export function format(value: number): string {
  if (value >= 1000) return Math.round(value).toLocaleString('en-US');
  return value >= 100 ? value.toFixed(0) : value >= 10 ? value.toFixed(1) : value.toFixed(2);
}
