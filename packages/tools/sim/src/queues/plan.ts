/** The queue parameters that a seed determines before a run starts: the cluster, the share groups, and the workers. */
import type { QueueOptions } from '@barnabas/client';
import { WEEK_MS } from '@barnabas/common';
import { planCluster } from '../cluster/plan.js';
import type { ClusterPlan, RunRequirement } from '../cluster/plan.js';
import type { Rng } from '../kernel/rng.js';

export const QUEUE = 'jobs';
export const DEAD_LETTERS = 'dead';
export const REPLIES = `${QUEUE}.replies`;

export interface QueueGroupPlan {
  readonly groupId: string;
  readonly workers: number;
  readonly options: Required<
    Pick<
      QueueOptions,
      | 'deliveryCountLimit'
      | 'recordLockDurationMs'
      | 'retryBackoffMs'
      | 'retryBackoffMaxMs'
      | 'deadLetterTopic'
      | 'order'
    >
  >;
}

export interface QueuesPlan {
  readonly groups: readonly QueueGroupPlan[];
  /** The average interval between records. */
  readonly sendEveryMs: number;
  readonly keys: number;
  /** The interval between coordinator faults. */
  readonly coordinatorEveryMs: number;
}

/** Excluded faults. Deleted records are never delivered, and a clock that is set back stalls delayed records. */
const EXCLUDED_FAULTS = ['deletedRecords', 'corruption', 'olderDisk', 'deletedTopic', 'clockStep'];

/** The settings of a queue's topic and its dead letter topic. In some runs, no record gets old enough. */
export function planRetention(rng: Rng): Readonly<Record<string, string>> {
  return { 'retention.ms': String(rng.pick([1000, 3000, WEEK_MS, WEEK_MS])), 'segment.ms': '500' };
}

/** Pruning rewrites batches, as compaction does. */
export const mayPrune = (retention: Readonly<Record<string, string>>): boolean =>
  Number(retention['retention.ms']) < WEEK_MS;

/** A small cluster, with enough time between faults for workers to make progress. */
export function planClusterOfQueues(rng: Rng, needs: readonly RunRequirement[]): ClusterPlan {
  const base = planCluster(rng, needs);
  // A quorum uses most of a run's events, and the cluster scenario already covers it.
  const voters = { 'controller.quorum.voters': base.controllerConfig['controller.quorum.voters']?.slice(0, 1) ?? [] };
  const retention = planRetention(rng);
  const topic = (name: string, partitions: number) => ({
    name,
    partitions,
    replicationFactor: 3,
    isRelaxed: false,
    isUnclean: false,
    isDeletable: false,
    config: { ...retention, 'min.insync.replicas': '2', 'file.delete.delay.ms': '100' },
  });
  return {
    ...base,
    mayAlterPolicies: mayPrune(retention),
    controllers: 1,
    brokers: 3,
    producers: 0,
    consumers: 0,
    topics: [topic(QUEUE, rng.between(1, 3)), topic(DEAD_LETTERS, 1)],
    faults: base.faults.filter((fault) => !EXCLUDED_FAULTS.includes(fault)),
    faultEveryMs: rng.between(1000, 6000),
    controllerConfig: { ...base.controllerConfig, ...voters },
    brokerConfig: {
      ...base.brokerConfig,
      ...voters,
      'log.retention.check.interval.ms': 500,
      'share.coordinator.state.topic.num.partitions': rng.between(1, 2),
      'offsets.commit.timeout.ms': rng.pick([1000, 5000]),
    },
  };
}

export function planClusterWithReplies(rng: Rng, needs: readonly RunRequirement[]): ClusterPlan {
  const base = planClusterOfQueues(rng, needs);
  return {
    ...base,
    topics: [
      ...base.topics,
      ...base.topics
        .slice(-1)
        .map((topic) => ({ ...topic, name: REPLIES, config: { ...topic.config, 'retention.ms': '-1' } })),
    ],
  };
}

export function planQueues(rng: Rng): QueuesPlan {
  const groups = Array.from({ length: rng.pick([1, 1, 2]) }, (_, index): QueueGroupPlan => {
    const retryBackoffMs = rng.pick([0, 100, 400]);
    return {
      groupId: `group-${index}`,
      workers: rng.between(1, 3),
      options: {
        retryBackoffMs,
        retryBackoffMaxMs: 2 * retryBackoffMs + 100,
        deliveryCountLimit: rng.between(2, 5),
        recordLockDurationMs: rng.pick([800, 2000]),
        deadLetterTopic: rng.chance(0.8) ? DEAD_LETTERS : '',
        order: rng.chance(0.8) ? 'key' : 'none',
      },
    };
  });
  return {
    groups,
    sendEveryMs: rng.between(50, 250),
    keys: rng.pick([1, 3, 8]),
    coordinatorEveryMs: rng.between(1500, 8000),
  };
}
