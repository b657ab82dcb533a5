/** kafka-python's broker tests, from its source package. Tests that start their own TLS or SASL broker are skipped. */
import fs from 'node:fs';
import path from 'node:path';
import { installPython, plugins, runPytest, unpackSources } from './python.js';
import type { PythonSuite } from './python.js';
import type { Suite } from './suite.js';

const VERSION = '3.0.12';
const suite: PythonSuite = {
  name: 'kafka-python',
  packages: [
    `kafka-python[crc32c,lz4,snappy,zstd]==${VERSION}`,
    ...['pytest==9.2.0', 'pytest-mock==3.17.0', 'pytest-timeout==2.4.0', 'py==1.11.0'],
  ],
  fetch: (folder, python) => {
    unpackSources('kafka-python', VERSION, folder, python);
    // Without this file, `test` resolves to Python's own package.
    fs.writeFileSync(path.join(folder, 'test/__init__.py'), '');
    fs.copyFileSync(path.join(plugins, 'service.py'), path.join(folder, 'test/service.py'));
  },
};

const PRODUCER = 'test/integration/test_producer_integration.py';

export const kafkaPython: Suite = {
  install: () => installPython(suite),
  run: async (options) => {
    const [first = ''] = options.kafka.split(',');
    return await runPytest(suite, options, {
      args: ['test/integration', '--ignore=test/integration/test_ssl_integration.py', '--timeout=120'],
      environment: { KAFKA_URI: `kafka://${first}`, KAFKA_VERSION: '4.3', KAFKA_ROOT: options.directory },
    });
  },
  config: { 'num.partitions': 4 },
  differences: [
    {
      tests: ['test/integration/test_admin_integration.py::test_describe_configs_broker_resource_returns_configs'],
      reason: 'expects advertised.listeners in the configuration file, as in that of the Kafka which the suite starts',
    },
    {
      tests: ['test/integration/test_admin_integration.py::test_delete_records'],
      reason: 'expects one poll to return all partitions, as from a single broker; the others come with the next polls',
      message: /^assert [1-9]\d* == \(+600 /,
      isRare: true,
    },
    {
      tests: ['test_end_to_end', 'test_idempotent_producer_max_in_flight'].map((name) => `${PRODUCER}::${name}*`),
      reason:
        'the client forgets a subscription if its first metadata arrives just then, and asks for the topic after 5 min',
      message: /^AssertionError: assert set\(\) == /,
      isRare: true,
    },
  ],
};
