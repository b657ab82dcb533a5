/**
 * Resolves the effective configuration of a topic or broker. The sources, in order of precedence (broker keys skip the
 * first):
 *   1  the topic's own configuration
 *   2  the broker's dynamic configuration (for a topic key, under its broker synonym)
 *   3  the dynamic default for all brokers
 *   4  the broker's static configuration: file, environment or flags
 *   5  the built-in default
 *
 * SHARED_TOPICS hold the only copy of their state, so they have no retention limits, whoever created or altered
 * them.
 */
import type { ConfigEntry } from '@barnabas/common/config';
import { v1 } from '@barnabas/protocol';
import { AUDIT_TOPIC_DEFAULTS, stopsAuditLog } from './audit-topic-config.js';
import { AUDIT_TOPIC, SHARED_TOPICS } from '../topic-name.js';
import { groupConfig } from './group-config.js';
import type { ConfigResource, MetadataImage } from '../image.js';
import { clientMetricsConfig } from './client-metrics-config.js';
import { brokerSynonyms, dynamicBrokerConfig, topicConfig } from './topic-config.js';
import type { LogLevelSetting, TopicConfig, TopicConfigKey, replicationThrottleKeys } from './topic-config.js';

/** The broker for which a configuration is resolved. */
export interface ConfiguredBroker {
  /** The broker id as a string, or '' for a generic broker with built-in defaults. */
  readonly id: string;
  /** The broker's static configuration, by key. */
  readonly entries: ReadonlyMap<string, ConfigEntry>;
}

/** Builds a ConfiguredBroker from a broker id and `definition.entries(config)`. */
export function configuredBroker(id: number, entries: readonly ConfigEntry[]): ConfiguredBroker {
  return { id: String(id), entries: new Map(entries.map((entry) => [entry.key, entry])) };
}

const dynamicDefaults = dynamicBrokerConfig.entries(dynamicBrokerConfig.parse({}));

/** The generic broker, used when no specific one applies, for example on a controller. */
const anyBroker: ConfiguredBroker = {
  id: '',
  entries: new Map(dynamicDefaults.map((entry) => [entry.key, entry])),
};

/** A remote broker, for which only the configuration in the metadata log is known. */
export function remoteBroker(id: string): ConfiguredBroker {
  return { id, entries: anyBroker.entries };
}

const NOT_SET: v1.ConfigSynonym = { key: '', value: '', source: v1.ConfigSource.DEFAULT_CONFIG };

/** A topic's effective configuration. Without a broker, the static values are the built-in defaults. */
export function effectiveTopicConfig(image: MetadataImage, topic: string, broker = anyBroker): TopicConfig {
  const keys = Object.keys(brokerSynonyms) as TopicConfigKey[];
  return topicConfig.parse(
    Object.fromEntries(keys.map((key) => [key, firstValue(topicValues(image, topic, key, broker))])),
  );
}

/** One effective value of a topic, which is cheaper than resolving all of them. */
export function effectiveTopicValue<K extends TopicConfigKey>(
  image: MetadataImage,
  topic: string,
  key: K,
  broker = anyBroker,
): TopicConfig[K] {
  return topicConfig.parseValue(key, firstValue(topicValues(image, topic, key, broker)));
}

/** A broker's effective replication throttle rate, which is dynamic. */
export function effectiveBrokerRate(
  image: MetadataImage,
  key: keyof typeof replicationThrottleKeys,
  broker = anyBroker,
): number {
  return dynamicBrokerConfig.parseValue(key, firstValue(brokerValues(image, key, broker)));
}

/** A broker's effective barnabas.clock.trust.delay.ms. */
export function clockTrustDelayMs(image: MetadataImage, broker = anyBroker): number {
  const key = 'barnabas.clock.trust.delay.ms';
  return dynamicBrokerConfig.parseValue(key, firstValue(brokerValues(image, key, broker)));
}

/** A broker's directories that accept no new logs. ALL_LOG_DIRS means all of them. */
export function cordonedLogDirs(image: MetadataImage, broker = anyBroker): readonly string[] {
  return dynamicBrokerConfig.parseValue(
    'cordoned.log.dirs',
    firstValue(brokerValues(image, 'cordoned.log.dirs', broker)),
  );
}

/** A broker's dynamic log level or, for id '', the default for all brokers. Null if it is not set. */
export function dynamicLogLevel(image: MetadataImage, brokerId: string): LogLevelSetting {
  const text = firstValue(brokerValues(image, 'log.level', remoteBroker(brokerId)));
  return text === '' ? null : dynamicBrokerConfig.parseValue('log.level', text);
}

