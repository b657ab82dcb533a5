/**
 * Consumer lag metrics, by group and topic, for the groups that this broker coordinates.
 *
 * Only leaders know log end offsets, so each scrape reports the values that the previous scrape requested. No requests
 * are made between scrapes. If there are too many groups and topics, those with the largest lag are reported.
 */
import type { Metrics, Sample } from '@barnabas/common';
import { listEachOffset } from '@barnabas/client';
import type { FoundOffset, OffsetQuery } from '@barnabas/client';
import type { ClusterRouter } from '@barnabas/client/internals';
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { GroupCoordinator } from './group-coordinator.js';

export interface GroupLagParts {
  readonly groups: Pick<GroupCoordinator, 'runners'>;
  readonly router: ClusterRouter;
}

/** The lag of one group in one topic. */
interface Lag {
  readonly group: string;
  readonly topic: string;
  records: number;
  ms: number;
}

interface Commit {
  readonly group: string;
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  readonly offset: number;
}

const MAX_LAGS = 1_000;
/** Maximum number of offset lookups in one request to a leader. */
const MAX_OFFSET_QUERIES = 5_000;
const TIMEOUT_MS = 5_000;
/** Retention and compaction may remove the record whose time was looked up. */
const TIMESTAMP_CACHE_MS = 60_000;

/** Caches the timestamps of unconsumed records by position, because each lookup reads from the leader's disk. */
type TimestampCache = Map<string, { readonly timestamp: number; readonly fetchedAtMs: number }>;

export function sampleGroupLag(metrics: Metrics, parts: GroupLagParts): void {
  let known: readonly Lag[] = [];
  let isQuerying = false;
  const times: TimestampCache = new Map();
  const refresh = (): void => {
    if (isQuerying) return;
    isQuerying = true;
    groupLags(parts, times)
      .then(
        (lags) => (known = lags),
        // The coordinator is stopping or no leader is responding. The previous values are too stale to report.
        () => (known = []),
      )
      .finally(() => (isQuerying = false));
  };
  const labels = ['group', 'topic'];
  const samples = (value: (lag: Lag) => number) => (): readonly Sample[] =>
    known.map((lag) => ({ labels: { group: lag.group, topic: lag.topic }, value: value(lag) }));
  const records = samples((lag) => lag.records);
  metrics.sampledEach?.(
    {
      name: 'barnabas_group_lag_records',
      help: 'Records that a group has not consumed, summed over the partitions of a topic. Reported by its coordinator, as of the previous scrape (ConsumerLag, records-lag-max).',
      labels,
    },
    () => {
      refresh();
      return records();
    },
  );
  metrics.sampledEach?.(
    {
      name: 'barnabas_group_lag_seconds',
      help: 'Age of the oldest record that a group has not consumed in a topic. Reported by its coordinator, as of the previous scrape.',
      labels,
    },
    samples((lag) => lag.ms / 1_000),
  );
}

/** Returns the lags, largest first. */
export async function groupLags(
  { groups, router }: GroupLagParts,
  times: TimestampCache = new Map(),
): Promise<readonly Lag[]> {
  const commits = commitsOf(groups);
  const recordLags = await recordsBehind(router, commits);
  const waiting = recordLags.filter(({ records }) => records > 0);
  const now = router.environment.clock.now();
  await lookUp(
    router,
    waiting.map(({ commit }) => commit),
    times,
    now,
  );
  const lags = new Map<string, Lag>();
  for (const { commit, records } of recordLags) {
    const { group, topic } = commit;
    const key = `${topic}/${group}`;
    const lag = lags.get(key) ?? { group, topic, records: 0, ms: 0 };
    lag.records += records;
    // The clock of the record's producer may be ahead.
    if (records > 0) lag.ms = Math.max(lag.ms, now - (times.get(keyOf(commit))?.timestamp ?? now));
    lags.set(key, lag);
  }
  return [...lags.values()].sort((one, other) => other.records - one.records).slice(0, MAX_LAGS);
}

