/** Start offsets for partitions without a committed offset, when their source overrides the application's setting. */
import type { Consumer, TopicPartition } from '@barnabas/client';
import type { Timers } from '@barnabas/common';
import { committedOffsets } from './membership.js';

export type OffsetReset = 'earliest' | 'latest';

/**
 * Filters for the currently assigned partitions. The group may revoke partitions at any time, before the listener runs.
 */
export function heldBy(
  consumer: Pick<Consumer, 'assignment'>,
  partitions: readonly TopicPartition[],
): readonly TopicPartition[] {
  const heldPartitions = new Set(consumer.assignment().map(({ topic, partition }) => `${topic}-${partition}`));
  return partitions.filter(({ topic, partition }) => heldPartitions.has(`${topic}-${partition}`));
}

export async function seekToStart(
  consumer: Pick<Consumer, 'assignment' | 'committed' | 'groupMetadata' | 'seekToBeginning' | 'seekToEnd'>,
  partitions: readonly TopicPartition[],
  timers: Timers,
  /** Undefined means the application's setting, which the consumer applies itself. */
  resetOf: (topic: string) => OffsetReset | undefined,
): Promise<void> {
  const requested = partitions.filter(({ topic }) => resetOf(topic) !== undefined);
  if (requested.length === 0) return;
  const committed = await committedOffsets(consumer, requested, timers);
  const uncommitted = requested.filter((_, index) => committed[index] === undefined);
  const seek = async (reset: OffsetReset) => {
    const wanted = heldBy(
      consumer,
      uncommitted.filter(({ topic }) => resetOf(topic) === reset),
    );
    if (wanted.length === 0) return;
    try {
      await (reset === 'earliest' ? consumer.seekToBeginning(wanted) : consumer.seekToEnd(wanted));
    } catch (error) {
      // A partition may have been revoked during the lookup.
      if (heldBy(consumer, wanted).length === wanted.length) throw error;
    }
  };
  await seek('earliest');
  await seek('latest');
}
