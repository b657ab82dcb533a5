/**
 * The cost of a test server: the CPU time of a start beside that of `barnabas start`, and the duration of a reset.
 * Needs Linux. Options: --rounds N (default 7), and --compare DIRECTORY for each built clone to compare with (default: this one).
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { TestServer } from '@barnabas/client/testing';
import { silentLogger } from '@barnabas/common';
import { leaveStateBehind } from '../support/leftover-state.js';
import { repository } from '../support/node-process.js';
import { endWith } from '../support/suite-helpers.js';

const START = 'start --json --stop-with-stdin --log-level warn --http-port 0 --broker-port 0 --controller-port 0';
const MS_PER_TICK = 10;

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '7' }, compare: { type: 'string', multiple: true } },
});
const samples = new Map<string, number[]>();
const record = (name: string, ms: number): void => void samples.set(name, [...(samples.get(name) ?? []), ms]);

/** The CPU time of all threads and child processes until the node is ready. */
async function startCpuMs(root: string, command: string): Promise<number> {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-bench-'));
  const args = [...command.split(' '), '--port', '0', '--data-dir', path.join(directory, 'data')];
  const child = spawn(path.join(root, 'bin', 'barnabas'), args, { stdio: ['pipe', 'pipe', 'inherit'] });
  const exited = once(child, 'exit');
  try {
    await Promise.race([once(child.stdout, 'data'), exited]);
    if (child.exitCode !== null) throw new Error(`The node of ${root} exited with status ${child.exitCode}`);
    const fields = fs
      .readFileSync(`/proc/${child.pid}/stat`, 'utf8')
      .replace(/^.*\) /, '')
      .split(' ');
    return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks) * MS_PER_TICK, 0);
  } finally {
    child.stdin.end();
    await exited;
    fs.rmSync(directory, { recursive: true, force: true });
  }
}

async function measureResets(rounds: number): Promise<void> {
  const server = await TestServer.start();
  const client = () => server.client({ environment: { logger: silentLogger } });
  const tests: Record<string, () => unknown> = {
    'a test with groups, queues, transactions and schemas': () => leaveStateBehind(client()),
    'a test that sends one record': () => client().producer().send({ topic: 'orders', value: 'order' }),
    'another reset': () => undefined,
  };
  try {
    for (const [name, run] of Object.entries(tests)) {
      for (let round = 0; round < rounds; round++) {
        await run();
        const startedMs = performance.now();
        await server.reset();
        record(`reset after ${name}`, performance.now() - startedMs);
      }
    }
  } finally {
    await server.close();
  }
}

endWith(async () => {
  for (let round = 0; round < Number(values.rounds); round++) {
    for (const root of values.compare ?? [repository])
      record(`CPU, barnabas start in ${root}`, await startCpuMs(root, START));
    fs.rmSync(path.join(repository, 'node_modules', '.cache', 'barnabas'), { recursive: true, force: true });
    record('CPU, test server without a cache', await startCpuMs(repository, 'test-server'));
    record('CPU, test server', await startCpuMs(repository, 'test-server'));
  }
  await measureResets(20);
  for (const [name, list] of samples) {
    const sorted = list.toSorted((one, other) => one - other).map(Math.round);
    console.log(`${name}: median ${sorted[sorted.length >> 1]} ms (${sorted[0]} to ${sorted.at(-1)})`);
  }
  return 0;
});
