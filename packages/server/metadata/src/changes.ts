/**
 * The differences between consecutive images, as publishers see them. A delta derives them from its records. A snapshot
 * has no change records, so its differences are computed by comparing the images.
 */
import type { internal } from '@barnabas/protocol';
import type { BrokerImage, MetadataImage, PartitionImage, TopicImage } from './image.js';
import type { PersistentMap } from './persistent-map.js';

/** One topic that is new or has changed. */
export interface TopicChange {
  /** The topic's current state. */
  readonly topic: TopicImage;
  /** The topic's state in the base image, or undefined if it is new. */
  readonly previous: TopicImage | undefined;
}

export interface ImageChanges {
  /** The previous image. */
  readonly base: MetadataImage;
  /** Topics that are new or have changed. A topic deleted and created again is new, and also in removedTopics. */
  readonly changedTopics: readonly TopicChange[];
  /** The topics that were removed from the base image, by id. */
  readonly removedTopics: ReadonlyMap<string, TopicImage>;
  /** The changes come from comparing with a snapshot, so no record confirms that a missing topic was deleted. */
  readonly isSnapshot?: boolean;
  /** The records that made the changes, if they are one batch of the log. */
  readonly batch?: internal.MetadataRecordBatch;
  /** The ids of brokers that were added, changed or removed. */
  readonly changedBrokers: ReadonlySet<number>;
  /** The names of topics whose configuration changed, including by deletion of the topic. */
  readonly changedTopicConfigs: ReadonlySet<string>;
  /** Brokers whose configuration has changed: ids as text, '' for the default of all brokers. */
  readonly changedBrokerConfigs: ReadonlySet<string>;
}

/** Computes the changes when a snapshot replaces a follower's image. */
export function changesBetween(base: MetadataImage, image: MetadataImage): ImageChanges {
  const changedTopics: TopicChange[] = [];
  for (const topic of image.topics.values()) {
    const previous = base.topics.withId(topic.id);
    if (previous === undefined || !sameTopic(previous, topic)) changedTopics.push({ topic, previous });
  }
  const removedTopics = new Map<string, TopicImage>();
  for (const topic of base.topics.values()) {
    if (image.topics.withId(topic.id) === undefined) removedTopics.set(topic.id, topic);
  }
  return {
    base,
    changedTopics,
    removedTopics,
    changedBrokers: changedKeys(base.brokers, image.brokers, sameBroker),
    changedTopicConfigs: changedKeys(base.configs.topics, image.configs.topics, sameEntries),
    changedBrokerConfigs: changedKeys(base.configs.brokers, image.configs.brokers, sameEntries),
  };
}

function changedKeys<K extends string | number, V>(
  before: PersistentMap<K, V>,
  after: PersistentMap<K, V>,
  same: (one: V, other: V) => boolean,
): ReadonlySet<K> {
  const keys = new Set<K>();
  for (const [key, value] of after) {
    const previous = before.get(key);
    if (previous === undefined || !same(previous, value)) keys.add(key);
  }
  for (const key of before.keys()) if (!after.has(key)) keys.add(key);
  return keys;
}

function sameTopic(one: TopicImage, other: TopicImage): boolean {
  if (one === other) return true;
  if (one.partitions.length !== other.partitions.length || !isDeepEqual(one.mirror, other.mirror)) return false;
  return one.partitions.every((partition, index) => samePartition(partition, other.partitions[index]));
}

/** Compares as JSON, which is cheap because a mirror's source is small, plain data. */
function isDeepEqual(one: TopicImage['mirror'], other: TopicImage['mirror']): boolean {
  return one === other || JSON.stringify(one) === JSON.stringify(other);
}

/** Every change increments the partition epoch, so equal epochs imply equal states. */
function samePartition(one: PartitionImage, other: PartitionImage | undefined): boolean {
  return one === other || one.partitionEpoch === other?.partitionEpoch;
}

function sameBroker(one: BrokerImage, other: BrokerImage): boolean {
  // These are the fields that are compared to detect a changed registration.
  return (
    one === other ||
    (one.epoch === other.epoch &&
      one.fenced === other.fenced &&
      one.inControlledShutdown === other.inControlledShutdown &&
      one.decommissioning === other.decommissioning)
  );
}

function sameEntries(one: ReadonlyMap<string, string>, other: ReadonlyMap<string, string>): boolean {
  return one === other || (one.size === other.size && [...one].every(([key, value]) => other.get(key) === value));
}
