/**
 * Kafka's admin requests for replica placement and leadership: elections, reassignments, log directories and
 * DescribeTopicPartitions. Manual replica placement is available when clients see the cluster's actual brokers.
 */
import { partitionPageKey, readAllPages, v1 } from '@barnabas/protocol';
import { authorizedTopicOperations } from '../requests/authorized-operations.js';
import { codeAndMessageOf, errorFields, errorResult, groupByTopic, inOrder } from '../requests/request-handler.js';
import type { RequestHandler } from '../requests/request-handler.js';
import type { KEYS } from '../schema/gen/table.js';
import { pagesOfAllTopics, pagesOfNamedTopics } from '../requests/topic-pages.js';
import { MANUAL_ASSIGNMENT_UNSUPPORTED } from './topic-requests.js';

const { ElectionType, ErrorCode } = v1;
const UNCLEAN = 1;

export const electLeaders: RequestHandler<typeof KEYS.electLeaders> = async (
  { channel },
  { electionType, topicPartitions, timeoutMs },
) => {
  const topics = topicPartitions?.map(({ topic, partitions }) => ({ topic, partitions: [...partitions] })) ?? [];
  if (topicPartitions?.length === 0) return { replicaElectionResults: [] };
  const type = electionType === UNCLEAN ? ElectionType.UNCLEAN : ElectionType.PREFERRED;
  const response = await channel
    .client(v1.AdminServiceDefinition)
    .electLeaders({ type, topics, timeoutMs })
    .catch(codeAndMessageOf);
  if ('code' in response) return { errorCode: response.code };
  return {
    replicaElectionResults: groupByTopic(response.results).map(({ topic, partitions }) => ({
      topic,
      partitionResult: partitions.map(({ partition: partitionId, error }) => ({ partitionId, ...errorFields(error) })),
    })),
  };
};

export const alterPartitionReassignments: RequestHandler<typeof KEYS.alterPartitionReassignments> = async (
  { channel, cluster },
  { topics, timeoutMs, allowReplicationFactorChange },
) => {
  if (!cluster.hasBrokers) return { ...errorFields(MANUAL_ASSIGNMENT_UNSUPPORTED), allowReplicationFactorChange };
  const partitions = topics.flatMap(({ name: topic, partitions: requested }) =>
    requested
      .filter(({ replicas }) => replicas?.length !== 0)
      .map(({ partitionIndex: partition, replicas }) => ({ topic, partition, replicas: [...(replicas ?? [])] })),
  );
  const { results } = await channel
    .client(v1.AdminServiceDefinition)
    .alterPartitionReassignments({
      partitions,
      timeoutMs,
      forbidReplicationFactorChange: !allowReplicationFactorChange,
    })
    .catch((error: unknown) => ({ results: partitions.map(() => errorResult(error)) }));
  const next = inOrder(results);
  const responses = topics.map(({ name, partitions: requested }) => ({
    name,
    partitions: requested.map(({ partitionIndex, replicas }) => {
      return { partitionIndex, ...errorFields(replicas?.length === 0 ? NO_REPLICAS : next()?.error) };
    }),
  }));
  return { allowReplicationFactorChange, responses };
};

/** Over gRPC an empty list cancels a reassignment, for which Kafka's clients send null. */
const NO_REPLICAS = {
  code: v1.ErrorCode.INVALID_REPLICA_ASSIGNMENT,
  message: 'The assignment must contain at least one replica',
};

export const listPartitionReassignments: RequestHandler<typeof KEYS.listPartitionReassignments> = async (
  { channel },
  { topics },
) => {
  if (topics?.length === 0) return { topics: [] };
  const requested =
    topics?.map(({ name: topic, partitionIndexes }) => ({ topic, partitions: [...partitionIndexes] })) ?? [];
  const response = await readAllPages(async (page) => {
    const admin = channel.client(v1.AdminServiceDefinition);
    const { reassignments, nextPageToken } = await admin.listPartitionReassignments({ topics: requested, ...page });
    return { items: reassignments, nextPageToken };
  }, partitionPageKey).catch(codeAndMessageOf);
  if ('code' in response) return errorFields(response);
  return {
    topics: groupByTopic(response).map(({ topic: name, partitions }) => ({
      name,
      partitions: partitions.map(({ partition: partitionIndex, ...replicas }) => ({ partitionIndex, ...replicas })),
    })),
  };
};

