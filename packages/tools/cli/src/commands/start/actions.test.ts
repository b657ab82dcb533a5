import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { PassThrough } from 'node:stream';
import { reservePort } from '../../../../../../test/support/ports.js';
import { openInput, run } from '../../test-kit/captured-terminal.js';
import type { RunOptions } from '../../test-kit/captured-terminal.js';

let root: string;
beforeEach(() => {
  root = mkdtempSync(path.join(tmpdir(), 'barnabas-start-'));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

interface Ready {
  readonly ready: boolean;
  readonly bootstrap: string;
  readonly roles: Readonly<Record<string, string>>;
  readonly clusterId: string;
}

/** Starts a node on free ports, and resolves when it reports that it is ready. */
async function start(argv: readonly string[], options: RunOptions = {}) {
  const stdout = new PassThrough();
  const free = ['port', 'http-port', 'broker-port', 'controller-port'].flatMap((name) => [`--${name}`, '0']);
  const ended = run(['start', '--data-dir', root, '--log-level', 'silent', ...free, ...argv], { stdout, ...options });
  const output = once(stdout, 'data').then(([chunk]) => String(chunk));
  return { ended, firstOutput: await Promise.race([output, ended.then(({ err }) => Promise.reject(new Error(err)))]) };
}

test('start prints its addresses, stops gracefully on interrupt, and releases its directory', async () => {
  const interruption = new AbortController();
  const { ended, firstOutput } = await start(['--json'], { interrupted: interruption.signal });
  const ready = JSON.parse(firstOutput) as Ready;
  expect(ready).toMatchObject({ ready: true, nodeId: 1, pid: process.pid });
  expect(Object.keys(ready.roles)).toEqual(['controller', 'broker', 'gateway']);
  const list = await run(['topics', 'list', '--json', '--bootstrap', ready.bootstrap]);
  expect([list.code, list.out]).toEqual([0, '[]\n']);
  interruption.abort();
  expect(await ended).toMatchObject({ code: 0, err: '' });
  expect(readdirSync(root)).not.toContain('.lock');
  expect((await run(['topics', 'list', '--bootstrap', ready.bootstrap])).code).toBe(1);
});

test('start prints a readable summary with the console URL and next steps', async () => {
  const interruption = new AbortController();
  const kafkaPort = String(await reservePort());
  const { ended, firstOutput } = await start(['--kafka-port', kafkaPort], { interrupted: interruption.signal });
  expect(firstOutput).toContain(`\n  kafka       127.0.0.1:${kafkaPort}\n`);
  expect(firstOutput).toMatch(/^Barnabas is running; data in .*\n {2}controller +127\.0\.0\.1:\d+\n {2}broker +127/);
  expect(firstOutput).toMatch(/\n {2}console +http:\/\/127\.0\.0\.1:\d+\/ /);
  expect(firstOutput).toMatch(/\n {2}echo hello \| .+ produce greetings\n {2}.+ consume greetings --from-beginning\n/);
  interruption.abort();
  await ended;
});

test('a node started by "barnabas up" stops when its standard input closes', async () => {
  const stdin = openInput();
  const { ended } = await start(['--json', '--stop-with-stdin'], { stdin });
  stdin.end();
  expect((await ended).code).toBe(0);
});

test('start can be interrupted while it waits for unreachable controllers', async () => {
  const interruption = new AbortController();
  const unusedPort = await reservePort();
  const argv = ['start', '--role', 'gateway', '--data-dir', root, '--log-level', 'silent', '--json'];
  const addresses = ['--port', '0', '--http-port', '0', '--set', `controller.quorum.voters=1@127.0.0.1:${unusedPort}`];
  const completion = run([...argv, ...addresses], { interrupted: interruption.signal });
  interruption.abort();
  expect(await completion).toMatchObject({ code: 0, out: '' });
});

test('in start, --set overrides flags and flags override the environment, and a single role can be started', async () => {
  const interruption = new AbortController();
  const { ended, firstOutput } = await start(
    ['--json', '--role', 'controller', '--cluster-id', 'flagged', '--set', 'cluster.id=set'],
    { interrupted: interruption.signal, environment: { BARNABAS_CLUSTER_ID: 'environment', BARNABAS_NODE_ID: '3' } },
  );
  expect(JSON.parse(firstOutput)).toMatchObject({
    clusterId: 'set',
    nodeId: 3,
    roles: { controller: expect.any(String) as string },
  });
  interruption.abort();
  await ended;
});

test('a locked data directory gives a one-line error with a remedy', async () => {
  const interruption = new AbortController();
  const { ended } = await start(['--json'], { interrupted: interruption.signal });
  const second = await run(['start', '--data-dir', root, '--log-level', 'silent']);
  expect(second.err).toBe(
    `barnabas: Data directory ${root} is in use by process ${process.pid}. Stop that process, or choose another directory with --data-dir.\n`,
  );
  expect(second.code).toBe(1);
  interruption.abort();
  await ended;
});
