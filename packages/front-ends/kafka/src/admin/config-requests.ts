/**
 * Kafka's admin requests to read and change configuration. When one node represents all brokers, it reports the
 * configuration of one live broker, and applies changes to all of them.
 */
import { HOUR_MS } from '@barnabas/common';
import { mapPaced } from '@barnabas/common/system';
import { BarnabasError, errorFromProto, RequestBudget, v1 } from '@barnabas/protocol';
import { codeAndMessageOf, errorFields, errorResult } from '../requests/request-handler.js';
import type { AdminPorts, RequestHandler } from '../requests/request-handler.js';
import type { KEYS } from '../schema/gen/table.js';
import { alterShareSettings, isShareKey, shareSettingsOf } from './share-configs.js';
import { topicHeaders } from '../requests/topic-pages.js';
import { allGroups, allShareGroups } from './group-administration.js';

const { ConfigResourceType, ConfigSource, AlterConfigOpType } = v1;

/** Kafka's resource type codes. */
const TYPES: ReadonlyMap<number, v1.ConfigResourceType> = new Map([
  [2, ConfigResourceType.TOPIC],
  [4, ConfigResourceType.BROKER],
  [16, ConfigResourceType.CLIENT_METRICS],
  [32, ConfigResourceType.GROUP],
]);

/** Kafka's config source codes. */
const SOURCES: ReadonlyMap<v1.ConfigSource, number> = new Map([
  [ConfigSource.DYNAMIC_TOPIC_CONFIG, 1],
  [ConfigSource.DYNAMIC_BROKER_CONFIG, 2],
  [ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG, 3],
  [ConfigSource.STATIC_BROKER_CONFIG, 4],
  [ConfigSource.DEFAULT_CONFIG, 5],
  [ConfigSource.DYNAMIC_CLIENT_METRICS_CONFIG, 7],
  [ConfigSource.DYNAMIC_GROUP_CONFIG, 8],
]);
const [FOR_ALL_BROKERS, DEFAULT, DYNAMIC_GROUP] = [3, 5, 8];
/** The sources of dynamic values that are set on the resource itself, and can be removed. */
const SET = new Set([1, 2, 7, 8]);

const OPERATIONS = [
  AlterConfigOpType.SET,
  AlterConfigOpType.DELETE,
  AlterConfigOpType.APPEND,
  AlterConfigOpType.SUBTRACT,
];

interface Resource {
  readonly type: number;
  readonly name: string;
}

interface Change extends Resource {
  readonly ops: readonly v1.AlterConfigOp[];
}

export interface Setting {
  readonly key: string;
  /** Null for a sensitive value, or an unset number. */
  readonly value: string | null;
  readonly source: number;
  readonly readOnly: boolean;
  readonly sensitive: boolean;
  readonly documentation: string;
  /** Kafka's name for the value type. */
  readonly type?: string | undefined;
  /** The sources that define a value for the key, highest precedence first. */
  readonly synonyms: readonly { readonly name: string; readonly value: string | null; readonly source: number }[];
}

export const describeConfigs: RequestHandler<typeof KEYS.describeConfigs> = async (
  ports,
  { resources, includeSynonyms, includeDocumentation },
) => {
  const budget = new RequestBudget();
  const describedTopics = new Set<string>();
  const results = mapPaced(resources, async ({ resourceType, resourceName, configurationKeys }) => {
    const resource = { type: resourceType, name: resourceName };
    const { error, settings } = await settingsOf(ports, resource, configurationKeys ?? undefined);
    // A request can describe every topic once, however many the cluster has.
    if (resourceType === TOPIC && !describedTopics.has(resourceName)) describedTopics.add(resourceName);
    else budget.charge('describedValues', settings.length);
    const configs = settings.map((setting) => ({
      ...configOf(setting),
      configType: Math.max(0, VALUE_TYPES.indexOf(OTHER_TYPES.get(setting.key) ?? setting.type ?? '')),
      synonyms: includeSynonyms ? setting.synonyms : [],
      documentation: includeDocumentation ? setting.documentation : null,
    }));
    return { resourceType, resourceName, ...errorFields(error), configs };
  });
  return { results: await results };
};

