/** Kafka requests for share groups (KIP-932), supported by brokers from 4.1 on. See requests.ts. */
import { KEYS } from '@barnabas/kafka/messages';
import type { ShareBatch } from '@barnabas/kafka/messages';
import { ERRORS } from '@barnabas/protocol';
import { kafkaApi, plainApi } from './api.js';
import type { KafkaApi } from './api.js';
import type { KafkaPartitionResult } from './requests.js';

/** The first version that reports a group's type. */
export const GROUP_TYPES = plainApi(KEYS.listGroups, 5);

export interface KafkaShareStart extends KafkaPartitionResult {
  readonly topicId: string;
  /** All records before this offset are complete. -1 if the group has not started. */
  readonly startOffset: number;
  /** The partition's leader epoch, as known to the group. */
  readonly leaderEpoch: number;
}

/** The start offsets of all partitions of one group. */
export const SHARE_STARTS: KafkaApi<
  string,
  { readonly errorCode: number; readonly starts: readonly KafkaShareStart[] }
> = kafkaApi(
  KEYS.describeShareGroupOffsets,
  0,
  (groupId) => ({ groups: [{ groupId, topics: null }] }),
  ({ groups: [group] }) => {
    if (group === undefined) return { errorCode: ERRORS.GROUP_ID_NOT_FOUND.code, starts: [] };
    const starts = group.topics.flatMap(({ topicName: topic, topicId, partitions }) =>
      partitions.map((partition) => ({ ...partition, topic, topicId, partition: partition.partitionIndex })),
    );
    return { errorCode: group.errorCode, starts };
  },
);

export interface KafkaSharePartition {
  readonly groupId: string;
  readonly topicId: string;
  readonly partition: number;
}

const SHARE_KEY = 2;

/** Finds the coordinator that stores a group's state for a partition. */
export const SHARE_COORDINATOR: KafkaApi<KafkaSharePartition, { readonly errorCode: number; readonly nodeId: number }> =
  kafkaApi(
    KEYS.findCoordinator,
    6,
    ({ groupId, topicId, partition }) => ({
      keyType: SHARE_KEY,
      coordinatorKeys: [`${groupId}:${topicId}:${partition}`],
    }),
    ({ coordinators }) => coordinators[0] ?? { errorCode: ERRORS.COORDINATOR_NOT_AVAILABLE.code, nodeId: -1 },
  );

const NO_STATE = { errorCode: ERRORS.GROUP_ID_NOT_FOUND.code, startOffset: -1, stateBatches: [] };

/**
 * `leaderEpoch` must be the one that the group knows. A later one would fence the partition's leader, and an earlier
 * one is rejected.
 */
export const SHARE_STATE: KafkaApi<
  KafkaSharePartition & { readonly leaderEpoch: number },
  { readonly errorCode: number; readonly startOffset: number; readonly stateBatches: readonly ShareBatch[] }
> = kafkaApi(
  KEYS.readShareGroupState,
  0,
  ({ groupId, topicId, partition, leaderEpoch }) => ({
    groupId,
    topics: [{ topicId, partitions: [{ partition, leaderEpoch }] }],
  }),
  ({ results }) => results[0]?.partitions[0] ?? NO_STATE,
);
