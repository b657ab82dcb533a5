/**
 * Runs the same Go services (go/main.go) on Barnabas and on NATS JetStream, in alternating rounds with new processes.
 * Prints the median and the range of the ratios. Needs Linux and Go, and takes six minutes for each round.
 *
 *   npm run suite -- bench:nats [--rounds 3] [--replicas 3,1] [--loads read:1:1,...] [--bare]
 *
 * `--bare` adds a chain of plain grpc-js servers (bare-chain.ts) for the read loads.
 */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { repository } from '../../support/node-process.js';
import { median } from '../measure.js';
import { startBarnabas, startChain, startNats } from './servers.js';
import type { Servers } from './servers.js';
import { endWith } from '../../support/suite-helpers.js';

const run = promisify(execFile);
const NATS_SERVER = 'github.com/nats-io/nats-server/v2@v2.15.3';
const PROGRAMS = path.join(repository, '.cache/bench-nats');

interface Figures {
  readonly rate: number;
  readonly p99Ms: number;
  readonly serverMicros: number;
}

/** The figures of each round, by load. */
type Results = Map<string, Figures[]>;

async function measure(
  start: (directory: string) => Promise<Servers>,
  replicas: number,
  loads: readonly string[],
  results: Results,
): Promise<void> {
  if (loads.length === 0) return;
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-bench-nats-'));
  let servers: Servers | undefined;
  try {
    servers = await start(directory);
    for (const load of loads) {
      const topic = load.replaceAll(':', '-');
      await servers.createTopic?.(topic);
      const parameters = [servers.protocol, servers.address, topic, replicas, ...load.split(':'), ...servers.pids];
      const { stdout } = await run(path.join(PROGRAMS, 'load'), parameters.map(String), { timeout: 90_000 });
      console.error(`${servers.protocol} ${replicas} ${load} ${stdout}`);
      results.set(load, [...(results.get(load) ?? []), JSON.parse(stdout) as Figures]);
    }
  } finally {
    await servers?.stop();
    fs.rmSync(directory, { recursive: true, force: true });
  }
}

function ratios(rounds: readonly Figures[], peer: readonly Figures[]): string {
  if (rounds.length === 0) return '';
  const all = rounds.map(({ rate }, round) => rate / (peer[round]?.rate ?? Number.NaN));
  return `${median(all).toFixed(2)} (${Math.min(...all).toFixed(2)} to ${Math.max(...all).toFixed(2)})`;
}

async function compare(replicas: number, loads: readonly string[], rounds: number, withChain: boolean): Promise<void> {
  const isSynced = (load: string): boolean => replicas > 1 || load === 'read:1:1';
  const [own, nats, chain]: [Results, Results, Results] = [new Map(), new Map(), new Map()];
  for (let round = 0; round < rounds; round++) {
    for (const syncs of [true, false]) {
      const start = (directory: string): Promise<Servers> =>
        startNats(path.join(PROGRAMS, 'nats-server'), directory, replicas, syncs);
      await measure(
        start,
        replicas,
        loads.filter((load) => isSynced(load) === syncs),
        nats,
      );
    }
    await measure((directory) => startBarnabas(directory, replicas), replicas, loads, own);
    const reads = loads.filter((load) => withChain && load.startsWith('read'));
    await measure((directory) => startChain(directory, replicas), replicas, reads, chain);
  }
  for (const load of loads) {
    const [ours = [], theirs = [], bare = []] = [own, nats, chain].map((results) => results.get(load));
    const both = (figure: keyof Figures): string =>
      [ours, theirs].map((side) => median(side.map((round) => round[figure]))).join(' / ');
    const cells = [
      replicas,
      load,
      isSynced(load) ? 'yes' : 'no',
      ratios(ours, theirs),
      both('rate'),
      both('p99Ms'),
      both('serverMicros'),
      ratios(bare, theirs),
    ];
    console.log(`| ${cells.join(' | ')} |`);
  }
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      rounds: { type: 'string', default: '3' },
      replicas: { type: 'string', default: '3,1' },
      loads: { type: 'string', default: 'read:256:1,read:1:1,read:16:100,work:64:4' },
      bare: { type: 'boolean', default: false },
    },
  });
  const options = { cwd: path.join(repository, 'test/bench/nats/go'), env: { ...process.env, GOBIN: PROGRAMS } };
  await run('go', ['build', '-o', path.join(PROGRAMS, 'load'), '.'], options);
  await run('go', ['install', NATS_SERVER], options);
  console.log('| Replicas | Load | NATS syncs | Ratio | Deliveries/s | p99 ms | Server µs | Bare chain to NATS |');
  for (const replicas of values.replicas.split(','))
    await compare(Number(replicas), values.loads.split(','), Number(values.rounds), values.bare);
}

endWith(main);
