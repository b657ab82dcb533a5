/**
 * Benchmarks Barnabas against Apache Kafka on this machine in alternating rounds, and prints a table of the ratios.
 *
 *   npm run bench:kafka -- [--quick] [--rounds 3]
 *     [--only keyed,keyed-rf3,produce-100,produce-1k,produce-rf3,consume,latency,start]
 *
 * Requires Java 17, Maven and Go, and takes about 50 minutes on an idle machine. `--quick` only verifies that it runs.
 * `--out FILE` saves the table. Exits with status 0 if all measurements succeeded, or 1 if some failed.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { CASES } from './cases.js';
import { installPeers } from './external-dependencies.js';
import { Results } from './results.js';
import { endWith } from '../../support/suite-helpers.js';

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      quick: { type: 'boolean', default: false },
      only: { type: 'string', default: Object.keys(CASES).join(',') },
      rounds: { type: 'string' },
      out: { type: 'string' },
    },
  });
  const names = values.only.split(',');
  const unknown = names.filter((name) => !(name in CASES));
  if (unknown.length > 0) throw new Error(`no case ${unknown.join(', ')}; there are ${Object.keys(CASES).join(', ')}`);
  const rounds = Number(values.rounds ?? (values.quick ? 1 : 3));
  installPeers();
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-bench-kafka-'));
  const results = new Results(rounds);
  const titles = Object.fromEntries(Object.entries(CASES).map(([name, { title }]) => [name, title]));
  for (const name of names) {
    console.error(`\n${titles[name]}`);
    try {
      await CASES[name]?.run({ results, directory, rounds, isQuick: values.quick }, name);
    } catch (error) {
      results.failures.push(`${name}: ${String(error)}`);
      console.error(`FAILED ${name}:`, error);
    }
    // Server logs are kept after a failure.
    if (results.failures.length === 0) fs.rmSync(path.join(directory, name), { recursive: true, force: true });
    if (values.out !== undefined) results.write(values.out, titles);
  }
  console.log(results.markdown(titles));
  if (results.failures.length === 0) fs.rmSync(directory, { recursive: true, force: true });
  else console.error(`logs: ${directory}`);
  return results.failures.length === 0 ? 0 : 1;
}

endWith(main);
