/** A worker's configuration, under Kafka Connect's keys. */
import type { ClientOptions } from '@barnabas/client';
import type { ConfigKey, ConnectorConfig } from '../api.js';
import { ConnectError } from '../errors.js';
import { atLeast, checkKeys, ConfigReader, oneOf } from './keys.js';
import { overridePolicy } from './override-policy.js';
import type { OverridePolicy } from './override-policy.js';
import { providersOf } from './providers.js';
import type { Providers } from './providers.js';

/** How tasks reach the cluster. Plain data, but for `connector`, which only tasks in the worker's own thread can have. */
export type ClientSettings = Pick<ClientOptions, 'bootstrap' | 'security' | 'route' | 'connector' | 'environment'>;

const key = (
  name: string,
  type: ConfigKey['type'],
  fallback: string,
  documentation: string,
  validate?: ConfigKey['validate'],
): ConfigKey => ({
  name,
  type,
  default: fallback,
  importance: 'medium',
  documentation,
  ...(validate === undefined ? {} : { validate }),
});

export const WORKER_KEYS: readonly ConfigKey[] = [
  key('bootstrap.servers', 'string', '127.0.0.1:7600', 'Where the cluster answers.'),
  key('group.id', 'string', 'connect-cluster', 'Workers with the same id share their connectors.'),
  key('config.storage.topic', 'string', 'connect-configs', 'Compacted topic of connectors and tasks; one partition.'),
  key(
    'config.storage.replication.factor',
    'int',
    '3',
    'Where the topic is made; at most the number of brokers.',
    atLeast(1),
  ),
  key('offset.storage.topic', 'string', 'connect-offsets', 'Compacted topic of the offsets of sources.'),
  key('offset.storage.partitions', 'int', '25', 'Where the topic is made.', atLeast(1)),
  key(
    'offset.storage.replication.factor',
    'int',
    '3',
    'Where the topic is made; at most the number of brokers.',
    atLeast(1),
  ),
  key('status.storage.topic', 'string', 'connect-status', 'Compacted topic of the status of connectors and tasks.'),
  key('status.storage.partitions', 'int', '5', 'Where the topic is made.', atLeast(1)),
  key(
    'status.storage.replication.factor',
    'int',
    '3',
    'Where the topic is made; at most the number of brokers.',
    atLeast(1),
  ),
  key('key.converter', 'class', '', 'Converter of record keys. Default JSON without schemas.'),
  key('value.converter', 'class', '', 'Converter of record values. Default JSON without schemas.'),
  key('header.converter', 'class', '', 'Converter of header values. Default SimpleHeaderConverter.'),
  key(
    'exactly.once.source.support',
    'string',
    'enabled',
    '"enabled": sources write records and offsets in one transaction. "disabled": a source that is killed may repeat records.',
    oneOf('enabled', 'disabled', 'preparing'),
  ),
  key(
    'offset.flush.interval.ms',
    'long',
    '10000',
    'How often sinks, and sources without exactly-once support, commit. ms.',
    atLeast(1),
  ),
  key(
    'listeners',
    'list',
    'http://127.0.0.1:8083',
    'Where the REST interface listens. https:// takes its certificate from listeners.https.ssl.*, or ssl.*.',
  ),
  key(
    'topic.creation.enable',
    'boolean',
    'true',
    'Whether topics of sources are made as topic.creation.* of the connector says. Otherwise the cluster makes them, if it does.',
  ),
  key('rest.extension.classes', 'list', '', 'BasicAuthSecurityRestExtension asks for a password.'),
  key('rest.basic.auth.file', 'string', '', 'A properties file of the users who may call, as USER=PASSWORD.'),
  key('rest.basic.auth.users', 'password', '', 'Such users as USER:PASSWORD, with commas between them.'),
  key('rest.advertised.host.name', 'string', '', 'The host in `worker_id`. Default the listener’s.'),
  key('rest.advertised.port', 'int', '0', 'The port in `worker_id`. Default the listener’s.', atLeast(0)),
  key('plugin.path', 'list', '', 'Packages, folders of packages and modules that have connectors.'),
  key(
    'config.providers',
    'list',
    '',
    'Names for ${NAME:…} in configurations, beside file, env and dir. config.providers.NAME.class is FileConfigProvider, DirectoryConfigProvider or EnvVarConfigProvider. Where …param.allowed.paths or …param.allowlist.pattern bounds one, there are no others than those named.',
  ),
  key(
    'connector.client.config.override.policy',
    'string',
    'All',
    'Which keys of producer.override. and consumer.override. connectors may have: All, None, Principal (those of their login), or Allowlist.',
    (value) =>
      overridePolicy(String(value), []) === undefined ? 'must be All, None, Principal or Allowlist' : undefined,
  ),
  key('connector.client.config.override.allowlist', 'list', '', 'The keys that Allowlist allows, such as linger.ms.'),
  key(
    'task.shutdown.graceful.timeout.ms',
    'long',
    '5000',
    'How long a task may take to stop before its thread is ended. ms.',
    atLeast(0),
  ),
  key(
    'task.restart.backoff.ms',
    'long',
    '1000',
    'The pause before a failed task is started again; it doubles with each failure. ms.',
    atLeast(1),
  ),
  key('task.restart.backoff.max.ms', 'long', '300000', 'The longest such pause. ms.', atLeast(1)),
  key(
    'task.threads',
    'boolean',
    'true',
    'Each task has a thread of its own, so that one that blocks does not stop others.',
  ),
];

