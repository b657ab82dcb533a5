/**
 * Runs the controller and broker sections of docs/operations.md verbatim, with the guide's ports and files. Nodes and
 * plain commands run in this process, and the rest in a shell.
 *
 * Each host in the guide gets its own loopback address, so a node that advertises a wrong address is unreachable.
 * Host names are replaced by these addresses, and /var/lib/barnabas by a directory per host.
 */
import { execFile } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { promisify } from 'node:util';
import { Captured, command } from '../support/command';
import { repository } from '../support/node-process';
import { until } from '../support/nodes';

const shell = promisify(execFile);
const page = readFileSync(path.join(repository, 'docs/operations.md'), 'utf8');
const HOST = /\b([bc])([1-5])\b/g;
/** A part of 127.0.0.0/8 that belongs to this process. */
const NETWORK = `127.${1 + ((process.pid >> 8) % 254)}.${process.pid & 255}`;
const addressOf = (kind: string, number: string) => `${NETWORK}.${(kind === 'c' ? 10 : 20) + Number(number)}`;

interface Running {
  readonly ended: Promise<number>;
  readonly interruption: AbortController;
}

let root: string;
let environment: NodeJS.ProcessEnv;
let running: Map<string, Running>;

beforeEach(() => {
  root = mkdtempSync(path.join(tmpdir(), 'barnabas-operations-'));
  running = new Map();
  mkdirSync(path.join(root, 'bin'));
  const program = path.join(root, 'bin', 'barnabas');
  writeFileSync(program, `#!/bin/sh\nexec '${process.execPath}' '${repository}/packages/tools/cli/dist/bin.js' "$@"\n`);
  chmodSync(program, 0o755);
  environment = { PATH: `${path.dirname(program)}:${process.env['PATH'] ?? ''}`, HOME: root };
});

afterEach(async () => {
  // Stops brokers first, because their controlled shutdown needs the controllers.
  for (const host of [...running.keys()].sort()) await stop(host);
  rmSync(root, { recursive: true, force: true });
});

/** The directory of a host, with the guide's configuration file for its role. */
function folderOf(host: string): string {
  const folder = path.join(root, host);
  if (mkdirSync(folder, { recursive: true }) === undefined) return folder;
  const files = [...page.matchAll(/```yaml\n([\s\S]*?)```/g)].map(([, text = '']) => text);
  const file = files.find((text) => text.includes(`//${host.charAt(0)}1:`)) ?? '';
  const own = file.replace('node.id: 1', `node.id: ${host.slice(1)}`).replace(/\/\/[bc]1:/, `//${host}:`);
  writeFileSync(path.join(folder, 'node.yaml'), here(own, folder));
  return folder;
}

const here = (text: string, folder: string) =>
  text
    .replace(HOST, (_, kind: string, number: string) => addressOf(kind, number))
    .replaceAll('/var/lib/barnabas', path.join(folder, 'data'));

/** The lines of the shell blocks between two headings. */
function commands(from: string, to: string): readonly string[] {
  const section = page.slice(page.indexOf(`### ${from}\n`), page.indexOf(`### ${to}\n`));
  expect(section).not.toBe('');
  return [...section.matchAll(/```sh\n([\s\S]*?)```/g)].flatMap(([, block = '']) => block.trim().split('\n'));
}

/** Runs the commands like an operator with a terminal on each host. */
async function follow(lines: readonly string[]): Promise<void> {
  let host = 'b1';
  for (const line of lines) {
    const [, place, where = ''] = /^# (on|stop) (\w+)$/.exec(line) ?? [];
    const [, variable] = /^export (\w+)=/.exec(line) ?? [];
    if (place === 'on') host = where;
    else if (place === 'stop') await stop(where);
    else if (line.startsWith('barnabas start ')) await start(host, line);
    else if (variable !== undefined) environment[variable] = await run(host, `${line}; printf %s "$${variable}"`);
    else await run(host, line);
  }
}

