/** Computes a share group's depth in each partition from its progress and the leaders' record counts. */
import type { FoundOffset, OffsetQuery } from '@barnabas/client';
import type { MetadataImage } from '@barnabas/metadata';
import type { ShareGroup, SharePartition } from './core/index.js';

export interface DepthLookup {
  readonly topic: string;
  readonly partition: SharePartition;
  /** Counts the records after the last finished one. */
  readonly ahead: OffsetQuery;
  /** Counts all records from the start offset. Needed only if `hasUnfinished`. */
  readonly all: OffsetQuery;
  /** Whether unfinished records precede the last finished one. */
  readonly hasUnfinished: boolean;
  /** Takes the results of both queries. Returns -1 if the first has failed. */
  readonly depth: (ahead: FoundOffset | undefined, all: FoundOffset | undefined) => number;
}

/** Consumers make progress during the lookups, so each depth is computed from the state at this call. */
export function depthLookups(group: ShareGroup, image: MetadataImage): DepthLookup[] {
  return group.partitions().flatMap((partition) => {
    const { topicId, partition: number } = partition.sharePartition;
    const { progress } = partition;
    const topic = image.topics.withId(topicId)?.name;
    const isConsumed = !progress.holdsDeadLetters || group.isSubscribedTo(topicId);
    if (topic === undefined || partition.startOffset < 0 || !isConsumed) return [];
    const { startOffset, finishedTo, finishedAhead } = progress;
    const unfinished = finishedTo - startOffset - finishedAhead;
    const lagIncludesAborted = group.settings.readsUncommitted;
    const query = { topic, topicId, partition: number, spec: 'latest' as const, lagIncludesAborted };
    const depth: DepthLookup['depth'] = (ahead, all) => {
      const { offset = -1, lag = offset - finishedTo } = ahead ?? {};
      // A new coordinator takes the gaps between finished records for unfinished until it has reread them.
      const atMost = Math.max(all?.lag ?? Infinity, partition.acquired - progress.redriven.size);
      return offset < 0 ? -1 : Math.max(0, Math.min(atMost, unfinished + lag)) + progress.redriven.size;
    };
    const [ahead, all] = [finishedTo, startOffset].map((lagFrom) => ({ ...query, lagFrom })) as [
      OffsetQuery,
      OffsetQuery,
    ];
    return { topic, partition, ahead, all, hasUnfinished: unfinished > 0, depth };
  });
}
