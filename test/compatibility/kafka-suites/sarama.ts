/**
 * Sarama's functional tests, from its Go module. Needs Go.
 *
 * They expect five brokers behind Toxiproxy on fixed ports, and start them with Docker unless TOXIPROXY_ADDR is set.
 * Here they get a Toxiproxy on reserved ports. The copy of the fixture is changed to take the brokers' addresses from
 * that Toxiproxy, and so that it cannot run Docker.
 */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { repository } from '../../support/node-process.js';
import { reservePorts } from '../../support/ports.js';
import { copyModule, runSelection, testsIn } from './go-tests.js';
import type { Exclusion } from './go-tests.js';
import type { Suite } from './suite.js';
import { installToxiproxy, withToxiproxy } from './toxiproxy.js';

const VERSION = 'v1.62.0';
const folder = path.join(repository, '.cache/kafka-suites', `sarama-${VERSION}`);
const binary = path.join(folder, 'functional.test');
const BROKERS = 5;
/** The newest Kafka release that this version of Sarama knows. */
const KAFKA_VERSION = '4.3.1';

const EXCLUDED: readonly Exclusion[] = [
  {
    tests: [
      'TestFuncAdminListConsumerGroupOffsets',
      'TestConsumerFetchFollowerFailover',
      'TestFuncTxnProduceWithBrokerFailure',
      'TestFuncIdempotentBufferedSequence',
      'TestFuncJavaInteropCooperativeRebalance',
      'TestJavaProducerCompressionRoundTrip',
      'TestJavaConsumerCompressionRoundTrip',
      'TestJavaMurmur2PartitionerInterop',
    ],
    reason: 'uses Docker to stop a broker, read its log or run a Java client',
  },
];

const testFiles = (): readonly string[] =>
  fs
    .readdirSync(folder)
    .filter((name) => /^functional_.*test\.go$/.test(name))
    .map((name) => path.join(folder, name));

function install(): void {
  installToxiproxy();
  if (fs.existsSync(binary)) return;
  copyModule(`github.com/IBM/sarama@${VERSION}`, folder);
  for (const file of testFiles()) {
    const text = fs
      .readFileSync(file, 'utf8')
      .replaceAll('"docker"', '"/dev/null/docker-is-disabled"')
      .replace(/fmt\.Sprintf\("127\.0\.0\.1:%d", 29090\+i\)/, 'proxy.ListenAddr')
      // Without this, a missing route would be created on all interfaces.
      .replace(/proxy, err = env\.ToxiproxyClient\.CreateProxy\([^]*?\n\t{3}\)/, '');
    if (text.includes('29090')) throw new Error(`${file} still uses fixed ports. Adapt the changes to this version.`);
    fs.writeFileSync(file, text);
  }
  const args = ['test', '-c', '-vet=off', '-tags', 'functional', '-o', binary, '.'];
  execFileSync('go', args, { cwd: folder, stdio: ['ignore', 'inherit', 'inherit'] });
}

export const sarama: Suite = {
  install,
  layout: async () => ({
    brokerCount: BROKERS,
    firstBroker: 1,
    advertised: (await reservePorts(BROKERS)).map((port) => `127.0.0.1:${port}`),
    configOf: (id) => ({ 'broker.rack': `${id}`, 'group.initial.rebalance.delay.ms': '0' }),
  }),
  config: { 'auto.create.topics.enable': false, 'default.replication.factor': 2 },
  run: ({ kafka, advertised, directory, only }) => {
    const routes = kafka
      .split(',')
      .map((upstream, index) => ({ name: `kafka${index + 1}`, listen: advertised[index] ?? '', upstream }));
    const selection = { tests: testFiles().flatMap(testsIn), excluded: EXCLUDED, only };
    return withToxiproxy(routes, directory, (url) =>
      runSelection(binary, selection, ['-test.timeout', '30m'], {
        cwd: folder,
        env: { TOXIPROXY_ADDR: url, KAFKA_VERSION },
        log: path.join(directory, 'sarama.outcomes'),
      }),
    );
  },
  differences: [
    {
      tests: ['TestFuncAdminIncrementalAlterConfigs'],
      reason: 'log.cleaner.backoff.ms is set in the configuration file and cannot be changed at runtime',
      message: /failed to alter config.*log\.cleaner\.backoff\.ms/,
    },
    {
      tests: ['TestFuncConsumerGroupExcessConsumers'],
      reason: 'expects a surplus member to wait for a rebalance, but it joins at once without interrupting the others',
      message: /expected state 1 but got 2/,
      // It passes if the join is slow enough for the test to observe.
      isRare: true,
    },
  ],
};
