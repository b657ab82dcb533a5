/**
 * Cluster activity for the overview page: traffic, disk usage, the busiest topics, the groups with the most lag,
 * queues, and recent changes. Brokers retain the history (HistoryService), so it is available when the page opens.
 */
import { paceVerdict } from '@barnabas/client';
import { supportTopicsAmong } from '@barnabas/client/internals';
import { MINUTE_MS } from '@barnabas/common';
import { isSystemTopic } from '@barnabas/metadata';
import { CLUSTER_NAME, errorFromProto, v1 } from '@barnabas/protocol';
import type { CallerView } from '../gateway-access.js';
import { historyOf, newestOf, ratesOf, slopeOf } from '../metric-history.js';
import type { History, Values } from '../metric-history.js';
import { part } from '../pages.js';
import type { Change, Page } from '../pages.js';
import type { RecentChange } from '../recent-changes.js';
import { notableQueues } from './queue-list.js';

/** The longest history that brokers retain. */
const MAX_MINUTES = 360;
/** The maximum number of points in a chart. */
const MAX_POINTS = 360;
const TOP_COUNT = 5;
const SHOWN_CHANGES = 12;
/** The window over which rates are measured. */
export const RATE_WINDOW_MS = 5 * MINUTE_MS;

export const pages: Readonly<Record<string, Page>> = {
  activity: async (view, parameters) => {
    const minutes = parameters.optionalInteger('minutes', MAX_MINUTES) ?? 60;
    const now = view.client.router.environment.clock.now();
    const sinceMs = now - Math.max(1, minutes) * MINUTE_MS;
    const [traffic, disks, topics, groups, queues] = await Promise.all([
      part(trafficOf(view, sinceMs)),
      part(disksOf(view, now - MAX_MINUTES * MINUTE_MS)),
      part(busiestTopics(view, sinceMs, now)),
      part(slowestGroups(view, sinceMs, now)),
      part(notableQueues(view, TOP_COUNT)),
    ]);
    return { now, sinceMs, traffic, disks, topics, groups, queues, changes: await changesFor(view) };
  },
};

export const changes: Readonly<Record<string, Change>> = {};

/** The series of a chart, as per-second rates. */
export interface Rates {
  readonly startMs: number;
  readonly intervalMs: number;
  readonly recordsIn: Values;
  readonly recordsOut: Values;
  readonly bytesIn: Values;
  readonly bytesOut: Values;
}

async function trafficOf(view: CallerView, sinceMs: number): Promise<Rates> {
  const now = view.client.router.environment.clock.now();
  return trafficRates(await historyOf(view, { subject: v1.HistorySubject.BROKER, names: [''], sinceMs }), '', now);
}

export function trafficRates({ startMs, intervalMs, series }: History, name: string, now: number): Rates {
  const metrics = series.get(name);
  const every = Math.max(1, Math.ceil((metrics?.get('records_in')?.length ?? 0) / MAX_POINTS));
  const rates = (metric: string) => ratesOf(metrics?.get(metric) ?? [], intervalMs, now - startMs, every);
  return {
    startMs,
    intervalMs: intervalMs * every,
    recordsIn: rates('records_in'),
    recordsOut: rates('records_out'),
    bytesIn: rates('bytes_in'),
    bytesOut: rates('bytes_out'),
  };
}

interface Disk {
  readonly brokerId: number;
  /** Why the broker did not respond. In that case, the entry has no directory. */
  readonly problem?: string;
  readonly directory?: string;
  readonly usedBytes?: number | undefined;
  readonly totalBytes?: number | undefined;
  /** Bytes per second, available once there is an hour of history. */
  readonly growth?: number | undefined;
}

/** Disks are kept separate by broker, because two brokers may have directories with the same name. */
async function disksOf(view: CallerView, sinceMs: number): Promise<readonly Disk[]> {
  const request = v1.DescribeHistoryRequest.create({ subject: v1.HistorySubject.DISK, sinceMs });
  const { brokers } = await view.history.describeHistory(request, { timeoutMs: 5_000 });
  const [failed] = brokers;
  if (failed?.error !== undefined && brokers.every(({ error }) => error !== undefined))
    throw errorFromProto(failed.error);
  return brokers.flatMap(({ brokerId, intervalMs, series, error }): readonly Disk[] => {
    if (error !== undefined) return [{ brokerId, problem: error.message }];
    const valuesOf = (directory: string, metric: string): Values =>
      (series.find((entry) => entry.name === directory && entry.metric === metric)?.values ?? []).map((value) =>
        Number.isNaN(value) ? null : value,
      );
    return [...new Set(series.map(({ name }) => name))].map((directory) => {
      const used = valuesOf(directory, 'used_bytes');
      return {
        brokerId,
        directory,
        usedBytes: newestOf(used),
        totalBytes: newestOf(valuesOf(directory, 'total_bytes')),
        growth: used.length >= 60 ? slopeOf(used, intervalMs) : undefined,
      };
    });
  });
}

