/** Console API for queues, which are share groups: their state, history and controls. */
import { pauseShareGroup, resumeShareGroup } from '@barnabas/client';
import type { Admin, RecordFilter, ShareGroupControls, ShareGroupDescription } from '@barnabas/client';
import { forExistingGroups, totalRecords } from '@barnabas/client/internals';
import { describeUnsupported, supports } from '@barnabas/metadata';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { z } from 'zod';
import type { CallerView } from '../gateway-access.js';
import { growthOf, historyOf } from '../metric-history.js';
import { change, part } from '../pages.js';
import type { Change, Page } from '../pages.js';
import { forbiddenOnQueue } from '../permissions.js';
import { NO_TRUNCATION, showBytes } from '../record-json.js';
import { listQueues, subscriptionsOf, TOTALS_TIMEOUT_MS } from './queue-list.js';

/** The maximum number of groups described in one call. */
const MAX_DESCRIBED = 1_000;
const FEATURES_TIMEOUT_MS = 3_000;

export const pages: Readonly<Record<string, Page>> = {
  queues: async (view) => {
    const admin = view.client.admin().shareGroups();
    const listed = await listQueues(view);
    // Brokers of earlier releases report no totals.
    const ids = listed.flatMap(({ groupId, depth }) => (depth === undefined ? groupId : [])).slice(0, MAX_DESCRIBED);
    const described = await part(forExistingGroups(ids, (existing) => admin.describe(existing)));
    const groupsById = new Map(
      'value' in described ? described.value.map((item) => [item.groupId, item] as const) : [],
    );
    return listed.map((item) => ({ ...item, ...depthOf(groupsById.get(item.groupId)) }));
  },
  queue: (view, parameters) => queue(view, parameters.text('group')),
  'queue-history': async (view, parameters) => ({
    now: view.client.router.environment.clock.now(),
    history: await part(history(view, parameters.text('group'))),
  }),
};

const group = z.string().min(1);
const filter = z.strictObject({
  key: z.string().exactOptional(),
  keyPrefix: z.string().exactOptional(),
  headers: z.record(z.string(), z.union([z.string(), z.literal(true)])).exactOptional(),
});

export const changes: Readonly<Record<string, Change>> = {
  redrive: change(z.strictObject({ group }), async ({ client }, input) => ({
    sent: await client.admin().shareGroups().redrive(input.group),
  })),
  'pause-queue': change(z.strictObject({ group, paused: z.boolean() }), ({ client }, input) =>
    (input.paused ? pauseShareGroup : resumeShareGroup)(client.admin(), input.group),
  ),
  'limit-queue': change(z.strictObject({ group, maxRecordsPerSecond: z.number().min(0) }), ({ client }, input) =>
    setControls(client.admin(), input.group, { maxRecordsPerSecond: input.maxRecordsPerSecond }),
  ),
  'filter-queue': change(z.strictObject({ group, filter }), ({ client }, input) =>
    setControls(client.admin(), input.group, { filter: input.filter }),
  ),
  'reset-queue': change(
    z.strictObject({ group, to: z.enum(['earliest', 'latest']) }),
    async ({ client }, { group: id, to }) => {
      const admin = client.admin();
      const [found] = await admin.shareGroups().describe([id]);
      const partitions = (found?.partitions ?? []).map(({ topic, partition }) => ({ topic, partition }));
      const positions = await admin.listOffsets(partitions.map((partition) => ({ ...partition, spec: to })));
      const starts = partitions.map((partition, index) => ({
        ...partition,
        startOffset: positions[index]?.offset ?? 0,
      }));
      await admin.shareGroups().alterOffsets(id, starts);
    },
  ),
  'delete-queue': change(z.strictObject({ group }), ({ client }, input) =>
    client.admin().shareGroups().delete([input.group]),
  ),
};

function depthOf(described: ShareGroupDescription | undefined) {
  if (described === undefined) return {};
  const { partitions, deadLetterTopic } = described;
  const sum = (field: 'depth' | 'inFlight') =>
    partitions.reduce((total, partition) => total + Math.max(0, partition[field]), 0);
  return { depth: sum('depth'), inFlight: sum('inFlight'), deadLetterTopic };
}

