/**
 * The part of a backup other than records: configuration, offsets of groups and share groups, users, ACLs, quotas and
 * tenants. Reads it from a cluster, and writes it back.
 */
import { parseRule, ruleKey } from '@barnabas/metadata/acls';
import { readShareGroupState, writeShareGroupState } from '@barnabas/client';
import type {
  Admin,
  AlterConfigs,
  BarnabasClient,
  ConfigEntry,
  ConfigResource,
  ConfigSource,
  ShareGroupConfig,
} from '@barnabas/client';
import { forExistingGroups } from '@barnabas/client/internals';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { z } from 'zod';

const settings = z.record(z.string(), z.string());
/** Null selects the default for all users, client ids or addresses. */
const entityName = z.string().nullable().optional();

export const clusterStateSchema = z.object({
  clusterId: z.string(),
  /** ISO 8601. */
  takenAt: z.string(),
  topics: z.array(z.object({ name: z.string(), ends: z.array(z.number()), settings })),
  /** Cluster-wide broker defaults. */
  clusterSettings: settings,
  groups: z.array(
    z.object({
      groupId: z.string(),
      offsets: z.array(
        z.object({ topic: z.string(), partition: z.number(), offset: z.number(), metadata: z.string() }),
      ),
    }),
  ),
  /** SCRAM credentials by user and mechanism. */
  users: z.record(z.string(), settings),
  /** Effects (ALLOW, DENY) by rule. */
  rules: settings,
  // Backups of earlier releases do not have these.
  shareGroups: z
    .array(
      z.object({
        groupId: z.string(),
        config: z.record(z.string(), z.union([z.string(), z.number()])),
        starts: z.array(z.object({ topic: z.string(), partition: z.number(), startOffset: z.number() })),
        /** The complete ShareGroupState in base64. Earlier releases read only `config` and `starts`. */
        state: z.base64().optional(),
      }),
    )
    .default([]),
  quotas: z
    .array(
      z.object({
        entity: z.object({ user: entityName, clientId: entityName, ip: entityName }),
        quotas: z.record(z.string(), z.number()),
      }),
    )
    .default([]),
  tenants: z.record(z.string(), settings).default({}),
  groupSettings: z.record(z.string(), settings).default({}),
  clientMetrics: z.record(z.string(), settings).default({}),
});

export type ClusterState = z.infer<typeof clusterStateSchema>;

export async function offsetsOf(
  admin: Admin,
  topic: string,
  partitions: number,
  spec: 'earliest' | 'latest',
): Promise<number[]> {
  const found = await admin.listOffsets(
    Array.from({ length: partitions }, (_, partition) => ({ topic, partition, spec })),
  );
  return found.map(({ offset }) => offset);
}

export async function settingsOf(
  admin: Admin,
  resource: ConfigResource,
  source: ConfigSource,
): Promise<Record<string, string>> {
  const [described] = await admin.describeConfigs([resource]);
  return settingsIn(described?.entries ?? [], source);
}

export function settingsIn(entries: readonly ConfigEntry[], source: ConfigSource): Record<string, string> {
  const set = entries.filter((entry) => entry.source === source && !entry.sensitive);
  return Object.fromEntries(set.map(({ key, value }) => [key, value]));
}

/** Committed offsets, limited to the topics in the backup. */
export async function positionsOf(admin: Admin, topics: ReadonlySet<string>): Promise<ClusterState['groups']> {
  const groups: ClusterState['groups'] = [];
  for (const { groupId } of await admin.listGroups()) {
    const committed = await admin.listGroupOffsets(groupId);
    const offsets = committed
      .filter(({ topic, offset }) => offset >= 0 && topics.has(topic))
      .map(({ topic, partition, offset, metadata }) => ({ topic, partition, offset, metadata }));
    if (offsets.length > 0) groups.push({ groupId, offsets });
  }
  return groups;
}

const isPlainSetting = (entry: [string, unknown]): entry is [string, string | number] =>
  typeof entry[1] === 'string' || typeof entry[1] === 'number';

