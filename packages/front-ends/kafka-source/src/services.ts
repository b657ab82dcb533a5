/**
 * Presents an Apache Kafka cluster as a single Barnabas node, for the calls that a mirror makes. A link's client calls
 * these services in-process, just as it would call a real node. Calls that have no Kafka equivalent are rejected with
 * UNSUPPORTED_VERSION.
 */
import type { MetadataResponse } from '@barnabas/kafka/messages';
import { topicConfig } from '@barnabas/metadata';
import { BarnabasError, errorToProto, v1 } from '@barnabas/protocol';
import { rejectAll, service } from '@barnabas/rpc';
import type { ServiceRegistration } from '@barnabas/rpc';
import type { KafkaCluster } from './cluster.js';
import { kafkaError } from './connection.js';
import { KafkaFetchStream } from './fetch-stream.js';
import { shareService } from './share-service.js';
import {
  DESCRIBE_ACLS,
  DESCRIBE_CONFIGS,
  EARLIEST,
  LATEST,
  LIST_GROUPS,
  LIST_OFFSETS,
  OFFSET_FETCH,
} from './requests.js';

/** The address under which the services are registered, and which is reported for every broker of the cluster. */
export const KAFKA_ADDRESS = { host: 'kafka.link', port: 9092 };

/** Keys that a mirror cannot copy, because they control where Kafka stores files or require tiered storage. */
const NOT_COPIED = /^(remote\.|local\.retention\.)/;
/** A mirror needs these even if the topic inherits them, because this cluster's defaults may keep less. */
const RETENTION_KEYS = /^(?:cleanup\.policy|retention\.(?:ms|bytes)|delete\.retention\.ms|min\.compaction\.lag\.ms)$/;
const SECURITY_DISABLED = 54;
const UNKNOWN_TOPIC = 3;
const TOPIC_RESOURCE = 2;
const SET_ON_THE_TOPIC = 1;

export function kafkaServices(cluster: KafkaCluster, onFault: (fault: Error) => void): readonly ServiceRegistration[] {
  return [
    metadataService(cluster),
    service(
      v1.LogServiceDefinition,
      {
        ...rejectAll(v1.LogServiceDefinition),
        fetch: (stream) => void new KafkaFetchStream(cluster, stream, onFault),
        listOffsets: async ({ entries }) => ({ results: await listOffsets(cluster, entries) }),
      },
      onFault,
    ),
    groupService(cluster),
    shareService(cluster),
    service(v1.AdminServiceDefinition, {
      ...rejectAll(v1.AdminServiceDefinition),
      describeConfigs: async ({ resources }) => ({ results: await describeTopics(cluster, resources) }),
    }),
    service(v1.AuthorizationServiceDefinition, {
      ...rejectAll(v1.AuthorizationServiceDefinition),
      describeAcls: async () => ({ rules: await topicRules(cluster) }),
    }),
  ];
}

function metadataService(cluster: KafkaCluster): ServiceRegistration {
  // Kafka does not version its responses, so number them: later ones are newer.
  let responses = 0;
  const head = ({ clusterId, controllerId, brokers }: MetadataResponse) => {
    const known = brokers.map(({ nodeId }) => v1.Broker.create({ id: nodeId, ...KAFKA_ADDRESS }));
    return { clusterId: clusterId ?? '', controllerId, brokers: known, metadataOffset: ++responses };
  };
  return service(v1.MetadataServiceDefinition, {
    ...rejectAll(v1.MetadataServiceDefinition),
    getMetadata: async ({ topics, brokersOnly }) => {
      const requested = topics.length === 0 && !brokersOnly ? undefined : topics;
      const metadata = await cluster.metadata(requested);
      return { ...head(metadata), topics: metadata.topics.map(topicOf) };
    },
    describeCluster: async () => ({ ...head(await cluster.metadata([])), controllers: [] }),
  });
}

function topicOf(topic: MetadataResponse['topics'][number]): v1.Topic {
  const { errorCode, topicId, isInternal } = topic;
  const name = topic.name ?? '';
  if (errorCode !== 0) {
    const reason = errorCode === UNKNOWN_TOPIC ? `Topic ${name} does not exist in the Kafka cluster` : `topic ${name}`;
    return v1.Topic.create({ name, error: errorToProto(kafkaError(errorCode, reason)) });
  }
  const partitions = topic.partitions.map((partition) =>
    v1.Partition.create({
      partition: partition.partitionIndex,
      leader: partition.leaderId,
      leaderEpoch: partition.leaderEpoch,
      replicas: [...partition.replicaNodes],
      isr: [...partition.isrNodes],
    }),
  );
  partitions.sort((one, other) => one.partition - other.partition);
  return v1.Topic.create({ name, topicId, internal: isInternal, partitions });
}

async function listOffsets(
  cluster: KafkaCluster,
  entries: readonly v1.ListOffsetsEntry[],
): Promise<v1.ListOffsetsResult[]> {
  const queries = entries.map(({ topic, partition, spec }) => ({ topic, partition, timestamp: timestampOf(spec) }));
  const responses = await cluster.leaders(LIST_OFFSETS, queries);
  return responses.map((response, index) => {
    const { topic = '', partition = 0 } = entries[index] ?? {};
    if (response instanceof BarnabasError) {
      return v1.ListOffsetsResult.create({ topic, partition, offset: -1, error: errorToProto(response) });
    }
    const { offset, timestamp, leaderEpoch } = response;
    return v1.ListOffsetsResult.create({ topic, partition, offset, timestampMs: timestamp, leaderEpoch });
  });
}

