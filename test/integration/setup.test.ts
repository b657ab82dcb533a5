/** The set-up scripts, on a miniature clone with one source file and an npm that the test controls. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { repository } from '../support/node-process.js';

/** Like npm, it omits development dependencies in production, and writes its record last. */
const NPM = `#!/bin/sh
echo "$*" >> "$WORK/npm.log"
rm -rf node_modules && mkdir -p node_modules/@swc
case "$NODE_ENV $*" in *--include=dev*) ;; production*) exit 0 ;; esac
ln -s "$SWC" node_modules/@swc/core
case "$FAULT" in fail) exit 1 ;; hang) echo hanging && exec sleep 600 ;; esac
cp package-lock.json node_modules/.package-lock.json
`;
const SOURCE = 'packages/tools/cli/src/bin.ts';

let work: string;
let clone: string;

function write(file: string, text: string, mode = 0o644): void {
  fs.mkdirSync(path.dirname(path.resolve(clone, file)), { recursive: true });
  fs.writeFileSync(path.resolve(clone, file), text, { mode });
}

function optionsOf(variables: NodeJS.ProcessEnv) {
  const SWC = path.join(repository, 'node_modules', '@swc', 'core');
  const PATH = `${work}/tools:${process.env['PATH']}`;
  return { cwd: clone, env: { ...process.env, NODE_OPTIONS: '', WORK: work, SWC, PATH, ...variables } };
}

function barnabas(variables: NodeJS.ProcessEnv = {}) {
  const result = spawnSync(process.execPath, ['bin/barnabas'], { ...optionsOf(variables), encoding: 'utf8' });
  expect(result.stderr).not.toMatch(/^\s+at /m);
  return { status: result.status, out: result.stdout.trim(), err: result.stderr };
}

const installations = (): number => fs.readFileSync(path.join(work, 'npm.log'), 'utf8').trim().split('\n').length;

beforeEach(() => {
  work = fs.mkdtempSync(path.join(tmpdir(), 'barnabas-setup-'));
  clone = path.join(work, 'a clone');
  for (const name of ['bin', 'scripts', 'config/tsconfig.base.json', 'proto/otlp-fields.txt']) {
    fs.cpSync(path.join(repository, name), path.join(clone, name), { recursive: true });
  }
  for (const name of ['services', 'test']) fs.mkdirSync(path.join(clone, name));
  write('package-lock.json', JSON.stringify({ packages: { 'node_modules/@swc/core': { version: '1', dev: true } } }));
  write(SOURCE, "console.log('one' as string);");
  write(path.join(work, 'tools', 'npm'), NPM, 0o755);
});

afterEach(() => fs.rmSync(work, { recursive: true }));

test('setup works with NODE_ENV=production, and a second run does nothing', () => {
  expect(barnabas({ NODE_ENV: 'production' })).toMatchObject({ status: 0, out: 'one' });
  expect(barnabas()).toEqual({ status: 0, out: 'one', err: '' });
});

test('setup retries a failed installation on the next run', () => {
  expect(barnabas({ FAULT: 'fail' })).toMatchObject({
    status: 1,
    err: expect.stringContaining('Failed while install'),
  });
  expect(barnabas().out).toBe('one');
  expect(installations()).toBe(2);
});

test('an interrupted installation stops npm, releases the lock, and is retried on the next run', async () => {
  const child = spawn(process.execPath, ['bin/barnabas'], optionsOf({ FAULT: 'hang' }));
  child.stderr.on('data', (chunk) => String(chunk).includes('hanging') && child.kill('SIGTERM'));
  // The stream closes only when npm has exited too.
  expect(await once(child, 'close')).toEqual([143, null]);
  expect(fs.existsSync(path.join(clone, '.setup-lock'))).toBe(false);
  expect(barnabas().out).toBe('one');
  expect(installations()).toBe(2);
});

test.each([
  ['without a process id', '.setup-lock/other', ''],
  ['whose process id was reused', '.setup-lock/pid', String(process.pid)],
])('setup takes over a stale lock %s', (_, file, text) => {
  write(file, text);
  for (const lockFile of [file, '.setup-lock']) fs.utimesSync(path.join(clone, lockFile), 0, 0);
  expect(barnabas().out).toBe('one');
});

test('setup reports a missing npm and a syntax error, and does not record a failed build as complete', () => {
  expect(barnabas({ PATH: work })).toMatchObject({ status: 1, err: expect.stringContaining('Cannot run npm') });
  write(SOURCE, 'const = ;');
  for (const _ of [1, 2]) {
    expect(barnabas()).toMatchObject({ status: 1, err: expect.stringContaining(`Cannot compile ${SOURCE}`) });
  }
});

