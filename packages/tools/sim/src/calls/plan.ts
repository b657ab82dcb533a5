/** The parameters of the calls scenario that a seed determines before a run starts. */
import { present } from '@barnabas/common';
import { replyTopicOf } from '@barnabas/protocol';
import type { ClusterPlan, RunRequirement } from '../cluster/plan.js';
import type { TopicPlan } from '../cluster/topics.js';
import { planClusterOfGateways } from '../gateways/plan.js';
import type { Rng } from '../kernel/rng.js';
import { mayPrune, planRetention } from '../queues/plan.js';
import { CALLS, DEAD_LETTERS } from './service.js';

export const DELIVERY_LIMIT = 4;
export const TARGET_TIMEOUT_MS = 2000;

/** In a calm run only the target fails, so nothing else can explain a dead letter or a late response. */
export const isCalm = (seed: number): boolean => seed % 3 === 1;

/** Whether the run includes an outage of minutes, which takes most of its events. */
export const hasLongOutage = (seed: number): boolean => seed % 12 === 4;

export function planClusterOfCalls(rng: Rng, needs: readonly RunRequirement[], seed: number): ClusterPlan {
  const base = planClusterOfGateways(rng, needs);
  const model = present(base.topics[0], 'a topic');
  const topic = (name: string, partitions: number, config: TopicPlan['config'] = {}): TopicPlan => ({
    ...model,
    name,
    partitions,
    config: { ...model.config, ...config },
  });
  const retention = planRetention(rng);
  return {
    ...base,
    mayAlterPolicies: mayPrune(retention),
    topics: [
      topic(CALLS, rng.between(1, 2), retention),
      topic(DEAD_LETTERS, 1, retention),
      topic(replyTopicOf(CALLS), 1, { 'key.index.enable': 'true' }),
    ],
    faults: isCalm(seed) ? [] : base.faults,
    // The checks compare deadlines that were computed on different machines.
    maxDrift: 0,
  };
}