/** Share group state, limited to the topics in the backup. */
export async function shareGroupsOf(admin: Admin, topics: ReadonlySet<string>): Promise<ClusterState['shareGroups']> {
  const groups = admin.shareGroups();
  const listed = (await groups.list()).map(({ groupId }) => groupId);
  const saved: ClusterState['shareGroups'] = [];
  for (const { groupId, config } of await forExistingGroups(listed, (ids) => groups.describe(ids))) {
    const [state] = await forExistingGroups([groupId], async () => [await readShareGroupState(admin, groupId)]);
    if (state === undefined) continue;
    const partitions = state.partitions.filter(({ topic }) => topics.has(topic));
    saved.push({
      groupId,
      // Earlier releases cannot parse the other settings, which are also in `state`.
      config: Object.fromEntries(Object.entries(config).filter(isPlainSetting)),
      starts: partitions
        .filter(({ deadLetters }) => deadLetters !== true)
        .map(({ topic, partition, startOffset }) => ({ topic, partition, startOffset })),
      state: Buffer.from(v1.ShareGroupState.encode({ ...state, partitions }).finish()).toString('base64'),
    });
  }
  return saved;
}

/** Moves the positions back that lie beyond a partition's copy. They would skip the records written after a restore. */
export function withinCopies(
  { groups, shareGroups }: Pick<ClusterState, 'groups' | 'shareGroups'>,
  topics: readonly {
    readonly name: string;
    readonly partitions: readonly { readonly endOffset: number; readonly wasUnavailable?: boolean | undefined }[];
  }[],
): Pick<ClusterState, 'groups' | 'shareGroups'> {
  const byName = new Map(topics.map(({ name, partitions }) => [name, partitions]));
  const limitOf = ({ topic, partition }: { readonly topic: string; readonly partition: number }): number => {
    const copy = byName.get(topic)?.[partition];
    return copy?.wasUnavailable === true ? copy.endOffset : Infinity;
  };
  const limited = <T extends { topic: string; partition: number; startOffset: number }>(start: T): T => ({
    ...start,
    startOffset: Math.min(start.startOffset, limitOf(start)),
  });
  const limitedState = (text: string): string =>
    withPartitions(text, (all) => all.map((one) => (limitOf(one) === Infinity ? one : { ...limited(one), pages: [] })));
  return {
    groups: groups.map(({ groupId, offsets }) => ({
      groupId,
      offsets: offsets.map((one) => ({ ...one, offset: Math.min(one.offset, limitOf(one)) })),
    })),
    shareGroups: shareGroups.map(({ starts, state, ...group }) => ({
      ...group,
      starts: starts.map(limited),
      ...(state !== undefined && { state: limitedState(state) }),
    })),
  };
}

/** Omits the positions in other topics. Those in a topic that has been recreated would skip its new records. */
export function withinTopics(
  { groups, shareGroups }: Pick<ClusterState, 'groups' | 'shareGroups'>,
  topics: ReadonlySet<string>,
): Pick<ClusterState, 'groups' | 'shareGroups'> {
  const isKept = ({ topic }: { readonly topic: string }): boolean => topics.has(topic);
  return {
    groups: groups.map(({ groupId, offsets }) => ({ groupId, offsets: offsets.filter(isKept) })),
    shareGroups: shareGroups.map(({ starts, state, ...group }) => ({
      ...group,
      starts: starts.filter(isKept),
      ...(state !== undefined && { state: withPartitions(state, (all) => all.filter(isKept)) }),
    })),
  };
}

type QueuePartitions = v1.ShareGroupState['partitions'];

function withPartitions(text: string, change: (partitions: QueuePartitions) => QueuePartitions): string {
  const state = v1.ShareGroupState.decode(Buffer.from(text, 'base64'));
  const changed = { ...state, partitions: change(state.partitions) };
  return Buffer.from(v1.ShareGroupState.encode(changed).finish()).toString('base64');
}

const RECORDS_PER_PAGE = 256;

/** The number of a queue's records in these topics that are finished, although an earlier one is not. */
export function finishedAhead(state: string, topics: ReadonlySet<string>): number {
  let finished = 0;
  for (const { topic, startOffset, pages, deadLetters } of v1.ShareGroupState.decode(Buffer.from(state, 'base64'))
    .partitions) {
    for (const { page, finished: bitmap } of topics.has(topic) && deadLetters !== true ? pages : []) {
      for (let bit = Math.max(0, startOffset - page * RECORDS_PER_PAGE); bit < bitmap.length * 8; bit++)
        finished += ((bitmap[bit >> 3] ?? 0) >> (bit & 7)) & 1;
    }
  }
  return finished;
}

/**
 * Runs while all topics are still mirrors. The groups are restored as copies, so they write no dead letters before the
 * topics are writable.
 */
