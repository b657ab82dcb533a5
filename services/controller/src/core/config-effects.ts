/**
 * Applies the effects of a configuration change to partitions, in the same decision.
 *
 * When min.insync.replicas is lowered, the eligible leader replicas (ELR, KIP-966) are cleared wherever the ISR meets
 * the new value. The ELR must be cleared before the value changes, to prevent this sequence:
 *   1. ISR {B1}, ELR {B2}, min.insync.replicas 2: the high watermark is stalled, so B2 has every committed record.
 *   2. The value becomes 1. B1 sees the change and advances the high watermark without B2.
 *   3. B1 dies. If B2 were still eligible, it would lead without records that B1 has acknowledged.
 * If the controller crashes between the two steps, an ELR was cleared unnecessarily, which loses no records.
 */
import type { ConfigResource, ConfiguredBroker, MetadataImage, TopicImage } from '@barnabas/metadata';
import type { internal } from '@barnabas/protocol';
import { Plan } from './decision.js';
import type { Unit } from './decision.js';
import { PartitionElections } from './leader-election.js';

/** Returns false if it has planned only a slice of the effects, and not yet the change. */
export function planConfigChange(
  plan: Plan,
  resource: ConfigResource,
  records: readonly internal.MetadataRecord[],
  defaults: ConfiguredBroker,
  sliceSize = Infinity,
): boolean {
  const keys = new Set(records.map(({ record }) => (record?.$case === 'config' ? record.config.key : '')));
  const effects = keys.has('min.insync.replicas')
    ? lostEligibility(plan.image, resource, records, defaults, sliceSize)
    : [];
  plan.addAll(effects);
  if (effects.length >= sliceSize) return false;
  plan.add(records);
  return true;
}

/** Returns at most `limit` records that clear the ELR of each partition whose ISR meets the new min.insync.replicas. */
function lostEligibility(
  image: MetadataImage,
  resource: ConfigResource,
  records: readonly internal.MetadataRecord[],
  defaults: ConfiguredBroker,
  limit: number,
): Unit[] {
  const changed = new Plan(image);
  changed.add(records);
  const elections = new PartitionElections(changed.image, defaults);
  const units: Unit[] = [];
  for (const topic of topicsOf(image, resource)) {
    topic.partitions.forEach((state, partition) => {
      const { isr, eligibleLeaderReplicas } = state;
      if (eligibleLeaderReplicas.length === 0 || isr.length < elections.rulesOf(topic).minIsr(state)) return;
      if (units.length >= limit) return;
      const none = { topicId: topic.id, partition, eligibleLeaderReplicas: { ids: [] } };
      units.push([{ record: { $case: 'partitionChange', partitionChange: none } }]);
    });
    if (units.length >= limit) break;
  }
  return units;
}

function topicsOf(image: MetadataImage, { type, name }: ConfigResource): Iterable<TopicImage> {
  if (type === 'broker') return name === '' ? image.topics.index.topicsWith('underReplicated') : [];
  const topic = image.topics.named(name);
  return topic === undefined ? [] : [topic];
}
