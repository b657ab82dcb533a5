/** Resolves the partitions listed in admin requests. */
import type { MetadataImage, PartitionCondition, TopicImage } from '@barnabas/metadata';
import { BarnabasError, checkPartitionCount } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { PartitionAt } from './leader-election.js';

export interface PartitionName {
  readonly topic: string;
  readonly partition: number;
}

/** Throws UNKNOWN_TOPIC_OR_PARTITION. */
export function partitionNamed(image: MetadataImage, name: string, number: number): PartitionAt {
  const topic = image.topics.named(name);
  const partition = topic?.partitions[number];
  if (topic !== undefined && partition !== undefined) return { topic, number, partition };
  const description =
    topic === undefined ? `Topic ${JSON.stringify(name)} does not exist` : `Topic ${name} has no partition ${number}`;
  throw new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', description);
}

/**
 * Returns the requested partitions in order and without duplicates. Unknown topics keep their position. If none is
 * listed, returns all partitions that are in any of the conditions, sorted by topic name.
 */
export function namedPartitions(
  image: MetadataImage,
  topics: readonly v1.TopicPartitions[],
  conditions: readonly PartitionCondition[],
): readonly PartitionName[] {
  if (topics.length === 0) {
    const { index } = image.topics;
    return sortedByName(index.topicsWith(...conditions)).flatMap((topic) =>
      index.numbersWith(topic, ...conditions).map((partition) => ({ topic: topic.name, partition })),
    );
  }
  const once = new Map(topics.flatMap((entry) => expand(image, entry)).map((name) => [keyOf(name), name]));
  checkPartitionCount(once.size);
  return [...once.values()];
}

const keyOf = ({ topic, partition }: PartitionName): string => `${partition}/${topic}`;

function expand(image: MetadataImage, { topic, partitions }: v1.TopicPartitions) {
  const topicImage = image.topics.named(topic);
  // An unknown topic listed without partitions gets its error on partition 0.
  const numbers =
    partitions.length > 0 ? partitions : topicImage === undefined ? [0] : [...topicImage.partitions.keys()];
  return numbers.map((partition) => ({ topic, partition }));
}

export function sortedByName(topics: Iterable<TopicImage>): readonly TopicImage[] {
  return [...topics].sort((one, other) => (one.name < other.name ? -1 : 1));
}
