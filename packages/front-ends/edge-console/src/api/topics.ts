/** Console API for topics: shows partition health, configuration and groups, and creates, alters and deletes topics. */
import { listEachOffset, offlineReason } from '@barnabas/client';
import type { Admin, BarnabasClient, PartitionReplicas } from '@barnabas/client';
import {
  countRecordsFrom,
  listTopicSummaries,
  listUnwritablePartitions,
  supportTopicsAmong,
} from '@barnabas/client/internals';
import type { TopicSummary } from '@barnabas/client/internals';
import { MAX_PAGE_SIZE, v1 } from '@barnabas/protocol';
import { isUnderReplicated } from '@barnabas/common';
import { z } from 'zod';
import type { CallerView } from '../gateway-access.js';
import { historyOf } from '../metric-history.js';
import { change, part } from '../pages.js';
import type { Change, Page } from '../pages.js';
import { forbiddenInTopicList, forbiddenOnTopic } from '../permissions.js';
import { topicRates, trafficRates } from './activity.js';
import { health, numbersByTopic } from './cluster.js';
import { configChange, configsOf, typedConfigValues } from './configs.js';
import { mapConcurrently } from './map-concurrently.js';

export const pages: Readonly<Record<string, Page>> = {
  topics: (view) => topics(view),
  /** Record counts for topics that brokers have not used since they started. Counting opens their logs. */
  'topic-records': async ({ client }, parameters) => {
    const admin = client.admin();
    const results = await mapConcurrently(parameters.names('topics', MAX_COUNTED), 2, async (name) => {
      const { partitions } = await topic(admin, name);
      return [name, sizesOf(partitions, ({ records }) => records)] as const;
    });
    return Object.fromEntries(results);
  },
  topic: async (view, parameters) => {
    const found = await topic(view.client.admin(), parameters.text('topic'));
    return { ...found, forbidden: forbiddenOnTopic(view, found.name) };
  },
  'topic-traffic': async (view, parameters) => {
    const now = view.client.router.environment.clock.now();
    return { now, traffic: await part(topicTraffic(view, parameters.text('topic'), now)) };
  },
  consumers: ({ client }, parameters) => consumers(client, parameters.text('topic')),
};

const name = z.string().min(1);
const partition = z.int().min(0);

export const changes: Readonly<Record<string, Change>> = {
  'create-topic': change(
    z.strictObject({
      name,
      partitions: z.int().min(1).optional(),
      replicationFactor: z.int().min(1).optional(),
      configs: typedConfigValues.default({}),
    }),
    async ({ client }, { name: topicName, partitions, replicationFactor, configs }) => {
      const [created] = await client.admin().createTopics([
        {
          name: topicName,
          configs,
          ...(partitions !== undefined && { partitions }),
          ...(replicationFactor !== undefined && { replicationFactor }),
        },
      ]);
      return created;
    },
  ),
  'delete-topic': change(z.strictObject({ name }), async ({ client }, input) => {
    await client.admin().deleteTopics([input.name]);
  }),
  'add-partitions': change(z.strictObject({ name, totalCount: z.int().min(1) }), ({ client }, input) =>
    client.admin().createPartitions([input]),
  ),
  'topic-configs': change(configChange(name), async ({ client }, { name: changed, set, reset }) => {
    const ops = [
      ...Object.entries(set).map(([key, value]) => ({ key, value })),
      ...reset.map((key) => ({ key, op: 'delete' as const })),
    ];
    await client.admin().incrementalAlterConfigs([{ resource: { type: 'topic', name: changed }, ops }]);
  }),
  /** Without a partition, applies to all partitions. Without an offset, deletes all records. */
  'delete-records': change(
    z.strictObject({ topic: name, partition: partition.optional(), beforeOffset: z.int().min(0).optional() }),
    async ({ client }, { topic: topicName, partition: only, beforeOffset = -1 }) => {
      const admin = client.admin();
      const [described] = await admin.describeTopics([topicName]);
      const all = described?.partitions.map((partition) => partition.partition) ?? [];
      const selected = only === undefined ? all : [only];
      return admin.deleteRecords(selected.map((item) => ({ topic: topicName, partition: item, beforeOffset })));
    },
  ),
};

const MAX_COUNTED = 20;
/** The topic list asks leaders about this many partitions. The page requests the sizes of further topics as needed. */
const MAX_MEASURED_PARTITIONS = MAX_PAGE_SIZE;
const HISTORY_MS = 6 * 3_600_000;