/** Applies to this broker only, because a client sends each broker its own request. */
export const alterReplicaLogDirs: RequestHandler<typeof KEYS.alterReplicaLogDirs> = async (
  { channel, cluster },
  { dirs },
) => {
  const brokerId = cluster.own.id;
  const replicas = dirs.flatMap(({ path: logDir, topics }) =>
    topics.flatMap(({ name: topic, partitions }) =>
      partitions.map((partition) => ({ topic, partition, brokerId, logDir })),
    ),
  );
  const errorResultFor = (error: v1.Error | undefined) => ({ results: replicas.map(() => ({ error })) });
  const { results } = cluster.hasBrokers
    ? await channel
        .client(v1.AdminServiceDefinition)
        .alterReplicaLogDirs({ replicas })
        .catch((error: unknown) => errorResultFor(errorResult(error).error))
    : errorResultFor({ ...v1.Error.create(), ...MANUAL_ASSIGNMENT_UNSUPPORTED });
  const next = inOrder(results);
  const responses = replicas.map(({ topic, partition }) => ({ topic, partition, errorCode: next()?.error?.code ?? 0 }));
  return {
    results: groupByTopic(responses).map(({ topic: topicName, partitions }) => ({
      topicName,
      partitions: partitions.map(({ partition: partitionIndex, errorCode }) => ({ partitionIndex, errorCode })),
    })),
  };
};

/** Kafka's max.request.partition.size.limit. */
const MAX_PARTITIONS = 2_000;

/** Returns topics sorted by name, starting at the cursor. The response ends at the partition limit. */
export const describeTopicPartitions: RequestHandler<typeof KEYS.describeTopicPartitions> = async (
  ports,
  { topics, responsePartitionLimit, cursor },
) => {
  const { cluster } = ports;
  const isListed = topics.length === 0 || topics.some(({ name }) => name === cursor?.topicName);
  if (cursor !== null && (!isListed || cursor.partitionIndex < 0)) {
    return { topics: topics.map(({ name }) => ({ name, errorCode: ErrorCode.INVALID_REQUEST })) };
  }
  const first = cursor?.topicName ?? '';
  const names = topics.flatMap(({ name }) => (name < first ? [] : name)).sort();
  const pages = topics.length === 0 ? pagesOfAllTopics(ports, first) : pagesOfNamedTopics(ports, names, false);
  let remainingPartitions = Math.min(
    MAX_PARTITIONS,
    responsePartitionLimit > 0 ? responsePartitionLimit : MAX_PARTITIONS,
  );
  const described = [];
  for await (const page of pages) {
    const serving = new Set(page.brokers.filter(({ fenced }) => !fenced).map(({ id }) => id));
    for (const topic of page.topics) {
      if (cursor !== null && topic.name < cursor.topicName) continue;
      const from = topic.name === cursor?.topicName ? cursor.partitionIndex : 0;
      const partitions = topic.partitions.slice(from, from + remainingPartitions);
      remainingPartitions -= partitions.length;
      const { error, name, topicId, internal: isInternal } = topic;
      described.push({
        errorCode: error?.code ?? 0,
        name,
        topicId,
        isInternal,
        topicAuthorizedOperations: error === undefined ? authorizedTopicOperations(ports, name) : undefined,
        partitions: partitions.map(({ partition: partitionIndex, leader, leaderEpoch, replicas, isr, ...rest }) => ({
          errorCode: leader < 0 ? ErrorCode.LEADER_NOT_AVAILABLE : 0,
          partitionIndex,
          leaderEpoch,
          leaderId: cluster.leaderOf(name, partitionIndex, leader)?.id ?? -1,
          replicaNodes: replicas,
          isrNodes: isr,
          // Clients do not accept null for either field.
          eligibleLeaderReplicas: rest.eligibleLeaderReplicas,
          lastKnownElr: [],
          offlineReplicas: replicas.filter((id) => !serving.has(id)),
        })),
      });
      const end = from + partitions.length;
      if (end < topic.partitions.length)
        return { topics: described, nextCursor: { topicName: name, partitionIndex: end } };
    }
  }
  return { topics: described };
};
