/**
 * The checks and tests of the Python and Go libraries: ruff, mypy and pytest; gofmt, go vet and go test with the race
 * detector. The argument `python` or `go` selects one of them.
 */
import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { chosen, endWith } from '../support/long-run.js';
import { repository } from '../support/node-process.js';
import { GO_CLIENT, python, PYTHON_CLIENT } from './toolchains.js';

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
  const names = ['quickstart', 'subscribe', 'worker', 'exactly_once', 'pipeline'];
  const programs = names.map((name) => path.join(examples, 'python', `${name}.py`));
  tool('ruff check', 'ruff', 'check', '--config', 'pyproject.toml', '.', ...programs);
  tool('ruff format', 'ruff', 'format', '--check', '--config', 'pyproject.toml', '.', ...programs);
  tool('mypy', 'mypy', 'src', 'tests', 'bench', ...programs);
  tool('pytest', 'pytest', '-q');
}

function checkGo(): void {
  run('gofmt', GO_CLIENT, 'sh', '-c', '! gofmt -l . "$0" | grep .', path.join(examples, 'go'));
  run('go vet', GO_CLIENT, 'go', 'vet', './...');
  run('go vet of the examples', path.join(examples, 'go'), 'go', 'vet', './...');
  run('go test -race', GO_CLIENT, 'go', 'test', '-race', '-count=1', './barnabas');
}

endWith(async () => {
  const languages = chosen(process.argv[2] ?? 'python,go', ['python', 'go'], 'library');
  if (languages.includes('python')) await checkPython();
  if (languages.includes('go')) checkGo();
  return failures === 0 ? 0 : 1;
});
