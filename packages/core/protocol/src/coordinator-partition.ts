/**
 * Maps groups and transactional ids to a partition of their internal topic. That partition's leader is their
 * coordinator. Brokers, gateways and clients all use this function, so they always agree.
 */
import { assert } from '@barnabas/common';

/** The internal topic that stores groups and their committed offsets. Named as in Kafka. */
export const CONSUMER_OFFSETS_TOPIC = '__consumer_offsets';

/** The internal topic that stores transactional ids and their transactions. Named as in Kafka. */
export const TRANSACTION_STATE_TOPIC = '__transaction_state';

/** The internal topic that stores share groups and their delivery progress. Named as in Kafka. */
export const SHARE_GROUP_STATE_TOPIC = '__share_group_state';

/**
 * Returns the coordinator partition for an id: Java's `String.hashCode`, made positive as in Kafka, modulo the
 * partition count.
 */
export function coordinatorPartition(id: string, partitions: number): number {
  assert(partitions > 0, 'the topic of a coordinator has partitions');
  let hash = 0;
  for (let index = 0; index < id.length; index++) hash = (Math.imul(hash, 31) + id.charCodeAt(index)) | 0;
  return (hash & 0x7fff_ffff) % partitions;
}
