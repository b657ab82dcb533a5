/**
 * Encodes a partition as a string for use in sets and maps, and converts to and from the partition lists in records.
 */
import { assert } from '@barnabas/common';
import type { internal } from '@barnabas/protocol';

/** `<topic id>/<partition>`. Topic ids have no slash. */
export type PartitionKey = string;

export interface TopicPartitionId {
  readonly topicId: string;
  readonly partition: number;
}

export function partitionKey(topicId: string, partition: number): PartitionKey {
  return `${topicId}/${partition}`;
}

export function parsePartitionKey(key: PartitionKey): TopicPartitionId {
  const separator = key.lastIndexOf('/');
  assert(separator > 0, 'a partition key has a topic id and a partition', { key });
  return { topicId: key.slice(0, separator), partition: Number(key.slice(separator + 1)) };
}

/** Partitions, each with the member epoch at which it was assigned to its owner. */
export type OwnedPartitions = ReadonlyMap<PartitionKey, number>;

/** Caches the conversions, because a record is built from keys, and then applied first in a plan and then in a replay. */
const setsOf = new WeakMap<readonly internal.GroupTopicPartitions[], ReadonlySet<PartitionKey>>();
const ownedOf = new WeakMap<readonly internal.GroupTopicPartitions[], OwnedPartitions>();

export function toTopicPartitions(keys: Iterable<PartitionKey>): internal.GroupTopicPartitions[] {
  return groupByTopic(keys, () => undefined);
}

/** For a list that is converted back at once. The list keeps a set of its keys alive. */
export function toCachedTopicPartitions(keys: Iterable<PartitionKey>): internal.GroupTopicPartitions[] {
  const sorted = new Set<PartitionKey>();
  const topics = groupByTopic(keys, (key) => void sorted.add(key));
  setsOf.set(topics, sorted);
  return topics;
}

export function toOwnedTopicPartitions(owned: OwnedPartitions): internal.GroupTopicPartitions[] {
  const sorted = new Map<PartitionKey, number>();
  const topics = groupByTopic(owned.keys(), (key, { assignmentEpochs }) => {
    const epoch = owned.get(key) ?? 0;
    assignmentEpochs.push(epoch);
    sorted.set(key, epoch);
  });
  ownedOf.set(topics, sorted);
  return topics;
}

export function fromTopicPartitions(topics: readonly internal.GroupTopicPartitions[]): ReadonlySet<PartitionKey> {
  const existing = setsOf.get(topics);
  if (existing !== undefined) return existing;
  const keys = new Set<PartitionKey>();
  for (const { topicId, partitions } of topics) {
    for (const partition of partitions) keys.add(partitionKey(topicId, partition));
  }
  setsOf.set(topics, keys);
  return keys;
}

export function fromOwnedTopicPartitions(topics: readonly internal.GroupTopicPartitions[]): OwnedPartitions {
  const existing = ownedOf.get(topics);
  if (existing !== undefined) return existing;
  const owned = new Map<PartitionKey, number>();
  for (const { topicId, partitions, assignmentEpochs } of topics) {
    assert(partitions.length === assignmentEpochs.length, 'every owned partition has an assignment epoch', { topicId });
    for (const [index, partition] of partitions.entries()) {
      owned.set(partitionKey(topicId, partition), assignmentEpochs[index] ?? 0);
    }
  }
  ownedOf.set(topics, owned);
  return owned;
}

/** Sorted by topic id, then by partition. Each key is visited in that order. */
function groupByTopic(
  keys: Iterable<PartitionKey>,
  visit: (key: PartitionKey, topic: internal.GroupTopicPartitions) => void,
): internal.GroupTopicPartitions[] {
  const sorted = Array.from(keys, (key) => ({ key, id: parsePartitionKey(key) })).sort(({ id: one }, { id: other }) => {
    if (one.topicId !== other.topicId) return one.topicId < other.topicId ? -1 : 1;
    return one.partition - other.partition;
  });
  const topics: internal.GroupTopicPartitions[] = [];
  for (const { key, id } of sorted) {
    let topic = topics.at(-1);
    if (topic?.topicId !== id.topicId)
      topics.push((topic = { topicId: id.topicId, partitions: [], assignmentEpochs: [] }));
    topic.partitions.push(id.partition);
    visit(key, topic);
  }
  return topics;
}
