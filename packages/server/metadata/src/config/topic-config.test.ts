import { v1 } from '@barnabas/protocol';
import { checkedConfigValue, describeConfigKey } from './config-values.js';
import { MetadataDelta } from '../delta.js';
import {
  configuredBroker,
  describeBrokerConfig,
  describeTopicConfig,
  effectiveTopicConfig,
  effectiveTopicValue,
} from './effective-config.js';
import { emptyImage } from '../image.js';
import type { MetadataImage } from '../image.js';
import { internal } from '@barnabas/protocol';
import {
  brokerSynonyms,
  dynamicBrokerConfig,
  clockKeys,
  cordonKeys,
  loggingKeys,
  replicationThrottleKeys,
  topicConfig,
} from './topic-config.js';

const kinds = internal.ConfigRecordResourceType;

function imageWith(
  configs: readonly (readonly ['topic' | 'broker', string, string, string])[],
  name = 'clicks',
): MetadataImage {
  const delta = new MetadataDelta(emptyImage);
  delta.replay({ record: { $case: 'topic', topic: { name, topicId: 'A' } } });
  for (const [type, resourceName, key, value] of configs) {
    const resourceType = type === 'topic' ? kinds.TOPIC : kinds.BROKER;
    delta.replay({ record: { $case: 'config', config: { resourceType, resourceName, key, value } } });
  }
  return delta.apply({ offset: 1 + configs.length, term: 1 });
}

/** Kafka 4's documented defaults, except for flush.messages. Kafka does not have the key.index keys. */
test('topic configuration defaults match Kafka’s, except for flush.messages', () => {
  expect(Object.fromEntries(topicConfig.describe().map(({ key, defaultValue }) => [key, defaultValue]))).toEqual({
    'cleanup.policy': 'delete',
    'compression.gzip.level': '-1',
    'compression.type': 'producer',
    'compression.zstd.level': '3',
    'delete.retention.ms': '86400000',
    'file.delete.delay.ms': '60000',
    'flush.messages': '1',
    'flush.ms': '9007199254740991',
    'follower.replication.throttled.replicas': '',
    'key.index.allow.added.partitions': 'false',
    'key.index.enable': 'false',
    'key.schema.validation': 'none',
    'leader.replication.throttled.replicas': '',
    'local.retention.bytes': '-2',
    'local.retention.ms': '-2',
    'max.compaction.lag.ms': '9007199254740991',
    'max.message.bytes': '1048588',
    'message.timestamp.after.max.ms': '3600000',
    'message.timestamp.before.max.ms': '9007199254740991',
    'message.timestamp.type': 'CreateTime',
    'min.cleanable.dirty.ratio': '0.5',
    'min.compaction.lag.ms': '0',
    'min.insync.replicas': '1',
    'remote.log.copy.disable': 'false',
    'remote.log.delete.on.disable': 'false',
    'remote.storage.enable': 'false',
    'retention.bytes': '-1',
    'retention.ms': '604800000',
    'segment.bytes': '1073741824',
    'segment.jitter.ms': '0',
    'segment.ms': '604800000',
    'unclean.leader.election.enable': 'false',
    'value.schema.validation': 'none',
  });
});

test('each topic key has a dynamic broker key with the same type and default', () => {
  const brokerKeys = new Map(dynamicBrokerConfig.describe().map((description) => [description.key, description]));
  for (const { key, type, defaultValue, allowed } of topicConfig.describe()) {
    const synonym = brokerSynonyms[key as keyof typeof brokerSynonyms];
    expect(brokerKeys.get(synonym)).toMatchObject({ type, defaultValue, allowed, dynamic: true });
  }
  const brokerOnlyKeys = Object.keys({ ...replicationThrottleKeys, ...loggingKeys, ...cordonKeys, ...clockKeys });
  expect(brokerKeys.size).toBe(topicConfig.names.size + brokerOnlyKeys.length);
  for (const key of brokerOnlyKeys) expect(brokerKeys.get(key)).toMatchObject({ dynamic: true });
});