/** Kafka's value type codes are indexes into this list. */
const VALUE_TYPES = ['', 'BOOLEAN', 'STRING', 'INT', 'SHORT', 'LONG', 'DOUBLE', 'LIST', 'CLASS', 'PASSWORD'];
/** Keys whose type in Kafka differs from their type in Barnabas. */
const OTHER_TYPES: ReadonlyMap<string, string> = new Map([
  ['offsets.topic.replication.factor', 'SHORT'],
  ['transaction.state.log.replication.factor', 'SHORT'],
  ['share.coordinator.state.topic.replication.factor', 'SHORT'],
  ['share.coordinator.state.topic.min.isr', 'SHORT'],
  ['replica.lag.time.max.ms', 'LONG'],
  ['log.cleaner.io.max.bytes.per.second', 'DOUBLE'],
  ['log.dir', 'LIST'],
]);

/** The fields of a key that DescribeConfigs and CreateTopics both return. */
export function configOf({ key: name, value, readOnly, source: configSource, sensitive: isSensitive }: Setting) {
  return { name, value, readOnly, configSource, isSensitive };
}

/** Sets the listed keys, and resets all others. */
export const alterConfigs: RequestHandler<typeof KEYS.alterConfigs> = async (ports, { resources, validateOnly }) => {
  const changes = mapPaced(resources, async ({ resourceType: type, resourceName: name, configs }): Promise<Change> => {
    const { settings } = await settingsOf(ports, { type, name }, undefined);
    const configNames = new Set(configs.map((config) => config.name));
    const others = settings.filter(({ key, source }) => (name === '' || SET.has(source)) && !configNames.has(key));
    const ops = [
      ...configs.map((config) => ({ key: config.name, type: AlterConfigOpType.SET, value: config.value ?? '' })),
      ...others.map(({ key }) => ({ key, type: AlterConfigOpType.DELETE, value: '' })),
    ];
    return { type, name, ops };
  });
  return { responses: await alter(ports, await changes, validateOnly) };
};

export const incrementalAlterConfigs: RequestHandler<typeof KEYS.incrementalAlterConfigs> = async (
  ports,
  { resources, validateOnly },
) => {
  const changes = resources.map(({ resourceType: type, resourceName: name, configs }): Change => {
    const ops = configs.map(({ name: key, configOperation, value }) => {
      return { key, type: OPERATIONS[configOperation] ?? AlterConfigOpType.UNSPECIFIED, value: value ?? '' };
    });
    return { type, name, ops };
  });
  return { responses: await alter(ports, changes, validateOnly) };
};

/** ListConfigResources: before this version, the request lists only client metrics resources. */
const FIRST_VERSION_WITH_TYPES = 1;
const [BROKER_LOGGER, CLIENT_METRICS] = [8, 16];

/** Lists the configurable resources, by type. */
export const listConfigResources: RequestHandler<typeof KEYS.listConfigResources> = async (
  { channel, version, cluster },
  { resourceTypes },
) => {
  const requested = version < FIRST_VERSION_WITH_TYPES ? [CLIENT_METRICS] : resourceTypes;
  if (requested.some((type) => !TYPES.has(type) && type !== BROKER_LOGGER))
    return { errorCode: v1.ErrorCode.UNSUPPORTED_VERSION };
  const types = requested.length === 0 ? [...TYPES.keys()] : requested.filter((type) => TYPES.has(type));
  const named = async (type: number): Promise<readonly string[]> => {
    switch (TYPES.get(type)) {
      case ConfigResourceType.TOPIC:
        return (await topicHeaders(channel)).map(({ name }) => name);
      case ConfigResourceType.BROKER:
        return cluster.nodes.map(({ id }) => String(id));
      case ConfigResourceType.GROUP: {
        const [consumers, shares] = await Promise.all([allGroups(channel), allShareGroups(channel)]);
        return [...new Set([...consumers.groups, ...shares].map(({ groupId }) => groupId))];
      }
      default:
        return (await channel.client(v1.TelemetryServiceDefinition).listClientMetricsResources({})).names;
    }
  };
  try {
    const all = mapPaced(types, async (resourceType) =>
      (await named(resourceType)).map((resourceName) => ({ resourceName, resourceType })),
    );
    return { configResources: (await all).flat() };
  } catch (error) {
    return { errorCode: codeAndMessageOf(error).code };
  }
};