export interface StorageTopic {
  readonly name: string;
  readonly partitions: number;
  readonly replicationFactor: number;
}

export interface WorkerSettings {
  readonly groupId: string;
  readonly offsetTopic: string;
  readonly isExactlyOnce: boolean;
  readonly offsetFlushIntervalMs: number;
  readonly stopTimeoutMs: number;
  readonly restartMs: number;
  readonly mostRestartMs: number;
  readonly hasThreads: boolean;
  readonly createsTopics: boolean;
  readonly providers: Providers;
  readonly overridePolicy: OverridePolicy;
  readonly topics: { readonly config: StorageTopic; readonly offset: StorageTopic; readonly status: StorageTopic };
}

/** Throws a ConnectError that names every key that is wrong. */
export function workerSettings(config: ConnectorConfig): WorkerSettings {
  const errors = checkKeys(WORKER_KEYS, config).flatMap((report) => report.errors);
  if (errors.length > 0) throw new ConnectError(400, errors.join('; '));
  const read = new ConfigReader(WORKER_KEYS, config);
  const topic = (use: 'config' | 'offset' | 'status'): StorageTopic => ({
    name: read.text(`${use}.storage.topic`),
    partitions: use === 'config' ? 1 : read.number(`${use}.storage.partitions`),
    replicationFactor: read.number(`${use}.storage.replication.factor`),
  });
  return {
    groupId: read.text('group.id'),
    offsetTopic: read.text('offset.storage.topic'),
    isExactlyOnce: read.text('exactly.once.source.support').toLowerCase() === 'enabled',
    offsetFlushIntervalMs: read.number('offset.flush.interval.ms'),
    stopTimeoutMs: read.number('task.shutdown.graceful.timeout.ms'),
    restartMs: read.number('task.restart.backoff.ms'),
    mostRestartMs: read.number('task.restart.backoff.max.ms'),
    hasThreads: read.flag('task.threads'),
    createsTopics: read.flag('topic.creation.enable'),
    providers: providersOf(config),
    overridePolicy:
      overridePolicy(
        read.text('connector.client.config.override.policy'),
        read.list('connector.client.config.override.allowlist'),
      ) ?? (() => false),
    topics: { config: topic('config'), offset: topic('offset'), status: topic('status') },
  };
}

/** Keys of a client's security that a worker's configuration has. */
export const SECURITY = /^(?:security\.protocol|ssl\.|sasl\.)/;

export function clientSettings(config: ConnectorConfig): ClientSettings {
  const security = Object.fromEntries(Object.entries(config).filter(([name]) => SECURITY.test(name)));
  return {
    bootstrap: new ConfigReader(WORKER_KEYS, config).text('bootstrap.servers'),
    ...(Object.keys(security).length === 0 ? {} : { security }),
  };
}
