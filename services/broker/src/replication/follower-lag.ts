/**
 * The largest lag of this broker's follower replicas. Only a leader knows the gaps in the offsets that a follower lacks,
 * so each sample has the leaders count them for the next one. Protocol: docs/protocols/fetch.md, section 8.
 */
import { listEachOffset } from '@barnabas/client';
import type { FoundOffset, OffsetQuery } from '@barnabas/client';
import { MAX_UNCOUNTED_OFFSETS, countQuery, recordsFound } from '@barnabas/client/internals';
import type { ClusterRouter } from '@barnabas/client/internals';
import { BarnabasError, v1 } from '@barnabas/protocol';

export interface FollowerPosition {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  readonly logEndOffset: number;
  readonly following: { readonly leaderLogEndOffset: number } | undefined;
}

type QueryLeaders = (queries: readonly OffsetQuery[]) => Promise<readonly (FoundOffset | BarnabasError)[]>;

const LOOKUP_OPTIONS = { isolationLevel: v1.IsolationLevel.READ_UNCOMMITTED, timeoutMs: 5_000 };
const MAX_COUNTED_PARTITIONS = 5_000;

export function leaderQueries(router: ClusterRouter | undefined): QueryLeaders {
  return async (queries) => (router === undefined ? [] : listEachOffset(router, queries, LOOKUP_OPTIONS));
}

/** Returns the gauge's sampling function. */
export function maxFollowerLag(replicas: () => Iterable<FollowerPosition>, query: QueryLeaders): () => number {
  let counts = new Map<FollowerPosition, { readonly to: number; readonly records: number }>();
  let isCounting = false;
  const count = async (lagging: readonly FollowerPosition[]): Promise<void> => {
    const ranges = lagging.map((replica) => {
      const { topic, topicId, partition, logEndOffset: offset } = replica;
      return { replica, topic, topicId, partition, offset, to: offset + offsetsBehind(replica), includesAborted: true };
    });
    isCounting = true;
    const results = ranges.length === 0 ? [] : await query(ranges.map(countQuery)).catch(() => []);
    isCounting = false;
    counts = new Map();
    for (const [index, range] of ranges.entries()) {
      const { replica, offset, to } = range;
      const found = results[index];
      // A follower that cannot reach its leader must still show its lag.
      if (found === undefined || found instanceof BarnabasError) counts.set(replica, { to, records: to - offset });
      else {
        const uncommitted = Math.max(0, to - Math.max(offset, found.offset));
        counts.set(replica, { to, records: recordsFound(range, found) + uncommitted });
      }
    }
  };
  const lagOf = (replica: FollowerPosition): number => {
    const { logEndOffset } = replica;
    const { to = 0, records = 0 } = counts.get(replica) ?? {};
    const countedOffsets = Math.max(0, to - logEndOffset);
    const uncounted = Math.max(0, offsetsBehind(replica) - countedOffsets);
    // A follower that falls behind by this much between samples shows it one sample later.
    return Math.max(1, uncounted > MAX_UNCOUNTED_OFFSETS ? records : Math.min(records, countedOffsets) + uncounted);
  };
  return () => {
    const lagging = [...replicas()].filter((replica) => offsetsBehind(replica) > 0);
    lagging.sort((one, other) => offsetsBehind(other) - offsetsBehind(one));
    if (!isCounting) void count(lagging.slice(0, MAX_COUNTED_PARTITIONS));
    return lagging.reduce((max, replica) => Math.max(max, lagOf(replica)), 0);
  };
}

function offsetsBehind({ following, logEndOffset }: FollowerPosition): number {
  return (following?.leaderLogEndOffset ?? 0) - logEndOffset;
}