async function alter(ports: AdminPorts, changes: readonly Change[], validateOnly: boolean) {
  const { channel, cluster } = ports;
  const responses = mapPaced(changes, async ({ type, name, ops }) => {
    const change = async (): Promise<v1.Error | undefined> => {
      const resource = { type: typeOf(type), name: type === BROKER && !cluster.hasBrokers ? '' : name };
      const shareEntries = type === GROUP ? ops.filter(({ key }) => isShareKey(key)) : [];
      if (shareEntries.length > 0) await alterShareSettings(channel, name, { ops: shareEntries, validateOnly });
      const others = ops.filter((op) => !shareEntries.includes(op) && !clearsDiskThrottle(op));
      if (others.length === 0) return undefined;
      const send = async (sent: readonly v1.AlterConfigOp[]): Promise<v1.Error | undefined> => {
        const request = { resources: [{ resource, ops: [...sent] }], validateOnly };
        return (await channel.client(v1.AdminServiceDefinition).incrementalAlterConfigs(request)).results[0]?.error;
      };
      const error = await send(others);
      if (type !== BROKER || error === undefined || errorFromProto(error).errorName !== 'INVALID_CONFIG') return error;
      const dynamic = await withoutStaticKeys(ports, others);
      return dynamic.length === others.length ? error : send(dynamic);
    };
    const error = await change().catch((thrown: unknown) => errorResult(thrown).error);
    return { resourceType: type, resourceName: name, ...errorFields(error) };
  });
  return responses;
}

/**
 * The controller knows only the dynamic broker keys, but DescribeConfigs also shows the static ones. As in Kafka, deleting
 * one changes nothing, and setting one throws.
 */
async function withoutStaticKeys(
  ports: AdminPorts,
  ops: readonly v1.AlterConfigOp[],
): Promise<readonly v1.AlterConfigOp[]> {
  const broker = { type: BROKER, name: await anyBroker(ports.channel) };
  const { settings } = await settingsOf(ports, broker, undefined);
  const isStatic = ({ key }: v1.AlterConfigOp) => settings.some((setting) => setting.key === key && setting.readOnly);
  const { key } = ops.find((op) => isStatic(op) && op.type !== AlterConfigOpType.DELETE) ?? {};
  if (key === undefined) return ops.filter((op) => !isStatic(op));
  const millisecondKey = MILLISECOND_KEYS.get(key.replace(/minutes$/, 'hours'));
  const remedy =
    millisecondKey === undefined
      ? "Set it in the broker's configuration and restart the broker."
      : `Set ${millisecondKey} instead.`;
  throw new BarnabasError('INVALID_CONFIG', `Cannot update ${key} dynamically. ${remedy}`, { key });
}

/**
 * kafka-reassign-partitions deletes this key along with the replication throttles, even if it never set it. Brokers do
 * not have this key, and would reject the whole change.
 */
const clearsDiskThrottle = ({ key, type }: v1.AlterConfigOp): boolean =>
  type === AlterConfigOpType.DELETE && key === 'replica.alter.log.dirs.io.max.bytes.per.second';

const [BROKER, GROUP] = [4, 32];
export const TOPIC = 2;

function typeOf(type: number): v1.ConfigResourceType {
  const match = TYPES.get(type);
  if (match !== undefined) return match;
  throw new BarnabasError('INVALID_REQUEST', `Configuration of resource type ${type} is not supported`);
}