function timestampOf(spec: v1.ListOffsetsEntry['spec']): number {
  switch (spec?.$case) {
    case 'earliest':
      return EARLIEST;
    case 'latest':
      return LATEST;
    case 'timestampMs':
      return spec.timestampMs;
    case 'maxTimestamp':
    case 'atOffset':
    case 'earliestLocal':
    case 'latestTiered':
    case 'earliestPendingUpload':
    case 'endOfEpoch':
    case undefined:
      throw new BarnabasError(
        'UNSUPPORTED_VERSION',
        'Only the earliest offset, the latest offset and offsets by timestamp can be listed for a Kafka cluster',
      );
  }
}

function groupService(cluster: KafkaCluster): ServiceRegistration {
  return service(v1.GroupServiceDefinition, {
    ...rejectAll(v1.GroupServiceDefinition),
    listGroups: async () => {
      const lists = await cluster.all(LIST_GROUPS, {});
      const failure = lists.find(({ errorCode }) => errorCode !== 0);
      const groupIds = new Set(lists.flatMap(({ groups }) => groups.map(({ groupId }) => groupId)));
      return {
        groups: [...groupIds].sort().map((groupId) => v1.ListedGroup.create({ groupId })),
        errors:
          failure === undefined ? [] : [errorToProto(kafkaError(failure.errorCode, 'groups of the Kafka cluster'))],
      };
    },
    fetchOffsets: async ({ groupId }) => {
      // Without topics, this returns all of the group's committed offsets.
      const response = await cluster.coordinator(groupId, OFFSET_FETCH, { groupId, topics: null });
      if (response.errorCode !== 0) throw kafkaError(response.errorCode, `committed offsets of group ${groupId}`);
      const committed = response.topics
        .flatMap(({ name, partitions }) => partitions.map((partition) => ({ ...partition, topic: name })))
        .filter(({ errorCode, committedOffset }) => errorCode === 0 && committedOffset >= 0);
      const { topics } = await cluster.metadata([...new Set(committed.map(({ topic }) => topic))]);
      const ids = new Map(topics.map(({ name, topicId }) => [name, topicId]));
      return v1.FetchOffsetsResponse.create({
        offsets: committed.map(({ topic, partitionIndex: partition, committedOffset: offset, metadata }) => {
          const topicPartition = { topic, topicId: ids.get(topic) ?? '', partition };
          return v1.FetchedOffset.create({
            partition: topicPartition,
            offset,
            metadata: metadata ?? '',
            leaderEpoch: -1,
          });
        }),
      });
    },
  });
}

async function describeTopics(
  cluster: KafkaCluster,
  resources: readonly v1.ConfigResource[],
): Promise<v1.DescribeConfigsResult[]> {
  const knownKeys = new Set<string>(topicConfig.names);
  const { results } = await cluster.any(DESCRIBE_CONFIGS, {
    resources: resources.map(({ name }) => ({
      resourceType: TOPIC_RESOURCE,
      resourceName: name,
      configurationKeys: null,
    })),
  });
  return resources.map((resource): v1.DescribeConfigsResult => {
    const result = results.find(({ resourceName }) => resourceName === resource.name);
    const error = result?.errorCode ?? UNKNOWN_TOPIC;
    if (result === undefined || error !== 0) {
      return {
        resource,
        entries: [],
        error: errorToProto(kafkaError(error, `configuration of topic ${resource.name}`)),
      };
    }
    const copied = result.configs.filter(
      ({ name, configSource }) =>
        (configSource === SET_ON_THE_TOPIC || RETENTION_KEYS.test(name)) &&
        knownKeys.has(name) &&
        !NOT_COPIED.test(name),
    );
    const entries = copied.map(({ name, value, configSource }) => {
      const { DYNAMIC_TOPIC_CONFIG, DEFAULT_CONFIG } = v1.ConfigSource;
      const source = configSource === SET_ON_THE_TOPIC ? DYNAMIC_TOPIC_CONFIG : DEFAULT_CONFIG;
      return v1.ConfigEntry.create({ key: name, value: value ?? '', source });
    });
    return { resource, entries, error: undefined };
  });
}

const PATTERN_TYPES: Readonly<Record<number, string>> = { 3: 'LITERAL', 4: 'PREFIXED' };
const OPERATIONS: Readonly<Record<number, string>> = {
  2: 'ALL',
  3: 'READ',
  4: 'WRITE',
  5: 'CREATE',
  6: 'DELETE',
  7: 'ALTER',
  8: 'DESCRIBE',
  10: 'DESCRIBE_CONFIGS',
  11: 'ALTER_CONFIGS',
};
const ALLOW = 3;
const ANY = 1;
const ALL_TOPIC_RULES = {
  resourceTypeFilter: TOPIC_RESOURCE,
  resourceNameFilter: null,
  patternTypeFilter: ANY,
  principalFilter: null,
  hostFilter: null,
  operation: ANY,
  permissionType: ANY,
};

async function topicRules(cluster: KafkaCluster): Promise<v1.AccessRule[]> {
  const { errorCode, resources } = await cluster.any(DESCRIBE_ACLS, ALL_TOPIC_RULES);
  if (errorCode === SECURITY_DISABLED) return [];
  if (errorCode !== 0) throw kafkaError(errorCode, 'ACLs of the Kafka cluster');
  const rules = resources.flatMap(({ acls, ...resource }) => acls.map((acl) => ({ ...resource, ...acl })));
  return rules.flatMap((rule) => {
    const [patternType, operation] = [PATTERN_TYPES[rule.patternType], OPERATIONS[rule.operation]];
    if (patternType === undefined || operation === undefined) return [];
    const { resourceName, principal, host } = rule;
    const allow = rule.permissionType === ALLOW;
    return [{ resourceType: 'TOPIC', patternType, resourceName, principal, host, operation, allow }];
  });
}
