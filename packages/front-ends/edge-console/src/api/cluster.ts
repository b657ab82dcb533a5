/** Console API for the cluster, its brokers and controllers, and its links to other clusters. */
import type { Admin, NodeScrub, TopicDescription } from '@barnabas/client';
import { checkTokenAudience, clusterFacts, diagnose, healthStatusOf } from '@barnabas/client/health';
import { supportTopicsAmong } from '@barnabas/client/internals';
import { isUnderReplicated } from '@barnabas/common';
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
    clusterFacts(admin),
  ]);
  const { topics, offline = [] } = facts;
  // The banner explains a missing permission, which is normal for a console user.
  const findings = diagnose(facts).filter(({ check }) => check !== 'unauthorized');
  const partitions = topics.flatMap((topic) => topic.partitions);
  const support = await supportTopicsAmong(
    admin,
    topics.map(({ name }) => name),
  );
  const userTopics = topics.filter(({ name, internal }) => !internal && !support.has(name));
  const brokers = new Map(cluster.brokers.map(({ id }) => [id, { leads: 0, replicas: 0, outOfSync: 0 }]));
  for (const { leader, replicas, isr } of partitions) {
    const leading = brokers.get(leader);
    if (leading !== undefined) leading.leads += 1;
    for (const replica of replicas) {
      const counted = brokers.get(replica);
      if (counted === undefined) continue;
      counted.replicas += 1;
      if (!isr.includes(replica)) counted.outOfSync += 1;
    }
  }
  return {
    clusterId: cluster.clusterId,
    controllerId: cluster.controllerId,
    brokers: cluster.brokers.map((broker) => ({ ...broker, ...brokers.get(broker.id) })),
    controllers: cluster.controllers,
    quorum,
    healing,
    nodes,
    copies: copiesOf(facts.scrubs),
    topics: userTopics.length,
    partitions: partitions.length,
    ownPartitions: userTopics.reduce((sum, item) => sum + item.partitions.length, 0),
    notPreferred: partitions.filter(({ leader, replicas }) => leader >= 0 && leader !== replicas[0]).length,
    ...health(topics, new Set(offline.map(({ topic, partition }) => nameOf(topic, partition)))),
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

/** Counts the problems by kind. */
export function health(topics: readonly TopicDescription[], offline: ReadonlySet<string>) {
  const counts = { offline: 0, underReplicated: 0 };
  for (const { name, partitions } of topics) {
    for (const { partition, leader, ...lists } of partitions) {
      if (leader < 0 || offline.has(nameOf(name, partition))) counts.offline += 1;
      else if (isUnderReplicated(lists)) counts.underReplicated += 1;
    }
  }
  return counts;
}

const nameOf = (topic: string, partition: number): string => `${topic}-${partition}`;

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
