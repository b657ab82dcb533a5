/**
 * Kafka's admin requests for replica placement and leadership: elections, reassignments, log directories and
 * DescribeTopicPartitions. Manual replica placement is available when clients see the cluster's actual brokers.
 */
import { v1 } from '@barnabas/protocol';
import { allowedOnTopic } from './allowed-operations.js';
import { inOrder, told } from '../listener/answering.js';
import type { Answer } from '../listener/answering.js';
import { gathered, numbered, refusedAll } from '../listener/apis.js';
import type { KEYS } from '../messages/table.js';
import { topicsFound } from '../cluster/metadata-requests.js';
import { BY_HAND } from './topic-requests.js';

const { ElectionType, ErrorCode } = v1;
const UNCLEAN = 1;

export const electLeaders: Answer<typeof KEYS.electLeaders> = async (
  { channel },
  { electionType, topicPartitions, timeoutMs },
) => {
  const topics = topicPartitions?.map(({ topic, partitions }) => ({ topic, partitions: [...partitions] })) ?? [];
  if (topicPartitions?.length === 0) return { replicaElectionResults: [] };
  const type = electionType === UNCLEAN ? ElectionType.UNCLEAN : ElectionType.PREFERRED;
  const found = await channel
    .client(v1.AdminServiceDefinition)
    .electLeaders({ type, topics, timeoutMs })
    .catch(numbered);
  if ('code' in found) return { errorCode: found.code };
  return {
    replicaElectionResults: gathered(found.results).map(({ topic, partitions }) => ({
      topic,
      partitionResult: partitions.map(({ partition: partitionId, error }) => ({ partitionId, ...told(error) })),
    })),
  };
};

export const alterPartitionReassignments: Answer<typeof KEYS.alterPartitionReassignments> = async (
  { channel, cluster },
  { topics, timeoutMs, allowReplicationFactorChange },
) => {
  if (!cluster.hasBrokers) return { ...told(BY_HAND), allowReplicationFactorChange };
  const partitions = topics.flatMap(({ name: topic, partitions: asked }) =>
    asked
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
    .catch((error: unknown) => ({ results: partitions.map(() => refusedAll(error)) }));
  const next = inOrder(results);
  const responses = topics.map(({ name, partitions: asked }) => ({
    name,
    partitions: asked.map(({ partitionIndex, replicas }) => {
      return { partitionIndex, ...told(replicas?.length === 0 ? NO_REPLICAS : next()?.error) };
    }),
  }));
  return { allowReplicationFactorChange, responses };
};

/** Over gRPC an empty list cancels a reassignment, for which Kafka's clients send null. */
const NO_REPLICAS = {
  code: v1.ErrorCode.INVALID_REPLICA_ASSIGNMENT,
  message: 'The assignment must contain at least one replica',
};

export const listPartitionReassignments: Answer<typeof KEYS.listPartitionReassignments> = async (
  { channel },
  { topics },
) => {
  if (topics?.length === 0) return { topics: [] };
  const asked =
    topics?.map(({ name: topic, partitionIndexes }) => ({ topic, partitions: [...partitionIndexes] })) ?? [];
  const found = await channel
    .client(v1.AdminServiceDefinition)
    .listPartitionReassignments({ topics: asked })
    .catch(numbered);
  if ('code' in found) return told(found);
  return {
    topics: gathered(found.reassignments).map(({ topic: name, partitions }) => ({
      name,
      partitions: partitions.map(({ partition: partitionIndex, ...replicas }) => ({ partitionIndex, ...replicas })),
    })),
  };
};

/** Applies to this broker only, because a client sends each broker its own request. */
export const alterReplicaLogDirs: Answer<typeof KEYS.alterReplicaLogDirs> = async ({ channel, cluster }, { dirs }) => {
  const brokerId = cluster.own.id;
  const replicas = dirs.flatMap(({ path: logDir, topics }) =>
    topics.flatMap(({ name: topic, partitions }) =>
      partitions.map((partition) => ({ topic, partition, brokerId, logDir })),
    ),
  );
  const refused = (error: v1.Error | undefined) => ({ results: replicas.map(() => ({ error })) });
  const { results } = cluster.hasBrokers
    ? await channel
        .client(v1.AdminServiceDefinition)
        .alterReplicaLogDirs({ replicas })
        .catch((error: unknown) => refused(refusedAll(error).error))
    : refused({ ...v1.Error.create(), ...BY_HAND });
  const next = inOrder(results);
  const answers = replicas.map(({ topic, partition }) => ({ topic, partition, errorCode: next()?.error?.code ?? 0 }));
  return {
    results: gathered(answers).map(({ topic: topicName, partitions }) => ({
      topicName,
      partitions: partitions.map(({ partition: partitionIndex, errorCode }) => ({ partitionIndex, errorCode })),
    })),
  };
};

/** Kafka's max.request.partition.size.limit. */
const MAX_PARTITIONS = 2_000;

/** Returns topics sorted by name, starting at the cursor. The response ends at the partition limit. */
export const describeTopicPartitions: Answer<typeof KEYS.describeTopicPartitions> = async (
  ports,
  { topics, responsePartitionLimit, cursor },
) => {
  const { channel, cluster } = ports;
  const asked = topics.length === 0 ? null : topics.map(({ name }) => ({ name, topicId: '' }));
  const found = await topicsFound(channel, asked, false);
  const serving = new Set(found.brokers.filter(({ fenced }) => !fenced).map(({ id }) => id));
  let left = Math.min(MAX_PARTITIONS, responsePartitionLimit > 0 ? responsePartitionLimit : MAX_PARTITIONS);
  const described = [];
  for (const topic of found.topics.toSorted((one, other) => (one.name < other.name ? -1 : 1))) {
    if (cursor !== null && topic.name < cursor.topicName) continue;
    const from = topic.name === cursor?.topicName ? cursor.partitionIndex : 0;
    const partitions = topic.partitions.slice(from, from + left);
    left -= partitions.length;
    const { error, name, topicId, internal: isInternal } = topic;
    described.push({
      errorCode: error?.code ?? 0,
      name,
      topicId,
      isInternal,
      topicAuthorizedOperations: error === undefined ? allowedOnTopic(ports, name) : undefined,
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
  return { topics: described };
};
