/**
 * The configuration that a topic or a broker has in the end. Where a topic's value comes from, most
 * specific first; a broker's own keys skip the first:
 *   1  set on the topic
 *   2  set on the broker while it runs (for a topic: under the broker's synonym of the key)
 *   3  set for all brokers while they run
 *   4  the broker's own file, environment or flags
 *   5  built in
 */
import type { ConfigEntry } from '@barnabas/common/config';
import { v1 } from '@barnabas/protocol';
import { groupConfig } from './group-config.js';
import type { ConfigResource, MetadataImage } from './image.js';
import { clientMetricsConfig } from './client-metrics-config.js';
import { brokerSynonyms, dynamicBrokerConfig, topicConfig } from './topic-config.js';
import type { LogLevelSetting, TopicConfig, TopicConfigKey, replicationThrottleKeys } from './topic-config.js';

/** The broker from whose point of view a configuration is told. */
export interface ConfiguredBroker {
  /** As text; '' for "any broker with built-in defaults". */
  readonly id: string;
  /** What it was started with, by key. */
  readonly entries: ReadonlyMap<string, ConfigEntry>;
}

/** A broker by its id and `definition.entries(config)`. */
export function configuredBroker(id: number, entries: readonly ConfigEntry[]): ConfiguredBroker {
  return { id: String(id), entries: new Map(entries.map((entry) => [entry.key, entry])) };
}

const dynamicDefaults = dynamicBrokerConfig.entries(dynamicBrokerConfig.parse({}));

/** What answers where no broker is concerned: a controller, for example. */
const anyBroker: ConfiguredBroker = {
  id: '',
  entries: new Map(dynamicDefaults.map((entry) => [entry.key, entry])),
};

/** A broker of which only the metadata log is known. */
export function distantBroker(id: string): ConfiguredBroker {
  return { id, entries: anyBroker.entries };
}

const NOT_SET: v1.ConfigSynonym = { key: '', value: '', source: v1.ConfigSource.DEFAULT_CONFIG };

/** A topic's values; without a broker, what a broker with built-in defaults would say. */
export function effectiveTopicConfig(image: MetadataImage, topic: string, broker = anyBroker): TopicConfig {
  const keys = Object.keys(brokerSynonyms) as TopicConfigKey[];
  return topicConfig.parse(Object.fromEntries(keys.map((key) => [key, first(topicValues(image, topic, key, broker))])));
}

/** One of a topic's values: cheaper than all of them. */
export function effectiveTopicValue<K extends TopicConfigKey>(
  image: MetadataImage,
  topic: string,
  key: K,
  broker = anyBroker,
): TopicConfig[K] {
  return topicConfig.parseValue(key, first(topicValues(image, topic, key, broker)));
}

/** One of a broker's own values that can change while it runs. */
export function effectiveBrokerRate(
  image: MetadataImage,
  key: keyof typeof replicationThrottleKeys,
  broker = anyBroker,
): number {
  return dynamicBrokerConfig.parseValue(key, first(brokerValues(image, key, broker)));
}

/** The directories of a broker that get no new logs; ALL_LOG_DIRS stands for each of them. */
export function cordonedLogDirs(image: MetadataImage, broker = anyBroker): readonly string[] {
  return dynamicBrokerConfig.parseValue('cordoned.log.dirs', first(brokerValues(image, 'cordoned.log.dirs', broker)));
}

/** What the broker with this id was told to log at while it runs; with id '', what all are told. Null: nothing. */
export function dynamicLogLevel(image: MetadataImage, brokerId: string): LogLevelSetting {
  const text = first(brokerValues(image, 'log.level', distantBroker(brokerId)));
  return text === '' ? null : dynamicBrokerConfig.parseValue('log.level', text);
}

/** A topic's configuration as DescribeConfigs answers it; `keys` empty means all. */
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

/** A broker's configuration as DescribeConfigs answers it; without a broker, the default of all brokers. */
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
 * A subscription to clients' metrics, or a consumer group: they need not exist, and have defaults then. Those of a group are the
 * broker's keys `group.*`.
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
  return select((isGroup ? groupConfig : clientMetricsConfig).describe(), keys).map((about) => {
    const { key, defaultValue } = about;
    const value = set.get(key);
    const defaults = isGroup
      ? brokerValues(image, `group.${key}`, broker)
      : [{ key, value: defaultValue ?? '', source: v1.ConfigSource.DEFAULT_CONFIG }];
    const places = value === undefined ? [...defaults] : [{ key, value, source }, ...defaults];
    return entryOf({ ...about, dynamic: true }, places);
  });
}

/** `found`: the one that counts comes first. */
function entryOf(
  { key, doc, sensitive, dynamic, type }: Omit<ConfigEntry, 'value' | 'source'>,
  found: readonly v1.ConfigSynonym[],
): v1.ConfigEntry {
  const places = found.map((place) => (sensitive ? { ...place, value: '' } : place));
  const [{ value, source } = NOT_SET] = places;
  return { key, value, source, readOnly: !dynamic, sensitive, documentation: doc, type, synonyms: { places } };
}

function select<E extends { readonly key: string }>(entries: readonly E[], keys: readonly string[]): readonly E[] {
  const wanted = new Set(keys);
  return wanted.size === 0 ? entries : entries.filter(({ key }) => wanted.has(key));
}

/** The text that counts. */
function first([{ value } = NOT_SET]: Iterable<v1.ConfigSynonym>): string {
  return value;
}

/** From the most specific place on. */
function* topicValues(
  image: MetadataImage,
  topic: string,
  key: TopicConfigKey,
  broker: ConfiguredBroker,
): Generator<v1.ConfigSynonym> {
  const value = image.configs.of({ type: 'topic', name: topic }).get(key);
  if (value !== undefined) yield { key, value, source: v1.ConfigSource.DYNAMIC_TOPIC_CONFIG };
  yield* brokerValues(image, brokerSynonyms[key], broker);
}

function* brokerValues(image: MetadataImage, key: string, broker: ConfiguredBroker): Generator<v1.ConfigSynonym> {
  const own = broker.id === '' ? undefined : image.configs.of({ type: 'broker', name: broker.id }).get(key);
  if (own !== undefined) yield { key, value: own, source: v1.ConfigSource.DYNAMIC_BROKER_CONFIG };
  const shared = image.configs.of({ type: 'broker', name: '' }).get(key);
  if (shared !== undefined) yield { key, value: shared, source: v1.ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG };
  const given = broker.entries.get(key) ?? anyBroker.entries.get(key);
  const isDefault = given === undefined || given.source === 'default';
  const source = isDefault ? v1.ConfigSource.DEFAULT_CONFIG : v1.ConfigSource.STATIC_BROKER_CONFIG;
  yield { key, value: given?.value ?? '', source };
}