/** Syntax that needs a real shell. */
const NEEDS_SHELL = /[$|;>'"]|^(?!barnabas )/;

async function run(host: string, line: string): Promise<string> {
  const folder = folderOf(host);
  const text = here(line, folder);
  if (NEEDS_SHELL.test(text)) return (await shell('bash', ['-c', text], { cwd: folder, env: environment })).stdout;
  const { code, out, err } = await command(argumentsOf(text, folder), options());
  expect({ line, code, err }).toMatchObject({ line, code: 0 });
  return out;
}

/** An in-process command receives the guide's exported variables as options. */
const options = () => ({ bootstrap: environment['BARNABAS_BOOTSTRAP'] ?? '127.0.0.1:7600', environment });

/** The command's arguments, with absolute file paths, because this process is not in the host's directory. */
const argumentsOf = (text: string, folder: string) =>
  text
    .split(' ')
    .slice(1)
    .map((word) => (/^[\w-]+\.(yaml|json)$/.test(word) ? path.join(folder, word) : word));

/** Waits until the node reports that it is running. */
async function start(host: string, line: string): Promise<void> {
  const folder = folderOf(host);
  const interruption = new AbortController();
  const stdout = new Captured();
  const ran = command([...argumentsOf(here(line, folder), folder), '--log-level', 'silent'], {
    ...options(),
    stdout,
    interrupted: interruption.signal,
  });
  running.set(host, { ended: ran.then(({ code }) => code), interruption });
  const failed = ran.then(({ err }) => Promise.reject(new Error(`${host}: ${line} ended: ${err}`)));
  await Promise.race([until(async () => stdout.text.includes('Barnabas is running')), failed]);
  failed.catch(() => {});
}

async function stop(host: string): Promise<void> {
  const node = running.get(host);
  if (node === undefined) throw new Error(`${host} does not run`);
  running.delete(host);
  node.interruption.abort();
  expect(await node.ended).toBe(0);
}

const json = async <T>(line: string) => JSON.parse(await run('b1', `${line} --json`)) as T;

interface Quorum {
  readonly leaderId: number;
  readonly voters: readonly { readonly id: number; readonly directoryId: string }[];
}

const quorum = () => json<Quorum>('barnabas quorum describe');
const votersOf = async () => (await quorum()).voters.map(({ id }) => id).sort();
const topics = async () => (await json<{ name: string }[]>('barnabas topics list')).map(({ name }) => name);

const FOUND = commands('Bootstrap a cluster', 'Add controllers');
// Outside Linux, only 127.0.0.1 is available.
const onLinux = process.platform === 'linux' ? test : test.skip;

onLinux(
  'one controller becomes five, a dead one is replaced, the founder leaves',
  async () => {
    await follow(FOUND);
    expect(await votersOf()).toEqual([1]);

    await follow(commands('Add controllers', 'Replace a failed controller'));
    expect(await votersOf()).toEqual([1, 2, 3, 4, 5]);
    expect(await topics()).toEqual(['before']);

    const lost = (await quorum()).voters.find(({ id }) => id === 5)?.directoryId;
    await stop('c5');
    rmSync(path.join(root, 'c5', 'data'), { recursive: true });
    await follow(commands('Replace a failed controller', 'Remove a controller'));
    const { voters } = await quorum();
    expect(voters.map(({ id }) => id).sort()).toEqual([1, 2, 3, 4, 5]);
    expect(voters.find(({ id }) => id === 5)?.directoryId).not.toBe(lost);

    await follow(commands('Remove a controller', 'Recover from quorum loss'));
    expect(await votersOf()).toEqual([2, 3, 4, 5]);
    expect((await quorum()).leaderId).not.toBe(1);
    expect(await topics()).toEqual(['after', 'before']);
  },
  240_000,
);

interface Topic {
  readonly partitions: readonly { readonly replicas: readonly number[] }[];
}

onLinux(
  'a broker is added, topics get a third replica, and a broker is taken out',
  async () => {
    await follow(FOUND);
    const from = FOUND.indexOf('# on b1');
    const broker = FOUND.slice(from, FOUND.findIndex((line) => line.startsWith('barnabas start --role broker')) + 1);
    const add = (host: string) => follow(broker.map((line) => line.replace('b1', host)));
    await add('b2');
    await add('b3');
    await run('b1', 'barnabas topics create clicks --partitions 6 --replication-factor 2');
    await run('b1', 'seq 1000 | barnabas produce clicks');
    await follow(commands('Find unhealthy partitions', 'Add a broker'));
    await add('b4');

    await follow(commands('Add a broker', 'Increase the replication factor'));
    const replicas = async () => {
      const [topic] = await json<Topic[]>('barnabas topics describe clicks');
      return topic?.partitions.map((partition) => partition.replicas) ?? [];
    };
    const topics = await json<Topic[]>('barnabas topics describe');
    expect(topics.flatMap(({ partitions }) => partitions.flatMap((partition) => partition.replicas))).toContain(4);

    await follow(commands('Increase the replication factor', 'Decommission a broker'));
    expect((await replicas()).map(({ length }) => length)).toEqual([3, 3, 3, 3, 3, 3]);

    await follow(commands('Decommission a broker', 'Replace a failed broker'));
    expect((await replicas()).map((ids) => [...ids].sort())).toEqual(Array.from({ length: 6 }, () => [1, 2, 4]));
    const values = await run('b1', 'barnabas consume clicks --from-beginning --exit-at-end');
    expect(values.trim().split('\n').length).toBe(1_000);
  },
  240_000,
);
