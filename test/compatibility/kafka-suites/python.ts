/**
 * Suites that run under pytest, each in its own environment under .cache/. The plugin python/outcomes.py reports the
 * result of each test, and blocks connections to other machines.
 */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { repository } from '../../support/node-process.js';
import { runProgram } from './programs.js';
import type { Outcome, RunOptions } from './suite.js';

export const plugins = path.join(repository, 'test/compatibility/kafka-suites/python');

export interface PythonSuite {
  readonly name: string;
  /** The client and its test dependencies, with versions. */
  readonly packages: readonly string[];
  /** Puts the tests into an empty folder, from which they run. */
  readonly fetch: (folder: string, python: string) => void;
}

const cache = path.join(repository, '.cache/kafka-suites');

export function placeOf({ name }: PythonSuite): { readonly python: string; readonly sources: string } {
  return { python: path.join(cache, name, 'environment/bin/python'), sources: path.join(cache, name, 'sources') };
}

/** Installs once, and again whenever the package list changes. */
export function installPython(suite: PythonSuite): void {
  const { name, packages, fetch } = suite;
  const [folder, { python, sources }] = [path.join(cache, name), placeOf(suite)];
  const stamp = path.join(folder, 'installed');
  const expectedPackages = packages.join('\n');
  if (fs.existsSync(stamp) && fs.readFileSync(stamp, 'utf8') === expectedPackages) return;
  fs.rmSync(folder, { recursive: true, force: true });
  fs.mkdirSync(sources, { recursive: true });
  run(folder, 'python3', '-m', 'venv', 'environment');
  run(folder, python, '-m', 'pip', 'install', '--quiet', ...packages);
  fetch(sources, python);
  fs.writeFileSync(stamp, expectedPackages);
}

const run = (folder: string, program: string, ...args: readonly string[]) =>
  execFileSync(program, args, { cwd: folder, stdio: ['ignore', 'inherit', 'inherit'] });

/** Downloads the source package from PyPI. */
export function unpackSources(name: string, version: string, folder: string, python: string): void {
  const archives = fs.mkdtempSync(path.join(folder, 'archive-'));
  // Only this package is fetched as source. Its build dependencies may be binary.
  run(archives, python, '-m', 'pip', 'download', '--quiet', '--no-deps', '--no-binary', name, `${name}==${version}`);
  const [archive] = fs.readdirSync(archives);
  if (archive === undefined) throw new Error(`PyPI has no source package of ${name} ${version}`);
  run(archives, 'tar', '-xzf', archive, '-C', folder, '--strip-components', '1');
  fs.rmSync(archives, { recursive: true });
}

/** An event that reports the start or the result of a test. */
type Line = Outcome | { readonly begins: string };

export async function runPytest(
  suite: PythonSuite,
  { directory, only }: Pick<RunOptions, 'directory' | 'only'>,
  { args, environment }: { readonly args: readonly string[]; readonly environment: Readonly<Record<string, string>> },
): Promise<readonly Outcome[]> {
  const { python, sources } = placeOf(suite);
  const [resultFile, log] = ['outcomes', 'log'].map((kind) => path.join(directory, `${suite.name}.${kind}`)) as [
    string,
    string,
  ];
  const chosen = only === undefined ? [] : ['-k', only];
  const all = ['-m', 'pytest', '-p', 'outcomes', '-p', 'no:cacheprovider', ...args, ...chosen];
  const env = { ...environment, OUTCOMES: resultFile, PYTHONPATH: plugins, PYTHONDONTWRITEBYTECODE: '1' };
  const code = await runProgram(python, all, { cwd: sources, env, log });
  const lines = fs
    .readFileSync(resultFile, 'utf8')
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as Line);
  const outcomes = lines.flatMap((line) => ('test' in line ? line : []));
  // 0: all pass, 1: some fail.
  if (code === 0 || code === 1) return outcomes;
  const known = new Set(outcomes.map(({ test }) => test));
  const broken = lines.flatMap((line) => ('begins' in line && !known.has(line.begins) ? line.begins : [])).at(-1);
  const message = `pytest ended with ${code}: see ${log}`;
  return [...outcomes, { test: broken ?? 'pytest', result: 'failed', message }];
}
