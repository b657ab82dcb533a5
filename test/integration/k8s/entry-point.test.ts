/** The image's entry point, with a stub for Node that prints its arguments. */
import { spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseProperties, parseUserList } from '@barnabas/common/config';
import { repository } from '../../support/node-process.js';

const SCRIPT = path.join(repository, 'k8s/barnabas.sh');

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(path.join(tmpdir(), 'barnabas-entry-'));
  write('node', '#!/bin/sh\necho "$*|$NODE_OPTIONS|${BARNABAS_PROFILE:-}"\n');
  chmodSync(path.join(directory, 'node'), 0o755);
  write('client.sh', 'export BARNABAS_PROFILE=/of/the/pod\n');
});
afterEach(() => rmSync(directory, { recursive: true }));

const write = (name: string, text: string): void => writeFileSync(path.join(directory, name), text);

function run(args: readonly string[], more: Readonly<Record<string, string>> = {}, script = SCRIPT): string {
  const env = {
    PATH: `${directory}:${process.env['PATH'] ?? ''}`,
    CLIENT_FILE: path.join(directory, 'client.sh'),
    CGROUP_DIR: directory,
    PROGRAM: 'bin.js',
    NODE_OPTIONS: '',
  };
  const { stdout } = spawnSync('sh', [script, ...args], { env: { ...env, ...more } });
  return stdout.toString().trim();
}

test('the heap limit of a node is half of its container memory, unless overridden', () => {
  expect(run(['start'])).toBe('bin.js start||');
  mkdirSync(path.join(directory, 'memory'));
  write('memory/memory.limit_in_bytes', '9223372036854771712\n');
  expect(run(['start'])).toBe('bin.js start||');
  write('memory/memory.limit_in_bytes', `${2 ** 30}\n`);
  expect(run(['start'])).toBe('bin.js start|--max-old-space-size=512|');
  write('memory.max', 'max\n');
  expect(run(['start'])).toBe('bin.js start||');
  write('memory.max', `${16 * 2 ** 30}\n`);
  expect(run(['start'])).toBe('bin.js start|--max-old-space-size=8192|');
  const nodeOption = '--max-old-space-size=100';
  expect(run(['start'], { NODE_OPTIONS: nodeOption })).toBe(`bin.js start|${nodeOption}|`);
  expect(run(['start'], { BARNABAS_BARNABAS_BROKERS_PER_MACHINE: '2' })).toBe('bin.js start||');
});

test('a node releases the heaps of ended threads, if its Node.js has the flag', () => {
  write('node', '#!/bin/sh\n[ "$2" = --version ] && echo v26.10.0 || echo "$*"\n');
  expect(run(['start'])).toBe('--no-memory-pool-share-memory-on-teardown bin.js start');
  write('node', '#!/bin/sh\n[ "$2" = --version ] && exit 9 || echo "$*"\n');
  expect(run(['start'])).toBe('bin.js start');
});

test('a command in a pod of the Helm chart connects to its own cluster by default', () => {
  expect(run(['topics', 'list'])).toBe('bin.js topics list||/of/the/pod');
  expect(run(['topics', 'list'], { BARNABAS_BOOTSTRAP: 'a:1' })).toBe('bin.js topics list||');
});

test.each(['broker', 'controller', 'gateway'])(
  'barnabas-%s runs that service, with the heap limit of a node',
  (role) => {
    const link = path.join(directory, `barnabas-${role}`);
    symlinkSync(SCRIPT, link);
    write('memory.max', `${2 ** 30}\n`);
    expect(run(['--config=a'], { PROGRAM: '' }, link)).toBe(
      `/app/services/${role}/bin/barnabas-${role} --config=a|--max-old-space-size=512|`,
    );
  },
);

function expectPassword(users: string, password: string): void {
  const env = { USERS: users, PROFILE_DIR: directory, PATH: process.env['PATH'] ?? '' };
  run([], env, path.join(repository, 'k8s/chart/scripts/profile.sh'));
  const properties = parseProperties(readFileSync(path.join(directory, 'client.properties'), 'utf8'));
  expect(properties.find(({ key }) => key === 'sasl.password')?.value).toBe(password);
  expect(parseUserList(users)?.[0]).toEqual(['admin', password]);
}

test.each(['k7\\q2\\nx\\', ' a b\t', "%s$HOME`id`'&:=#ü", '"a,b,,\n🔑"'])(
  'nodes and the profile of a pod keep the password %j',
  (password) => {
    for (const end of ['', '\n', '\r\n', ',other:secret\n']) expectPassword(`admin:${password}${end}`, password);
  },
);

test('users in JSON can have any password', () => {
  const password = 'a,b:c\0,\n';
  expectPassword(`${JSON.stringify({ admin: password, other: 'x' })}\n`, password);
  expect(['{"admin": 1}', '{"admin": "x'].map(parseUserList)).toEqual([undefined, undefined]);
});

test('"barnabas copies" finds the volume and the configuration of its pod', () => {
  expect(run(['copies', 'remove', 'a'])).toMatch(/^bin.js copies remove --data-dir \/var\/lib\/barnabas a\|/);
  expect(run(['copies', 'list'], { CONFIG_FILE: SCRIPT })).toContain(`/var/lib/barnabas --config ${SCRIPT}|`);
});
