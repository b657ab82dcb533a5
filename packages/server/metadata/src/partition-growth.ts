/**
 * Adding partitions moves keys to other partitions. The controller records each such change, so that whatever relies on
 * a key's partition can follow the key, or fail with the reason.
 * Protocol: docs/protocols/added-partitions.md.
 */
import { REQUEST_MEMORY_MS } from '@barnabas/protocol';
import type { internal, v1 } from '@barnabas/protocol';
import { GROWTH_PREFIX, stateRecord } from './controller-state.js';
import { effectiveTopicValue } from './config/effective-config.js';
import type { ConfiguredBroker } from './config/effective-config.js';
import type { MetadataImage, TopicImage } from './image.js';

type State = Pick<MetadataImage, 'controllerState'>;

interface Growth {
  /** The partition count before the change. */
  readonly count: number;
  /** The controller's time of the change. */
  readonly atMs: number;
}

/** A request may be retried for REQUEST_MEMORY_MS. The rest allows for clocks that differ. */
const RECENT_MS = 2 * REQUEST_MEMORY_MS;

export const ALLOW_ADDED_PARTITIONS = 'key.index.allow.added.partitions';

/** Oldest first. Changes that were no longer recent at the last one are omitted. */
function growthOf({ controllerState }: State, topicId: string): Growth[] {
  const changes = controllerState.get(GROWTH_PREFIX + topicId)?.split(',') ?? [];
  return changes.map((text) => {
    const [count = 0, atMs = 0] = text.split('@').map(Number);
    return { count, atMs };
  });
}

function recentGrowthOf(image: State, topicId: string, nowMs: number): Growth[] {
  return growthOf(image, topicId).filter(({ atMs }) => nowMs - atMs < RECENT_MS);
}

/** Records that partitions are added to `topic`, which is the topic before the change. */
export function growthRecord(image: State, topic: TopicImage, nowMs: number): internal.MetadataRecord {
  const changes = [...recentGrowthOf(image, topic.id, nowMs), { count: topic.partitions.length, atMs: nowMs }];
  return recordOf(topic.id, changes);
}

/** Records that the source of a new mirror had grown, so that the mirror's keys are in several partitions too. */
export function inheritedGrowthRecord(
  topicId: string,
  { previousCount, timeMs }: v1.PartitionGrowth,
): internal.MetadataRecord {
  return recordOf(topicId, [{ count: previousCount, atMs: timeMs }]);
}

/** Forgets the topic's added partitions, which have moved no key if it is empty. */
export function clearedGrowthRecords(image: State, topicId: string): internal.MetadataRecord[] {
  return growthOf(image, topicId).length === 0 ? [] : [stateRecord(GROWTH_PREFIX + topicId, undefined)];
}

function recordOf(topicId: string, changes: readonly Growth[]): internal.MetadataRecord {
  return stateRecord(GROWTH_PREFIX + topicId, changes.map(({ count, atMs }) => `${count}@${atMs}`).join());
}

export function lastGrowth(image: State, topicId: string): v1.PartitionGrowth | undefined {
  const last = growthOf(image, topicId).at(-1);
  return last && { previousCount: last.count, timeMs: last.atMs };
}

/** When partitions were last added to the topic, or undefined if no such change is recorded. */
export function lastGrowthMs(image: State, topicId: string): number | undefined {
  return lastGrowth(image, topicId)?.timeMs;
}

/** The partition counts by which a request that is retried now may have been partitioned. The current one is first. */
export function recentPartitionCounts(image: State, topic: TopicImage, nowMs: number): number[] {
  const earlier = recentGrowthOf(image, topic.id, nowMs).map(({ count }) => count);
  return [topic.partitions.length, ...earlier.reverse()];
}

/** Whether the topic has a key index that expects all records of a key in the partition that the key hashes to. */
export function requiresStableKeys(image: MetadataImage, topic: string, broker?: ConfiguredBroker): boolean {
  return (
    effectiveTopicValue(image, topic, 'key.index.enable', broker) &&
    !effectiveTopicValue(image, topic, ALLOW_ADDED_PARTITIONS, broker)
  );
}

/** Explains why a topic cannot have both a key index and added partitions. */
export const MOVED_KEYS_ADVICE = `Added partitions move keys, so conditional appends and key lookups would miss a key's earlier records. Copy the records to a new topic instead. If no key has moved, for example because producers choose partitions themselves, first set ${ALLOW_ADDED_PARTITIONS}=true.`;