/** A group's totals across all of its topics. */
export interface GroupProgress {
  readonly group: string;
  /** Number of unconsumed records. */
  lag: number;
  /** The sum of its committed offsets. */
  committed: number;
}

/** Omits timestamps, which need disk reads. A group is omitted while any of its partitions' leaders is unresponsive. */
export async function groupProgress({ groups, router }: GroupLagParts): Promise<readonly GroupProgress[]> {
  const commits = commitsOf(groups);
  const recordLags = new Map((await recordsBehind(router, commits)).map(({ commit, records }) => [commit, records]));
  const all = new Map<string, GroupProgress>();
  for (const commit of commits) {
    const { group, offset } = commit;
    const progress = all.get(group) ?? { group, lag: 0, committed: 0 };
    progress.lag += recordLags.get(commit) ?? Number.NaN;
    progress.committed += offset;
    all.set(group, progress);
  }
  return [...all.values()].filter(({ lag }) => !Number.isNaN(lag));
}

/** Omits partitions whose leaders do not respond. */
async function recordsBehind(
  router: ClusterRouter,
  commits: readonly Commit[],
): Promise<readonly { readonly commit: Commit; readonly records: number }[]> {
  const ends = await queryOffsets(
    router,
    commits.map((commit) => ({ ...partitionOf(commit), spec: 'latest', lagFrom: commit.offset })),
  );
  return commits.flatMap((commit, index) => {
    const end = ends[index];
    if (end === undefined || end instanceof BarnabasError) return [];
    // After an unclean election, a truncated log may end before the committed offset.
    return [{ commit, records: end.lag ?? Math.max(0, end.offset - commit.offset) }];
  });
}

function commitsOf(groups: Pick<GroupCoordinator, 'runners'>): readonly Commit[] {
  const commits: Commit[] = [];
  for (const shard of groups.runners()) {
    if (shard.kind !== 'active') continue;
    for (const { id: group, offsets } of shard.runner.shard.groups()) {
      for (const { topic, topicId, partition, offset } of offsets.values()) {
        commits.push({ group, topic, topicId, partition, offset });
      }
    }
  }
  return commits;
}

function partitionOf({ topic, topicId, partition }: Commit): Omit<OffsetQuery, 'spec'> {
  return { topic, topicId, partition };
}

async function queryOffsets(
  router: ClusterRouter,
  queries: readonly OffsetQuery[],
): Promise<readonly (FoundOffset | BarnabasError)[]> {
  const responses: (FoundOffset | BarnabasError)[] = [];
  for (let position = 0; position < queries.length; position += MAX_OFFSET_QUERIES) {
    const options = { isolationLevel: v1.IsolationLevel.READ_UNCOMMITTED, timeoutMs: TIMEOUT_MS };
    responses.push(...(await listEachOffset(router, queries.slice(position, position + MAX_OFFSET_QUERIES), options)));
  }
  return responses;
}

const keyOf = ({ topicId, partition, offset }: Commit): string => `${topicId}/${partition}/${offset}`;

/** Updates `times` to hold exactly the timestamps of the records at the committed offsets. */
async function lookUp(
  router: ClusterRouter,
  commits: readonly Commit[],
  times: TimestampCache,
  now: number,
): Promise<void> {
  const wanted = new Map(commits.map((commit) => [keyOf(commit), commit]));
  for (const [key, { fetchedAtMs }] of times)
    if (!wanted.has(key) || now - fetchedAtMs > TIMESTAMP_CACHE_MS) times.delete(key);
  const requested = [...wanted].filter(([key]) => !times.has(key));
  const offsets = await queryOffsets(
    router,
    requested.map(([, commit]) => ({ ...partitionOf(commit), spec: { atOffset: commit.offset } })),
  );
  requested.forEach(([key], index) => {
    const record = offsets[index];
    if (record === undefined || record instanceof BarnabasError || record.offset < 0 || record.timestamp < 0) return;
    times.set(key, { timestamp: record.timestamp, fetchedAtMs: now });
  });
}