/** Each topic's records per second over the last few minutes. */
export async function topicRates(view: Pick<CallerView, 'history'>, now: number) {
  const recent = await historyOf(view, { subject: v1.HistorySubject.TOPIC, sinceMs: now - RATE_WINDOW_MS });
  const rateOf = (values: Values | undefined) => {
    const nonNullValues = (values ?? []).filter((value) => value !== null);
    // The last interval is still in progress.
    const seconds = Math.max(10, (now - recent.startMs) / 1_000);
    return nonNullValues.reduce((sum, value) => sum + value, 0) / seconds;
  };
  return new Map(
    [...recent.series].map(([topic, metrics]) => [
      topic,
      {
        records: rateOf(metrics.get('records_in')),
        bytes: rateOf(metrics.get('bytes_in')),
        bytesOut: rateOf(metrics.get('bytes_out')),
      },
    ]),
  );
}

async function busiestTopics(view: CallerView, sinceMs: number, now: number) {
  const rates = await topicRates(view, now);
  const support = await supportTopicsAmong(view.client.admin(), [...rates.keys()]);
  const names = [...rates]
    .filter(([topic, { bytes, bytesOut }]) => !isSystemTopic(topic) && !support.has(topic) && bytes + bytesOut > 0)
    .sort(([, item], [, other]) => other.records - item.records || other.bytesOut - item.bytesOut)
    .slice(0, TOP_COUNT)
    .map(([topic]) => topic);
  if (names.length === 0) return [];
  const history = await historyOf(view, { subject: v1.HistorySubject.TOPIC, names, sinceMs });
  return names.map((topic) => ({ topic, ...rates.get(topic), recordsIn: trafficRates(history, topic, now).recordsIn }));
}

async function slowestGroups(view: CallerView, sinceMs: number, now: number) {
  const [recent, listed] = await Promise.all([
    historyOf(view, { subject: v1.HistorySubject.GROUP, sinceMs: now - RATE_WINDOW_MS }),
    view.client.admin().listGroups(),
  ]);
  const groupsById = new Map(listed.map((item) => [item.groupId, item]));
  const lagging = [...recent.series]
    .map(([groupId, metrics]) => ({ groupId, lag: newestOf(metrics.get('lag')) ?? 0 }))
    .filter(({ groupId, lag }) => lag > 0 && groupsById.has(groupId))
    .sort((a, b) => b.lag - a.lag);
  const names = lagging.slice(0, TOP_COUNT).map(({ groupId }) => groupId);
  const history =
    names.length === 0 ? undefined : await historyOf(view, { subject: v1.HistorySubject.GROUP, names, sinceMs });
  const shown = lagging.slice(0, TOP_COUNT).map(({ groupId, lag }) => {
    const { state = '', members = 0 } = groupsById.get(groupId) ?? {};
    const { lags, committed } = progressIn(recent, groupId);
    const verdict = paceVerdict(state, members, { lag, ...groupRates(lags, committed, recent.intervalMs) });
    return { groupId, lag, lags: history?.series.get(groupId)?.get('lag') ?? [], verdict };
  });
  return { shown, behind: lagging.length, all: listed.length };
}

/** A group's recorded progress, which is empty until its coordinator has sampled it. */
export function progressIn({ series }: History, groupId: string) {
  const metrics = series.get(groupId);
  const lags = metrics?.get('lag') ?? [];
  // Older brokers record only the offsets, which also grow across gaps.
  return { lags, committed: metrics?.get('consumed') ?? metrics?.get('committed') ?? [], lag: newestOf(lags) };
}

/** A group's consume rate, and the produce rate of its topics. */
export function groupRates(lags: Values, committed: Values, intervalMs: number) {
  const ends = committed.map((offset, index) => {
    const lag = lags[index] ?? null;
    return offset === null || lag === null ? null : offset + lag;
  });
  const [read, written] = [slopeOf(committed, intervalMs), slopeOf(ends, intervalMs)];
  // Offsets that were rewound or deleted give no meaningful rate.
  const hasRates = read !== undefined && written !== undefined && read >= 0 && written >= 0;
  return { read: hasRates ? read : undefined, written: hasRates ? written : undefined };
}

/** The changes that the caller may see, without those of internal topics. */
async function changesFor({ changes: recent, permits, client }: CallerView) {
  const canSeeAll = permits({ operation: 'DESCRIBE', resourceType: 'CLUSTER', resourceName: CLUSTER_NAME });
  const canSee = ({ topics, moreTopics }: RecentChange) =>
    canSeeAll ||
    (topics.length > 0 &&
      moreTopics === 0 &&
      topics.every((resourceName) => permits({ operation: 'DESCRIBE', resourceType: 'TOPIC', resourceName })));
  const visible = recent.all.filter(canSee);
  const support = await supportTopicsAmong(
    client.admin(),
    visible.flatMap(({ topics }) => topics),
  );
  const isInternal = ({ topics, moreTopics }: RecentChange) =>
    topics.length > 0 && moreTopics === 0 && topics.every((topic) => support.has(topic));
  return { sinceMs: recent.sinceMs, shown: visible.filter((item) => !isInternal(item)).slice(0, SHOWN_CHANGES) };
}
