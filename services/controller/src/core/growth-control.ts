/**
 * Records added partitions, and keeps them apart from key indexes. A mirror follows its source, which has made both
 * decisions. An empty topic has no keys to move, so it may have both, and its growth is then not recorded.
 * Protocol: docs/protocols/added-partitions.md.
 */
import {
  MOVED_KEYS_ADVICE,
  clearedGrowthRecords,
  growthRecord,
  hasControllerState,
  inheritedGrowthRecord,
  isMirror,
  lastGrowthMs,
  remoteBroker,
  requiresStableKeys,
} from '@barnabas/metadata';
import type { ConfiguredBroker, MetadataImage, TopicImage } from '@barnabas/metadata';
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import { Plan } from './decision.js';

/** The topics of the request that may grow only if they are empty, or whose index survives only then. */
export function indexedTopicsToGrow(
  image: MetadataImage,
  { topics }: v1.CreatePartitionsRequest,
  defaults: ConfiguredBroker,
): TopicImage[] {
  const named = new Set(topics.flatMap(({ name }) => image.topics.named(name) ?? []));
  return [...named].filter((topic) => hasStrictIndex(image, topic, defaults));
}

/** The topics of the request that may get a key index only if they are empty. */
export function grownTopicsToIndex(
  image: MetadataImage,
  { resources }: v1.IncrementalAlterConfigsRequest,
): TopicImage[] {
  const named = resources.flatMap(({ resource, ops }) =>
    resource?.type === v1.ConfigResourceType.TOPIC && ops.some(({ key }) => key.startsWith('key.index.'))
      ? (image.topics.named(resource.name) ?? [])
      : [],
  );
  return [...new Set(named)].filter(({ id }) => lastGrowthMs(image, id) !== undefined);
}

/** Returns the records that belong in the unit of the new partitions. Throws INVALID_PARTITIONS. */
export function planGrowth(
  image: MetadataImage,
  topic: TopicImage,
  defaults: ConfiguredBroker,
  nowMs: number,
  emptyTopicIds?: ReadonlySet<string>,
): internal.MetadataRecord[] {
  if (emptyTopicIds?.has(topic.id) === true) return clearedGrowthRecords(image, topic.id);
  if (needsStableKeys(image, topic, defaults)) {
    throw new BarnabasError(
      'INVALID_PARTITIONS',
      `Cannot add partitions to topic ${topic.name}, because it has a key index (key.index.enable) and is not known to be empty. ${MOVED_KEYS_ADVICE}`,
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

/**
 * Returns the records that belong in the unit of a topic's changed configuration. Throws INVALID_CONFIG if that enables
 * the key index of a topic to which partitions were added, unless the topic is empty.
 */
export function planKeyIndex(
  image: MetadataImage,
  name: string,
  records: readonly internal.MetadataRecord[],
  defaults: ConfiguredBroker,
  emptyTopicIds?: ReadonlySet<string>,
): internal.MetadataRecord[] {
  const topic = image.topics.named(name);
  if (topic === undefined || lastGrowthMs(image, topic.id) === undefined) return [];
  const changed = new Plan(image);
  changed.add(records);
  if (needsStableKeys(image, topic, defaults) || !needsStableKeys(changed.image, topic, defaults)) return [];
  if (emptyTopicIds?.has(topic.id) === true) return clearedGrowthRecords(image, topic.id);
  throw new BarnabasError(
    'INVALID_CONFIG',
    `Topic ${name} cannot have a key index (key.index.enable), because partitions were added to it. ${MOVED_KEYS_ADVICE}`,
    { topic: name },
  );
}

function needsStableKeys(image: MetadataImage, topic: TopicImage, defaults: ConfiguredBroker): boolean {
  return !isMirror(topic) && hasStrictIndex(image, topic, defaults);
}

function hasStrictIndex(image: MetadataImage, topic: TopicImage, defaults: ConfiguredBroker): boolean {
  const replicas = new Set(topic.partitions.flatMap((partition) => partition.replicas));
  const brokers = [defaults, ...[...replicas].map((id) => remoteBroker(String(id)))];
  return brokers.some((broker) => requiresStableKeys(image, topic.name, broker));
}
