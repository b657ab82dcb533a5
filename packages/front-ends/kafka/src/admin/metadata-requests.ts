/** Metadata and FindCoordinator: topics with their leaders, and the coordinators of groups and transactions. */
import { ConcurrencyLimit } from '@barnabas/common';
import { mapPaced } from '@barnabas/common/system';
import { BarnabasError, CONSUMER_OFFSETS_TOPIC, errorFromProto, TRANSACTION_STATE_TOPIC, v1 } from '@barnabas/protocol';
import {
  authorizedClusterOperations,
  authorizedTopicOperations,
  requireClusterAction,
} from '../requests/authorized-operations.js';
import { NO_ERROR, codeAndMessageOf, errorFields } from '../requests/request-handler.js';
import type { AdminPorts, RequestHandler } from '../requests/request-handler.js';
import type { KEYS } from '../schema/gen/table.js';
import type { Requests } from '../schema/gen/types.js';
import type { KafkaNode, ClusterView } from '../cluster/cluster-view.js';
import { pagesOfAllTopics, pagesOfNamedTopics, topicHeaders } from '../requests/topic-pages.js';

const { ErrorCode } = v1;
/** Metadata: before this version, an empty topic list means all topics. */
const FIRST_VERSION_WITH_NULL_TOPICS = 1;
/** Versions 10 and 11 have the field for a topic's id, but must not use it. */
const FIRST_VERSION_WITH_TOPIC_IDS = 12;
/** Clients that receive no leader epoch do not request its end offset. */
const UNKNOWN_EPOCH = -1;

export const metadata: RequestHandler<typeof KEYS.metadata> = async (ports, request) => {
  const { version, cluster } = ports;
  const topics = version < FIRST_VERSION_WITH_NULL_TOPICS && request.topics?.length === 0 ? null : request.topics;
  if (
    version < FIRST_VERSION_WITH_TOPIC_IDS &&
    topics?.some(({ name, topicId }) => name === null || topicId !== '') === true
  ) {
    return errorResponse(ErrorCode.INVALID_REQUEST, cluster, topics);
  }
  const describe = () => describeTopics(ports, request, topics);
  const isLarge = topics === null && cluster.metadata.entries() > LARGE_CLUSTER_ENTRIES;
  const response = await (isLarge ? queueOf(cluster.metadata).run(describe) : describe()).catch((error: unknown) => {
    // Clients would take an empty list to mean that all topics were deleted. They retry after a closed connection.
    if (topics === null) throw error;
    return codeAndMessageOf(error);
  });
  if ('code' in response) return errorResponse(response.code, cluster, topics);
  const ids = new Set(response.topics.map(({ topicId }) => topicId));
  const unknown = topics?.filter(({ topicId }) => topicId !== '' && !ids.has(topicId)) ?? [];
  const missing = unknown.map(({ topicId }) => ({ errorCode: ErrorCode.UNKNOWN_TOPIC_ID, name: null, topicId }));
  return {
    brokers: brokersOf(cluster),
    clusterId: response.clusterId,
    controllerId: cluster.controllerId,
    clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
      ? authorizedClusterOperations(ports)
      : undefined,
    topics: [...response.topics, ...missing],
  };
};

/** Above this many topics and partitions, a node builds one response with all topics at a time. */
const LARGE_CLUSTER_ENTRIES = 50_000;
const queues = new WeakMap<object, ConcurrencyLimit>();

function queueOf(node: ClusterView['metadata']): ConcurrencyLimit {
  const queue = queues.get(node) ?? new ConcurrencyLimit(1);
  queues.set(node, queue);
  return queue;
}

type MetadataRequest = Requests[typeof KEYS.metadata];

/** Metadata has no pages, so each page is converted at once, and equal lists of brokers share one array. */
async function describeTopics(ports: AdminPorts, request: MetadataRequest, topics: MetadataRequest['topics']) {
  const lists = new Map<string, readonly number[]>();
  const share = (ids: readonly number[]): readonly number[] => {
    const key = ids.join();
    if (!lists.has(key)) lists.set(key, [...ids]);
    return lists.get(key) ?? ids;
  };
  const described = [];
  let clusterId = '';
  for await (const page of pagesOf(ports, topics, request.allowAutoTopicCreation)) {
    clusterId = page.clusterId;
    const serving = new Set(page.brokers.filter(({ fenced }) => !fenced).map(({ id }) => id));
    for (const { error, name, topicId, internal: isInternal, partitions } of page.topics) {
      described.push({
        errorCode: error?.code ?? 0,
        name,
        topicId,
        isInternal,
        topicAuthorizedOperations:
          request.includeTopicAuthorizedOperations && error === undefined
            ? authorizedTopicOperations(ports, name)
            : undefined,
        partitions: partitions.map((partition) => partitionOf(name, partition, ports.cluster, serving, share)),
      });
    }
  }
  return { clusterId, topics: described };
}

/** Clients handle these errors only per topic. */
function errorResponse(errorCode: number, cluster: ClusterView, topics: Requests[typeof KEYS.metadata]['topics']) {
  const named = (topics ?? []).map(({ name, topicId }) => ({ errorCode, name, topicId }));
  return {
    clusterId: cluster.metadata.clusterId(),
    topics: named,
    brokers: brokersOf(cluster),
    controllerId: cluster.controllerId,
  };
}