test('the most specific configuration value wins, and its source is reported', () => {
  const config = dynamicBrokerConfig.parse({ 'log.retention.ms': '4', 'log.segment.bytes': '2000000' });
  const broker = configuredBroker(1, dynamicBrokerConfig.entries(config));
  const layers = [
    ['broker', '', 'log.retention.ms', '3'],
    ['broker', '1', 'log.retention.ms', '2'],
    ['topic', 'clicks', 'retention.ms', '1'],
  ] as const;
  const notified = (count: number) => {
    const image = imageWith(layers.slice(0, count));
    const [entry] = describeTopicConfig(image, 'clicks', ['retention.ms'], broker);
    expect(effectiveTopicConfig(image, 'clicks', broker)['retention.ms']).toBe(Number(entry?.value));
    expect(effectiveTopicValue(image, 'clicks', 'retention.ms', broker)).toBe(Number(entry?.value));
    return [entry?.value, entry?.source];
  };
  const { ConfigSource } = v1;
  expect(notified(0)).toEqual(['4', ConfigSource.STATIC_BROKER_CONFIG]);
  expect(notified(1)).toEqual(['3', ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG]);
  expect(notified(2)).toEqual(['2', ConfigSource.DYNAMIC_BROKER_CONFIG]);
  expect(notified(3)).toEqual(['1', ConfigSource.DYNAMIC_TOPIC_CONFIG]);
  expect(describeTopicConfig(imageWith(layers), 'clicks', ['retention.ms'], broker)[0]?.synonyms?.places).toEqual([
    { key: 'retention.ms', value: '1', source: ConfigSource.DYNAMIC_TOPIC_CONFIG },
    { key: 'log.retention.ms', value: '2', source: ConfigSource.DYNAMIC_BROKER_CONFIG },
    { key: 'log.retention.ms', value: '3', source: ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG },
    { key: 'log.retention.ms', value: '4', source: ConfigSource.STATIC_BROKER_CONFIG },
  ]);
  // Another broker does not see this broker's overrides.
  expect(effectiveTopicConfig(imageWith(layers.slice(1, 2)), 'clicks')['retention.ms']).toBe(604_800_000);
});

test('describes a broker’s configuration, and hides sensitive values', () => {
  const entries = [
    { key: 'log.dir', value: '/data', source: 'file', type: 'STRING', dynamic: false, sensitive: false, doc: 'd' },
    { key: 'ssl.key', value: null, source: 'file', type: 'PASSWORD', dynamic: false, sensitive: true, doc: 'd' },
    { key: 'log.retention.ms', value: '9', source: 'default', type: 'LONG', dynamic: true, sensitive: false, doc: 'd' },
  ] as const;
  const image = imageWith([['broker', '', 'log.retention.ms', '3']]);
  expect(describeBrokerConfig(image, [], configuredBroker(1, entries))).toMatchObject([
    { key: 'log.dir', value: '/data', source: v1.ConfigSource.STATIC_BROKER_CONFIG, readOnly: true },
    { key: 'ssl.key', value: '', sensitive: true, synonyms: { places: [{ value: '' }] } },
    { key: 'log.retention.ms', value: '3', source: v1.ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG, readOnly: false },
  ]);
  expect(describeBrokerConfig(image, ['log.dir'], configuredBroker(1, entries))).toHaveLength(1);
});

test.each([
  ['retention.ms', '-2', /at least -1/],
  ['retention.ms', 'soon', /must be a whole number/],
  ['segment.bytes', '1024', /at least 1048576/],
  ['max.message.bytes', '3000000000', /must be a whole number/],
  ['compression.type', 'brotli', /one of producer, uncompressed, gzip, snappy, lz4, zstd/],
  ['cleanup.policy', 'compact,shred', /must be delete, compact, or both/],
  ['min.cleanable.dirty.ratio', '1.5', /between 0 and 1|0 to 1|at most 1/],
  ['message.timestamp.type', 'createtime', /one of CreateTime, LogAppendTime/],
  ['min.insync.replicas', '0', /at least 1/],
  ['retention', '1', /Unknown configuration key "retention": the nearest known key is retention\.(ms|bytes)/],
  ['log.retention.ms', '1', /the nearest known key is retention.ms/],
])('rejects the topic configuration %s=%s', (key, value, message) => {
  const rejected = expect(() => checkedConfigValue('topic', key, value));
  rejected.toThrow(message);
  rejected.toThrow(expect.objectContaining({ errorName: 'INVALID_CONFIG' }));
});

test('normalizes topic configuration values before storing them', () => {
  expect(checkedConfigValue('topic', 'retention.ms', ' 0100 ')).toBe('100');
  expect(checkedConfigValue('topic', 'unclean.leader.election.enable', 'TRUE')).toBe('true');
  expect(checkedConfigValue('broker', 'log.retention.ms', '9223372036854775807')).toBe('9007199254740991');
  expect(checkedConfigValue('topic', 'cleanup.policy', '')).toBe('');
  expect(describeConfigKey('topic', 'cleanup.policy').type).toBe('LIST');
  expect(() => describeConfigKey('broker', 'retention.ms')).toThrow(/nearest known key is log.retention.ms/);
});

test.each(['_sql', '_schemas', '_barnabas_calls'])(
  '%s has no retention limits, whatever is set on it or on the brokers',
  (topic) => {
    const image = imageWith(
      [
        ['topic', topic, 'retention.ms', '1000'],
        ['broker', '', 'log.retention.bytes', '1000'],
      ],
      topic,
    );
    expect(effectiveTopicConfig(image, topic)).toMatchObject({ 'retention.ms': -1, 'retention.bytes': -1 });
    expect(effectiveTopicConfig(image, 'clicks')).toMatchObject({ 'retention.bytes': 1000 });
  },
);
