/**
 * Kafka's admin requests to create and delete topics, add partitions and delete records. Applications often create
 * their own topics at startup.
 */
import { mapPaced } from '@barnabas/common/system';
import { v1 } from '@barnabas/protocol';
import { NO_ERROR, codeAndMessageOf, errorFields, errorResult, inOrder } from '../requests/request-handler.js';
import type { AdminPorts, RequestHandler } from '../requests/request-handler.js';
import { configOf, settingsOf, TOPIC } from './config-requests.js';
import type { KEYS } from '../schema/gen/table.js';
import type { Requests } from '../schema/gen/types.js';
import { topicHeaders } from '../requests/topic-pages.js';

const { ErrorCode } = v1;

/** When one node represents all brokers, their real ids differ from the one that clients see. */
export const MANUAL_ASSIGNMENT_UNSUPPORTED = {
  code: ErrorCode.INVALID_REPLICA_ASSIGNMENT,
  message:
    'Manual replica assignment is not supported on this listener. Use "barnabas topics" and "barnabas reassign" to place replicas.',
};

/** From this version on, the response describes the created topics. */
const FIRST_VERSION_WITH_TOPIC_DETAILS = 5;

/** A count for which the cluster's default applies. */
const DEFAULT = -1;

/** Detects errors that the controller cannot, because its request cannot express them. */
function validationErrorOf(
  { assignments, configs }: Requests[typeof KEYS.createTopics]['topics'][number],
  hasBrokers: boolean,
): { readonly code: number; readonly message: string } | undefined {
  if (assignments.length > 0 && !hasBrokers) return MANUAL_ASSIGNMENT_UNSUPPORTED;
  const numbers = new Set(assignments.map(({ partitionIndex }) => partitionIndex));
  const missing = assignments.findIndex((_, number) => !numbers.has(number));
  if (missing >= 0) {
    const message = `Partition ${missing} has no replica assignment. Number the partitions consecutively from 0.`;
    return { code: ErrorCode.INVALID_REPLICA_ASSIGNMENT, message };
  }
  const empty = configs.find(({ value }) => value === null);
  return empty && { code: ErrorCode.INVALID_CONFIG, message: `${empty.name} is null. Give it a value or omit it.` };
}

export const createTopics: RequestHandler<typeof KEYS.createTopics> = async (
  ports,
  { topics, timeoutMs, validateOnly },
) => {
  const { channel, version, cluster } = ports;
  const valid = topics.filter((topic) => validationErrorOf(topic, cluster.hasBrokers) === undefined);
  const newTopics = valid.map(({ name, numPartitions, replicationFactor, configs, assignments }) =>
    v1.NewTopic.create({
      name,
      assignments: assignments
        .toSorted((one, other) => one.partitionIndex - other.partitionIndex)
        .map(({ brokerIds }) => ({ replicas: [...brokerIds] })),
      partitions: numPartitions === DEFAULT ? undefined : numPartitions,
      replicationFactor: replicationFactor === DEFAULT ? undefined : replicationFactor,
      configs: Object.fromEntries(configs.map((config) => [config.name, config.value ?? ''])),
    }),
  );
  const { results, throttleTimeMs } = await channel
    .client(v1.AdminServiceDefinition)
    .createTopics({ topics: newTopics, timeoutMs, validateOnly })
    .catch((error: unknown) => ({ results: newTopics.map(() => errorResult(error)), throttleTimeMs: 0 }));
  return {
    throttleTimeMs,
    topics: await mapPaced(topics, async (topic) => {
      const { name, configs } = topic;
      const result = results[valid.indexOf(topic)];
      const error = validationErrorOf(topic, cluster.hasBrokers) ?? result?.error;
      if (error !== undefined || result === undefined || !('topicId' in result)) return { name, ...errorFields(error) };
      const { topicId, partitions: numPartitions, replicationFactor } = result;
      const topicResult = { name, topicId, ...NO_ERROR, numPartitions, replicationFactor };
      if (version < FIRST_VERSION_WITH_TOPIC_DETAILS) return topicResult;
      if (!validateOnly) return { ...topicResult, ...(await configsOf(ports, name)) };
      // The topic does not exist, so its other keys cannot be reported.
      const requested = configs.map((config) => ({ ...config, configSource: DYNAMIC_TOPIC }));
      return { ...topicResult, configs: requested };
    }),
  };
};

const DYNAMIC_TOPIC = 1;

async function configsOf(ports: AdminPorts, name: string) {
  const { error, settings } = await settingsOf(ports, { type: TOPIC, name }, undefined);
  if (error !== undefined) return { topicConfigErrorCode: error.code, configs: null };
  return { configs: settings.map(configOf) };
}

