/**
 * Consumer lag metrics, by group and topic, for the groups that this broker coordinates.
 *
 * Only leaders know log end offsets, so each scrape reports the values that the previous scrape requested. No requests
 * are made between scrapes. If there are too many groups and topics, those with the largest lag are reported.
 */
import { runSliced } from '@barnabas/common';
import type { Metrics, Sample, Steps } from '@barnabas/common';
import { listEachOffset } from '@barnabas/client';
import type { FoundOffset, OffsetQuery } from '@barnabas/client';
import { countPassedRecords } from '@barnabas/client/internals';
import type { ClusterRouter, CountedRange } from '@barnabas/client/internals';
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
  readonly position: Position;
}

interface Position {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  readonly offset: number;
  /** The number of records from there on. NaN if the leader has not responded. */
  records: number;
}

const COMMITS_PER_STEP = 2_000;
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
async function groupLags(parts: GroupLagParts, times: TimestampCache = new Map()): Promise<readonly Lag[]> {
  const { router } = parts;
  const commits = (await commitsOf(parts)).filter(({ position }) => !Number.isNaN(position.records));
  const waiting = [...new Set(commits.map(({ position }) => position))].filter(({ records }) => records > 0);
  const now = router.environment.clock.now();
  await lookUp(router, waiting, times, now);
  const lags = new Map<string, Lag>();
  for (const { group, position } of commits) {
    const { topic, records } = position;
    const key = `${topic}/${group}`;
    const lag = lags.get(key) ?? { group, topic, records: 0, ms: 0 };
    lag.records += records;
    // The clock of the record's producer may be ahead.
    if (records > 0) lag.ms = Math.max(lag.ms, now - (times.get(keyOf(position))?.timestamp ?? now));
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
  /** A running total of the records that its commits have passed. It decreases when the group rewinds. */
  consumed: number;
  /** Its committed offsets, by topic id and partition. */
  readonly offsets: Map<string, number>;
}

/** Omits timestamps, which need disk reads. A group's lag is NaN while any of its partitions' leaders is unresponsive. */
export async function groupProgress(
  parts: GroupLagParts,
  previous: ReadonlyMap<string, GroupProgress>,
  query: typeof queryOffsets = queryOffsets,
): Promise<ReadonlyMap<string, GroupProgress>> {
  const all = new Map<string, GroupProgress>();
  const passed = new Map<string, PassedRange>();
  await runSliced(parts.router.environment.timers, sumCommits(await commitsOf(parts, query), previous, all, passed));
  const ranges = [...passed.values()];
  const counts = await countPassedRecords((queries) => query(parts.router, queries), ranges);
  for (const [index, range] of ranges.entries()) {
    const records = counts[index];
    for (const { progress, partition } of range.readers) {
      // The next sample counts the range instead.
      if (records === undefined) progress.offsets.set(partition, range.offset);
      else progress.consumed += records;
    }
  }
  return all;
}

/** Offsets that groups have committed since the previous sample. */
interface PassedRange extends CountedRange {
  readonly to: number;
  readonly readers: { readonly progress: GroupProgress; readonly partition: string }[];
}

function* sumCommits(
  commits: readonly Commit[],
  previous: ReadonlyMap<string, GroupProgress>,
  all: Map<string, GroupProgress>,
  passed: Map<string, PassedRange>,
): Steps<void> {
  for (const [index, { group, position }] of commits.entries()) {
    const { consumed = 0, offsets } = previous.get(group) ?? {};
    const progress: GroupProgress = all.get(group) ?? { group, lag: 0, committed: 0, consumed, offsets: new Map() };
    all.set(group, progress);
    const partition = `${position.topicId}/${position.partition}`;
    const [from, to] = [offsets?.get(partition) ?? position.offset, position.offset];
    progress.lag += position.records;
    progress.committed += to;
    progress.offsets.set(partition, to);
    if (to <= from) progress.consumed -= from - to;
    else {
      const key = `${partition}/${from}/${to}`;
      const range: PassedRange = passed.get(key) ?? { ...position, offset: from, to, readers: [] };
      range.readers.push({ progress, partition });
      passed.set(key, range);
    }
    if ((index + 1) % COMMITS_PER_STEP === 0) yield;
  }
}

/** Each position is looked up once. All groups that have caught up with a partition have the same one. */
async function commitsOf(
  { groups, router }: GroupLagParts,
  query: typeof queryOffsets = queryOffsets,
): Promise<readonly Commit[]> {
  const byKey = new Map<string, Position>();
  const commits = await runSliced(router.environment.timers, collectCommits(groups, byKey));
  const positions = [...byKey.values()];
  const ends = await query(
    router,
    positions.map(({ topic, topicId, partition, offset }) => ({
      topic,
      topicId,
      partition,
      spec: 'latest',
      lagFrom: offset,
    })),
  );
  positions.forEach((position, index) => {
    const end = ends[index];
    if (end === undefined || end instanceof BarnabasError) return;
    // After an unclean election, a truncated log may end before the committed offset.
    position.records = end.lag ?? Math.max(0, end.offset - position.offset);
  });
  return commits;
}

function* collectCommits(groups: GroupLagParts['groups'], positions: Map<string, Position>): Steps<readonly Commit[]> {
  const commits: Commit[] = [];
  const all = [...groups.runners()].flatMap((shard) =>
    shard.kind === 'active' ? [...shard.runner.shard.groups()] : [],
  );
  for (const { id: group, offsets } of all) {
    for (const committed of offsets.values()) {
      const { topic, topicId, partition, offset } = committed;
      const key = keyOf(committed);
      let position = positions.get(key);
      if (position === undefined)
        positions.set(key, (position = { topic, topicId, partition, offset, records: Number.NaN }));
      if (commits.push({ group, position }) % COMMITS_PER_STEP === 0) yield;
    }
  }
  return commits;
}

function partitionOf({ topic, topicId, partition }: Position): Omit<OffsetQuery, 'spec'> {
  return { topic, topicId, partition };
}

export async function queryOffsets(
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

const keyOf = ({ topicId, partition, offset }: Omit<Position, 'records'>): string =>
  `${topicId}/${partition}/${offset}`;

/** Updates `times` to hold exactly the timestamps of the records at the committed offsets. */
async function lookUp(
  router: ClusterRouter,
  commits: readonly Position[],
  times: TimestampCache,
  now: number,
): Promise<void> {
  const wanted = new Map(commits.map((commit) => [keyOf(commit), commit]));
  for (const [key, { fetchedAtMs }] of times)
    if (!wanted.has(key) || now - fetchedAtMs > TIMESTAMP_CACHE_MS) times.delete(key);
  const requested = [...wanted].filter(([key]) => !times.has(key));
  const offsets = await queryOffsets(
    router,
    requested.map(([, commit]) => ({
      ...partitionOf(commit),
      spec: { atOffset: commit.offset },
      lagFrom: commit.offset,
    })),
  );
  requested.forEach(([key], index) => {
    const record = offsets[index];
    if (record === undefined || record instanceof BarnabasError || record.offset < 0 || record.timestamp < 0) return;
    times.set(key, { timestamp: record.timestamp, fetchedAtMs: now });
  });
}