async function describe(admin: Admin, groupId: string): Promise<ShareGroupDescription> {
  const [found] = await admin.shareGroups().describe([groupId]);
  if (found === undefined) throw new BarnabasError('GROUP_ID_NOT_FOUND', `Share group ${groupId} does not exist`);
  return found;
}

/** A new configuration replaces the operator's settings, except for the controls that it omits. */
async function setControls(admin: Admin, groupId: string, controls: ShareGroupControls): Promise<void> {
  const { config } = await describe(admin, groupId);
  const { paused: _paused, maxRecordsPerSecond: _rate, filter: _filter, ...others } = config;
  await admin.shareGroups().alterConfig(groupId, { ...others, ...controls });
}

async function queue(view: CallerView, groupId: string) {
  const admin = view.client.admin();
  const found = await describe(admin, groupId);
  const [listed, subscriptions, services, features] = await Promise.all([
    part(view.shares.listShareGroups({ withTotals: true, totalsGroupId: groupId }, { timeoutMs: TOTALS_TIMEOUT_MS })),
    subscriptionsOf(view),
    admin
      .calls()
      .listServices()
      .catch(() => []),
    admin.describeFeatures({ timeoutMs: FEATURES_TIMEOUT_MS }).catch(() => undefined),
  ]);
  const totals = 'value' in listed ? listed.value.groups.find((item) => item.groupId === groupId)?.totals : undefined;
  const countDeadLetters = async (): Promise<number> =>
    totals !== undefined && totals.deadLetters >= 0
      ? totals.deadLetters
      : deadLetterStats(admin, groupId, found.deadLetterTopic);
  // If no controller responds, the controls are offered, and report their own errors.
  const hasControls =
    features === undefined ||
    supports({ features: new Map(features.map(({ name, level }) => [name, level])) }, 'durableCalls');
  return {
    ...found,
    deadLetters: found.deadLetterTopic === '' ? undefined : await part(countDeadLetters()),
    oldestAgeMs: totals?.oldestAgeMs,
    conditions: found.filter && conditionsOf(found.filter),
    subscription: subscriptions.get(groupId),
    service: services.find(({ topic }) => topic === groupId),
    unsupported: hasControls ? undefined : describeUnsupported('durableCalls'),
    forbidden: forbiddenOnQueue(view, found, hasControls),
  };
}

/** A header condition without a value matches any value. */
function conditionsOf({ key, keyPrefix, headers = {} }: RecordFilter) {
  const cell = (bytes: string | Uint8Array | undefined) =>
    bytes === undefined ? undefined : showBytes(Buffer.from(bytes), NO_TRUNCATION);
  return {
    key: cell(key),
    keyPrefix: cell(keyPrefix),
    headers: Object.entries(headers).map(([name, value]) => ({
      name,
      value: value === true ? undefined : cell(value),
    })),
  };
}

async function history(view: CallerView, groupId: string) {
  const query = { subject: v1.HistorySubject.SHARE_GROUP, names: [groupId], sinceMs: 0 };
  const { startMs, intervalMs, series } = await historyOf(view, query);
  const values = (metric: string) => series.get(groupId)?.get(metric) ?? [];
  const rates = (metric: string) => growthOf(values(metric), intervalMs);
  return {
    startMs,
    intervalMs,
    depth: values('depth'),
    ageMs: values('oldest_age_ms'),
    deadLetters: values('dead_letters'),
    accepted: rates('accepted'),
    released: rates('released'),
    abandoned: rates('abandoned'),
  };
}

/** For coordinators that report no totals: counts the records in the dead letter topic that have not been redriven. */
async function deadLetterStats(admin: Admin, groupId: string, topic: string) {
  const [described] = await admin.describeTopics([topic]);
  const starts = await admin.listOffsets(
    (described?.partitions ?? []).map(({ partition }) => ({ topic, partition, spec: 'earliest' })),
  );
  const redriven = await part(admin.shareGroups().describe([`${groupId}.redrive`]));
  const done = 'value' in redriven ? (redriven.value[0]?.partitions ?? []) : [];
  const remaining = starts.map(({ partition, offset }) => {
    const from = done.find((item) => item.topic === topic && item.partition === partition)?.startOffset ?? 0;
    return { topic, partition, offset: Math.max(from, offset) };
  });
  return totalRecords(admin, remaining);
}
