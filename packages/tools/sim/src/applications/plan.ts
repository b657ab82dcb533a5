/** The cluster of a run: small, and with enough time between faults for applications to make progress. */
import { planCluster } from '../cluster/plan.js';
import type { ClusterFault, ClusterPlan, RunRequirement } from '../cluster/plan.js';
import type { Rng } from '../kernel/rng.js';

/** These faults lose records, or act on the plan's topics. Applications create and change their own. */
const EXCLUDED: readonly ClusterFault[] = [
  'deletedRecords',
  'corruption',
  'olderDisk',
  'olderControllerDisk',
  'deletedTopic',
  'morePartitions',
  'reassignment',
  'unsteadyFollower',
  'burst',
];

export function planApplications(rng: Rng, needs: readonly RunRequirement[]): ClusterPlan {
  const base = planCluster(rng, needs);
  const sessionMs = rng.pick([3000, 6000]);
  // A quorum and short heartbeats would use most of a run's events, and the cluster scenario covers them.
  const voters = { 'controller.quorum.voters': base.controllerConfig['controller.quorum.voters']?.slice(0, 1) ?? [] };
  return {
    ...base,
    controllers: 1,
    brokers: 3,
    producers: 0,
    consumers: 0,
    topics: [],
    mayAlterPolicies: true,
    hasTags: false,
    faults: base.faults.filter((fault) => !EXCLUDED.includes(fault)),
    faultEveryMs: rng.between(3000, 20_000),
    controllerConfig: {
      ...base.controllerConfig,
      ...voters,
      'default.replication.factor': 2,
      'broker.session.timeout.ms': 3000,
    },
    brokerConfig: {
      ...base.brokerConfig,
      ...voters,
      'broker.heartbeat.interval.ms': 1000,
      'replica.lag.time.max.ms': 3000,
      'replica.high.watermark.checkpoint.interval.ms': 10_000,
      'barnabas.log.max.open.partitions': 1000,
      // A long timer, which fires when days pass.
      'log.retention.check.interval.ms': 300_000,
      'offsets.topic.num.partitions': 1,
      'offsets.topic.replication.factor': 2,
      'transaction.state.log.num.partitions': 1,
      'transaction.state.log.replication.factor': 2,
      'group.initial.rebalance.delay.ms': 0,
      'group.consumer.session.timeout.ms': sessionMs,
      'group.consumer.heartbeat.interval.ms': sessionMs / 3,
    },
  };
}
