/** The bundled connectors, by `connector.class` name. */
import type { Connector } from '@barnabas/connect';
import { amqpSink } from './amqp/sink.js';
import { amqpSource } from './amqp/source.js';
import { elasticsearchSink } from './elasticsearch/sink.js';
import { fileSource, fileStreamSource } from './file/source.js';
import { fileStreamSink } from './file/stream-sink.js';
import { httpSink } from './http/sink.js';
import { httpSource } from './http/source.js';
import { icebergSink } from './iceberg/connector.js';
import { mqttSink } from './mqtt/sink.js';
import { mqttSource } from './mqtt/source.js';
import { mysqlCdcSource } from './mysql/cdc-source.js';
import { mysqlSink } from './mysql/sink.js';
import { fileSink, s3Sink } from './objects/connectors.js';
import { postgresLogicalSource } from './postgres/logical-source.js';
import { postgresSource } from './postgres/polling-source.js';
import { postgresSink } from './postgres/sink.js';
import { redisSink } from './redis/sink.js';
import { redisStreamSource } from './redis/source.js';
import { syslogSource } from './syslog/source.js';

/**
 * The bundled connectors, by `connector.class` name. A worker loads them from this package as a plugin.
 *
 * @example
 * ```ts
 * import { ConnectWorker } from '@barnabas/connect';
 *
 * const worker = await ConnectWorker.start({
 *   modules: ['@barnabas/connectors'],
 *   config: { 'bootstrap.servers': '127.0.0.1:7600', listeners: 'http://127.0.0.1:0' },
 * });
 * await worker.operations.create('logs', {
 *   'connector.class': 'FileSourceConnector',
 *   files: '/var/log/app/*.log',
 *   topic: 'logs',
 * });
 * ```
 */
export const connectors: Readonly<Record<string, Connector>> = {
  FileSourceConnector: fileSource,
  FileSinkConnector: fileSink,
  PostgresSourceConnector: postgresSource,
  PostgresLogicalSourceConnector: postgresLogicalSource,
  PostgresSinkConnector: postgresSink,
  MysqlCdcSourceConnector: mysqlCdcSource,
  MysqlSinkConnector: mysqlSink,
  MqttSourceConnector: mqttSource,
  MqttSinkConnector: mqttSink,
  AmqpSourceConnector: amqpSource,
  AmqpSinkConnector: amqpSink,
  S3SinkConnector: s3Sink,
  IcebergSinkConnector: icebergSink,
  ElasticsearchSinkConnector: elasticsearchSink,
  RedisSinkConnector: redisSink,
  RedisStreamSourceConnector: redisStreamSource,
  HttpSourceConnector: httpSource,
  HttpSinkConnector: httpSink,
  SyslogSourceConnector: syslogSource,
  'org.apache.kafka.connect.file.FileStreamSourceConnector': fileStreamSource,
  'org.apache.kafka.connect.file.FileStreamSinkConnector': fileStreamSink,
};
