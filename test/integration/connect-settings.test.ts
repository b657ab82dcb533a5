/**
 * The bundled connectors reject well-known settings that they do not implement, but stored configurations still start.
 */
import fs from 'node:fs';
import path from 'node:path';
import { ConnectWorker } from '@barnabas/connect';
import type { ConnectorConfig } from '@barnabas/connect';
import { connectors } from '@barnabas/connectors';
import { addressOf, Nodes, until } from '../support/nodes';

const nodes = new Nodes();
let worker: ConnectWorker;

beforeAll(async () => {
  const node = await nodes.start({ name: 'one', config: { 'offsets.topic.num.partitions': 1 } });
  const config = { 'bootstrap.servers': addressOf(node, 'broker'), listeners: 'http://127.0.0.1:0' };
  worker = await ConnectWorker.start({ config, connectors, isDistributed: false });
}, 180_000);
afterAll(async () => {
  await worker?.close();
  await nodes.close();
}, 180_000);

async function errorsOf(className: string, name: string, value: string): Promise<readonly string[]> {
  const reports = await worker.operations.validate(className, { [name]: value });
  return reports.filter(({ key }) => key.name === name).flatMap(({ errors }) => errors);
}

test.each([
  ['FileSourceConnector', 'cleanup.policy', 'DELETE'],
  ['FileSinkConnector', 'partitioner.class', 'io.confluent.connect.storage.partitioner.FieldPartitioner'],
  ['PostgresSourceConnector', 'table.blacklist', 'salaries'],
  ['PostgresLogicalSourceConnector', 'column.mask.with.12.chars', 'public.users.card'],
  ['PostgresSinkConnector', 'connection.sslmode', 'require'],
  ['MysqlCdcSourceConnector', 'database.ssl.mode', 'required'],
  ['MysqlCdcSourceConnector', 'connection.url', 'jdbc:mysql://db/shop?useSSL=true'],
  ['MysqlSinkConnector', 'primary.key.mode', 'record_key'],
  ['MqttSourceConnector', 'mqtt.qos', '2'],
  ['MqttSinkConnector', 'ssl.keystore.password', 'secret'],
  ['AmqpSourceConnector', 'rabbitmq.security.protocol', 'SSL'],
  ['AmqpSinkConnector', 'ssl.truststore.type', 'JKS'],
  ['S3SinkConnector', 's3.credentials.provider.sts.role.arn', 'arn'],
  ['S3SinkConnector', 'timestamp.extractor', 'Wallclock'],
  ['IcebergSinkConnector', 'iceberg.tables.upsert-mode-enabled', 'true'],
  ['IcebergSinkConnector', 'iceberg.table.lake.t.commit-branch', 'audit'],
  ['ElasticsearchSinkConnector', 'kerberos.keytab.path', 'a.keytab'],
  ['RedisSinkConnector', 'redis.tls', 'true'],
  ['RedisStreamSourceConnector', 'redis.cluster', 'true'],
  ['HttpSourceConnector', 'oauth2.token.url', 'https://login.example.org'],
  ['HttpSinkConnector', 'auth.type', 'BASIC'],
  ['SyslogSourceConnector', 'syslog.ssl.key.path', 'key.pem'],
])('the connector %s rejects the setting %s=%s', async (className, name, value) => {
  expect(await errorsOf(className, name, value)).toEqual([expect.stringMatching(`${name}.* is not supported\\. \\w`)]);
});

test.each([
  ['PostgresLogicalSourceConnector', 'plugin.name', 'pgoutput'],
  ['MysqlSinkConnector', 'connection.url', 'mysql://db/shop?useSSL=true&sslMode=REQUIRED'],
  ['MysqlSinkConnector', 'connection.url', 'mysql://db/shop?useSSL=false'],
  ['MqttSinkConnector', 'mqtt.qos', '0'],
  ['MqttSinkConnector', 'ssl.keystore.type', 'PEM'],
  ['MqttSinkConnector', 'ssl.keystore.location', 'client.pem'],
  ['S3SinkConnector', 'storage.class', 'io.confluent.connect.s3.storage.S3Storage'],
  ['IcebergSinkConnector', 'iceberg.tables.write-props.write.target-file-size-bytes', '100000000'],
])('the connector %s accepts the setting %s=%s', async (className, name, value) => {
  expect(await errorsOf(className, name, value)).toEqual([]);
});

test('a stored connector configuration with an unsupported key still starts, but an update must remove the key', async () => {
  const { operations } = worker;
  const files = path.join(nodes.root, 'app.log');
  fs.writeFileSync(files, 'line\n');
  const properties: ConnectorConfig = {
    name: 'old',
    'connector.class': 'FileSourceConnector',
    files,
    topic: 'logs',
    'cleanup.policy': 'DELETE',
  };
  await expect(operations.create('old', properties)).rejects.toThrow('cleanup.policy is not supported');

  await operations.worker.connectors.table.put({ 'connector-old': { properties, version: 'stored' } });
  await until(() => Promise.resolve(operations.topics('old').includes('logs')));
  expect(operations.status('old').connector.state).toBe('RUNNING');

  await expect(operations.patch('old', { 'batch.size': '10' })).rejects.toThrow('cleanup.policy is not supported');
  const { config } = await operations.patch('old', { 'cleanup.policy': null });
  expect(Object.keys(config)).not.toContain('cleanup.policy');
});
