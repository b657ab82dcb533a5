/**
 * `npm run kafka-suites`: the test suites of Kafka's clients, written for Apache Kafka, against a cluster of brokers
 * with Kafka listeners. `-- --suite kafka-python` runs one suite, and `--only NAME` the tests that match a name.
 *
 * The suites are fetched into .cache/ from their registries, or taken from checkouts that variables name. They start no
 * containers and connect only to this cluster. Each failing test must be in the suite's list of known differences.
 * Exits with status 1 if any other test fails.
 */
import { parseArgs } from 'node:util';
import { Cluster } from '../kafka-programs/cluster.js';
import { endWith } from '../../support/suite-helpers.js';
import { aiokafka } from './aiokafka.js';
import { confluentKafka } from './confluent-kafka.js';
import { franzGo } from './franz-go.js';
import { kafkaGo } from './kafka-go.js';
import { kafkajs } from './kafkajs.js';
import { kafkaPython } from './kafka-python.js';
import { librdkafka } from './librdkafka.js';
import { sarama } from './sarama.js';
import { evaluate } from './suite.js';
import type { Suite } from './suite.js';

const SUITES: Readonly<Record<string, Suite>> = {
  'kafka-python': kafkaPython,
  aiokafka,
  'confluent-kafka': confluentKafka,
  kafkajs,
  librdkafka,
  'franz-go': franzGo,
  sarama,
  'kafka-go': kafkaGo,
};

/** Each partition is a database, and all brokers are in this process. */
const CLUSTER = {
  'offsets.topic.num.partitions': 3,
  'transaction.state.log.num.partitions': 3,
  'share.coordinator.state.topic.num.partitions': 3,
};

/** Runs the suite against a cluster of its own. Returns how many tests fail without a known reason. */
async function runSuite(name: string, suite: Suite, only: string | undefined): Promise<number> {
  const startedAt = performance.now();
  const { config = {}, advertised = [], differences } = suite;
  const layout = { firstBroker: 0, advertised, ...(await suite.layout?.()) };
  const cluster = new Cluster('brokers', { ...layout, config: { ...CLUSTER, ...config } });
  await cluster.start();
  const { kafka, schemas, directory } = cluster;
  const outcomes = await suite.run({ kafka, advertised: layout.advertised, schemas, directory, only });
  const { problems, known, nowPassing } = evaluate(outcomes, differences);
  const passed = outcomes.filter(({ result }) => result === 'passed').length;
  for (const { outcome, reason } of known) console.log(`known  ${outcome.test}: ${reason}`);
  for (const test of nowPassing) console.log(`passes ${test}: take it off the list if it always does`);
  for (const { test, message } of problems) console.log(`BAD    ${test}: ${message.slice(0, 1_000)}`);
  const skipped = outcomes.length - passed - problems.length - known.length;
  const seconds = ((performance.now() - startedAt) / 1_000).toFixed(0);
  const counts = `${passed} pass, ${known.length} differ as known, ${problems.length} fail, ${skipped} are left out`;
  console.log(`${name}: ${counts} (${seconds} s)`);
  // A suite that runs nothing proves nothing.
  const failures = passed === 0 ? Math.max(1, problems.length) : problems.length;
  if (failures === 0) await cluster.close();
  else console.log(`logs are in ${directory}`);
  return failures;
}

async function main(): Promise<number> {
  const { values } = parseArgs({ options: { suite: { type: 'string' }, only: { type: 'string' } } });
  const chosen = (values.suite?.split(',') ?? Object.keys(SUITES)).flatMap((name) => {
    const suite = SUITES[name];
    if (suite === undefined)
      throw new Error(`there is no suite ${name}: choose from ${Object.keys(SUITES).join(', ')}`);
    const { variable } = suite;
    const isLeftOut = values.suite === undefined && variable !== undefined && process.env[variable] === undefined;
    if (isLeftOut) console.log(`${name}: left out, since ${variable} names no checkout`);
    return isLeftOut ? [] : { name, suite };
  });
  // Installs first, because installing blocks the process in which the clusters run.
  for (const { suite } of chosen) suite.install();
  let failures = 0;
  for (const { name, suite } of chosen) failures += await runSuite(name, suite, values.only);
  if (failures === 0) console.log('GOOD');
  return failures === 0 ? 0 : 1;
}

// Child processes exit with this one.
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => process.exit(1));
endWith(main);