const NAME_OR_ID = { code: ErrorCode.INVALID_REQUEST, message: 'Specify either the name or the ID of the topic' };

/** Up to version 5, topics are identified by name. Later versions may identify them by id only. */
export const deleteTopics: RequestHandler<typeof KEYS.deleteTopics> = async (
  { channel },
  { topicNames, topics, timeoutMs },
) => {
  const requested = [...topicNames.map((name) => ({ name, topicId: '' })), ...topics];
  const isAmbiguous = ({ name, topicId }: (typeof requested)[number]): boolean => (name === null) === (topicId === '');
  const invalid = requested.filter(isAmbiguous).map((topic) => ({ ...topic, ...errorFields(NAME_OR_ID) }));
  const names = requested.some(({ name }) => name === null)
    ? await namesById(channel).catch(codeAndMessageOf)
    : new Map();
  const found = requested
    .filter((topic) => !isAmbiguous(topic))
    .map(({ name, topicId }) => {
      if (name !== null) return { name, topicId };
      return { name: 'code' in names ? null : (names.get(topicId) ?? null), topicId };
    });
  const known = [...new Set(found.flatMap(({ name }) => name ?? []))];
  // This node's metadata may be stale, and the name may now belong to a new topic.
  const ids = found.flatMap(({ name, topicId }) => (name === null || topicId === '' ? [] : [[name, topicId] as const]));
  const expectedIds = ids.length === 0 ? undefined : { byName: Object.fromEntries(ids) };
  const deleted =
    known.length === 0
      ? { results: [], throttleTimeMs: 0 }
      : await channel
          .client(v1.AdminServiceDefinition)
          .deleteTopics({ names: known, timeoutMs, expectedIds })
          .catch((error: unknown) => ({
            results: known.map((name) => ({ name, topicId: '', ...errorResult(error) })),
            throttleTimeMs: 0,
          }));
  const byName = new Map(deleted.results.map((result) => [result.name, result]));
  const missing = 'code' in names ? names : { code: ErrorCode.UNKNOWN_TOPIC_ID, message: 'No topic has this ID' };
  return {
    throttleTimeMs: deleted.throttleTimeMs,
    responses: [
      ...invalid,
      ...found.map(({ name, topicId }) => {
        if (name === null) return { name, topicId, ...errorFields(missing) };
        const result = byName.get(name);
        return { name, topicId: topicId || result?.topicId, ...errorFields(result?.error) };
      }),
    ],
  };
};

async function namesById(channel: AdminPorts['channel']): Promise<ReadonlyMap<string, string>> {
  const topics = await topicHeaders(channel);
  return new Map(topics.map(({ name, topicId }) => [topicId, name]));
}

export const createPartitions: RequestHandler<typeof KEYS.createPartitions> = async (
  { channel, cluster },
  { topics, timeoutMs, validateOnly },
) => {
  const valid = topics.filter(({ assignments }) => cluster.hasBrokers || (assignments?.length ?? 0) === 0);
  const wanted = valid.map(({ name, count: totalCount, assignments }) => ({
    name,
    totalCount,
    assignments: assignments?.map(({ brokerIds }) => ({ replicas: [...brokerIds] })) ?? [],
  }));
  const { results, throttleTimeMs } = await channel
    .client(v1.AdminServiceDefinition)
    .createPartitions({ topics: wanted, timeoutMs, validateOnly })
    .catch((error: unknown) => ({ results: wanted.map(() => errorResult(error)), throttleTimeMs: 0 }));
  return {
    throttleTimeMs,
    results: topics.map((topic) => {
      const index = valid.indexOf(topic);
      const error = index < 0 ? MANUAL_ASSIGNMENT_UNSUPPORTED : results[index]?.error;
      return { name: topic.name, ...errorFields(error) };
    }),
  };
};

export const deleteRecords: RequestHandler<typeof KEYS.deleteRecords> = async ({ channel }, { topics }) => {
  const entries = topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex: partition, offset }) => ({ topic: name, partition, beforeOffset: offset })),
  );
  const { results } = await channel
    .client(v1.LogServiceDefinition)
    .deleteRecords({ entries })
    .catch((error: unknown) => ({ results: entries.map(() => ({ logStartOffset: -1, ...errorResult(error) })) }));
  const next = inOrder(results);
  return {
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => {
        const { logStartOffset = -1, error } = next() ?? {};
        return { partitionIndex, lowWatermark: logStartOffset, errorCode: error?.code };
      }),
    })),
  };
};
