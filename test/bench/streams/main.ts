/**
 * `npm run bench:streams`: runs a stateless map, a count by key and a windowed join, alternating between Barnabas and
 * Kafka Streams on Apache Kafka. Each side has one broker, four partitions and one thread. Both brokers use their
 * defaults, so Barnabas writes to disk before it acknowledges.
 *
 *   npm run bench:streams -- --records 1000000 --rounds 3 [--only barnabas]
 *   npm run bench:streams -- --restore 10000000     time and memory to restore a state store with this many keys
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { Server } from '../../support/server.js';
import { measureKafka } from './kafka.js';
import { measureRestore } from './restore.js';
import { KINDS, measure } from './workloads.js';
import type { Kind } from './workloads.js';
import { endWith } from '../../support/suite-helpers.js';

const { values } = parseArgs({
  options: {
    records: { type: 'string', default: '1000000' },
    rounds: { type: 'string', default: '3' },
    only: { type: 'string' },
    restore: { type: 'string' },
  },
});

type Rates = Record<Kind, number>;

async function withServer<T>(directory: string, run: (bootstrap: string) => Promise<T>): Promise<T> {
  const server = await Server.start({ dataDir: path.join(directory, 'data') });
  try {
    return await run(server.bootstrap);
  } finally {
    await server.kill();
  }
}

const SIDES: Readonly<Record<string, (directory: string) => Promise<Rates>>> = {
  barnabas: (directory) => withServer(directory, (bootstrap) => measure(bootstrap, Number(values.records), directory)),
  kafka: (directory) => measureKafka(Number(values.records), directory),
};

const median = (numbers: readonly number[]): number => numbers.toSorted((a, b) => a - b)[numbers.length >> 1] ?? 0;

async function compare(root: string): Promise<void> {
  const sides = Object.entries(SIDES).filter(([name]) => values.only === undefined || values.only === name);
  if (sides.length === 0) throw new Error(`--only takes ${Object.keys(SIDES).join(' or ')}, not "${values.only}".`);
  const results = new Map<string, Rates[]>(sides.map(([name]) => [name, []]));
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const [name, run] of sides) {
      const directory = path.join(root, `${name}-${round}`);
      mkdirSync(directory);
      const rates = await run(directory);
      results.get(name)?.push(rates);
      console.log(`round ${round + 1}, ${name}: ${KINDS.map((kind) => `${kind} ${rates[kind]}/s`).join(', ')}`);
      rmSync(directory, { recursive: true, force: true });
    }
  }
  for (const kind of KINDS) {
    const medianOf = (name: string) => median((results.get(name) ?? []).map((rates) => rates[kind]));
    const ratio = sides.length === 2 ? `, ratio ${(medianOf('barnabas') / medianOf('kafka')).toFixed(2)}` : '';
    console.log(`${kind}: ${sides.map(([name]) => `${name} ${medianOf(name)} records/s`).join(', ')}${ratio}`);
  }
}

async function main(): Promise<void> {
  const root = mkdtempSync(path.join(os.tmpdir(), 'barnabas-streams-bench-'));
  try {
    const keys = Number(values.restore ?? 0);
    if (keys > 0) await withServer(root, (bootstrap) => measureRestore(bootstrap, keys, root));
    else await compare(root);
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

endWith(main);