/** A topic's configuration as DescribeConfigs returns it. Empty `keys` means all keys. */
export function describeTopicConfig(
  image: MetadataImage,
  topic: string,
  keys: readonly string[],
  broker = anyBroker,
): v1.ConfigEntry[] {
  return select(topicConfig.describe(), keys).map((key) =>
    entryOf({ ...key, dynamic: true }, [...topicValues(image, topic, key.key as TopicConfigKey, broker)]),
  );
}

/** A broker's configuration as DescribeConfigs returns it or, without a broker, the default for all brokers. */
export function describeBrokerConfig(
  image: MetadataImage,
  keys: readonly string[],
  broker = anyBroker,
): v1.ConfigEntry[] {
  return select([...broker.entries.values()], keys).map((key) =>
    entryOf(key, [...brokerValues(image, key.key, broker)]),
  );
}

/**
 * Describes a client metrics subscription or a consumer group. If the resource does not exist, its defaults are
 * returned. A group's defaults are the broker's `group.*` keys.
 */
export function describeOwnConfig(
  image: MetadataImage,
  resource: ConfigResource & { readonly type: 'client-metrics' | 'group' },
  keys: readonly string[],
  broker = anyBroker,
): v1.ConfigEntry[] {
  const set = image.configs.of(resource);
  const isGroup = resource.type === 'group';
  const source = isGroup ? v1.ConfigSource.DYNAMIC_GROUP_CONFIG : v1.ConfigSource.DYNAMIC_CLIENT_METRICS_CONFIG;
  return select((isGroup ? groupConfig : clientMetricsConfig).describe(), keys).map((description) => {
    const { key, defaultValue } = description;
    const value = set.get(key);
    const defaults = isGroup
      ? brokerValues(image, `group.${key}`, broker)
      : [{ key, value: defaultValue ?? '', source: v1.ConfigSource.DEFAULT_CONFIG }];
    const synonyms = value === undefined ? [...defaults] : [{ key, value, source }, ...defaults];
    return entryOf({ ...description, dynamic: true }, synonyms);
  });
}

/** `found` is in order of precedence. */
function entryOf(
  { key, doc, sensitive, dynamic, type }: Omit<ConfigEntry, 'value' | 'source'>,
  found: readonly v1.ConfigSynonym[],
): v1.ConfigEntry {
  const synonyms = found.map((synonym) => (sensitive ? { ...synonym, value: '' } : synonym));
  const [{ value, source } = NOT_SET] = synonyms;
  return {
    key,
    value,
    source,
    readOnly: !dynamic,
    sensitive,
    documentation: doc,
    type,
    synonyms: { places: synonyms },
  };
}

function select<E extends { readonly key: string }>(entries: readonly E[], keys: readonly string[]): readonly E[] {
  const wanted = new Set(keys);
  return wanted.size === 0 ? entries : entries.filter(({ key }) => wanted.has(key));
}

/** The value with the highest precedence. */
function firstValue([{ value } = NOT_SET]: Iterable<v1.ConfigSynonym>): string {
  return value;
}

/** Yields a topic key's values in order of precedence. */
function* topicValues(
  image: MetadataImage,
  topic: string,
  key: TopicConfigKey,
  broker: ConfiguredBroker,
): Generator<v1.ConfigSynonym> {
  if ((key === 'retention.ms' || key === 'retention.bytes') && SHARED_TOPICS.includes(topic))
    yield { key, value: '-1', source: v1.ConfigSource.DEFAULT_CONFIG };
  const value = image.configs.of({ type: 'topic', name: topic }).get(key);
  const auditDefault = topic === AUDIT_TOPIC ? AUDIT_TOPIC_DEFAULTS[key] : undefined;
  if (value !== undefined && (auditDefault === undefined || !stopsAuditLog(key, value)))
    yield { key, value, source: v1.ConfigSource.DYNAMIC_TOPIC_CONFIG };
  if (auditDefault !== undefined) yield { key, value: auditDefault, source: v1.ConfigSource.DEFAULT_CONFIG };
  else yield* brokerValues(image, brokerSynonyms[key], broker);
}

function* brokerValues(image: MetadataImage, key: string, broker: ConfiguredBroker): Generator<v1.ConfigSynonym> {
  const override = broker.id === '' ? undefined : image.configs.of({ type: 'broker', name: broker.id }).get(key);
  if (override !== undefined) yield { key, value: override, source: v1.ConfigSource.DYNAMIC_BROKER_CONFIG };
  const shared = image.configs.of({ type: 'broker', name: '' }).get(key);
  if (shared !== undefined) yield { key, value: shared, source: v1.ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG };
  const configured = broker.entries.get(key) ?? anyBroker.entries.get(key);
  const isDefault = configured === undefined || configured.source === 'default';
  const source = isDefault ? v1.ConfigSource.DEFAULT_CONFIG : v1.ConfigSource.STATIC_BROKER_CONFIG;
  yield { key, value: configured?.value ?? '', source };
}
