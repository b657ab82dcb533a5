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
import * as unsupported from './unsupported-keys.js';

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
  FileSourceConnector: { ...fileSource, unsupportedKeys: unsupported.FILE_SOURCE },
  FileSinkConnector: { ...fileSink, unsupportedKeys: unsupported.FILE_SINK },
  PostgresSourceConnector: { ...postgresSource, unsupportedKeys: unsupported.POLLING_SOURCE },
  PostgresLogicalSourceConnector: { ...postgresLogicalSource, unsupportedKeys: unsupported.CDC_SOURCE },
  PostgresSinkConnector: { ...postgresSink, unsupportedKeys: unsupported.TABLE_SINK },
  MysqlCdcSourceConnector: { ...mysqlCdcSource, unsupportedKeys: unsupported.CDC_SOURCE },
  MysqlSinkConnector: { ...mysqlSink, unsupportedKeys: unsupported.TABLE_SINK },
  MqttSourceConnector: { ...mqttSource, unsupportedKeys: unsupported.MQTT },
  MqttSinkConnector: { ...mqttSink, unsupportedKeys: unsupported.MQTT },
  AmqpSourceConnector: { ...amqpSource, unsupportedKeys: unsupported.AMQP },
  AmqpSinkConnector: { ...amqpSink, unsupportedKeys: unsupported.AMQP },
  S3SinkConnector: { ...s3Sink, unsupportedKeys: unsupported.S3_SINK },
  IcebergSinkConnector: { ...icebergSink, unsupportedKeys: unsupported.ICEBERG_SINK },
  ElasticsearchSinkConnector: { ...elasticsearchSink, unsupportedKeys: unsupported.ELASTICSEARCH_SINK },
  RedisSinkConnector: { ...redisSink, unsupportedKeys: unsupported.REDIS },
  RedisStreamSourceConnector: { ...redisStreamSource, unsupportedKeys: unsupported.REDIS },
  HttpSourceConnector: { ...httpSource, unsupportedKeys: unsupported.HTTP_SOURCE },
  HttpSinkConnector: { ...httpSink, unsupportedKeys: unsupported.HTTP_SINK },
  SyslogSourceConnector: { ...syslogSource, unsupportedKeys: unsupported.SYSLOG_SOURCE },
  'org.apache.kafka.connect.file.FileStreamSourceConnector': fileStreamSource,
  'org.apache.kafka.connect.file.FileStreamSinkConnector': fileStreamSink,
};
