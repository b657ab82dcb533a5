/** Queries the cluster for the health of declared objects. See core/health.ts. */
import { HEALTHY, connectorHealth, mirrorHealth, pushHealth, topicHealth } from '../core/index.js';
import type { KindName, Health } from '../core/index.js';
import { unlessMissing } from './current-state.js';
import type { Target } from './target.js';

export async function fetchHealth(
  target: Target,
  { kind, name }: { readonly kind: KindName; readonly name: string },
): Promise<Health> {
  const { client, connectors } = target;
  const admin = client.admin();
  switch (kind) {
    case 'Topic': {
      const [topic] = await admin.describeTopics([name]);
      return topic === undefined ? HEALTHY : topicHealth(topic);
    }
    case 'Connector': {
      const run = await connectors.status?.(name);
      if (run === undefined) return HEALTHY;
      return connectorHealth(run, run.type === 'sink' ? await groupLag(target, `connect-${name}`) : undefined);
    }
    case 'Mirror': {
      const { links, topics } = await admin.describeMirrors({ links: [name] });
      const link = links.find((candidate) => candidate.name === name);
      const followed = topics.filter(({ state }) => state !== 'promoted').map(({ topic }) => ({ topic }));
      // An empty list would describe all topics.
      const replicas = followed.length === 0 ? [] : await admin.describeReplicas({ topics: followed });
      const lags = replicas.flatMap(({ mirror }) => (mirror === undefined ? [] : [mirror.lag]));
      return link === undefined ? HEALTHY : mirrorHealth(link, sumOf(lags));
    }
    case 'Group': {
      const lag = await groupLag(target, name);
      return lag === undefined ? HEALTHY : { statusFields: { lag } };
    }
    case 'RegisteredService':
    case 'PushSubscription': {
      const all = await admin.calls().listSubscriptions();
      const push = all.find((one) => (kind === 'PushSubscription' ? one.name : one.service) === name);
      return push === undefined ? HEALTHY : pushHealth(push);
    }
    default:
      return HEALTHY;
  }
}

/** Returns the group's lag in records, or undefined if the group does not exist or its lag is partly unknown. */
async function groupLag({ client }: Target, group: string): Promise<number | undefined> {
  const [found] = (await unlessMissing(client.admin().groupLag([group]), 'GROUP_ID_NOT_FOUND')) ?? [];
  return found === undefined ? undefined : sumOf(found.partitions.map(({ lag }) => lag));
}

function sumOf(lags: readonly (number | undefined)[]): number | undefined {
  return lags.reduce<number | undefined>(
    (sum, lag) => (sum === undefined || lag === undefined || lag < 0 ? undefined : sum + lag),
    0,
  );
}
