/**
 * The broker and schema registry tests of confluent-kafka (librdkafka for Python), from the checkout in
 * CONFLUENT_KAFKA_CHECKOUT, because its packages omit them. Tests that use SASL are skipped.
 */
import fs from 'node:fs';
import path from 'node:path';
import { checkoutOf } from './checkouts.js';
import { installPython, plugins, runPytest } from './python.js';
import type { PythonSuite } from './python.js';
import type { Suite } from './suite.js';

const VARIABLE = 'CONFLUENT_KAFKA_CHECKOUT';
const suite: PythonSuite = {
  name: 'confluent-kafka',
  packages: ['confluent-kafka[avro,json,protobuf,schemaregistry]==2.15.0', 'pytest==9.2.0', 'pytest-timeout==2.4.0'],
  fetch: (folder) => {
    fs.cpSync(path.join(checkoutOf(VARIABLE), 'tests'), path.join(folder, 'tests'), { recursive: true });
    const started = path.join(folder, 'trivup/clusters');
    fs.mkdirSync(started, { recursive: true });
    fs.copyFileSync(path.join(plugins, 'kafka_cluster.py'), path.join(started, 'KafkaCluster.py'));
  },
};

/** Tests that use SASL, and asyncio duplicates of other tests. */
const EXCLUDED = ['share_consumer_oauth', 'share_consumer_sasl', 'schema_registry/_async'];

const SHARES = 'tests/integration/share_consumer/test_share_consumer';

export const confluentKafka: Suite = {
  variable: VARIABLE,
  install: () => installPython(suite),
  run: (options) =>
    runPytest(suite, options, {
      args: [
        'tests/integration',
        ...EXCLUDED.map((name) => `--ignore=tests/integration/${name}`),
        ...['--timeout=150', '-W', 'default'],
      ],
      environment: { BROKERS: options.kafka, SR_URL: options.schemas },
    }),
  config: { 'group.share.record.lock.duration.ms': 1_000, 'min.insync.replicas': 1 },
  differences: [
    {
      tests: ['tests/integration/consumer/test_consumer_error.py::test_consume_error_store_offsets'],
      reason: 'a session timeout outside the allowed range is clamped instead of rejected',
    },
    {
      tests: ['tests/integration/schema_registry/_sync/test_api_client.py::*'],
      reason: 'errors of the registry have the numbers that Confluent gives them, and texts of their own',
      message: /^AssertionError: Regex pattern did not match/,
      isRare: true,
    },
    {
      tests: [`${SHARES}.py::test_poll_returns_whole_batch_exceeding_max_poll_records`],
      reason: 'a poll never gives more records than max.poll.records',
    },
    {
      tests: [`${SHARES}.py::test_read_uncommitted_delivers_uncommitted_records`],
      reason: 'share groups read committed records, unless share.isolation.level is read_uncommitted',
    },
    {
      tests: [
        `${SHARES}.py::test_single_consumer_self_redelivery_increments_delivery_count`,
        `${SHARES}_commit.py::test_commit_after_lock_expiry`,
        ...['invalid_record_state_on_commit_async', 'invalid_record_state_on_commit_sync', 'error_during_close'].map(
          (name) => `${SHARES}_ack.py::test_callback_reports_${name}`,
        ),
      ],
      reason: 'a late ACCEPT succeeds unless another consumer holds the record, because the work is done',
    },
  ],
};
