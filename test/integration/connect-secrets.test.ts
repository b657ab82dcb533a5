/** A Connect worker and its tasks follow replaced secret files. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { silentLogger } from '@barnabas/common';
import type { Logger } from '@barnabas/common';
import { ConnectWorker } from '@barnabas/connect';
import type { Connector, ConnectorConfig } from '@barnabas/connect';
import { basic, SecuredNode } from '../support/secured-node.js';
import { until } from '../support/until.js';

const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-secrets-'));
const file = (name: string) => path.join(folder, name);
const write = (name: string, text: string) => fs.writeFileSync(file(name), text);
const warnings: string[] = [];
const logger: Logger = { ...silentLogger, warn: (message) => warnings.push(message), child: () => logger };
let secured: SecuredNode;
let worker: ConnectWorker;

afterAll(async () => {
  await worker?.close();
  await secured?.stop();
  fs.rmSync(folder, { recursive: true });
});

/** Like a database driver, a task keeps the secrets that it started with. */
const delivered = new Map<string, string[]>();
const sink: Connector = {
  type: 'sink',
  version: '1',
  config: [],
  taskConfigs: async (config) => [config],
  createTask: () => {
    let [name, secret] = ['', ''];
    return {
      start: async (config: ConnectorConfig) => {
        name = config['name'] ?? '';
        secret = config['password'] ?? fs.readFileSync(config['ssl.truststore.location'] ?? '', 'utf8');
      },
      put: async (records) => void delivered.set(name, [...(delivered.get(name) ?? []), ...records.map(() => secret)]),
      stop: async () => undefined,
    };
  },
};

test('a worker and its tasks follow replaced passwords and certificates', async () => {
  secured = await SecuredNode.start({
    config: {
      'super.users': 'User:admin;User:worker',
      'offsets.topic.num.partitions': 1,
      // A failed task cannot leave its group.
      'group.consumer.session.timeout.ms': 3_000,
      'group.consumer.heartbeat.interval.ms': 500,
    },
  });
  const admin = secured.client().admin();
  await admin.createTopics([{ name: 'events', partitions: 1 }]);
  await admin.users().setPassword('worker', 'first', { mechanism: 'SCRAM-SHA-256' });
  for (const name of ['worker', 'rest', 'password', 'ca']) write(name, 'first');
  worker = await ConnectWorker.start({
    connectors: { Sink: sink },
    logger,
    config: {
      'bootstrap.servers': secured.node.bootstrap ?? '',
      'security.protocol': 'SASL_PLAINTEXT',
      'sasl.mechanism': 'SCRAM-SHA-256',
      'sasl.username': 'worker',
      'sasl.password': `\${dir:${folder}:worker}`,
      listeners: 'http://127.0.0.1:0',
      'rest.basic.auth.users': `rest:\${dir:${folder}:rest}`,
      'offset.storage.partitions': '1',
      'status.storage.partitions': '1',
    },
  });
  const create = (name: string, config: object) =>
    worker.operations.create(name, { 'connector.class': 'Sink', topics: 'events', ...config });
  const producer = secured.client().producer();
  const deliversWith = (secret: string, ...names: string[]) =>
    until(
      async () => {
        await producer.send({ topic: 'events', value: '1' });
        return names.every((name) => delivered.get(name)?.includes(secret));
      },
      `${names.join(' and ')} deliver with the ${secret} secret`,
    );
  await create('password', { password: `\${dir:${folder}:password}` });
  await create('ca', { 'ssl.truststore.location': file('ca') });
  await deliversWith('first', 'password', 'ca');

  for (const name of ['password', 'ca']) write(name, 'second');
  await deliversWith('second', 'password', 'ca');

  // The cluster rejects the worker's password for a while, as when a Secret reaches its pod late.
  await admin.users().setPassword('worker', 'third', { mechanism: 'SCRAM-SHA-256' });
  const failures = ['Task failed', 'Failed to read internal Connect topic'];
  await until(() => failures.every((message) => warnings.includes(message)));
  for (const name of ['worker', 'rest']) write(name, 'third');
  const statusWith = async (password: string) =>
    (await fetch(`${worker.url}/connectors`, { headers: { authorization: basic('rest', password) } })).status;
  await until(async () => (await statusWith('third')) === 200);
  expect(await statusWith('first')).toBe(401);
  delivered.clear();
  await create('new', { password: 'second' });
  await deliversWith('second', 'password', 'ca', 'new');
}, 300_000);
