/**
 * Reads the share groups of an Apache Kafka cluster for a mirror. Any user who may describe a group can read its start
 * offsets. Reading delivery counts, and which records after the start offset are complete, requires CLUSTER_ACTION.
 * Without that permission, those records are redelivered after a promotion.
 */
import { withBatches } from '@barnabas/kafka/messages';
import type { ShareBatch } from '@barnabas/kafka/messages';
import { BarnabasError, errorToProto, toBarnabasError, v1 } from '@barnabas/protocol';
import { rejectAll, service } from '@barnabas/rpc';
import type { ServiceRegistration } from '@barnabas/rpc';
import type { KafkaCluster } from './cluster.js';
import { kafkaError } from './connection.js';
import { GROUP_TYPES, SHARE_COORDINATOR, SHARE_STARTS, SHARE_STATE } from './share-requests.js';
import type { KafkaShareStart } from './share-requests.js';

export function shareService(cluster: KafkaCluster): ServiceRegistration {
  return service(v1.ShareServiceDefinition, {
    ...rejectAll(v1.ShareServiceDefinition),
    listShareGroups: async () => {
      const lists = await cluster.all(GROUP_TYPES, {});
      const failure = lists.find(({ errorCode }) => errorCode !== 0);
      const shared = lists.flatMap(({ groups }) =>
        groups.filter(({ groupType }) => groupType.toLowerCase() === 'share'),
      );
      return {
        groups: shared.map(({ groupId }) => ({ groupId, consumers: 0 })),
        errors:
          failure === undefined ? [] : [errorToProto(kafkaError(failure.errorCode, 'groups of the Kafka cluster'))],
      };
    },
    readShareGroupState: async ({ groupId }) => {
      try {
        return { state: await stateOf(cluster, groupId), error: undefined };
      } catch (error) {
        return { state: undefined, error: errorToProto(toBarnabasError(error)) };
      }
    },
  });
}

async function stateOf(cluster: KafkaCluster, groupId: string): Promise<v1.ShareGroupState> {
  const { errorCode, starts } = await cluster.coordinator(groupId, SHARE_STARTS, groupId);
  if (errorCode !== 0) throw kafkaError(errorCode, `share group ${groupId}`);
  const started = starts.filter((item) => item.errorCode === 0 && item.startOffset >= 0);
  return v1.ShareGroupState.create({
    groupId,
    partitions: await Promise.all(started.map((start) => partitionOf(cluster, groupId, start))),
  });
}

async function partitionOf(cluster: KafkaCluster, groupId: string, start: KafkaShareStart) {
  const { topic, topicId, partition, leaderEpoch } = start;
  const sharePartition = { groupId, topicId, partition };
  const coordinator = await cluster.any(SHARE_COORDINATOR, sharePartition);
  const state =
    coordinator.errorCode === 0
      ? await cluster.at(coordinator.nodeId, SHARE_STATE, { ...sharePartition, leaderEpoch })
      : coordinator;
  const failure =
    state.errorCode === 0 ? undefined : kafkaError(state.errorCode, `the state of share group ${groupId}`);
  if (failure !== undefined && failure.errorName !== 'CLUSTER_AUTHORIZATION_FAILED') throw failure;
  const known = 'stateBatches' in state && failure === undefined ? state : undefined;
  return v1.ShareGroupPartitionState.create({
    topic,
    topicId,
    partition,
    startOffset: Math.max(start.startOffset, known?.startOffset ?? -1),
    pages: pagesOf(known?.stateBatches ?? []),
  });
}

/** Converts Kafka's record ranges to pages of completion bits and delivery counts. */
export function pagesOf(batches: readonly ShareBatch[]): v1.ShareGroupPage[] {
  for (const { firstOffset, lastOffset } of batches) {
    if (firstOffset < 0 || lastOffset - firstOffset > MAX_BATCH_RECORDS) {
      throw new BarnabasError(
        'CORRUPT_MESSAGE',
        `A share group has a batch with the invalid offset range ${firstOffset} to ${lastOffset}`,
      );
    }
  }
  return withBatches([], batches);
}

/** Kafka has at most 10,000 records in flight per partition (group.share.partition.max.record.locks). */
const MAX_BATCH_RECORDS = 10_000_000;
