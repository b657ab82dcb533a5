/**
 * The tests of segmentio/kafka-go, from its Go module: every test file that uses a broker. Needs Go.
 *
 * They expect a single broker at localhost:9092. Each run compiles a copy in which that address is replaced with the
 * test broker's, and whose dialers reject every other Kafka address. Examples never run: one queries a cloud metadata
 * service.
 */
import fs from 'node:fs';
import path from 'node:path';
import { repository } from '../../support/node-process.js';
import { copyModule, runSelection, testsIn } from './go-tests.js';
import type { Exclusion } from './go-tests.js';
import { runProgram } from './programs.js';
import type { Outcome, Suite } from './suite.js';

const VERSION = 'v0.4.51';
const cache = path.join(repository, '.cache/kafka-suites', `kafka-go-${VERSION}`);
const [original, copy] = [path.join(cache, 'original'), path.join(cache, 'copy')];
const PACKAGES = ['.', 'compress'];
const USES_BROKER = /:9092"|newLocalClient|createTopic\(/;
/** These mention the broker's address without connecting to it. */
const UNIT_TEST_FILES = /^(example_.*|address_test\.go)$/;

const EXCLUDED: readonly Exclusion[] = [
  {
    tests: [
      'TestUnsupportedSASLMechanism',
      'TestErrorCannotConnect',
      'TestErrorCannotConnectGroupSubscription',
      'TestWriter/writing_a_message_with_SASL_Plain_authentication',
      'TestWriter/running_out_of_max_attempts_should_return_an_error',
    ],
    reason: 'connects to a fixed port that is not part of the test cluster',
  },
];

const goFilesIn = (folder: string): readonly string[] =>
  fs
    .readdirSync(folder)
    .filter((name) => name.endsWith('.go'))
    .map((name) => path.join(folder, name));

function brokerTestsOf(name: string): readonly string[] {
  return goFilesIn(path.join(original, name))
    .filter((file) => file.endsWith('_test.go') && !UNIT_TEST_FILES.test(path.basename(file)))
    .filter((file) => USES_BROKER.test(fs.readFileSync(file, 'utf8')))
    .flatMap(testsIn);
}

/** A `Control` function for net.Dialer. TestDialerTLS listens on an ephemeral port, and so needs its own exception. */
const dialGuard = (goPackage: string, port: string): string => `package ${goPackage}

import (
	"fmt"
	"syscall"
)

var testListener string

func onlyTestCluster(_, address string, _ syscall.RawConn) error {
	if address == "127.0.0.1:${port}" || address == testListener {
		return nil
	}
	return fmt.Errorf("%s is not part of the test cluster", address)
}
`;

/** Each test waits for its topic to appear in the client's metadata cache, which is refreshed every 6 s by default. */
const FAST_METADATA = `package kafka

import "time"

func init() { DefaultTransport.(*Transport).MetadataTTL = 500 * time.Millisecond }
`;

/** The helper getOffsets leaves a required field nil, and so panics with any broker. */
function repairGetOffsets(): void {
  const file = path.join(copy, 'reader_test.go');
  const repair = 'cg.config.Timeout = defaultTimeout; cg.config.connect = makeConnect(cg.config); $&';
  fs.writeFileSync(file, fs.readFileSync(file, 'utf8').replace('conn, err := cg.coordinator()', repair));
}

function prepareCopy(port: string): void {
  fs.rmSync(copy, { recursive: true, force: true });
  fs.cpSync(original, copy, { recursive: true });
  repairGetOffsets();
  fs.writeFileSync(path.join(copy, 'fast_metadata_test.go'), FAST_METADATA);
  for (const file of PACKAGES.flatMap((name) => goFilesIn(path.join(copy, name)))) {
    if (path.basename(file).startsWith('example_')) {
      fs.rmSync(file);
      continue;
    }
    const text = fs
      .readFileSync(file, 'utf8')
      .replaceAll('localhost', '127.0.0.1')
      .replaceAll(/\b9092\b/g, port)
      .replaceAll('net.Dialer{', 'net.Dialer{Control: onlyTestCluster,')
      .replaceAll('net.Dial(', '(&net.Dialer{Control: onlyTestCluster}).Dial(')
      .replace(/tls\.Listen\(.*/, '$&; if err == nil { testListener = l.Addr().String() }');
    fs.writeFileSync(file, text);
  }
  fs.writeFileSync(path.join(copy, 'guard.go'), dialGuard('kafka', port));
  fs.writeFileSync(path.join(copy, 'compress/guard_test.go'), dialGuard('compress_test', port));
}

async function compile(cwd: string, log: string): Promise<string> {
  const binary = path.join(cwd, 'package.test');
  // -mod=mod: current Go releases need to update the module's go.mod.
  const code = await runProgram('go', ['test', '-c', '-vet=off', '-mod=mod', '-o', binary, '.'], { cwd, env: {}, log });
  if (code !== 0) throw new Error(`Cannot compile the tests of kafka-go:\n${fs.readFileSync(log, 'utf8')}`);
  return binary;
}

export const kafkaGo: Suite = {
  install: () => copyModule(`github.com/segmentio/kafka-go@${VERSION}`, original),
  layout: async () => ({ brokerCount: 1, firstBroker: 1 }),
  config: { 'auto.create.topics.enable': true },
  run: async ({ kafka, directory, only }) => {
    prepareCopy(new URL(`kafka://${kafka}`).port);
    const outcomes: Outcome[] = [];
    for (const [index, name] of PACKAGES.entries()) {
      const [cwd, log] = [path.join(copy, name), path.join(directory, `kafka-go-${index}.outcomes`)];
      const selection = { tests: brokerTestsOf(name), excluded: EXCLUDED, only };
      // kafka-go's own CI skips nettest too, because it fails against Kafka.
      const env = { KAFKA_VERSION: '4.4.0', KAFKA_SKIP_NETTEST: '1' };
      const args = ['-test.timeout', '20m'];
      outcomes.push(...(await runSelection(await compile(cwd, log), selection, args, { cwd, env, log })));
    }
    return outcomes;
  },
  differences: [
    {
      tests: ['TestReaderReadCompactedMessage'],
      reason: 'sets segment.bytes to 200, but the minimum is 1 MiB, as in Kafka 4',
      message: /Invalid Configuration/,
    },
    {
      tests: ['TestClientJoinGroup', 'TestClientLeaveGroup', 'TestClientSyncGroup'],
      reason: "the coordinator assigns partitions for Kafka's built-in assignors, so no member is the group leader",
      message: /expected to be group leader/,
    },
    {
      tests: ['TestConsumerGroup/Next_returns_generations'],
      reason:
        'a member that rejoins an unchanged group keeps its generation, as every member but the leader does in Kafka',
      message: /generation ID should have changed/,
    },
    {
      tests: ['TestConn/test_delete_topics', 'TestConn/test_delete_topics_with_an_invalid_topic'],
      reason:
        'its metadata request creates the deleted topic again, as in Kafka, but the response already has the partitions',
      message: /partitions to be empty/,
    },
    {
      tests: ['TestReaderConsumerGroup/consumer_group_rebalance'],
      reason:
        'two readers each expect 12 of the 24 records in three partitions, which requires a late rebalance and duplicates',
      // The reader with one partition must still receive its 8 records.
      message: /with 3 partitions\n(.*expect to read from reader [12]\n){7,8}\s*--- FAIL/,
    },
  ],
};
