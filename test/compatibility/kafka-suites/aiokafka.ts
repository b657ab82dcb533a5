/**
 * aiokafka's broker tests, from the checkout in AIOKAFKA_CHECKOUT, because its packages omit them. Tests that use TLS,
 * SASL or other hosts are skipped.
 */
import fs from 'node:fs';
import path from 'node:path';
import { checkoutOf } from './checkouts.js';
import { installPython, plugins, runPytest } from './python.js';
import type { PythonSuite } from './python.js';
import type { Suite } from './suite.js';

const VARIABLE = 'AIOKAFKA_CHECKOUT';
const suite: PythonSuite = {
  name: 'aiokafka',
  packages: [
    'aiokafka[lz4,snappy,zstd]==0.14.0',
    ...['pytest==9.2.0', 'pytest-asyncio==1.3.0', 'pytest-mock==3.17.0', 'pytest-timeout==2.4.0', 'docker==7.1.0'],
  ],
  fetch: (folder) => {
    const from = checkoutOf(VARIABLE);
    const tests = path.join(folder, 'tests');
    // Without the sources, which would hide the compiled package.
    fs.cpSync(path.join(from, 'tests'), tests, { recursive: true });
    fs.copyFileSync(path.join(from, 'pyproject.toml'), path.join(folder, 'pyproject.toml'));
    fs.renameSync(path.join(tests, 'conftest.py'), path.join(tests, 'suite_conftest.py'));
    fs.copyFileSync(path.join(plugins, 'aiokafka_conftest.py'), path.join(tests, 'conftest.py'));
  },
};

const FILES = [
  'admin',
  'consumer',
  'coordinator',
  'pep492',
  'producer',
  'transactional_consumer',
  'transactional_producer',
];

const ADMIN = 'tests/test_admin.py::TestAdmin';
const CONSUMER = 'tests/test_consumer.py::TestConsumerIntegration';
const COORDINATOR = 'tests/test_coordinator.py::TestKafkaCoordinatorIntegration';
const COMMITTED = 'tests/test_transactional_consumer.py::TestKafkaConsumerIntegration';

export const aiokafka: Suite = {
  variable: VARIABLE,
  install: () => installPython(suite),
  run: async (options) => {
    const [first = ''] = options.kafka.split(',');
    return await runPytest(suite, options, {
      args: [
        ...FILES.map((name) => `tests/test_${name}.py`),
        ...['--docker-image', 'kafka:4.4.0', '-m', 'not ssl', '--timeout=150', '-W', 'default'],
      ],
      environment: { KAFKA: first },
    });
  },
  config: { 'num.partitions': 2 },
  differences: [
    {
      tests: ['describe_cluster', 'describe_configs_broker', 'metadata'].map((name) => `${ADMIN}::test_${name}`),
      reason: 'counts on a cluster of one broker',
    },
    {
      tests: [`${CONSUMER}::test_consumer_invalid_session_timeout`],
      reason: 'a session timeout outside the allowed range is clamped instead of rejected',
    },
    {
      tests: [`${CONSUMER}::test_consumer_subscribe_pattern_*`],
      reason: 'a busy machine takes longer than 0.3 s to create a topic and propagate its metadata',
      message: /^AssertionError: False is not true/,
      isRare: true,
    },
    {
      tests: [`${CONSUMER}::test_manual_subscribe_pattern`],
      reason: 'its pattern also matches the topics of the tests before, which have the same records',
      message: /^AssertionError: Items in the first set but not the second/,
      isRare: true,
    },
    {
      tests: [`${CONSUMER}::test_max_poll_interval_ms`],
      reason: 'measures from the end of a rebalance, which members reach one at a time in Barnabas',
      message: /!= 3 within 1 delta/,
      isRare: true,
    },
    {
      tests: ['metadata_change_by_broker', 'subscription_append_on_rebalance', 'subscription_replace_on_rebalance'].map(
        (name) => `${COORDINATOR}::test_coordinator_${name}`,
      ),
      reason: 'changes how the client assigns partitions, where the coordinator does it for all members',
    },
    {
      tests: ['abort', 'commit'].map((name) => `${COMMITTED}::test_consumer_transactional_${name}`),
      reason: 'a read_committed consumer learns of a new high watermark only with the next visible records',
      message: /^AssertionError: [01] != 2/,
    },
  ],
};
