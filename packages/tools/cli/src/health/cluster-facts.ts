/** Collects the cluster state that diagnose.ts evaluates. A failed request is recorded as part of that state. */
import { listOfflinePartitions, listStalledCleanups } from '@barnabas/client';
import type { Admin } from '@barnabas/client';
import { minIsrOf } from '../topics/replication-state.js';
import type { ClusterFacts } from './diagnose.js';

/** An unhealthy cluster responds late or not at all. */
const RESPONSE_TIMEOUT_MS = 8_000;

export async function clusterFacts(admin: Admin): Promise<ClusterFacts & { readonly clusterId: string }> {
  const options = { timeoutMs: RESPONSE_TIMEOUT_MS };
  const [cluster, topics, quorum, nodes] = await Promise.all([
    admin.describeCluster(options),
    admin.listTopics({ ...options, internal: true }),
    admin.describeQuorum(options).catch((error: unknown) => (error instanceof Error ? error.message : String(error))),
    admin.describeNodes(options).catch(() => []),
  ]);
  const brokers = cluster.brokers.filter(({ fenced }) => !fenced).map(({ id }) => id);
  const [minIsr, offline, stalled] = await Promise.all([
    minIsrOf(admin, topics, options).catch(() => new Map<string, number>()),
    listOfflinePartitions(admin, options).catch(() => []),
    brokers.length === 0 ? [] : listStalledCleanups(admin, { ...options, brokers }).catch(() => []),
  ]);
  const response =
    typeof quorum === 'string' ? { quorum: undefined, quorumError: quorum } : { quorum, quorumError: undefined };
  return {
    clusterId: cluster.clusterId,
    brokers: cluster.brokers,
    nodes,
    topics,
    minIsr,
    offline,
    stalled,
    ...response,
  };
}
