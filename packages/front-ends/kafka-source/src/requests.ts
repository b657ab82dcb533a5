/**
 * The Kafka requests that a mirror needs, each in one version that is supported by brokers from 2.8 on, including Kafka
 * 4. Error codes are not translated, because Barnabas uses Kafka's codes.
 */
import { KEYS } from '@barnabas/kafka/messages';
import { kafkaApi, plainApi } from './api.js';
import type { KafkaApi } from './api.js';

export const API_VERSIONS = plainApi(KEYS.apiVersions, 0);
export const SASL_HANDSHAKE = plainApi(KEYS.saslHandshake, 1);
export const SASL_AUTHENTICATE = plainApi(KEYS.saslAuthenticate, 1);
export const METADATA = plainApi(KEYS.metadata, 10);
export const DESCRIBE_CONFIGS = plainApi(KEYS.describeConfigs, 1);
export const DESCRIBE_ACLS = plainApi(KEYS.describeAcls, 1);
export const LIST_GROUPS = plainApi(KEYS.listGroups, 2);
export const FIND_COORDINATOR = plainApi(KEYS.findCoordinator, 2);
export const OFFSET_FETCH = plainApi(KEYS.offsetFetch, 5);

export interface KafkaPartition {
  readonly topic: string;
  readonly partition: number;
}

/** Kafka's requests list partitions by topic. */
function byTopic<T extends KafkaPartition, Entry>(places: readonly T[], entryOf: (place: T) => Entry) {
  const topics = new Map<string, Entry[]>();
  for (const topicPartition of places)
    topics.set(topicPartition.topic, [...(topics.get(topicPartition.topic) ?? []), entryOf(topicPartition)]);
  return [...topics].map(([topic, partitions]) => ({ topic, partitions }));
}

/** The replica id of a consumer. */
const NO_REPLICA = -1;

export const EARLIEST = -2;
export const LATEST = -1;

export interface KafkaOffsetQuery extends KafkaPartition {
  /** EARLIEST, LATEST, or the timestamp to search for. */
  readonly timestamp: number;
}

export interface KafkaPartitionResult extends KafkaPartition {
  readonly errorCode: number;
}

export interface KafkaOffsetResult extends KafkaPartitionResult {
  readonly timestamp: number;
  readonly offset: number;
  readonly leaderEpoch: number;
}

export const LIST_OFFSETS: KafkaApi<readonly KafkaOffsetQuery[], readonly KafkaOffsetResult[]> = kafkaApi(
  KEYS.listOffsets,
  4,
  (queries) => {
    const topics = byTopic(queries, ({ partition, timestamp }) => ({ partitionIndex: partition, timestamp }));
    return { replicaId: NO_REPLICA, topics: topics.map(({ topic, partitions }) => ({ name: topic, partitions })) };
  },
  ({ topics }) =>
    topics.flatMap(({ name, partitions }) =>
      partitions.map((partition) => ({ ...partition, topic: name, partition: partition.partitionIndex })),
    ),
);

export interface KafkaEpochQuery extends KafkaPartition {
  readonly leaderEpoch: number;
}

/** The end offset of a leader epoch and all earlier ones (KIP-320); -1 if the log does not know it. */
export const EPOCH_ENDS: KafkaApi<
  readonly KafkaEpochQuery[],
  readonly (KafkaPartitionResult & { readonly leaderEpoch: number; readonly endOffset: number })[]
> = kafkaApi(
  KEYS.offsetForLeaderEpoch,
  3,
  (queries) => ({
    replicaId: NO_REPLICA,
    topics: byTopic(queries, ({ partition, leaderEpoch }) => ({ partition, leaderEpoch })),
  }),
  ({ topics }) => topics.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ ...partition, topic }))),
);

export interface KafkaFetch {
  readonly maxWaitMs: number;
  readonly maxBytes: number;
  readonly partitions: readonly (KafkaPartition & { readonly offset: number; readonly maxBytes: number })[];
}

export interface KafkaFetched extends KafkaPartitionResult {
  readonly highWatermark: number;
  readonly lastStableOffset: number;
  readonly logStartOffset: number;
  /** A view, not a copy. The last batch may be truncated. */
  readonly records: Buffer | null;
}

/** Fetches as a read_uncommitted consumer, without a fetch session. */
export const FETCH: KafkaApi<KafkaFetch, { readonly errorCode: number; readonly partitions: readonly KafkaFetched[] }> =
  kafkaApi(
    KEYS.fetch,
    11,
    ({ maxWaitMs, maxBytes, partitions }) => ({
      maxWaitMs,
      minBytes: 1,
      maxBytes,
      topics: byTopic(partitions, (one) => ({
        partition: one.partition,
        fetchOffset: one.offset,
        partitionMaxBytes: one.maxBytes,
      })),
    }),
    ({ errorCode, responses }) => ({
      errorCode,
      partitions: responses.flatMap(({ topic, partitions }) =>
        partitions.map((partition) => ({ ...partition, topic, partition: partition.partitionIndex })),
      ),
    }),
  );
