/**
 * Records added partitions, and keeps them apart from key indexes. A mirror follows its source, which has made both
 * decisions. Protocol: docs/protocols/added-partitions.md.
 */
import {
  MOVED_KEYS_ADVICE,
  growthRecord,
  hasControllerState,
  inheritedGrowthRecord,
  isMirror,
  lastGrowthMs,
  remoteBroker,
  requiresStableKeys,
} from '@barnabas/metadata';
import type { ConfiguredBroker, MetadataImage, TopicImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { internal, v1 } from '@barnabas/protocol';
import { Plan } from './decision.js';

/** Returns the records that belong in the unit of the new partitions. Throws INVALID_PARTITIONS. */
export function planGrowth(
  image: MetadataImage,
  topic: TopicImage,
  defaults: ConfiguredBroker,
  nowMs: number,
): internal.MetadataRecord[] {
  if (needsStableKeys(image, topic, defaults)) {
    throw new BarnabasError(
      'INVALID_PARTITIONS',
      `Cannot add partitions to topic ${topic.name}, because it has a key index (key.index.enable). ${MOVED_KEYS_ADVICE}`,
      { topic: topic.name },
    );
  }
  return hasControllerState(image) ? [growthRecord(image, topic, nowMs)] : [];
}

/** Returns the records that belong in the unit of a new topic with `count` partitions. Throws INVALID_REQUEST. */
export function planInheritedGrowth(
  image: MetadataImage,
  { name, mirror, sourceGrowth }: v1.NewTopic,
  topicId: string,
  count: number,
): internal.MetadataRecord[] {
  if (sourceGrowth === undefined) return [];
  const { previousCount } = sourceGrowth;
  if (mirror === undefined || previousCount < 1 || previousCount >= count) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `Cannot create topic ${name}: source_growth requires a mirror, and a previous count below its ${count} partitions, but has ${previousCount}. Omit the field.`,
      { topic: name },
    );
  }
  return hasControllerState(image) ? [inheritedGrowthRecord(topicId, sourceGrowth)] : [];
}

/** Throws INVALID_CONFIG if the records enable the key index of a topic to which partitions were added. */
export function checkKeyIndex(
  image: MetadataImage,
  name: string,
  records: readonly internal.MetadataRecord[],
  defaults: ConfiguredBroker,
): void {
  const topic = image.topics.named(name);
  if (topic === undefined || lastGrowthMs(image, topic.id) === undefined) return;
  const changed = new Plan(image);
  changed.add(records);
  if (needsStableKeys(image, topic, defaults) || !needsStableKeys(changed.image, topic, defaults)) return;
  throw new BarnabasError(
    'INVALID_CONFIG',
    `Topic ${name} cannot have a key index (key.index.enable), because partitions were added to it. ${MOVED_KEYS_ADVICE}`,
    { topic: name },
  );
}

function needsStableKeys(image: MetadataImage, topic: TopicImage, defaults: ConfiguredBroker): boolean {
  if (isMirror(topic)) return false;
  const replicas = new Set(topic.partitions.flatMap((partition) => partition.replicas));
  const brokers = [defaults, ...[...replicas].map((id) => remoteBroker(String(id)))];
  return brokers.some((broker) => requiresStableKeys(image, topic.name, broker));
}
