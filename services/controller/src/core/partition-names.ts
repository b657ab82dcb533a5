/** Resolves the partitions listed in admin requests. */
import type { MetadataImage, TopicImage } from '@barnabas/metadata';
import { BarnabasError, checkPartitionCount } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { PartitionAt } from './leader-election.js';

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
 * Returns the requested partitions in order and without duplicates, or all partitions if none is listed. Unknown topics
 * keep their position.
 */
export function namedPartitions(
  image: MetadataImage,
  topics: readonly v1.TopicPartitions[],
): readonly { readonly topic: string; readonly partition: number }[] {
  const names = topics.length === 0 ? allPartitions(image) : topics.flatMap((entry) => expand(image, entry));
  const once = new Map(names.map((name) => [`${name.partition}/${name.topic}`, name]));
  if (topics.length > 0) checkPartitionCount(once.size);
  return [...once.values()];
}

function expand(image: MetadataImage, { topic, partitions }: v1.TopicPartitions) {
  const topicImage = image.topics.named(topic);
  // An unknown topic listed without partitions gets its error on partition 0.
  const numbers =
    partitions.length > 0 ? partitions : topicImage === undefined ? [0] : [...topicImage.partitions.keys()];
  return numbers.map((partition) => ({ topic, partition }));
}

function allPartitions(image: MetadataImage) {
  return sortedTopics(image).flatMap(({ name, partitions }) =>
    [...partitions.keys()].map((partition) => ({ topic: name, partition })),
  );
}

export function sortedTopics(image: MetadataImage): readonly TopicImage[] {
  return [...image.topics.values()].sort((one, other) => (one.name < other.name ? -1 : 1));
}
