/**
 * Runs the sections of docs/operations.md on nodes and backups verbatim, with the guide's ports and files, and secured
 * as in docs/security.md. Nodes and plain commands run in this process, and the rest in a shell.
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
const securityPage = readFileSync(path.join(repository, 'docs/security.md'), 'utf8');
const HOST = /\b([bcg])([1-5])\b/g;
/** A part of 127.0.0.0/8 that belongs to this process. */
const NETWORK = `127.${1 + ((process.pid >> 8) % 254)}.${process.pid & 255}`;
const addressOf = (kind: string, number: string) => `${NETWORK}.${10 * ('cbg'.indexOf(kind) + 1) + Number(number)}`;

interface Running {
  readonly ended: Promise<number>;
  readonly interruption: AbortController;
}

let root: string;
let environment: NodeJS.ProcessEnv;
let running: Map<string, Running>;
/** Changes the guide's configuration files. */
let configure: (file: string) => string;

beforeEach(() => {
  root = mkdtempSync(path.join(tmpdir(), 'barnabas-operations-'));
  running = new Map();
  configure = (file) => file;
  mkdirSync(path.join(root, 'bin'));
  const program = path.join(root, 'bin', 'barnabas');
  writeFileSync(program, `#!/bin/sh\nexec '${process.execPath}' '${repository}/packages/tools/cli/dist/bin.js' "$@"\n`);
  chmodSync(program, 0o755);
  environment = { PATH: `${path.dirname(program)}:${process.env['PATH'] ?? ''}`, HOME: root };
});

afterEach(async () => {
  await stopAll();
  rmSync(root, { recursive: true, force: true });
});

/** The directory of a host, with the guide's configuration file for its role. */
function folderOf(host: string): string {
  const folder = path.join(root, host);
  if (mkdirSync(folder, { recursive: true }) === undefined) return folder;
  const file = configure(blocks(page, 'yaml').find((text) => text.includes(`//${host.charAt(0)}1:`)) ?? '');
  const own = file.replace('node.id: 1', `node.id: ${host.slice(1)}`).replace(/(?<=\/\/|host: )[bcg]1/g, host);
  writeFileSync(path.join(folder, 'node.yaml'), here(own, folder));
  return folder;
}

const here = (text: string, folder: string) =>
  text
    .replace(HOST, (_, kind: string, number: string) => addressOf(kind, number))
    .replaceAll('/var/lib/barnabas', path.join(folder, 'data'))
    .replaceAll('/backups/', `${root}/backups/`)
    .replaceAll('certs/', `${root}/certs/`);

/** The code blocks of a language, without the indentation of a list. */
const blocks = (text: string, language: string) =>
  [...text.matchAll(new RegExp(`\`\`\`${language}\\n([\\s\\S]*?)\`\`\``, 'g'))].map(([, block = '']) =>
    block.replace(/^ +/gm, ''),
  );

