/**
 * librdkafka's broker tests, built from the sources in Confluent's package for Node. Needs a C++ compiler, make, and
 * the OpenSSL and zlib headers.
 */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { repository } from '../../support/node-process.js';
import { runProgram } from './programs.js';
import type { Outcome, Suite } from './suite.js';

const PACKAGE = '@confluentinc/kafka-javascript@1.11.1';
const folder = path.join(repository, '.cache/kafka-suites/librdkafka');
const tests = path.join(folder, 'tests');
const program = path.join(tests, 'test-runner');
const LIBRARIES = ['src', 'src-cpp'].map((name) => path.join(folder, name)).join(':');
/** The time limit for one test. */
const LIMIT_MS = 600_000;
const CONCURRENCY = 2;

function install(): void {
  if (fs.existsSync(program)) return;
  fs.rmSync(folder, { recursive: true, force: true });
  fs.mkdirSync(folder, { recursive: true });
  const run = (name: string, ...args: readonly string[]) =>
    execFileSync(name, args, { cwd: folder, stdio: ['ignore', 'ignore', 'inherit'] });
  run('npm', 'pack', PACKAGE, '--loglevel=error');
  const [archive = ''] = fs.readdirSync(folder);
  run('tar', '-xzf', archive, '--strip-components', '3', 'package/deps/librdkafka');
  run('./configure', '--disable-gssapi', '--disable-curl', '--disable-zstd');
  run('make', '-j2', 'libs');
  run('make', '-j2', '-C', 'tests', 'test-runner');
}

/** Test numbers such as `0001`, without the local and interactive tests. */
function numbersOfTests(): readonly string[] {
  const list = fs.readFileSync(path.join(tests, 'test.c'), 'utf8');
  const matches = [...list.matchAll(/^ +_TEST\((\d+)_\w+,\s*([^,)]+)/gm)];
  const chosen = matches.filter(([, , flags = '']) => !/TEST_F_(LOCAL|MANUAL)/.test(flags));
  return [...new Set(chosen.map(([, number = '']) => number))];
}

const RESULTS: Readonly<Record<string, Outcome['result']>> = { PASSED: 'passed', SKIPPED: 'skipped' };

/** Local tests that share a number with a broker test. */
const IS_FILTERED = /negative test flags/;

/** From the summary that the program prints. */
function outcomesOf(number: string, text: string): readonly Outcome[] {
  // Strips the colour codes.
  const lines = text.replaceAll(/\u001B\[[\d;]*m/g, '').split('\n');
  const matches = lines.flatMap((line) => /^\| (\d+_\w+) +\| +(\w+) \| +[\d.]+s +\| ?(.*)$/.exec(line) ?? []);
  const rows = Array.from({ length: matches.length / 4 }, (_, index) => matches.slice(index * 4, index * 4 + 4));
  if (rows.length === 0)
    return [{ test: number, result: 'failed', message: `did not end: ${lines.slice(-5).join(' ')}` }];
  return rows
    .filter(([, , , message = '']) => !IS_FILTERED.test(message))
    .map(([, test = '', state = '', message = '']) => {
      // Some call scripts of Apache Kafka, which are not here.
      return { test, result: message.includes('KAFKA_PATH') ? 'skipped' : (RESULTS[state] ?? 'failed'), message };
    });
}

export const librdkafka: Suite = {
  install,
  run: async ({ kafka, directory, only }) => {
    const sourceDirectory = path.join(directory, 'librdkafka');
    fs.mkdirSync(sourceDirectory);
    const conf = path.join(sourceDirectory, 'test.conf');
    // Scales the tests' timeouts, because the machine also runs three brokers.
    fs.writeFileSync(conf, `bootstrap.servers=${kafka}\ntest.timeout.multiplier=3\n`);
    const remaining = only?.split(',') ?? [...numbersOfTests()];
    const outcomes: Outcome[] = [];
    // Each test runs in its own process, so that a crash does not affect the others.
    const work = async (): Promise<void> => {
      for (let number = remaining.shift(); number !== undefined; number = remaining.shift()) {
        const log = path.join(sourceDirectory, `${number}.log`);
        const env = { TESTS: number, TEST_KAFKA_VERSION: '4.4.0', RDKAFKA_TEST_CONF: conf, LD_LIBRARY_PATH: LIBRARIES };
        // Line-buffered, because buffered output is lost when a failure aborts the process.
        await runProgram('stdbuf', ['-oL', program, '-L', '-Q', '-p1'], {
          cwd: sourceDirectory,
          env,
          log,
          limitMs: LIMIT_MS,
        });
        outcomes.push(...outcomesOf(number, fs.readFileSync(log, 'utf8')));
      }
    };
    await Promise.all(Array.from({ length: CONCURRENCY }, work));
    return outcomes;
  },
  config: { 'num.partitions': 4 },
  differences: [
    {
      tests: ['0011_produce_batch'],
      reason: 'a rejected batch has one error for all its records, without per-record errors',
      message: /invalid_record_fail_cnt == 10/,
    },
    {
      tests: ['0081_admin'],
      reason: 'a broker takes no keys that it does not have, such as sasl.kerberos.min.time.before.relogin',
      message: /Unknown configuration key/,
    },
    {
      tests: ['0093_holb_consumer'],
      reason: 'a new member gets its empty assignment immediately, not after all others have rejoined',
      message: /rebalanced 1 times, max was 0/,
    },
    {
      tests: ['0001_multiobj', '0081_admin', '0093_holb_consumer'],
      reason: 'a busy machine takes longer than the 1 to 11 s that these wait',
      message: /expected duration|Timed out waiting for admin result|broker connections are down/,
      isRare: true,
    },
    {
      tests: ['0030_offset_commit', '0091_max_poll_interval_timeout'],
      reason: 'a member is removed if a busy machine delays its heartbeats for its 6 s session timeout',
      message: /Unknown member|rebalanced \d times/,
      isRare: true,
    },
  ],
};
