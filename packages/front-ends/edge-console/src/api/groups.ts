/** Console API for consumer groups: lag, offset resets, and the groups that are streams applications. */
import { paceVerdict, explainLag } from '@barnabas/client';
import type { Admin, OffsetSpec } from '@barnabas/client';
import { forExistingGroups, listTopicSummaries } from '@barnabas/client/internals';
import { TIME_FORMS, parseMoment } from '@barnabas/common/text';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { z } from 'zod';
import type { CallerView } from '../gateway-access.js';
import { growthOf, historyOf } from '../metric-history.js';
import type { Values } from '../metric-history.js';
import { change, part } from '../pages.js';
import type { Change, Page } from '../pages.js';
import { forbiddenOnGroup, forbiddenOnOffsets } from '../permissions.js';
import { groupRates, RATE_WINDOW_MS, progressIn } from './activity.js';

const MAX_LAGS = 200;

export const pages: Readonly<Record<string, Page>> = {
  groups: (view) => groups(view),
  /** The lag in records of those requested groups that exist, by group id. */
  lags: async ({ client }, parameters) => {
    const lags = await forExistingGroups(parameters.names('groups', MAX_LAGS), (ids) => client.admin().groupLag(ids));
    return Object.fromEntries(lags.map(({ groupId, partitions }) => [groupId, sumOf(partitions)]));
  },
  group: (view, parameters) => group(view, parameters.text('group')),
  streams: ({ client }) => applications(client.admin()),
};

const groupId = z.string().min(1);
const partitionOf = z.strictObject({ topic: z.string().min(1), partition: z.int().min(0) });
const typedTime = z
  .string()
  .transform((text) => parseMoment(text.trim(), Date.now()))
  .pipe(z.number({ error: `must be a time: ${TIME_FORMS}, or a relative time such as -1h30m` }));
const target = z.discriminatedUnion('to', [
  z.strictObject({ to: z.enum(['earliest', 'latest']) }),
  z.strictObject({ to: z.literal('offset'), offset: z.int().min(0) }),
  z.strictObject({ to: z.literal('time'), timestamp: z.union([z.int().min(0), typedTime]) }),
  z.strictObject({ to: z.literal('shift'), by: z.int() }),
]);
type Target = z.infer<typeof target>;

export const changes: Readonly<Record<string, Change>> = {
  /**
   * Returns the new offsets, and commits them if `execute` is set. Without a topic, covers all of the group's committed
   * offsets.
   */
  'reset-offsets': change(
    z.strictObject({
      group: groupId,
      topic: z.string().min(1).optional(),
      partition: z.int().min(0).optional(),
      target,
      execute: z.boolean(),
    }),
    async ({ client }, { group: id, topic, partition, target: to, execute }) => {
      const admin = client.admin();
      const plan = await planReset(admin, id, { topic, partition }, to);
      if (execute) {
        const offsets = plan.map(({ topic: name, partition: number, offset }) => ({
          topic: name,
          partition: number,
          offset,
        }));
        await admin.alterGroupOffsets(id, offsets);
      }
      return { offsets: plan };
    },
  ),
  'delete-offsets': change(
    z.strictObject({ group: groupId, partitions: z.array(partitionOf).min(1) }),
    ({ client }, { group: id, partitions }) => client.admin().deleteGroupOffsets(id, partitions),
  ),
  'delete-group': change(z.strictObject({ group: groupId }), ({ client }, input) =>
    client.admin().deleteGroups([input.group]),
  ),
};

const sumOf = (partitions: readonly { readonly lag: number | undefined }[]) =>
  partitions.reduce((sum, { lag }) => sum + (lag ?? 0), 0);

async function group(view: CallerView, id: string) {
  const now = view.client.router.environment.clock.now();
  const [[found], history] = await Promise.all([view.client.admin().groupLag([id]), part(progressOf(view, id, now))]);
  if (found === undefined) throw new BarnabasError('GROUP_ID_NOT_FOUND', `Group ${id} does not exist`);
  const partitions = found.partitions.map(({ member, error, ...item }) => ({
    ...item,
    memberId: member?.memberId,
    clientId: member?.clientId,
    error: error?.message,
    forbidden: forbiddenOnOffsets(view, id, item.topic),
  }));
  const lag = sumOf(partitions);
  const rates = 'value' in history ? history.value.pace : undefined;
  const why = explainLag(found, { lag, read: rates?.read, written: rates?.written });
  return { ...found, now, history, lag, partitions, why, forbidden: forbiddenOnGroup(view, id) };
}

/** Lists the groups, each with figures for the last few minutes if the brokers have sampled it. */
async function groups(view: CallerView) {
  const sinceMs = view.client.router.environment.clock.now() - RATE_WINDOW_MS;
  const [listed, recent] = await Promise.all([
    view.client.admin().listGroups(),
    part(historyOf(view, { subject: v1.HistorySubject.GROUP, sinceMs })),
  ]);
  return listed.map((item) => {
    if (!('value' in recent)) return item;
    const { lags, committed, lag } = progressIn(recent.value, item.groupId);
    if (lag === undefined) return item;
    const rates = { lag, ...groupRates(lags, committed, recent.value.intervalMs) };
    return { ...item, lag, verdict: paceVerdict(item.state, item.members, rates) };
  });
}

const HISTORY_MS = 6 * 3_600_000;

