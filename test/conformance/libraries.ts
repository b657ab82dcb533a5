/**
 * The checks and tests of the Python and Go libraries: ruff, mypy and pytest; gofmt, go vet and go test with the race
 * detector. The argument selects parts:
 *
 *   python, go                 the checks and all tests, with the installed Go and the pinned Python dependencies
 *   oldest-python              tests with the oldest supported protobuf, grpcio and codecs
 *   oldest-go, newest-go       all tests with the oldest supported Go, and with the newest Go and dependencies. They
 *                              are not run by default, because each compiles everything again
 */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { chosen, endWith } from '../support/suite-helpers.js';
import { repository } from '../support/node-process.js';
import { GO_CLIENT, oldestPython, python, PYTHON_CLIENT } from './toolchains.js';

const examples = path.join(repository, 'examples', 'clients');
let failures = 0;

function run(what: string, cwd: string, command: string, ...args: readonly string[]): void {
  const { status, error } = spawnSync(command, args, { cwd, stdio: 'inherit' });
  console.log(`${status === 0 ? 'ok    ' : 'FAILED'}  ${what}${error === undefined ? '' : `: ${error.message}`}`);
  if (status !== 0) failures++;
}

async function checkPython(): Promise<void> {
  const interpreter = await python();
  const tool = (what: string, ...args: string[]) => run(what, PYTHON_CLIENT, interpreter, '-m', ...args);
  const names = ['quickstart', 'subscribe', 'worker', 'exactly_once', 'pipeline', 'load', 'bank', 'picking'];
  const programs = names.map((name) => path.join(examples, 'python', `${name}.py`));
  programs.push(path.join(repository, 'scripts', 'python-imports.py'));
  tool('ruff check', 'ruff', 'check', '--config', 'pyproject.toml', '.', ...programs);
  tool('ruff format', 'ruff', 'format', '--check', '--config', 'pyproject.toml', '.', ...programs);
  tool('mypy', 'mypy', 'src', 'tests', 'bench', ...programs);
  tool('pytest', 'pytest', '-q');
}

function checkGo(): void {
  run('gofmt', GO_CLIENT, 'sh', '-c', '! gofmt -l . "$0" | grep .', path.join(examples, 'go'));
  run('go vet', GO_CLIENT, 'go', 'vet', './...');
  run('go vet of the examples', path.join(examples, 'go'), 'go', 'vet', './...');
  run('go test -race', GO_CLIENT, 'go', 'test', '-race', '-count=1', '-timeout=20m', './barnabas');
  run('go test of the spans', GO_CLIENT, 'go', 'test', '-count=1', './internal/tracingtest');
}

/** The go command downloads these releases from the module proxy. */
const [OLDEST_GO, NEWEST_GO] = ['go1.25.14', 'go1.27.5'];

async function checkOldestPython(): Promise<void> {
  const tests = ['test_aio', 'test_consumers', 'test_serde'].map((name) => `tests/${name}.py`);
  run('pytest with the oldest dependencies', PYTHON_CLIENT, await oldestPython(), '-m', 'pytest', '-q', ...tests);
}

function checkOldestGo(): void {
  run(`go test with ${OLDEST_GO}`, GO_CLIENT, 'env', `GOTOOLCHAIN=${OLDEST_GO}`, 'go', 'test', '-count=1', './...');
}

function checkNewestGo(): void {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-go-'));
  for (const name of ['go.mod', 'go.sum']) fs.copyFileSync(path.join(GO_CLIENT, name), path.join(folder, name));
  const go = (what: string, command: string, ...args: string[]) =>
    run(what, GO_CLIENT, 'env', `GOTOOLCHAIN=${NEWEST_GO}`, 'go', command, `-modfile=${folder}/go.mod`, ...args);
  go('go get -u', 'get', '-t', '-u', './...');
  go(`go test with ${NEWEST_GO}`, 'test', '-count=1', './...');
  fs.rmSync(folder, { recursive: true });
}

const PARTS = {
  python: checkPython,
  go: checkGo,
  'oldest-python': checkOldestPython,
  'oldest-go': checkOldestGo,
  'newest-go': checkNewestGo,
};

endWith(async () => {
  const names = Object.keys(PARTS) as (keyof typeof PARTS)[];
  for (const name of chosen(process.argv[2] ?? 'python,go,oldest-python', names, 'part')) await PARTS[name]();
  return failures === 0 ? 0 : 1;
});
