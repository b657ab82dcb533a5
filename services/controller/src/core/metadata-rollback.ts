/**
 * Repairs a metadata log that was restored from an older copy, as far as a registering broker can tell what it has lost.
 *
 * Partition logs hold leader epochs and producer ids that the lost records had assigned. Assigning them again would
 * make different records look identical to replicas, and new records look like duplicates. So both skip ahead.
 */
import type { MetadataImage } from '@barnabas/metadata';
import type { internal } from '@barnabas/protocol';
import type { Plan, Unit } from './decision.js';
import { PRODUCER_ID_BLOCK_SIZE } from './limits.js';

/** The broker stores what it has seen every few seconds. This covers what may have been assigned since. */
const MARGIN = 100;
const MAX_LEADER_EPOCH = 2 ** 30;

export function isRolledBack(image: MetadataImage, brokerId: number, seen: internal.MetadataSeen): boolean {
  return (
    seen.metadataOffset > image.offset ||
    seen.nextProducerId > image.nextProducerId ||
    seen.brokerEpoch > (image.brokers.get(brokerId)?.epoch ?? Infinity)
  );
}

export function skipAhead(
  plan: Plan,
  broker: { readonly brokerId: number; readonly brokerEpoch: number },
  seen: internal.MetadataSeen,
): void {
  const { image } = plan;
  const nextProducerId = Math.max(seen.nextProducerId, image.nextProducerId) + MARGIN * PRODUCER_ID_BLOCK_SIZE;
  const leaderEpoch = Math.min(seen.highestLeaderEpoch + MARGIN, MAX_LEADER_EPOCH);
  const units: Unit[] = [[{ record: { $case: 'producerIds', producerIds: { ...broker, nextProducerId } } }]];
  for (const { id: topicId, partitions } of image.topics.values()) {
    for (const [partition, state] of partitions.entries()) {
      if (state.leaderEpoch >= leaderEpoch) continue;
      const partitionChange = { topicId, partition, leader: state.leader, leaderEpoch };
      units.push([{ record: { $case: 'partitionChange', partitionChange } }]);
    }
  }
  plan.addAll(units);
}
