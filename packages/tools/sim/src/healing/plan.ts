/** Clusters for self-healing, with a short delay and faults that leave quiet times in between. */
import { planCluster } from '../cluster/plan.js';
import type { ClusterPlan, RunRequirement } from '../cluster/plan.js';
import type { Rng } from '../kernel/rng.js';

export const DELAY_MS = 3_000;
export const MAX_MOVES = 2;
export const BYTES_PER_SECOND = 200_000;
export const TOPIC = 'strict';

export function planHealing(rng: Rng, needs: readonly RunRequirement[]): ClusterPlan {
  const plan = planCluster(rng, needs);
  return {
    ...plan,
    brokers: 6,
    producers: 1,
    consumers: 1,
    // A partition with fewer replicas could not survive the loss of a broker.
    topics: plan.topics.filter(({ name }) => name === TOPIC).map((topic) => ({ ...topic, partitions: 8 })),
    faultEveryMs: rng.between(1_500, 5_000),
    controllerConfig: {
      ...plan.controllerConfig,
      'barnabas.healing.delay.ms': DELAY_MS,
      'barnabas.healing.max.moves': MAX_MOVES,
      'barnabas.healing.throttled.rate': BYTES_PER_SECOND,
    },
  };
}

/** Thirty brokers in three racks, of which one joins later. Each broker has about six replicas. */
export function planLargeCluster(rng: Rng, needs: readonly RunRequirement[]): ClusterPlan {
  const plan = planHealing(rng, needs);
  const topics = plan.topics.map((topic) => ({ ...topic, partitions: 60 }));
  return { ...plan, brokers: 30, racks: 3, minBrokers: 29, topics };
}
