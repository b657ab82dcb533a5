/**
 * The broker tests of kafkajs, from the checkout in KAFKAJS_CHECKOUT, because its package omits them. Tests that use
 * TLS or SASL are skipped.
 */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { repository } from '../../support/node-process.js';
import { checkoutOf } from './checkouts.js';
import { runProgram } from './programs.js';
import type { Outcome, Suite } from './suite.js';

const VARIABLE = 'KAFKAJS_CHECKOUT';
const folder = path.join(repository, '.cache/kafka-suites/kafkajs');
const plugins = path.join(repository, 'test/compatibility/kafka-suites/kafkajs');
/** The dependencies of the tests. */
const PACKAGES = {
  execa: '2.1.0',
  glob: '7.1.6',
  jest: '29.7.0',
  'jest-extended': '0.11.5',
  jsonwebtoken: '9.0.0',
  mockdate: '2.0.5',
  semver: '6.3.0',
  uuid: '3.4.0',
};
const CONFIG = {
  moduleNameMapper: { '^testHelpers$': '<rootDir>/helpers.cjs' },
  setupFilesAfterEnv: ['<rootDir>/testHelpers/setup.js'],
  // The format in which the snapshots were written.
  snapshotFormat: { escapeString: true, printBasicPrototype: true },
  testEnvironment: 'node',
  testRegex: '\\.spec\\.js$',
};
/** Only such tests talk to brokers. */
const NEEDS_BROKERS = /createCluster|onnectionOpts|createConnection|createTopic/;
const NEEDS_USERS = /Acls\.spec/;

function install(): void {
  const stamp = path.join(folder, 'installed');
  const expectedPackages = JSON.stringify(PACKAGES);
  if (fs.existsSync(stamp) && fs.readFileSync(stamp, 'utf8') === expectedPackages) return;
  const from = checkoutOf(VARIABLE);
  fs.rmSync(folder, { recursive: true, force: true });
  for (const name of ['index.js', 'package.json', 'src', 'testHelpers']) {
    fs.cpSync(path.join(from, name), path.join(folder, name), { recursive: true });
  }
  const client = JSON.parse(fs.readFileSync(path.join(folder, 'package.json'), 'utf8')) as Record<string, unknown>;
  const own = { ...client, dependencies: PACKAGES, devDependencies: {}, scripts: {}, jest: CONFIG };
  fs.writeFileSync(path.join(folder, 'package.json'), JSON.stringify(own, undefined, 2));
  const args = ['install', '--no-audit', '--no-fund', '--no-package-lock', '--loglevel=error'];
  execFileSync('npm', args, { cwd: folder, stdio: ['ignore', 'inherit', 'inherit'] });
  fs.writeFileSync(stamp, expectedPackages);
}

function testFiles(): readonly string[] {
  const all = fs.readdirSync(path.join(folder, 'src'), { recursive: true, encoding: 'utf8' });
  const specs = all
    .filter((name) => name.endsWith('.spec.js') && !NEEDS_USERS.test(name))
    .map((name) => path.join('src', name));
  return specs.filter((name) => NEEDS_BROKERS.test(fs.readFileSync(path.join(folder, name), 'utf8')));
}

/** Jest's JSON report. */
interface Report {
  readonly testResults: readonly {
    readonly name: string;
    readonly message: string;
    readonly assertionResults: readonly {
      readonly fullName: string;
      readonly status: string;
      readonly failureMessages: readonly string[];
    }[];
  }[];
}

function outcomesOf({ testResults }: Report): readonly Outcome[] {
  return testResults.flatMap(({ name, message, assertionResults }) => {
    const file = path.relative(folder, name);
    // The test file failed to load.
    if (assertionResults.length === 0) return { test: file, result: 'failed' as const, message };
    return assertionResults.map(({ fullName, status, failureMessages }) => ({
      test: `${file}: ${fullName}`,
      result: status === 'passed' || status === 'failed' ? status : ('skipped' as const),
      message: failureMessages.join('\n'),
    }));
  });
}

const [ADMIN, BROKER, CONSUMER] = ['admin', 'broker', 'consumer'].map((name) => `src/${name}/__tests__`);
const EVENTS = `${CONSUMER}/instrumentationEvents.spec.js: Consumer > Instrumentation Events`;
/** Excluded by name, because they need certificates and users. */
const WITHOUT_AUTHENTICATION = '^((?!SSL|SASL|SCRAM|PLAIN is|mechanism).)*$';