const sectionOf = (text: string, heading: string) =>
  text.split(/^##+ /m).find((section) => section.startsWith(`${heading}\n`)) ?? '';

/** The lines of the shell blocks under a heading. */
function commands(heading: string, text = page): readonly string[] {
  const lines = blocks(sectionOf(text, heading), 'sh').flatMap((block) => block.trim().split('\n'));
  expect(lines).not.toEqual([]);
  return lines;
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
const options = () => ({ bootstrap: environment['BARNABAS_BOOTSTRAP'] ?? here('g1:7600', root), environment });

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

/** Stops brokers first, because their controlled shutdown needs the controllers. */
async function stopAll(): Promise<void> {
  for (const host of [...running.keys()].sort()) await stop(host);
}

const json = async <T>(line: string) => JSON.parse(await run('b1', `${line} --json`)) as T;

interface Quorum {
  readonly leaderId: number;
  readonly voters: readonly { readonly id: number; readonly directoryId: string }[];
}

const quorum = () => json<Quorum>('barnabas quorum describe');
const votersOf = async () => (await quorum()).voters.map(({ id }) => id).sort();
const topics = async () => (await json<{ name: string }[]>('barnabas topics list')).map(({ name }) => name);

const FOUND = commands('Bootstrap a cluster');
// Outside Linux, only 127.0.0.1 is available.
const onLinux = process.platform === 'linux' ? test : test.skip;

onLinux(
  'one controller becomes five, a dead one is replaced, the founder leaves',
  async () => {
    await follow(FOUND);
    expect(await votersOf()).toEqual([1]);

    for (const id of ['2', '3', '4', '5'])
      await follow(commands('Add controllers').map((line) => line.replace(/2$/, id)));
    expect(await votersOf()).toEqual([1, 2, 3, 4, 5]);
    expect(await topics()).toEqual(['before']);

    const lost = (await quorum()).voters.find(({ id }) => id === 5)?.directoryId;
    await stop('c5');
    rmSync(path.join(root, 'c5', 'data'), { recursive: true });
    await follow(commands('Replace a failed controller'));
    const { voters } = await quorum();
    expect(voters.map(({ id }) => id).sort()).toEqual([1, 2, 3, 4, 5]);
    expect(voters.find(({ id }) => id === 5)?.directoryId).not.toBe(lost);

    await follow(commands('Remove a controller'));
    await run('b1', 'barnabas topics create after --partitions 3');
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
    await follow(commands('Monitor a cluster'));
    await add('b4');

    await follow(commands('Add a broker'));
    const replicas = async () => {
      const [topic] = await json<Topic[]>('barnabas topics describe clicks');
      return topic?.partitions.map((partition) => partition.replicas) ?? [];
    };
    const topics = await json<Topic[]>('barnabas topics describe');
    expect(topics.flatMap(({ partitions }) => partitions.flatMap((partition) => partition.replicas))).toContain(4);

    await follow(commands('Increase the replication factor'));
    expect((await replicas()).map(({ length }) => length)).toEqual([3, 3, 3, 3, 3, 3]);

    await follow(commands('Decommission a broker'));
    expect((await replicas()).map((ids) => [...ids].sort())).toEqual(Array.from({ length: 6 }, () => [1, 2, 4]));
    const values = await run('b1', 'barnabas consume clicks --from-beginning --exit-at-end');
    expect(values.trim().split('\n').length).toBe(1_000);
  },
  240_000,
);

onLinux(
  'a secured cluster is backed up, lost, and restored with its users',
  async () => {
    const [single = ''] = blocks(securityPage, 'yaml');
    const [added = ''] = blocks(sectionOf(securityPage, 'Secure a new cluster'), 'yaml');
    // The backup must not open the ports of the gateway whose configuration it uses.
    const kafka = 'kafka.listener: CLIENT://g1:9092\n';
    configure = (file) =>
      file.replace('CLIENT://b1:7700', '$&,INTERNAL://b1:7701').replace(/^(?=gateway\.)/m, kafka) +
      single.slice(single.indexOf('# Security settings')) +
      added;
    const [certificates = ''] = commands('Secure a new cluster', securityPage);
    await run('g1', `${certificates} --directory certs/`);
    const [profile = ''] = blocks(securityPage, 'properties');
    const admin = here(profile.replace('127.0.0.1', 'g1'), root);
    const ann = path.join(root, 'ann.properties');
    environment['BARNABAS_PROFILE'] = path.join(root, 'admin.properties');
    writeFileSync(environment['BARNABAS_PROFILE'], admin);
    writeFileSync(ann, admin.replaceAll('=admin', '=ann'));
    const setUp = FOUND.filter((line) => !/BARNABAS_BOOTSTRAP|topics create/.test(line));

    await follow(setUp);
    await run('g1', 'barnabas topics create clicks');
    await run('g1', 'echo ann-secret | barnabas users set ann && seq 3 | barnabas produce clicks');
    await run('g1', 'barnabas acls add --principal User:ann --operation read --topic clicks');
    await follow(commands('Take a backup'));

    await stopAll();
    for (const host of ['c1', 'b1']) rmSync(path.join(root, host, 'data'), { recursive: true });
    await follow(setUp);
    await follow(commands('Restore a cluster'));
    await follow(commands('Restore a topic'));
    expect(await topics()).toEqual(['clicks', 'clicks-restored']);
    expect(await run('g1', `barnabas consume clicks --from-beginning -e --profile ${ann}`)).toBe('1\n2\n3\n');
  },
  240_000,
);
