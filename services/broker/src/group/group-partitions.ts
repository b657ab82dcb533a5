/** Converts between the client's partition references (by topic name, id or both) and the shard's (by id). */
import type { MetadataImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { TopicPartitionId } from './core/index.js';

/**
 * Resolves a partition to its topic id. Throws INVALID_REQUEST (neither name nor id, or an invalid partition number) or
 * UNKNOWN_TOPIC_OR_PARTITION (a name unknown to this broker). An id is not looked up, and takes precedence over the
 * name, so that a recreated topic is not mistaken for the old one.
 */
export function resolvePartition(
  { topic, topicId, partition }: v1.GroupPartition,
  image: MetadataImage,
): TopicPartitionId {
  if (!Number.isInteger(partition) || partition < 0) {
    throw new BarnabasError('INVALID_REQUEST', `A partition must be at least 0, not ${partition}`);
  }
  if (topicId !== '') {
    if (topicId.length > MAX_TOPIC_ID_LENGTH || topicId.includes('/')) {
      throw new BarnabasError('UNKNOWN_TOPIC_ID', 'The topic id is not valid');
    }
    return { topicId, partition };
  }
  if (topic === '') throw new BarnabasError('INVALID_REQUEST', 'A topic name or topic id is required');
  const topicImage = image.topics.named(topic);
  if (topicImage !== undefined) return { topicId: topicImage.id, partition };
  throw new BarnabasError(
    'UNKNOWN_TOPIC_OR_PARTITION',
    `Topic ${JSON.stringify(topic)} does not exist. Check the name, or wait for a new topic to propagate to this broker.`,
    { topic },
  );
}

/** The length of a UUID in the longer of its two usual formats. */
const MAX_TOPIC_ID_LENGTH = 36;

/** Fills in the missing topic name or id, if it is known. */
export function completePartition(requested: v1.GroupPartition, image: MetadataImage): v1.GroupPartition {
  const { topic, topicId, partition } = requested;
  if (topicId !== '') return topic === '' ? named(requested, image) : requested;
  return { topic, topicId: image.topics.named(topic)?.id ?? '', partition };
}

/** Adds the topic name, which is empty if the topic has been deleted. */
export function named({ topicId, partition }: TopicPartitionId, image: MetadataImage): v1.GroupPartition {
  return { topic: image.topics.withId(topicId)?.name ?? '', topicId, partition };
}
