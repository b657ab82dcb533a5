/** The cluster of the machines scenario. Its timeouts are the defaults, so that the measured times apply to them. */
import { brokerConfig } from '@barnabas/broker';
import { controllerConfig } from '@barnabas/controller';
import { replyTopicOf } from '@barnabas/protocol';
import { CALLS } from '../calls/service.js';
import { NO_LOAD } from '../cluster/load.js';
import { planCluster } from '../cluster/plan.js';
import type { ClusterPlan } from '../cluster/plan.js';
import type { TopicPlan } from '../cluster/topics.js';
import type { Rng } from '../kernel/rng.js';

export const MACHINE_IDS = [1, 2, 3];
/** Each broker leads one partition of every topic. */
export const PARTITIONS = [0, 1, 2];
export const TOPICS = { written: 'written', read: 'read', grouped: 'grouped', queued: 'queued' };

export const DEFAULT_SESSION_MS = 9_000;
export const SHORT_SESSION_MS = 3_000;

export function planMachines(rng: Rng, sessionMs: number): ClusterPlan {
  const plan = planCluster(rng, []);
  const voters = MACHINE_IDS.map((id) => `${id}@controller-${id}:7800`).join(',');
  const shared = { 'node.id': 0, 'controller.quorum.voters': voters };
  const topic = (name: string, config: TopicPlan['config'] = {}): TopicPlan => ({
    name,
    partitions: PARTITIONS.length,
    replicationFactor: MACHINE_IDS.length,
    isRelaxed: false,
    isUnclean: false,
    isDeletable: false,
    config: { 'min.insync.replicas': '2', ...config },
  });
  const roles = ['controller', 'broker', 'gateway'];
  return {
    ...plan,
    brokers: MACHINE_IDS.length,
    minBrokers: MACHINE_IDS.length,
    racks: MACHINE_IDS.length,
    machines: Object.fromEntries(roles.flatMap((role) => MACHINE_IDS.map((id) => [`${role}-${id}`, `machine-${id}`]))),
    areMachinesNamed: true,
    hasTags: false,
    topics: [...Object.values(TOPICS), CALLS]
      .map((name) => topic(name))
      .concat(topic(replyTopicOf(CALLS), { 'key.index.enable': 'true' })),
    faults: [],
    maxDrift: 0,
    load: NO_LOAD,
    network: { ...plan.network, lateness: 0, keepaliveMs: [20_000, 40_000], hasGrpcTimeouts: true },
    controllerConfig: controllerConfig.parse({
      ...shared,
      'cluster.id': 'simulated',
      'metadata.log.dir': 'metadata',
      'broker.session.timeout.ms': sessionMs,
    }),
    brokerConfig: brokerConfig.parse({
      ...shared,
      'log.dir': 'logs',
      'offsets.topic.num.partitions': PARTITIONS.length,
      'transaction.state.log.num.partitions': PARTITIONS.length,
      'share.coordinator.state.topic.num.partitions': PARTITIONS.length,
    }),
  };
}