export async function restoreShareGroups(
  admin: Admin,
  { shareGroups }: ClusterState,
  topics: ReadonlySet<string>,
): Promise<void> {
  const groups = admin.shareGroups();
  for (const { groupId, config, starts, state } of shareGroups) {
    if (state !== undefined) {
      const read = v1.ShareGroupState.decode(Buffer.from(state, 'base64'));
      const partitions = read.partitions
        .filter(({ topic }) => topics.has(topic))
        .map((partition) => {
          const records = partition.redriven?.records.filter(({ deadLetterTopic }) => topics.has(deadLetterTopic));
          return { ...partition, redriven: records && { records } };
        });
      await writeShareGroupState(admin, { ...read, partitions, mirrored: true });
      continue;
    }
    if (Object.keys(config).length > 0) await groups.alterConfig(groupId, config as ShareGroupConfig);
    const own = starts.filter(({ topic }) => topics.has(topic));
    if (own.length > 0) await groups.alterOffsets(groupId, own);
  }
}

/** Reads the remaining configuration: quotas, tenants, group settings and client metrics subscriptions. */
export async function limitsOf(
  admin: Admin,
  groups: ClusterState['groups'],
): Promise<Pick<ClusterState, 'quotas' | 'tenants' | 'groupSettings' | 'clientMetrics'>> {
  const each = async (type: 'group' | 'client-metrics', names: readonly string[], source: ConfigSource) => {
    const all = names.map(async (name) => [name, await settingsOf(admin, { type, name }, source)] as const);
    return Object.fromEntries((await Promise.all(all)).filter(([, set]) => Object.keys(set).length > 0));
  };
  const ids = groups.map(({ groupId }) => groupId);
  const tenants = await admin.describeTenants().catch(emptyIfUnsupported);
  return {
    quotas: (await admin.describeClientQuotas()).map(({ entity, quotas }) => ({ entity, quotas: { ...quotas } })),
    tenants: Object.fromEntries(tenants.map(({ name, configs }) => [name, { ...configs }])),
    groupSettings: await each('group', ids, 'DYNAMIC_GROUP_CONFIG'),
    clientMetrics: await each(
      'client-metrics',
      await admin.listClientMetricsResources(),
      'DYNAMIC_CLIENT_METRICS_CONFIG',
    ),
  };
}

/** Treats a feature that an older cluster does not support as empty. */
function emptyIfUnsupported(error: unknown): readonly never[] {
  if (error instanceof BarnabasError && error.errorName === 'UNSUPPORTED_VERSION') return [];
  throw error;
}

export async function rulesOf(client: BarnabasClient): Promise<Record<string, string>> {
  const { rules } = await client.router.callAnyNode((node, options) =>
    node.client(v1.AuthorizationServiceDefinition).describeAcls({}, options),
  );
  return Object.fromEntries(
    rules.map(({ allow, resourceType, patternType, resourceName, principal, host, operation }) => {
      const effect = allow ? 'ALLOW' : 'DENY';
      const key = JSON.stringify([resourceType, patternType, resourceName, principal, host, operation]);
      return [ruleKey(parseRule(key, effect)), effect];
    }),
  );
}

export async function userNames(client: BarnabasClient): Promise<readonly string[]> {
  const { users } = await client.router.callAnyNode((node, options) =>
    node.client(v1.AuthenticationServiceDefinition).describeUsers({ names: [] }, options),
  );
  return users.map(({ name }) => name);
}

export function brokerChangesOf(state: ClusterState): readonly AlterConfigs[] {
  return changesOf(state).filter(({ resource }) => resource.type === 'broker');
}

/** All state that is stored as configuration. ACLs come last, because they may deny the restoring user access. */
export function changesOf(state: ClusterState): readonly AlterConfigs[] {
  const { topics, clusterSettings, users, rules, tenants, groupSettings, clientMetrics } = state;
  const change = (resource: ConfigResource, values: Readonly<Record<string, string>>): AlterConfigs => ({
    resource,
    ops: Object.entries(values).map(([key, value]) => ({ key, value })),
  });
  return [
    ...topics.map(({ name, settings: own }) => change({ type: 'topic', name }, own)),
    change({ type: 'broker', name: '' }, clusterSettings),
    ...Object.entries(groupSettings).map(([name, own]) => change({ type: 'group', name }, own)),
    ...Object.entries(clientMetrics).map(([name, own]) => change({ type: 'client-metrics', name }, own)),
    ...Object.entries(users).map(([name, credentials]) => change({ type: 'user', name }, credentials)),
    ...Object.entries(tenants).map(([name, own]) => change({ type: 'tenant', name }, own)),
    change({ type: 'acl', name: '' }, rules),
  ].filter(({ ops }) => ops.length > 0);
}