const brokersOf = ({ nodes }: ClusterView) =>
  nodes.map(({ id: nodeId, host, port, rack }) => ({ nodeId, host, port, rack: rack === '' ? null : rack }));

function partitionOf(
  topic: string,
  { partition: partitionIndex, leader, leaderEpoch, replicas, isr }: v1.Partition,
  cluster: ClusterView,
  serving: ReadonlySet<number>,
  share: (ids: readonly number[]) => readonly number[],
) {
  const leaderId = cluster.leaderOf(topic, partitionIndex, leader)?.id ?? -1;
  const errorCode = leaderId < 0 ? ErrorCode.LEADER_NOT_AVAILABLE : 0;
  if (!cluster.hasBrokers) {
    const nodes = share(leaderId < 0 ? [] : [leaderId]);
    return { errorCode, partitionIndex, leaderId, leaderEpoch: UNKNOWN_EPOCH, replicaNodes: nodes, isrNodes: nodes };
  }
  const offlineReplicas = share(replicas.filter((id) => !serving.has(id)));
  return {
    errorCode,
    partitionIndex,
    leaderId,
    leaderEpoch,
    replicaNodes: share(replicas),
    isrNodes: share(isr),
    offlineReplicas,
  };
}

/** `topics`: null for all. */
async function* pagesOf(
  ports: AdminPorts,
  topics: MetadataRequest['topics'],
  allowAutoTopicCreation: boolean,
): AsyncGenerator<v1.GetMetadataResponse, void, undefined> {
  if (topics === null) {
    yield* pagesOfAllTopics(ports);
    return;
  }
  const names = topics.flatMap(({ topicId, name }) => (topicId === '' && name !== null ? name : []));
  yield* pagesOfNamedTopics(ports, names, allowAutoTopicCreation);
  const ids = new Set(topics.flatMap(({ topicId }) => (topicId === '' ? [] : topicId)));
  if (ids.size === 0) return;
  const found = (await topicHeaders(ports.channel)).flatMap(({ name, topicId }) => (ids.has(topicId) ? name : []));
  for await (const page of pagesOfNamedTopics(ports, found, false))
    yield { ...page, topics: page.topics.filter(({ topicId }) => ids.has(topicId)) };
}

/** FindCoordinator: from this version on, a request can contain several keys. */
const FIRST_BATCHED_VERSION = 4;
const [GROUPS, TRANSACTIONS, SHARE_STATE] = [0, 1, 2];
const FIRST_VERSION_WITH_SHARE_STATE = 6;
/** GROUP:TOPIC_ID:PARTITION */
const SHARE_STATE_KEY = /^.+:[\w-]{22}:\d+$/s;

export const findCoordinator: RequestHandler<typeof KEYS.findCoordinator> = async (ports, request) => {
  const keys = ports.version < FIRST_BATCHED_VERSION ? [request.key] : request.coordinatorKeys;
  const found = mapPaced(keys, async (key) => {
    try {
      const { id: nodeId, host, port } = await coordinatorOf(ports, request.keyType, key);
      return { key, nodeId, host, port, ...NO_ERROR };
    } catch (error) {
      return { key, nodeId: -1, host: '', port: -1, ...errorFields(codeAndMessageOf(error)) };
    }
  });
  const coordinators = await found;
  return ports.version < FIRST_BATCHED_VERSION ? { ...coordinators[0] } : { coordinators };
};

async function coordinatorOf(ports: AdminPorts, type: number, key: string): Promise<KafkaNode> {
  const { channel, cluster, version } = ports;
  if (type === SHARE_STATE && version >= FIRST_VERSION_WITH_SHARE_STATE) {
    requireClusterAction(ports, 'FindCoordinator');
    // Every node forwards these requests (share-state-requests.ts).
    if (SHARE_STATE_KEY.test(key)) return cluster.own;
    throw new BarnabasError(
      'INVALID_REQUEST',
      'The key of a share coordinator must have the form GROUP:TOPIC_ID:PARTITION',
    );
  }
  if (type !== GROUPS && type !== TRANSACTIONS) {
    throw new BarnabasError('INVALID_REQUEST', `Coordinator type ${type} is not supported in version ${version}`);
  }
  // Gateways forward requests to the coordinators.
  if (!cluster.hasBrokers) {
    return requireCoordinator(
      cluster.coordinatorOf(type === GROUPS ? CONSUMER_OFFSETS_TOPIC : TRANSACTION_STATE_TOPIC, key),
    );
  }
  if (type === GROUPS) {
    const { coordinators } = await channel.client(v1.GroupServiceDefinition).findCoordinator({ groupIds: [key] });
    const [{ error, brokerId } = { error: undefined, brokerId: -1 }] = coordinators;
    if (error !== undefined) throw errorFromProto(error);
    return requireCoordinator(cluster.nodeOf(brokerId));
  }
  // The first request creates the topic.
  const [transaction] = (
    await channel.client(v1.TransactionServiceDefinition).describeTransactions({ transactionalIds: [key] })
  ).transactions;
  if (transaction?.error?.code === ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED) {
    throw errorFromProto(transaction.error);
  }
  return requireCoordinator(cluster.coordinatorOf(TRANSACTION_STATE_TOPIC, key));
}

function requireCoordinator(node: KafkaNode | undefined): KafkaNode {
  if (node !== undefined) return node;
  throw new BarnabasError('COORDINATOR_NOT_AVAILABLE', "The coordinator's partition has no leader. Retry the request.");
}
