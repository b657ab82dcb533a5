/** Walks the topics of an image in the order of their names, for lists with pages. */
import { firstNotBefore } from '@barnabas/common';
import { listTooLarge } from '@barnabas/protocol';
import { MAX_MESSAGE_BYTES } from '@barnabas/rpc';
import type { MetadataImage, PartitionImage, TopicImage } from '@barnabas/metadata';

/** By `idsByName`, which changes only if a topic is created or deleted. */
const sortedNames = new WeakMap<object, readonly string[]>();

/** The topics whose names are not before `from`, sorted by name. */
export function* topicsFrom(
  { topics }: MetadataImage,
  from = '',
  isVisible: (name: string) => boolean = () => true,
): Generator<TopicImage, void, undefined> {
  const names = sortedNames.get(topics.idsByName) ?? Array.from(topics.values(), ({ name }) => name).sort();
  sortedNames.set(topics.idsByName, names);
  for (let index = firstNotBefore(names, (name) => name < from); index < names.length; index++) {
    const topic = topics.named(names[index] as string);
    if (topic !== undefined && isVisible(topic.name)) yield topic;
  }
}

/**
 * Throws MESSAGE_TOO_LARGE before a response is built that could never be sent, and that could exhaust the heap.
 * `minBytesOf` is a lower bound for the encoded size of a partition.
 */
export function requireFit(
  topics: Iterable<TopicImage>,
  minBytesOf: (partition: PartitionImage, topic: TopicImage) => number,
): void {
  let bytes = 0;
  for (const topic of topics) {
    for (const partition of topic.partitions) bytes += minBytesOf(partition, topic);
    if (bytes > MAX_MESSAGE_BYTES) throw listTooLarge(MAX_MESSAGE_BYTES);
  }
}

/** A lower bound for the size of a Partition message, in which fields with the value 0 take no space. */
export function minPartitionBytes({ leader, leaderEpoch, partitionEpoch, replicas, isr }: PartitionImage): number {
  const numbers = (leader === 0 ? 0 : 2) + (leaderEpoch === 0 ? 0 : 2) + (partitionEpoch === 0 ? 0 : 2);
  return 6 + numbers + replicas.length + (isr.length === 0 ? 0 : 2 + isr.length);
}
