/** The parameters of the gateways scenario that a seed determines before a run starts. */
import { planCluster } from '../cluster/plan.js';
import type { ClusterFault, ClusterPlan, RunRequirement } from '../cluster/plan.js';
import type { TopicPlan } from '../cluster/topics.js';
import type { Rng } from '../kernel/rng.js';

/** Written by Produce with request ids, and read by a group and a queue. */
export const ORDERS = 'orders';
/** Written by Transact. */
export const INVOICES = 'invoices';
/** Has a key index. */
export const ACCOUNTS = 'accounts';
/** A table. */
export const STOCK = 'stock';

export const GATEWAYS = 2;

/** These destroy records, add partitions outside ordinary life, or disorder the timestamps that order moved keys. */
const EXCLUDED_FAULTS: readonly ClusterFault[] = [
  'deletedRecords',
  'corruption',
  'deletedTopic',
  'morePartitions',
  'burst',
  'clockStep',
];
/** Long, as in production, so that a broker can be replaced between two of its heartbeats. */
const HEARTBEAT_MS = 800;
const YEAR_MINUTES = 365 * 24 * 60;

export function planClusterOfGateways(
  rng: Rng,
  needs: readonly RunRequirement[],
  topicConfig: TopicPlan['config'] = {},
): ClusterPlan {
  const base = planCluster(rng, needs);
  // A quorum uses most of a run's events, and the cluster scenario already covers it.
  const voters = { 'controller.quorum.voters': base.controllerConfig['controller.quorum.voters']?.slice(0, 1) ?? [] };
  const topic = (name: string, partitions: number, config: TopicPlan['config'] = {}): TopicPlan => ({
    name,
    partitions,
    replicationFactor: 3,
    isRelaxed: false,
    isUnclean: false,
    isDeletable: name === STOCK,
    config: {
      'retention.ms': '-1',
      'min.insync.replicas': '2',
      'file.delete.delay.ms': '100',
      ...config,
      ...topicConfig,
    },
  });
  return {
    ...base,
    controllers: 1,
    brokers: 3,
    producers: 0,
    consumers: 0,
    hasTags: false,
    topics: [
      // A closed segment stores its producers, so only an active one can revive them.
      topic(ORDERS, rng.between(1, 2), { 'segment.ms': `${YEAR_MINUTES * 60_000}` }),
      topic(INVOICES, 1),
      topic(ACCOUNTS, 1, { 'key.index.enable': 'true' }),
      topic(STOCK, rng.between(1, 2), { 'cleanup.policy': 'compact' }),
    ],
    faults: base.faults.filter((fault) => !EXCLUDED_FAULTS.includes(fault)),
    faultEveryMs: rng.between(1500, 8000),
    controllerConfig: { ...base.controllerConfig, ...voters, 'broker.session.timeout.ms': 3 * HEARTBEAT_MS },
    brokerConfig: {
      ...base.brokerConfig,
      ...voters,
      'broker.heartbeat.interval.ms': HEARTBEAT_MS,
      'replica.lag.time.max.ms': rng.between(1500, 3000),
      // A leap in time runs no short timers, so logs must get their checkpoints in the seconds after it.
      'replica.high.watermark.checkpoint.interval.ms': 1000,
      'log.retention.check.interval.ms': 2000,
      'offsets.topic.num.partitions': 1,
      'offsets.retention.minutes': 10 * YEAR_MINUTES,
      'transaction.state.log.num.partitions': 1,
      'share.coordinator.state.topic.num.partitions': 1,
      'group.consumer.heartbeat.interval.ms': 1000,
      'group.consumer.session.timeout.ms': 6000,
    },
  };
}
