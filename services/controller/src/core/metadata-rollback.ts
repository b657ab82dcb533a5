/**
 * Repairs a metadata log that was restored from an older copy, to the extent that a registering broker can detect the
 * loss.
 *
 * Partition logs contain leader epochs and producer ids that the lost records had assigned. Reusing them would make
 * different records look identical to replicas, and new records look like duplicates. Both therefore skip ahead.
 */
import { ACTIVATIONS_KEY, historyOf, lacksPosition } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import type { internal } from '@barnabas/protocol';
import type { Unit } from './decision.js';
import { PRODUCER_ID_BLOCK_SIZE } from './limits.js';

/** Brokers persist the values that they have seen every few seconds. The margin covers values assigned since. */
const MARGIN = 100;
const MAX_LEADER_EPOCH = 2 ** 30;

export function isRolledBack(image: MetadataImage, brokerId: number, seen: internal.MetadataSeen): boolean {
  return (
    seen.metadataOffset > image.offset ||
    lacksPosition(image, seen.activationId, seen.metadataOffset) ||
    seen.nextProducerId > image.nextProducerId ||
    seen.brokerEpoch > (image.brokers.get(brokerId)?.epoch ?? Infinity)
  );
}

/** Whether no other controller has been active since the given activation. A recovery is not an active controller. */
export function isFirstActivationAfter(image: MetadataImage, activationId: string | undefined): boolean {
  const activations = historyOf(image, ACTIVATIONS_KEY);
  const recoveries = new Set(historyOf(image).map(({ id }) => id));
  const index = activations.findIndex(({ id }) => id === activationId);
  return index >= 0 && activations.slice(index + 1, -1).every(({ id }) => recoveries.has(id));
}

/** The record that skips the producer ids which the forgotten changes may have allocated. */
export function skippedProducerIds(
  image: MetadataImage,
  broker: { readonly brokerId: number; readonly brokerEpoch: number },
  seen: internal.MetadataSeen,
): internal.MetadataRecord {
  const nextProducerId = Math.max(seen.nextProducerId, image.nextProducerId) + MARGIN * PRODUCER_ID_BLOCK_SIZE;
  return { record: { $case: 'producerIds', producerIds: { ...broker, nextProducerId } } };
}

/** At most `limit` changes that skip the leader epochs which the forgotten changes may have used. */
export function skippedLeaderEpochs(image: MetadataImage, seen: internal.MetadataSeen, limit: number): Unit[] {
  const leaderEpoch = Math.min(seen.highestLeaderEpoch + MARGIN, MAX_LEADER_EPOCH);
  const units: Unit[] = [];
  for (const { id: topicId, partitions } of image.topics.values()) {
    partitions.forEach((state, partition) => {
      if (state.leaderEpoch >= leaderEpoch || units.length >= limit) return;
      const partitionChange = { topicId, partition, leader: state.leader, leaderEpoch };
      units.push([{ record: { $case: 'partitionChange', partitionChange } }]);
    });
    if (units.length >= limit) break;
  }
  return units;
}
