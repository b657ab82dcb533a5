/** Console API for topics: shows partition health, configuration and groups, and creates, alters and deletes topics. */
import { listEachOffset, offlineReason } from '@barnabas/client';
import type { Admin, BarnabasClient, PartitionReplicas, TopicDescription } from '@barnabas/client';
import { supportTopicsAmong } from '@barnabas/client/internals';
import { v1 } from '@barnabas/protocol';
import { z } from 'zod';
import type { CallerView } from '../access.js';
import { historyOf } from '../histories.js';
import { change, part } from '../pages.js';
import type { Change, Page } from '../pages.js';
import { topicPaces, trafficRates } from './activity.js';
import { health } from './cluster.js';
import { configChange, configsOf, typedConfigValues } from './configs.js';
import { inTurns } from './in-turns.js';

export const pages: Readonly<Record<string, Page>> = {
  topics: (view) => topics(view),
  /** Record counts for topics that brokers have not used since they started. Counting opens their logs. */
  'topic-records': async ({ client }, parameters) => {
    const admin = client.admin();
    const found = await inTurns(parameters.names('topics', MAX_COUNTED), 2, async (name) => {
      const { partitions } = await topic(admin, name);
      return [name, sizesOf(partitions)] as const;
    });
    return Object.fromEntries(found);
  },
  topic: ({ client }, parameters) => topic(client.admin(), parameters.text('topic')),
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
    async ({ client }, { name: made, partitions, replicationFactor, configs }) => {
      const [created] = await client.admin().createTopics([
        {
          name: made,
          configs,
          ...(partitions !== undefined && { partitions }),
          ...(replicationFactor !== undefined && { replicationFactor }),
        },
      ]);
      return created;
    },
  ),
  'delete-topic': change(z.strictObject({ name }), async ({ client }, given) => {
    await client.admin().deleteTopics([given.name]);
  }),
  'add-partitions': change(z.strictObject({ name, totalCount: z.int().min(1) }), ({ client }, given) =>
    client.admin().createPartitions([given]),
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
    async ({ client }, { topic: cut, partition: only, beforeOffset = -1 }) => {
      const admin = client.admin();
      const [described] = await admin.describeTopics([cut]);
      const all = described?.partitions.map((one) => one.partition) ?? [];
      const wanted = only === undefined ? all : [only];
      return admin.deleteRecords(wanted.map((one) => ({ topic: cut, partition: one, beforeOffset })));
    },
  ),
};

const MAX_COUNTED = 20;
const HISTORY_MS = 6 * 3_600_000;

async function topics(view: CallerView) {
  const admin = view.client.admin();
  const now = view.client.router.environment.clock.now();
  const [all, replicas, paces] = await Promise.all([
    admin.listTopics({ internal: true }),
    part(admin.describeReplicas()),
    part(topicPaces(view, now)),
  ]);
  const known = new Map<string, PartitionReplicas[]>();
  for (const one of 'value' in replicas ? replicas.value : []) {
    const same = known.get(one.topic);
    if (same === undefined) known.set(one.topic, [one]);
    else same.push(one);
  }
  const support = await supportTopicsAmong(
    admin,
    all.map((one) => one.name),
  );
  return all.map((one) => {
    const states = known.get(one.name) ?? [];
    const isOffline = (state: PartitionReplicas) => offlineReason(state) !== undefined;
    const offline = new Set(states.filter(isOffline).map(({ partition: at }) => `${one.name}-${at}`));
    const pace = 'value' in paces ? (paces.value.get(one.name) ?? { records: 0, bytes: 0 }) : undefined;
    const sizes = states.length === one.partitions.length ? sizesOf(states) : {};
    return { ...summary(one, offline), internal: one.internal || support.has(one.name), ...sizes, pace };
  });
}

interface Sized {
  readonly logStartOffset: number;
  readonly highWatermark: number;
  readonly sizeBytes?: number | undefined;
}

/** If a value is unknown for one partition, it is unknown for the topic. */
function sizesOf(partitions: readonly Sized[]) {
  const isCounted = partitions.every(({ highWatermark }) => highWatermark >= 0);
  const isSized = partitions.every(({ sizeBytes }) => sizeBytes !== undefined && sizeBytes >= 0);
  const sum = (of: (one: Sized) => number) => partitions.reduce((total, one) => total + of(one), 0);
  return {
    records: isCounted ? sum((one) => Math.max(0, one.highWatermark - one.logStartOffset)) : undefined,
    sizeBytes: isSized ? sum((one) => one.sizeBytes ?? 0) : undefined,
  };
}