test('setup recompiles a changed source with an old timestamp, and one whose output is empty or deleted', () => {
  barnabas();
  write(SOURCE, "console.log('two');");
  fs.utimesSync(path.join(clone, SOURCE), 0, 0);
  expect(barnabas().out).toBe('two');
  write('packages/tools/cli/dist/bin.js', '');
  expect(barnabas().out).toBe('two');
  fs.rmSync(path.join(clone, 'packages/tools/cli/dist'), { recursive: true });
  expect(barnabas().out).toBe('two');
  expect(installations()).toBe(1);
});

test.each<[string, (bytes: Buffer) => Buffer]>([
  ['zeroed in part', (bytes) => bytes.fill(0, 4, 12)],
  ['truncated', (bytes) => bytes.subarray(0, 13)],
])('setup rebuilds an output and a build record that are %s', (_, damage) => {
  barnabas();
  for (const name of ['bin.js', 'build-state.json']) {
    const file = path.join(clone, 'packages/tools/cli/dist', name);
    fs.writeFileSync(file, damage(fs.readFileSync(file)));
    expect(barnabas()).toMatchObject({ out: 'one', err: expect.stringContaining('compiled 1 file') });
  }
});

test('setup removes the build output and links of moved packages, and links them in their new folders', () => {
  barnabas();
  const scope = path.join(clone, 'node_modules', '@barnabas');
  fs.mkdirSync(scope);
  for (const name of ['cli', 'merged']) {
    write(`packages/${name}/dist/index.js`, '');
    fs.symlinkSync(`../../packages/${name}`, path.join(scope, name));
  }
  write('packages/unfinished/dist/index.js', '');
  write('packages/unfinished/notes.md', '');
  write('packages/tools/cli/package.json', JSON.stringify({ name: '@barnabas/cli' }));
  expect(barnabas().out).toBe('one');
  expect(fs.readdirSync(path.join(clone, 'packages')).sort()).toEqual(['tools', 'unfinished']);
  expect(fs.readdirSync(scope)).toEqual(['cli']);
  expect(fs.realpathSync(path.join(scope, 'cli'))).toBe(fs.realpathSync(path.join(clone, 'packages/tools/cli')));
  expect(installations()).toBe(1);
});

test('an already built checkout runs without write access and without development dependencies', () => {
  barnabas();
  const copy = path.join(work, 'copy');
  fs.cpSync(clone, copy, { recursive: true, filter: (file) => !file.includes('@swc') });
  clone = copy;
  // Root ignores permissions, so it runs the copy as another user.
  fs.chmodSync(work, 0o755);
  spawnSync('chmod', ['-R', 'a+rX,a-w', copy]);
  const change = process.getuid?.() === 0 ? 'process.setuid(65534);' : '';
  write(path.join(work, 'user.cjs'), change);
  const asReader = { NODE_OPTIONS: `--require ${JSON.stringify(path.join(work, 'user.cjs'))}` };
  try {
    expect(barnabas(asReader)).toEqual({ status: 0, out: 'one', err: '' });
    fs.chmodSync(path.join(copy, SOURCE), 0o644);
    write(SOURCE, "console.log('two');");
    expect(barnabas(asReader)).toMatchObject({ status: 1, err: expect.stringContaining('as a user who can write') });
  } finally {
    spawnSync('chmod', ['-R', 'u+w', copy]);
  }
});

test('the version script updates the version in every file, and its check names a file with another version', () => {
  const tracked = spawnSync('git', ['ls-files', '-z'], { cwd: repository, encoding: 'utf8' }).stdout.split('\0');
  const files = tracked.filter((file) => /(package(-lock)?\.json|version\.ts|\.toml)$|^k8s\/|^compose/.test(file));
  for (const file of files) fs.cpSync(path.join(repository, file), path.join(clone, file));
  // `npm run check` reads the real pages.
  for (const file of tracked.filter((name) => name.endsWith('.md'))) write(file, '');
  const version = (argument: string) =>
    spawnSync(process.execPath, ['scripts/version.mjs', argument], { cwd: clone, encoding: 'utf8' });
  expect(version('97.1.2').status).toBe(0);
  for (const file of ['k8s/chart/Chart.yaml', 'clients/python/pyproject.toml', 'packages/server/log/package.json']) {
    const text = fs.readFileSync(path.join(clone, file), 'utf8');
    write(file, text.replace('97.1.2', '97.1.3'));
    expect(version('--check')).toMatchObject({ status: 1, stderr: expect.stringContaining(`${file}: 97.1.3`) });
    write(file, text);
  }
});
