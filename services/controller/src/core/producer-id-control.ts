/**
 * Allocates producer ids to brokers in blocks, so that no id is issued twice (KIP-730). If a broker dies, the rest of
 * its block is never used; the id space is large enough.
 *
 * Errors: BROKER_ID_NOT_REGISTERED, STALE_BROKER_EPOCH (checked by the caller), and UNKNOWN_SERVER_ERROR once 2^53 ids
 * have been allocated.
 */
import type { Random } from '@barnabas/common';
import type { BrokerImage, MetadataImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import { Plan } from './decision.js';
import type { Decision } from './decision.js';
import { PRODUCER_ID_BLOCK_SIZE } from './limits.js';

/** Leaves room for millions of activations below the reserved ids, which start at 2^52. */
const MAX_SKIPPED_BLOCKS = 2 ** 20;

/**
 * The lowest id that a new active controller allocates. It cannot know whether its log was rolled back or founded again,
 * and a producer that received a forgotten id would have its records dropped as duplicates. So it skips a random number.
 */
export function firstProducerIdOfActivation(image: MetadataImage, random: Random): number {
  return image.nextProducerId + random.below(MAX_SKIPPED_BLOCKS) * PRODUCER_ID_BLOCK_SIZE;
}

export function allocateProducerIds(
  image: MetadataImage,
  { id: brokerId, epoch: brokerEpoch }: BrokerImage,
  minProducerId: number = 0,
): Decision<internal.AllocateProducerIdsResponse> {
  const firstProducerId = Math.max(image.nextProducerId, minProducerId);
  const nextProducerId = firstProducerId + PRODUCER_ID_BLOCK_SIZE;
  if (!Number.isSafeInteger(nextProducerId)) {
    throw new BarnabasError('UNKNOWN_SERVER_ERROR', 'This cluster has exhausted its producer ids');
  }
  const plan = new Plan(image);
  plan.add([{ record: { $case: 'producerIds', producerIds: { brokerId, brokerEpoch, nextProducerId } } }]);
  return plan.decide({ firstProducerId, count: PRODUCER_ID_BLOCK_SIZE });
}
