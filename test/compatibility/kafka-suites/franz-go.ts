/** The tests of franz-go's client that need brokers: its Go module carries them. Needs Go. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { repository } from '../../support/node-process.js';
import { runProgram } from './programs.js';
import type { Outcome, Suite } from './suite.js';

const MODULE = 'github.com/twmb/franz-go@v1.22.4';
const folder = path.join(repository, '.cache/kafka-suites/franz-go');
const program = path.join(folder, 'v1.22.4.test');
/** The files whose tests talk to brokers. */
const FILES = ['client', 'consumer', 'group', 'produce_request', 'share', 'txn'];
/** What each pipeline moves; their own default takes hours on a small machine. */
const RECORDS = 6_000;
/** A test that hangs ends the run, and is told. */
const LIMIT = '40m';

const sources = path.join(folder, 'sources/pkg/kgo');

function install(): void {
  if (fs.existsSync(program)) return;
  fs.rmSync(folder, { recursive: true, force: true });
  const found = execFileSync('go', ['mod', 'download', '-json', MODULE], { encoding: 'utf8', cwd: repository });
  const { Dir } = JSON.parse(found) as { readonly Dir: string };
  fs.cpSync(Dir, path.join(folder, 'sources'), { recursive: true });
  // Go keeps modules read-only.
  execFileSync('chmod', ['-R', 'u+w', folder]);
  execFileSync('go', ['test', '-c', '-o', program, '.'], { cwd: sources, stdio: ['ignore', 'inherit', 'inherit'] });
}

function testsOf(file: string): readonly string[] {
  const text = fs.readFileSync(path.join(sources, `${file}_test.go`), 'utf8');
  return [...text.matchAll(/^func (Test\w+)/gm)].map(([, name = '']) => name);
}

/** As `go tool test2json` writes it. */
interface Event {
  readonly Action: string;
  readonly Test?: string;
  readonly Output?: string;
}

const RESULTS: Readonly<Record<string, Outcome['result']>> = { pass: 'passed', fail: 'failed', skip: 'skipped' };

export const franzGo: Suite = {
  install,
  run: async ({ kafka, directory, only }) => {
    const wanted = only ?? `^(${FILES.flatMap(testsOf).join('|')})$`;
    const args = [program, '-test.v=test2json', '-test.run', wanted, '-test.timeout', LIMIT];
    const told = path.join(directory, 'franz-go.outcomes');
    await runProgram('go', ['tool', 'test2json', '-t', ...args], {
      cwd: sources,
      env: { KGO_TEST_RECORDS: `${RECORDS}`, KGO_LOG_LEVEL: 'none', ...process.env, KGO_SEEDS: kafka },
      log: told,
    });
    return outcomesOf(fs.readFileSync(told, 'utf8'));
  },
  differences: [
    {
      tests: ['Test848RegexBrokerResolves'],
      reason: 'a pattern matches no internal topics, whose records are not of the form that Kafka gives them',
      message: /__consumer_offsets is not assigned/,
    },
  ],
};

function outcomesOf(text: string): readonly Outcome[] {
  const said = new Map<string, string>();
  const outcomes: Outcome[] = [];
  const running = new Set<string>();
  for (const line of text.split('\n')) {
    if (!line.startsWith('{')) continue;
    const { Action, Test: test = '', Output = '' } = JSON.parse(line) as Event;
    const result = RESULTS[Action];
    if (Action === 'run') running.add(test);
    if (Action === 'output') said.set(test, `${said.get(test) ?? ''}${Output}`.slice(-2_000));
    if (result === undefined || test === '') continue;
    running.delete(test);
    outcomes.push({ test, result, message: result === 'failed' ? (said.get(test) ?? '') : '' });
  }
  // The program has ended in their midst.
  const message = `did not end: ${said.get('') ?? ''}`;
  return [...outcomes, ...[...running].map((test): Outcome => ({ test, result: 'failed', message }))];
}