export const kafkajs: Suite = {
  variable: VARIABLE,
  install,
  run: async ({ kafka, directory, only }) => {
    for (const name of ['redirect-ports.cjs', 'helpers.cjs'])
      fs.copyFileSync(path.join(plugins, name), path.join(folder, name));
    const resultFile = path.join(directory, 'kafkajs.json');
    const chosen = only ?? WITHOUT_AUTHENTICATION;
    const args = [
      ...['--json', `--outputFile=${resultFile}`, '--forceExit', '--maxWorkers=2'],
      '-t',
      chosen,
      ...testFiles(),
    ];
    const log = path.join(directory, 'kafkajs.log');
    await runProgram(process.execPath, ['node_modules/jest/bin/jest.js', ...args], {
      cwd: folder,
      env: {
        KAFKA: kafka,
        KAFKA_VERSION: '2.4',
        NODE_ENV: 'test',
        NODE_OPTIONS: `--require=${folder}/redirect-ports.cjs`,
      },
      log,
    });
    if (!fs.existsSync(resultFile)) return [{ test: 'jest', result: 'failed', message: `it told nothing: see ${log}` }];
    return outcomesOf(JSON.parse(fs.readFileSync(resultFile, 'utf8')) as Report);
  },
  advertised: [9092, 9095, 9098].map((port) => `localhost:${port}`),
  config: { 'num.partitions': 2, 'group.initial.rebalance.delay.ms': 0 },
  differences: [
    {
      tests: [
        `${BROKER}/fetch.spec.js: Broker > Fetch transactional returns transactional messages only*`,
        `${CONSUMER}/controlBatches.spec.js: Consumer can process transactions across multiple batches`,
        `${EVENTS} emits start and end batch process when reading empty control batches`,
      ],
      reason: 'brokers leave out aborted records themselves, where those of Kafka list them for the client to do it',
    },
    {
      tests: [`${EVENTS} emits request timeout events`],
      reason: 'needs a broker that takes more than a millisecond to respond',
      isRare: true,
    },
    {
      tests: [`${EVENTS} emits group join`],
      reason: 'the coordinator assigns, so that no member is the leader that would do it',
    },
    {
      tests: [`${EVENTS} emits rebalancing`],
      reason: 'a member that keeps its partitions is not notified when another joins',
    },
    {
      tests: [
        `${EVENTS} emits received unsubscribed topics events`,
        `${CONSUMER}/assignmentForUnsubscribedTopic.spec.js: Consumer [flaky] starts consuming from new topics*`,
      ],
      reason: 'an assignment lists only the topics in which the member has partitions',
    },
    {
      tests: [
        `${ADMIN}/describeGroups.spec.js: Admin describeGroups returns describe group response for multiple groups`,
        `${BROKER}/describeGroups.spec.js: Broker > DescribeGroups request`,
        `${CONSUMER}/describeGroup.spec.js: Consumer describe group returns the group description`,
      ],
      reason: 'the coordinator assigns, and names its own assignor',
    },
    {
      tests: [
        `${CONSUMER}/errorRecovery.spec.js: Consumer recovers from offset out of range`,
        `${BROKER}/heartbeat.spec.js: Broker > Heartbeat request`,
      ],
      reason: 'joins with a rebalance timeout of 0, after which members are removed, as in Kafka 4',
      isRare: true,
    },
    {
      tests: [
        `${ADMIN}/resetOffsets.spec.js: Admin resetOffsets set the consumer group offsets to the *`,
        `${ADMIN}/fetchOffsets.spec.js: Admin fetchOffsets when used with the resolvedOffsets option reset to *`,
        `${ADMIN}/fetchOffsets.spec.js: Admin fetchOffsets when used with the resolvedOffsets option will return *`,
      ],
      reason: 'the offsets -1 and -2 are committed as those of the last and the first record, which they stand for',
    },
    {
      tests: [`${BROKER}/txnOffsetCommit.spec.js: Broker > TxnOffsetCommit ignores invalid transaction fields`],
      reason: 'offsets from an uninitialized producer are rejected, as in Kafka 4',
    },
    {
      tests: [`${BROKER}/endTxn.spec.js: Broker > EndTxn throws if transaction is in invalid state*`],
      reason: 'an empty transaction may end, as in Kafka 4',
    },
    {
      tests: [
        `${BROKER}/produce.spec.js: Broker > Produce Record batch request to a topic with max timestamp*`,
        `${BROKER}/describeConfigs.spec.js: Broker > describeConfigs request*`,
        `${BROKER}/listOffsets.spec.js: Broker > ListOffsets v0 request`,
      ],
      reason: 'needs keys, synonyms and versions of requests that went with Kafka 4',
    },
    {
      tests: [`${BROKER}/createTopics.spec.js: Broker > createTopics should use the default replication factor*`],
      reason: 'requests num.partitions from a broker, but it is a controller setting',
    },
    {
      tests: [`${ADMIN}/alterConfigs.spec.js: Admin alter broker configs`],
      reason: 'sets the key of a topic on a broker, which takes none that it does not know',
    },
    {
      tests: [`${BROKER}/deleteRecords.spec.js: Broker > deleteRecords rejects the promise when broker is not*`],
      reason: 'a broker passes this on to the leader',
    },
  ],
};