/** The history of the group's lag, and of the produce and consume rates of its topics. */
async function progressOf(view: CallerView, id: string, now: number) {
  const sinceMs = now - HISTORY_MS;
  const found = await historyOf(view, { subject: v1.HistorySubject.GROUP, names: [id], sinceMs });
  const { startMs, intervalMs } = found;
  const { lags, committed } = progressIn(found, id);
  const ends = committed.map((offset, index) => sumOrNull(offset, lags[index] ?? null));
  return {
    startMs,
    intervalMs,
    sinceMs: startMs,
    lags,
    written: growthOf(ends, intervalMs),
    read: growthOf(committed, intervalMs),
    pace: groupRates(lastOf(lags, intervalMs), lastOf(committed, intervalMs), intervalMs),
  };
}

const lastOf = (values: Values, intervalMs: number): Values => values.slice(-Math.ceil(RATE_WINDOW_MS / intervalMs));

const sumOrNull = (a: number | null, b: number | null) => (a === null || b === null ? null : a + b);

async function planReset(
  admin: Admin,
  id: string,
  scope: { readonly topic: string | undefined; readonly partition: number | undefined },
  to: Target,
) {
  const committed = (await admin.listGroupOffsets(id)).filter(({ offset }) => offset >= 0);
  const isSelected = (item: { readonly topic: string; readonly partition: number }) =>
    (scope.topic === undefined || item.topic === scope.topic) &&
    (scope.partition === undefined || item.partition === scope.partition);
  const { topic } = scope;
  const described = topic === undefined ? [] : await admin.describeTopics([topic]);
  const all = described.flatMap(({ name, partitions }) =>
    partitions.map(({ partition }) => ({ topic: name, partition })),
  );
  const selected = (topic === undefined ? committed : all)
    .filter(isSelected)
    .map(({ topic: name, partition }) => ({ topic: name, partition }));
  if (selected.length === 0) {
    throw new BarnabasError(
      'INVALID_REQUEST',
      `Group ${id} has no committed offsets that match the selection. Specify a topic.`,
    );
  }
  const listOffsets = async (spec: OffsetSpec) =>
    (await admin.listOffsets(selected.map((item) => ({ ...item, spec })))).map(({ offset }) => offset);
  const [starts, ends, found] = await Promise.all([
    listOffsets('earliest'),
    listOffsets('latest'),
    to.to === 'time' ? listOffsets({ timestamp: to.timestamp }) : [],
  ]);
  const committedAt = new Map(committed.map((item) => [`${item.partition} ${item.topic}`, item]));
  return selected.flatMap((item, index) => {
    const before = committedAt.get(`${item.partition} ${item.topic}`);
    const [start = 0, end = 0] = [starts[index], ends[index]];
    const offset = offsetOf(to, { start, end, found: found[index], committed: before?.offset });
    if (offset === undefined) return [];
    return [{ ...item, committed: before?.offset, offset: Math.min(end, Math.max(start, offset)) }];
  });
}

interface PartitionPositions {
  readonly start: number;
  readonly end: number;
  /** -1 if no record is that recent. */
  readonly found: number | undefined;
  readonly committed: number | undefined;
}

/** The target offset before it is clamped to the log. Undefined for a shift of a partition with no committed offset. */
function offsetOf(to: Target, { start, end, found = -1, committed }: PartitionPositions): number | undefined {
  switch (to.to) {
    case 'earliest':
      return start;
    case 'latest':
      return end;
    case 'offset':
      return to.offset;
    case 'time':
      return found < 0 ? end : found;
    case 'shift':
      return committed === undefined ? undefined : committed + to.by;
  }
}

const INTERNAL = /-(changelog|repartition|KTABLE-FK-JOIN-SUBSCRIPTION-(?:REGISTRATION|RESPONSE)-\d{10}-topic)$/;
/** Instances that serve queries append their address to their client id. */
const QUERY_ADDRESS = /@([^@\s/]+:\d{1,5})$/;

/**
 * Finds the groups with topics that only the streams library creates. A stateless application is indistinguishable from
 * any other group.
 */
async function applications(admin: Admin) {
  const [groups, topics] = await Promise.all([admin.listGroups(), listTopicSummaries(admin)]);
  const ids = new Set(groups.map((group) => group.groupId));
  const internal = new Map<string, string[]>();
  for (const { name } of topics) {
    if (!INTERNAL.test(name)) continue;
    // Find the longest group id that is a prefix of the topic name.
    for (let index = name.lastIndexOf('-'); index > 0; index = name.lastIndexOf('-', index - 1)) {
      const owner = name.slice(0, index);
      if (!ids.has(owner)) continue;
      internal.set(owner, [...(internal.get(owner) ?? []), name]);
      break;
    }
  }
  const lags = await part(forExistingGroups([...internal.keys()].slice(0, MAX_LAGS), (shown) => admin.groupLag(shown)));
  if (!('value' in lags)) return lags;
  return {
    value: lags.value.map(({ groupId: id, state, members, partitions }) => ({
      applicationId: id,
      state,
      lag: sumOf(partitions),
      topics: internal.get(id) ?? [],
      instances: members.map(({ clientId, clientHost, assignment }) => ({
        clientId,
        clientHost,
        partitions: assignment.length,
        queryAddress: QUERY_ADDRESS.exec(clientId)?.[1],
      })),
    })),
  };
}