async function topics(view: CallerView) {
  const admin = view.client.admin();
  const now = view.client.router.environment.clock.now();
  const all = await listTopicSummaries(admin, { internal: true });
  const measured = firstTopics(all, MAX_MEASURED_PARTITIONS).map((item) => ({ topic: item.name }));
  const [replicas, unwritable, rates] = await Promise.all([
    part(measured.length === 0 ? Promise.resolve([]) : admin.describeReplicas({ topics: measured })),
    part(listUnwritablePartitions(admin, {}, MAX_PAGE_SIZE)),
    part(topicRates(view, now)),
  ]);
  const cache = new Map<string, PartitionReplicas[]>();
  for (const item of 'value' in replicas ? replicas.value : []) {
    const existing = cache.get(item.topic);
    if (existing === undefined) cache.set(item.topic, [item]);
    else existing.push(item);
  }
  const support = await supportTopicsAmong(
    admin,
    all.map((item) => item.name),
  );
  const recordsOf = await recordCounts(admin, 'value' in replicas ? replicas.value : []);
  const offline = numbersByTopic('value' in unwritable ? unwritable.value : []);
  return all.map((item) => {
    const states = cache.get(item.name) ?? [];
    const pace = 'value' in rates ? (rates.value.get(item.name) ?? { records: 0, bytes: 0 }) : undefined;
    const sizes = states.length === item.partitionCount ? sizesOf(states, recordsOf) : {};
    return {
      ...summary(item, offline),
      internal: item.internal || support.has(item.name),
      ...sizes,
      pace,
      forbidden: forbiddenInTopicList(view, item.name),
    };
  });
}

/** The first topics that together have at most this many partitions. */
function firstTopics(all: readonly TopicSummary[], maxPartitions: number): readonly TopicSummary[] {
  let remaining = maxPartitions;
  return all.filter(({ partitionCount }) => {
    if (partitionCount > remaining) return false;
    remaining -= partitionCount;
    return true;
  });
}

interface PartitionSize {
  readonly topic: string;
  readonly partition: number;
  readonly logStartOffset: number;
  readonly highWatermark: number;
  readonly sizeBytes?: number | undefined;
}

/** Asks the leaders, because not every offset has a record. If they do not respond in time, offsets are counted. */
async function recordCounts(admin: Admin, partitions: readonly PartitionSize[]) {
  const offsetsOf = (item: PartitionSize): number => Math.max(0, item.highWatermark - item.logStartOffset);
  const used = partitions.filter((item) => offsetsOf(item) > 0);
  const starts = used.map((item) => ({ ...item, offset: item.logStartOffset }));
  const counts = await part(countRecordsFrom(admin, starts, { timeoutMs: LAG_TIMEOUT_MS }));
  const known = new Map('value' in counts ? used.map((item, index) => [item, counts.value[index]]) : []);
  return (item: PartitionSize): number => known.get(item) ?? offsetsOf(item);
}

/** If a value is unknown for one partition, it is unknown for the topic. */
function sizesOf<T extends PartitionSize>(partitions: readonly T[], recordsOf: (item: T) => number) {
  const isCounted = partitions.every(({ highWatermark }) => highWatermark >= 0);
  const isSized = partitions.every(({ sizeBytes }) => sizeBytes !== undefined && sizeBytes >= 0);
  const sum = (field: (item: T) => number) => partitions.reduce((total, partition) => total + field(partition), 0);
  return {
    records: isCounted ? sum(recordsOf) : undefined,
    sizeBytes: isSized ? sum((item) => item.sizeBytes ?? 0) : undefined,
  };
}

async function topicTraffic(view: CallerView, name: string, now: number) {
  const query = { subject: v1.HistorySubject.TOPIC, names: [name], sinceMs: now - HISTORY_MS };
  return trafficRates(await historyOf(view, query), name, now);
}

function summary(described: TopicSummary, offline: ReturnType<typeof numbersByTopic>) {
  const { name: topicName, internal, partitionCount, replicationFactor } = described;
  return {
    name: topicName,
    internal,
    partitions: partitionCount,
    replicas: replicationFactor,
    ...health([described], offline),
  };
}

