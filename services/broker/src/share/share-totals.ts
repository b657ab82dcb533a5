/** The totals of many share groups at once, with a few requests to each leader however many groups there are. */
import type { FoundOffset, OffsetQuery } from '@barnabas/client';
import type { ClusterRouter } from '@barnabas/client/internals';
import { mapPaced } from '@barnabas/common/system';
import type { MetadataImage, TopicImage } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { queryOffsets } from '../group/group-lag.js';
import { countUnfinished, finishedInEither, partitionState } from './core/index.js';
import type { ShareGroup } from './core/index.js';
import { earlierGroupOf, positionIn } from './open-letters.js';
import { stateOf } from './other-groups.js';
import { depthLookups } from './queue-depth.js';

export interface TotalsParts {
  readonly router: ClusterRouter;
  readonly image: MetadataImage;
  /** Allows work for each group: reading its oldest record's time from disk, and the state of `GROUP.redrive`. */
  readonly isDetailed: boolean;
}

/** The state of each group's `GROUP.redrive` (open-letters.ts) as of the last detailed call. */
const earlierStates = new WeakMap<ShareGroup, v1.ShareGroupState | undefined>();

/** Returns the totals in the order of the groups. A leader that does not respond affects only the groups that need it. */
export async function totalsOf(groups: readonly ShareGroup[], parts: TotalsParts): Promise<v1.ShareGroupTotals[]> {
  const queries: OffsetQuery[] = [];
  let results: readonly (FoundOffset | BarnabasError)[] = [];
  const ask: Ask = (query) => {
    const index = queries.push(query) - 1;
    return () => (results[index] instanceof BarnabasError ? undefined : results[index]);
  };
  const plans = await mapPaced(groups, async (group) => plan(group, ask, parts));
  results = await queryOffsets(parts.router, queries);
  return mapPaced(plans, (finish) => finish());
}

/** Adds a query to the batch. The returned function gives its result once the batch has run. */
type Ask = (query: OffsetQuery) => () => FoundOffset | undefined;

const sumOrUnknown = (counts: readonly number[]): number =>
  counts.includes(-1) ? -1 : counts.reduce((sum, count) => sum + count, 0);

function plan(group: ShareGroup, ask: Ask, parts: TotalsParts): () => Promise<v1.ShareGroupTotals> {
  const { router, image, isDetailed } = parts;
  const { deadLetterTopic, isPaused: paused } = group.settings;
  const partitions = depthLookups(group, image).map(({ partition, depth, ...lookup }) => {
    const [ahead, all] = [ask(lookup.ahead), lookup.hasUnfinished ? ask(lookup.all) : undefined];
    const { oldestTimestampMs, acquired, waiting, startOffset } = partition;
    // The coordinator reads no records while they have no consumer, which is when their age matters most.
    const isUnread = oldestTimestampMs < 0 && !group.isSubscribedTo(partition.sharePartition.topicId);
    const first = isUnread && isDetailed ? ask({ ...lookup.all, spec: { atOffset: startOffset } }) : undefined;
    return () => {
      const records = depth(ahead(), all?.());
      const timestamp = isUnread ? (first?.()?.timestamp ?? -1) : oldestTimestampMs;
      const hasNone = records === 0 || records === waiting || (!isUnread && timestamp < 0);
      const ageMs = timestamp < 0 ? -1 : Math.max(0, router.environment.clock.now() - timestamp);
      return { records, acquired, ageMs: hasNone ? 0 : ageMs };
    };
  });
  const letterTopic = image.topics.named(deadLetterTopic);
  const deadLetters = letterTopic && planDeadLetters(group, letterTopic, ask, parts);
  return async () => {
    const found = partitions.map((finish) => finish());
    const oldestAgeMs = found.reduce((oldest, { ageMs }) => Math.max(oldest, ageMs), 0);
    return {
      depth: sumOrUnknown(found.map(({ records }) => records)),
      inFlight: sumOrUnknown(found.map(({ acquired }) => acquired)),
      oldestAgeMs: found.some(({ ageMs }) => ageMs < 0) && (oldestAgeMs === 0 || !isDetailed) ? -1 : oldestAgeMs,
      deadLetterTopic,
      deadLetters: (await deadLetters?.()) ?? 0,
      paused,
    };
  };
}

function planDeadLetters(group: ShareGroup, topic: TopicImage, ask: Ask, parts: TotalsParts): () => Promise<number> {
  const ranges = topic.partitions.map((_, partition) => {
    const place = { topic: topic.name, topicId: topic.id, partition };
    return [ask({ ...place, spec: 'earliest' }), ask({ ...place, spec: 'latest' })] as const;
  });
  const count = (): number =>
    sumOrUnknown(
      ranges.map(([start, end], partition) => {
        const [from, until] = [start()?.offset, end()?.offset];
        if (from === undefined || until === undefined) return -1;
        const own = group.partition(topic.id, partition);
        const closed = own === undefined ? { startOffset: 0, pages: [] } : partitionState(own);
        const earlier = positionIn(earlierStates.get(group), topic, partition);
        return countUnfinished(finishedInEither(closed, earlier), from, until);
      }),
    );
  return async () => {
    const open = count();
    if (open <= 0 || !parts.isDetailed) return open;
    try {
      earlierStates.set(group, await stateOf(parts.router, earlierGroupOf(group.groupId)));
    } catch {
      return -1;
    }
    return count();
  };
}