async function topicTraffic(view: CallerView, name: string, now: number) {
  const question = { subject: v1.HistorySubject.TOPIC, names: [name], sinceMs: now - HISTORY_MS };
  return trafficRates(await historyOf(view, question), name, now);
}

function summary(described: TopicDescription, offline: ReadonlySet<string>) {
  const { name: topicName, internal, partitions } = described;
  return {
    name: topicName,
    internal,
    partitions: partitions.length,
    replicas: partitions[0]?.replicas.length ?? 0,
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
  const places = found?.partitions ?? [];
  // A broker opens a log on first use, and reports no offsets until then. Listing the log's offsets opens it, after
  // which the replicas are described again. Callers that may not describe the cluster see only the start and end
  // offsets.
  const unknown = places.filter(
    ({ partition: at, leader }) => leader >= 0 && (before.get(at)?.highWatermark ?? -1) < 0,
  );
  const asked = unknown.map((one) => one.partition);
  const ends = asked.length === 0 ? undefined : await part(endsOf(admin, topicName, asked));
  const states = ends === undefined || before.size === 0 ? before : await replicasOf(admin, topicName);
  return {
    name: topicName,
    topicId: found?.topicId,
    internal: found?.internal,
    partitions: places.map(({ partition: at, leader, leaderEpoch, isr, replicas }) => {
      const state = states.get(at);
      const known = ends !== undefined && 'value' in ends ? ends.value.get(at) : undefined;
      return {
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
        isOffline: leader < 0 || (state !== undefined && offlineReason(state) !== undefined),
      };
    }),
    configs: settings,
  };
}

/** Indexed by partition. Empty for callers that may not describe the cluster. */
async function replicasOf(admin: Admin, topicName: string) {
  const replicas = await part(admin.describeReplicas({ topics: [{ topic: topicName }] }));
  return new Map('value' in replicas ? replicas.value.map((one) => [one.partition, one] as const) : []);
}

async function endsOf(admin: Admin, topicName: string, partitions: readonly number[]) {
  const ask = (spec: 'earliest' | 'latest') =>
    admin.listOffsets(partitions.map((at) => ({ topic: topicName, partition: at, spec })));
  const [starts, ends] = await Promise.all([ask('earliest'), ask('latest')]);
  const startOf = new Map(starts.map((one) => [one.partition, one.offset]));
  return new Map(
    ends.map((one) => [one.partition, { highWatermark: one.offset, logStartOffset: startOf.get(one.partition) ?? -1 }]),
  );
}

/** The maximum number of groups whose offsets are fetched, since each needs its own call. */
const MAX_GROUPS = 500;
const AT_ONCE = 8;
const LAG_TIMEOUT_MS = 1_000;

/** The groups that have consumed the topic, and their progress. */
async function consumers(client: BarnabasClient, topicName: string) {
  const admin = client.admin();
  const groups = await admin.listGroups();
  const [described] = await admin.describeTopics([topicName]);
  const partitions = (described?.partitions ?? []).map((one) => ({ topic: topicName, partition: one.partition }));
  const found = await inTurns(groups.slice(0, MAX_GROUPS), AT_ONCE, async ({ groupId, state, members }) => {
    // Skip a group that has since been deleted, or that the caller may not see.
    const offsets = await part(admin.listGroupOffsets(groupId, { partitions }));
    const committed = 'value' in offsets ? offsets.value.filter(({ offset }) => offset >= 0) : [];
    if (committed.length === 0) return [];
    const questions = committed.map((one) => ({
      topic: topicName,
      partition: one.partition,
      spec: 'latest' as const,
      lagFrom: one.offset,
    }));
    const ends = await listEachOffset(client.router, questions, {
      isolationLevel: v1.IsolationLevel.READ_UNCOMMITTED,
      timeoutMs: LAG_TIMEOUT_MS,
    });
    // Unknown if a leader does not respond.
    const lags = ends.map((end, at) =>
      end instanceof Error ? Number.NaN : (end.lag ?? Math.max(0, end.offset - (questions[at]?.lagFrom ?? 0))),
    );
    const total = lags.reduce((sum, one) => sum + one, 0);
    return [
      {
        groupId,
        state,
        members,
        lag: Number.isNaN(total) ? undefined : total,
        committed: committed.map((one) => [one.partition, one.offset] as const),
      },
    ];
  });
  return { groups: found.flat(), isComplete: groups.length <= MAX_GROUPS };
}
