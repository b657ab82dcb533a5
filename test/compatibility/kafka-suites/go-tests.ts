/** Fetches Go modules, runs their test binaries and parses the results. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { repository } from '../../support/node-process.js';
import { runProgram } from './programs.js';
import type { ProgramOptions } from './programs.js';
import type { Outcome } from './suite.js';

/** Replaces `folder` with a writable copy of a module, given as PATH@VERSION. */
export function copyModule(module: string, folder: string): void {
  fs.rmSync(folder, { recursive: true, force: true });
  const moduleJson = execFileSync('go', ['mod', 'download', '-json', module], { encoding: 'utf8', cwd: repository });
  const { Dir } = JSON.parse(moduleJson) as { readonly Dir: string };
  fs.cpSync(Dir, folder, { recursive: true });
  // Go keeps modules read-only.
  execFileSync('chmod', ['-R', 'u+w', folder]);
}

/** The names of the top-level tests in a Go file. */
export function testsIn(file: string): readonly string[] {
  const names = [...fs.readFileSync(file, 'utf8').matchAll(/^func (Test\w+)/gm)].map(([, name = '']) => name);
  return names.filter((name) => name !== 'TestMain');
}

/** Runs a test binary. The result includes subtests. */
export async function runGoTests(
  binary: string,
  args: readonly string[],
  options: ProgramOptions,
): Promise<readonly Outcome[]> {
  await runProgram('go', ['tool', 'test2json', '-t', binary, '-test.v=test2json', ...args], options);
  return parseOutcomes(fs.readFileSync(options.log, 'utf8'));
}

/** Tests that must not run. A subtest is named TEST/SUBTEST, with underscores for spaces. */
export interface Exclusion {
  readonly tests: readonly string[];
  readonly reason: string;
}

export interface Selection {
  /** Top-level tests. */
  readonly tests: readonly string[];
  readonly excluded: readonly Exclusion[];
  /** A regular expression that narrows `tests`. It cannot select an excluded test. */
  readonly only: string | undefined;
}

/** Runs the selected tests, and reports the excluded ones as skipped. */
export async function runSelection(
  binary: string,
  { tests, excluded, only }: Selection,
  args: readonly string[],
  options: ProgramOptions,
): Promise<readonly Outcome[]> {
  const selectedTests = tests.filter((test) => only === undefined || new RegExp(only).test(test));
  const skipped = excluded
    .flatMap(({ tests: names, reason }) => names.map((test): Outcome => ({ test, result: 'skipped', message: reason })))
    .filter(({ test }) => selectedTests.includes(test.split('/')[0] ?? ''));
  const expected = selectedTests.filter((name) => !skipped.some(({ test }) => test === name));
  if (expected.length === 0) return skipped;
  const patterns = skipped.map(({ test }) => `^${test.replaceAll('/', '$/^')}$`);
  const filters = ['-test.run', `^(${expected.join('|')})$`, '-test.skip', patterns.join('|')];
  return [...summarize(await runGoTests(binary, [...filters, ...args], options), expected), ...skipped];
}

/**
 * Counts each test once: a test with subtests is represented by them, unless it failed although none of them did.
 * An expected test without a result has failed, because a panic ends the binary.
 */
export function summarize(outcomes: readonly Outcome[], expected: readonly string[]): readonly Outcome[] {
  const leaves = outcomes.filter(({ test, result }) => {
    const subtests = outcomes.filter((other) => other.test.startsWith(`${test}/`));
    return subtests.length === 0 || (result === 'failed' && subtests.every((other) => other.result !== 'failed'));
  });
  const missing = expected.filter((name) => !outcomes.some(({ test }) => test === name));
  return [...leaves, ...missing.map((test): Outcome => ({ test, result: 'failed', message: 'did not start' }))];
}

/** A line of `go tool test2json`. */
interface Event {
  readonly Action: string;
  readonly Test?: string;
  readonly Output?: string;
}

const RESULTS: Readonly<Record<string, Outcome['result']>> = { pass: 'passed', fail: 'failed', skip: 'skipped' };

function parseOutcomes(text: string): readonly Outcome[] {
  const output = new Map<string, string>();
  const outcomes: Outcome[] = [];
  const running = new Set<string>();
  for (const line of text.split('\n')) {
    if (!line.startsWith('{')) continue;
    const { Action, Test: test = '', Output = '' } = JSON.parse(line) as Event;
    const result = RESULTS[Action];
    if (Action === 'run') running.add(test);
    if (Action === 'output') output.set(test, `${output.get(test) ?? ''}${Output}`.slice(-2_000));
    if (result === undefined || test === '') continue;
    running.delete(test);
    outcomes.push({ test, result, message: result === 'failed' ? (output.get(test) ?? '') : '' });
  }
  // The binary exited while these were running.
  const message = `did not end: ${output.get('') ?? ''}`;
  return [...outcomes, ...[...running].map((test): Outcome => ({ test, result: 'failed', message }))];
}
