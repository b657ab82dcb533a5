/** The clusters of the stalls scenario, whose nodes monitor their disks. */
import { brokerConfig } from '@barnabas/broker';
import { DEFAULT_DISK_TIMEOUT_MS } from '@barnabas/common';
import { controllerConfig } from '@barnabas/controller';
import { planCluster } from '../cluster/plan.js';
import type { ClusterPlan } from '../cluster/plan.js';
import type { Rng } from '../kernel/rng.js';

/** Has no fault of its own. All timeouts are the defaults, so that the measured times apply to them. */
export function planEpisode(rng: Rng): ClusterPlan {
  const plan = planCluster(rng, ['manyPartitions']);
  const voters = [1, 2, 3].map((id) => `${id}@controller-${id}:7800`).join(',');
  const shared = { 'node.id': 0, 'controller.quorum.voters': voters };
  const guarantees = { isRelaxed: false, isUnclean: false, isDeletable: false };
  return {
    ...plan,
    brokers: 3,
    topics: [
      ...plan.topics.slice(0, 1),
      { name: 'single', partitions: 3, replicationFactor: 1, config: {}, ...guarantees },
    ],
    faults: [],
    diskTimeoutMs: DEFAULT_DISK_TIMEOUT_MS,
    latency: { ...plan.latency, maxSyncMs: 10 },
    network: { ...plan.network, keepaliveMs: [20_000, 30_000] },
    controllerConfig: controllerConfig.parse({ ...shared, 'cluster.id': 'simulated', 'metadata.log.dir': 'metadata' }),
    brokerConfig: brokerConfig.parse({
      ...shared,
      'log.dir': 'logs',
      'offsets.topic.num.partitions': 3,
      'transaction.state.log.num.partitions': 3,
      'share.coordinator.state.topic.num.partitions': 3,
    }),
  };
}

/** The cluster scenario's faults, half of them stalls, with a timeout so short that most stalls count as hangs. */
export function planMixedFaults(rng: Rng): ClusterPlan {
  const plan = planCluster(rng, []);
  const faults = [...plan.faults, ...plan.faults.map(() => 'stall' as const)];
  return { ...plan, faults, faultEveryMs: rng.between(200, 600), diskTimeoutMs: rng.pick([400, 800]) };
}
