/**
 * Allocates producer ids to brokers in blocks, so that no id is issued twice (KIP-730). If a broker dies, the rest of
 * its block is never used; the id space is large enough.
 *
 * Errors: BROKER_ID_NOT_REGISTERED, STALE_BROKER_EPOCH (checked by the caller), and UNKNOWN_SERVER_ERROR once 2^53 ids
 * have been allocated.
 */
import type { BrokerImage, MetadataImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import { Plan } from './decision.js';
import type { Decision } from './decision.js';
import { PRODUCER_ID_BLOCK_SIZE } from './limits.js';

export function allocateProducerIds(
  image: MetadataImage,
  { id: brokerId, epoch: brokerEpoch }: BrokerImage,
): Decision<internal.AllocateProducerIdsResponse> {
  const firstProducerId = image.nextProducerId;
  const nextProducerId = firstProducerId + PRODUCER_ID_BLOCK_SIZE;
  if (!Number.isSafeInteger(nextProducerId)) {
    throw new BarnabasError('UNKNOWN_SERVER_ERROR', 'This cluster has exhausted its producer ids');
  }
  const plan = new Plan(image);
  plan.add([{ record: { $case: 'producerIds', producerIds: { brokerId, brokerEpoch, nextProducerId } } }]);
  return plan.decide({ firstProducerId, count: PRODUCER_ID_BLOCK_SIZE });
}
