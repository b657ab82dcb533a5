/** franz-go's broker tests, from its Go module. Needs Go. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { repository } from '../../support/node-process.js';
import { NO_BROKER_TIMEOUTS } from '../../support/short-timeouts.js';
import { copyModule, runGoTests, testsIn } from './go-tests.js';
import type { Suite } from './suite.js';

const MODULE = 'github.com/twmb/franz-go@v1.22.4';
const folder = path.join(repository, '.cache/kafka-suites/franz-go');
const program = path.join(folder, 'v1.22.4.test');
/** The files whose tests talk to brokers. */
const FILES = ['client', 'consumer', 'group', 'produce_request', 'share', 'txn'];
/** Records per pipeline. The suite's default takes hours on a small machine. */
const RECORDS = 6_000;
/** A test that hangs ends the run, and is reported. */
const LIMIT = '40m';

/**
 * The tests allow ten seconds for a response or a flush. TestGroupETL and TestTxnEtl open hundreds of connections, which
 * on a busy machine delay the responses to any test beside them for longer than that.
 */
const ONE_AT_A_TIME = ['-test.parallel', '1'];
const sources = path.join(folder, 'sources/pkg/kgo');

function install(): void {
  if (fs.existsSync(program)) return;
  copyModule(MODULE, path.join(folder, 'sources'));
  execFileSync('go', ['test', '-c', '-o', program, '.'], { cwd: sources, stdio: ['ignore', 'inherit', 'inherit'] });
}

export const franzGo: Suite = {
  install,
  // A process for each broker, so that they share neither one event loop nor one process's share of a busy machine.
  layout: async () => ({ canKill: true }),
  config: NO_BROKER_TIMEOUTS,
  run: ({ kafka, directory, only }) => {
    const tests = FILES.flatMap((file) => testsIn(path.join(sources, `${file}_test.go`)));
    return runGoTests(
      program,
      ['-test.run', only ?? `^(${tests.join('|')})$`, '-test.timeout', LIMIT, ...ONE_AT_A_TIME],
      {
        cwd: sources,
        env: { KGO_TEST_RECORDS: `${RECORDS}`, KGO_LOG_LEVEL: 'none', ...process.env, KGO_SEEDS: kafka },
        log: path.join(directory, 'franz-go.outcomes'),
      },
    );
  },
  differences: [
    {
      tests: ['Test848RegexBrokerResolves'],
      reason: 'patterns do not match internal topics, whose record format differs from that of Kafka',
      message: /__consumer_offsets is not assigned/,
    },
  ],
};
