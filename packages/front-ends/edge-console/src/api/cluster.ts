/** Console API for the cluster, its brokers and controllers, and its links to other clusters. */
import type { Admin, NodeScrub, OfflinePartition } from '@barnabas/client';
import { checkTokenAudience, diagnose, healthStatusOf, summaryFacts } from '@barnabas/client/health';
import { supportTopicsAmong } from '@barnabas/client/internals';
import type { TopicSummary } from '@barnabas/client/internals';
import { CLUSTER_NAME } from '@barnabas/protocol';
import { z } from 'zod';
import type { CallerView } from '../gateway-access.js';
import { change, part } from '../pages.js';
import type { Change, Page } from '../pages.js';
import { forbiddenOnCluster } from '../permissions.js';
import { configChange, configsOf } from './configs.js';

export const pages: Readonly<Record<string, Page>> = {
  me: async (view) => ({
    principal: view.principal,
    isSignedIn: view.isSignedIn,
    expiresInMs: view.expiresInMs,
    connect: view.connect.isDefault !== true,
    forbidden: forbiddenOnCluster(view),
  }),
  overview: async (view) => ({ ...(await overview(view.client.admin())), warnings: await securityWarnings(view) }),
  broker: async ({ client }, parameters) => configsOf(client.admin(), 'broker', String(parameters.integer('id'))),
  'all-brokers': async ({ client }) => configsOf(client.admin(), 'broker', ''),
  mirrors: ({ client }) => mirrors(client.admin()),
};

const brokerId = z.string().regex(/^\d{0,9}$/);

export const changes: Readonly<Record<string, Change>> = {
  'broker-configs': change(configChange(brokerId), async ({ client }, { name, set, reset }) => {
    const ops = [
      ...Object.entries(set).map(([key, value]) => ({ key, value })),
      ...reset.map((key) => ({ key, op: 'delete' as const })),
    ];
    await client.admin().incrementalAlterConfigs([{ resource: { type: 'broker', name }, ops }]);
  }),
  'elect-leaders': change(z.strictObject({}), async ({ client }) => {
    const elected = await client.admin().electLeaders('preferred');
    return { elected: elected.filter((item) => item.elected).length };
  }),
  mirrors: change(
    z.strictObject({
      link: z.string().min(1),
      topics: z.array(z.string().min(1)),
      action: z.enum(['promote', 'pause', 'resume']),
    }),
    async ({ client }, { link, topics, action }) => ({
      topics: await client.admin().alterMirrors(link, action, { topics }),
    }),
  ),
};

async function securityWarnings({ permits, security }: CallerView): Promise<readonly string[]> {
  if (!permits({ operation: 'DESCRIBE', resourceType: 'CLUSTER', resourceName: CLUSTER_NAME })) return [];
  const settings = await part(security.describeSecurity({}));
  const findings = 'value' in settings ? checkTokenAudience(settings.value) : [];
  return findings.map(({ text, advice }) => `${text}. To fix this, ${advice}.`);
}

async function overview(admin: Admin) {
  const [cluster, quorum, healing, nodes, facts] = await Promise.all([
    admin.describeCluster(),
    part(admin.describeQuorum()),
    part(admin.describeHealing()),
    part(admin.describeNodes()),
    summaryFacts(admin),
  ]);
  const { summaries: topics, shares, offline = [] } = facts;
  // The banner explains a missing permission, which is normal for a console user.
  const findings = diagnose(facts).filter(({ check }) => check !== 'unauthorized');
  const support = await supportTopicsAmong(
    admin,
    topics.map(({ name }) => name),
  );
  const userTopics = topics.filter(({ name, internal }) => !internal && !support.has(name));
  return {
    clusterId: cluster.clusterId,
    controllerId: cluster.controllerId,
    brokers: cluster.brokers.map((broker) => {
      const { leaders: leads = 0, replicas = 0, outOfSync = 0 } = shares.get(broker.id) ?? {};
      return { ...broker, leads, replicas, outOfSync };
    }),
    controllers: cluster.controllers,
    quorum,
    healing,
    nodes,
    copies: copiesOf(facts.scrubs),
    topics: userTopics.length,
    partitions: topics.reduce((sum, item) => sum + item.partitionCount, 0),
    ownPartitions: userTopics.reduce((sum, item) => sum + item.partitionCount, 0),
    notPreferred: topics.reduce((sum, item) => sum + item.notPreferredCount, 0),
    ...health(topics, numbersByTopic(offline)),
    verdict: healthStatusOf(findings),
    findings: findings.map(({ check, text, advice }) => ({ check, text, advice })),
  };
}

/** The directories that hold data outside their live logs, from the inventories that health has fetched. */
export function copiesOf(scrubs: readonly NodeScrub[] = []) {
  return scrubs.flatMap(({ role, nodeId, disks }) =>
    disks.flatMap(({ path, copies }) =>
      copies === undefined ? [] : [{ role, nodeId, path, count: copies.count, sizeBytes: copies.sizeBytes }],
    ),
  );
}

/** Counts the problems by kind. `unwritable` has the partitions that reject writes, by topic. */
export function health(topics: readonly TopicSummary[], unwritable: ReadonlyMap<string, ReadonlySet<number>>) {
  const counts = { offline: 0, underReplicated: 0 };
  for (const { name, leaderless, underReplicated } of topics) {
    const numbers = unwritable.get(name) ?? new Set<number>();
    counts.offline += numbers.size + leaderless.filter((number) => !numbers.has(number)).length;
    counts.underReplicated += underReplicated.filter((number) => !numbers.has(number)).length;
  }
  return counts;
}

export function numbersByTopic(partitions: readonly OfflinePartition[]): ReadonlyMap<string, ReadonlySet<number>> {
  const numbers = new Map<string, Set<number>>();
  for (const { topic, partition } of partitions)
    numbers.set(topic, (numbers.get(topic) ?? new Set<number>()).add(partition));
  return numbers;
}

async function mirrors(admin: Admin) {
  const { links, topics } = await admin.describeMirrors();
  const followed = topics.filter(({ state }) => state !== 'promoted').map(({ topic }) => ({ topic }));
  const progress = followed.length === 0 ? [] : await admin.describeReplicas({ topics: followed });
  return {
    links: links.map(({ name, sourceClusterId, coordinatorId, problems, configs }) => ({
      name,
      sourceClusterId,
      coordinatorId,
      problems,
      source: configs['bootstrap.servers'],
    })),
    topics: topics.map(({ topic, state, link, sourceTopic, partitions }) => {
      const userTopics = progress.filter((entry) => entry.topic === topic).map(({ mirror }) => mirror);
      const max = (numbers: readonly (number | undefined)[]) =>
        numbers.some((number) => number === undefined || number < 0) ? undefined : Math.max(0, ...numbers.map(Number));
      return {
        topic,
        state,
        link,
        sourceTopic,
        partitions: partitions.length,
        lag: max(userTopics.map((item) => item?.lag)),
        lagMs: max(userTopics.map((item) => item?.lagMs)),
        error: userTopics.find((item) => item?.error !== undefined)?.error?.message,
      };
    }),
  };
}
