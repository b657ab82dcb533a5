/** Console API for the cluster, its brokers and controllers, and its links to other clusters. */
import { listOfflinePartitions } from '@barnabas/client';
import type { Admin, TopicDescription } from '@barnabas/client';
import { supportTopicsAmong } from '@barnabas/client/internals';
import { z } from 'zod';
import { change, part } from '../pages.js';
import type { Change, Page } from '../pages.js';
import { configChange, configsOf } from './configs.js';

export const pages: Readonly<Record<string, Page>> = {
  me: async ({ principal, isSignedIn, connect }) => ({ principal, isSignedIn, connect: connect.isDefault !== true }),
  overview: ({ client }) => overview(client.admin()),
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

async function overview(admin: Admin) {
  const [cluster, quorum, healing, nodes, topics, offline] = await Promise.all([
    admin.describeCluster(),
    part(admin.describeQuorum()),
    part(admin.describeHealing()),
    part(admin.describeNodes()),
    admin.listTopics({ internal: true }),
    offlineOf(admin),
  ]);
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
    topics: userTopics.length,
    partitions: partitions.length,
    ownPartitions: userTopics.reduce((sum, item) => sum + item.partitions.length, 0),
    notPreferred: partitions.filter(({ leader, replicas }) => leader >= 0 && leader !== replicas[0]).length,
    ...health(topics, offline),
  };
}

/** The partitions that their leaders report as offline. Empty if the caller is not authorized to query them. */
export async function offlineOf(admin: Admin): Promise<ReadonlySet<string>> {
  const offlinePartitions = await part(listOfflinePartitions(admin));
  return new Set(
    'value' in offlinePartitions ? offlinePartitions.value.map(({ topic, partition }) => nameOf(topic, partition)) : [],
  );
}

/** Counts the problems by kind. */
export function health(topics: readonly TopicDescription[], offline: ReadonlySet<string>) {
  const counts = { offline: 0, underReplicated: 0 };
  for (const { name, partitions } of topics) {
    for (const { partition, leader, isr, replicas } of partitions) {
      if (leader < 0 || offline.has(nameOf(name, partition))) counts.offline += 1;
      else if (isr.length < replicas.length) counts.underReplicated += 1;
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