/** The configuration of a topic, broker or group. */
export async function settingsOf(
  { channel, cluster }: AdminPorts,
  { type, name }: Resource,
  keys: readonly string[] | undefined,
): Promise<{
  readonly error?: { readonly code: number; readonly message: string };
  readonly settings: readonly Setting[];
}> {
  try {
    const representsAllBrokers =
      !cluster.hasBrokers && type === BROKER && [cluster.own, ...cluster.nodes].some(({ id }) => name === String(id));
    const resource = { type: typeOf(type), name: representsAllBrokers ? await anyBroker(channel) : name };
    const isRequestedKey = ({ key }: Pick<Setting, 'key'>): boolean => !keys?.length || keys.includes(key);
    const request = {
      resources: [resource],
      keys: keys?.flatMap((key) => [key, MILLISECOND_KEYS.get(key) ?? []].flat()) ?? [],
    };
    const { results } = await channel.client(v1.AdminServiceDefinition).describeConfigs(request);
    const { error, entries = [] } = results[0] ?? {};
    if (error !== undefined) return { error, settings: [] };
    const sourceOf = (from: v1.ConfigSource): number => {
      // A cluster-wide default appears as a setting of the single broker that clients see.
      const isForAll = representsAllBrokers && from === ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG;
      return SOURCES.get(isForAll ? ConfigSource.DYNAMIC_BROKER_CONFIG : from) ?? 0;
    };
    const settings = entries.filter(isRequestedKey).map((entry): Setting => {
      const toKafka = ({ key, value, source }: v1.ConfigSynonym) => {
        const text = entry.sensitive ? null : toKafkaValue({ key, value, type: entry.type }, entries);
        return { name: key, value: text, source: sourceOf(source) };
      };
      const places = (entry.synonyms?.places ?? [entry]).map(toKafka);
      const { value, source } = toKafka(entry);
      return {
        ...entry,
        value,
        source,
        synonyms: places.filter((item) => item.value !== null || item.source !== DEFAULT),
      };
    });
    // For the cluster-wide default, Kafka returns only the keys that are set.
    if (type === BROKER && name === '')
      return { settings: settings.filter(({ source }) => source === FOR_ALL_BROKERS) };
    if (type !== GROUP) return { settings };
    const shareEntries = (await shareSettingsOf(channel, name)).map(({ key, value, isSet }): Setting => {
      const source = isSet ? DYNAMIC_GROUP : DEFAULT;
      const details = {
        type: /^\d+$/.test(value) ? 'INT' : 'STRING',
        readOnly: false,
        sensitive: false,
        documentation: '',
      };
      return { key, value, source, ...details, synonyms: [{ name: key, value, source }] };
    });
    return { settings: [...settings, ...shareEntries.filter(isRequestedKey)] };
  } catch (error) {
    return { error: codeAndMessageOf(error), settings: [] };
  }
}

/**
 * Keys that always have a value in Kafka, and that monitoring tools read. In Barnabas the defaults are on the
 * millisecond keys.
 */
const MILLISECOND_KEYS: ReadonlyMap<string, string> = new Map([
  ['log.retention.hours', 'log.retention.ms'],
  ['log.roll.hours', 'log.roll.ms'],
  ['log.roll.jitter.hours', 'log.roll.jitter.ms'],
]);
/** Kafka's maximum LONG, which Barnabas represents by its own maximum integer. */
const LONG_MAX_VALUE = '9223372036854775807';

/** Over gRPC an unset key has an empty string, which Kafka clients would try to parse as the key's type. */
function toKafkaValue(
  { key, value, type }: Pick<v1.ConfigEntry, 'key' | 'value' | 'type'>,
  entries: readonly v1.ConfigEntry[],
): string | null {
  if (type === 'LONG' && value === String(Number.MAX_SAFE_INTEGER)) return LONG_MAX_VALUE;
  if (value !== '' || type === undefined || type === 'STRING' || type === 'LIST') return value;
  const millisecondKey = MILLISECOND_KEYS.get(key);
  const ms = millisecondKey === undefined ? undefined : entries.find((entry) => entry.key === millisecondKey)?.value;
  if (ms === undefined) return null;
  // -1 is no limit in either unit.
  return Number(ms) < 0 ? ms : String(Math.min(2 ** 31 - 1, Math.ceil(Number(ms) / HOUR_MS)));
}

async function anyBroker(channel: AdminPorts['channel']): Promise<string> {
  const metadata = channel.client(v1.MetadataServiceDefinition);
  const { brokers } = await metadata.getMetadata(v1.GetMetadataRequest.create({ brokersOnly: true }));
  const serving = brokers.find(({ fenced }) => !fenced);
  if (serving !== undefined) return String(serving.id);
  throw new BarnabasError('BROKER_NOT_AVAILABLE', 'No broker is available. Retry later.');
}