async function topic(admin: Admin, topicName: string) {
  const [described, before, settings] = await Promise.all([
    admin.describeTopics([topicName]),
    replicasOf(admin, topicName),
    part(configsOf(admin, 'topic', topicName)),
  ]);
  const [found] = described;
  const positions = found?.partitions ?? [];
  // A broker opens a log on first use, and reports no offsets until then. Listing the log's offsets opens it, after
  // which the replicas are described again. Callers that may not describe the cluster see only the start and end
  // offsets.
  const unknown = positions.filter(
    ({ partition: at, leader }) => leader >= 0 && (before.get(at)?.highWatermark ?? -1) < 0,
  );
  const partitionIds = unknown.map((item) => item.partition);
  const ends = partitionIds.length === 0 ? undefined : await part(endsOf(admin, topicName, partitionIds));
  const states = ends === undefined || before.size === 0 ? before : await replicasOf(admin, topicName);
  const partitions = positions.map(({ partition: at, leader, leaderEpoch, isr, replicas, addingReplicas }) => {
    const state = states.get(at);
    const known = ends !== undefined && 'value' in ends ? ends.value.get(at) : undefined;
    return {
      topic: topicName,
      partition: at,
      leader,
      leaderEpoch,
      isr,
      replicas,
      logStartOffset: known?.logStartOffset ?? state?.logStartOffset ?? -1,
      highWatermark: known?.highWatermark ?? state?.highWatermark ?? -1,
      sizeBytes: state?.sizeBytes,
      lags: (state?.replicas ?? []).map(({ brokerId, lag }) => ({ brokerId, lag })),
      error: (state?.error ?? state?.writeError)?.message,
      isUnderReplicated: isUnderReplicated({ isr, replicas, addingReplicas }),
      isOffline: leader < 0 || (state !== undefined && offlineReason(state) !== undefined),
    };
  });
  const recordsOf = await recordCounts(admin, partitions);
  return {
    name: topicName,
    topicId: found?.topicId,
    internal: found?.internal,
    partitions: partitions.map((item) => ({ ...item, records: recordsOf(item) })),
    configs: settings,
  };
}

/** Indexed by partition. Empty for callers that may not describe the cluster. */
async function replicasOf(admin: Admin, topicName: string) {
  const replicas = await part(admin.describeReplicas({ topics: [{ topic: topicName }] }));
  return new Map('value' in replicas ? replicas.value.map((item) => [item.partition, item] as const) : []);
}

async function endsOf(admin: Admin, topicName: string, partitions: readonly number[]) {
  const listOffsets = (spec: 'earliest' | 'latest') =>
    admin.listOffsets(partitions.map((at) => ({ topic: topicName, partition: at, spec })));
  const [starts, ends] = await Promise.all([listOffsets('earliest'), listOffsets('latest')]);
  const startOf = new Map(starts.map((start) => [start.partition, start.offset]));
  return new Map(
    ends.map((end) => [end.partition, { highWatermark: end.offset, logStartOffset: startOf.get(end.partition) ?? -1 }]),
  );
}

/** The maximum number of groups whose offsets are fetched, since each needs its own call. */
const MAX_GROUPS = 500;
const MAX_CONCURRENT_REQUESTS = 8;
const LAG_TIMEOUT_MS = 1_000;

/** The groups that have consumed the topic, and their progress. */
async function consumers(client: BarnabasClient, topicName: string) {
  const admin = client.admin();
  const groups = await admin.listGroups();
  const [described] = await admin.describeTopics([topicName]);
  const partitions = (described?.partitions ?? []).map((partition) => ({
    topic: topicName,
    partition: partition.partition,
  }));
  const results = await mapConcurrently(
    groups.slice(0, MAX_GROUPS),
    MAX_CONCURRENT_REQUESTS,
    async ({ groupId, state, members }) => {
      // Skip a group that has since been deleted, or that the caller may not see.
      const offsets = await part(admin.listGroupOffsets(groupId, { partitions }));
      const committed = 'value' in offsets ? offsets.value.filter(({ offset }) => offset >= 0) : [];
      if (committed.length === 0) return [];
      const queries = committed.map((item) => ({
        topic: topicName,
        partition: item.partition,
        spec: 'latest' as const,
        lagFrom: item.offset,
      }));
      const ends = await listEachOffset(client.router, queries, {
        isolationLevel: v1.IsolationLevel.READ_UNCOMMITTED,
        timeoutMs: LAG_TIMEOUT_MS,
      });
      // Unknown if a leader does not respond.
      const lags = ends.map((end, index) =>
        end instanceof Error ? Number.NaN : (end.lag ?? Math.max(0, end.offset - (queries[index]?.lagFrom ?? 0))),
      );
      const total = lags.reduce((sum, lag) => sum + lag, 0);
      return [
        {
          groupId,
          state,
          members,
          lag: Number.isNaN(total) ? undefined : total,
          committed: committed.map((item) => [item.partition, item.offset] as const),
        },
      ];
    },
  );
  return { groups: results.flat(), isComplete: groups.length <= MAX_GROUPS };
}
