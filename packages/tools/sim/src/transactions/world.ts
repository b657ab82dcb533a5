/** A small cluster for transactions, with enough time between faults for them to make progress. */
import { Cluster } from '../cluster/cluster.js';
import { planCluster } from '../cluster/plan.js';
import type { ClusterPlan, RunRequirement } from '../cluster/plan.js';
import type { ClusterBug } from '../cluster/injected-bugs/injected-bug.js';
import type { Rng } from '../kernel/rng.js';

/** The topic in which conditional appends race. No transaction writes to it. */
export const CONDITIONAL_TOPIC = 'decided';

export class TransactionsWorld extends Cluster {
  constructor(seed: number, bug: ClusterBug) {
    super(seed, bug, plan);
  }

  get conditionalPartitions(): number {
    return this.plan.topics.find(({ name }) => name === CONDITIONAL_TOPIC)?.partitions ?? 0;
  }

  /** The partitions that transactions write to. */
  transactional() {
    return this.partitions().filter(({ topic }) => topic !== CONDITIONAL_TOPIC);
  }

  /** The highest end offset of any replica, by partition. No record has been written beyond it. */
  ends(): ReadonlyMap<string, number> {
    return new Map(
      this.transactional().map(({ topic, partition }) => {
        const topicId = this.image?.topics.named(topic)?.id ?? '';
        const ends = this.brokers.map(({ id }) => this.truth.replica(id, topicId, partition).endOffset);
        return [`${topic}-${partition}`, Math.max(...ends)];
      }),
    );
  }

  /** Whether the topics exist. */
  get isReady(): boolean {
    return this.plan.topics.every(({ name }) => this.image?.topics.named(name) !== undefined);
  }
}

/** Excluded faults. They delete records or recreate a topic, which would remove part of a transaction. */
const DESTRUCTIVE = ['deletedRecords', 'corruption', 'olderDisk', 'deletedTopic'];

function plan(rng: Rng, needs: readonly RunRequirement[]): ClusterPlan {
  const base = planCluster(rng, needs);
  const config = { 'retention.ms': '-1', 'min.insync.replicas': '2', 'file.delete.delay.ms': '100' };
  const common = { replicationFactor: 3, isRelaxed: false, isUnclean: false, isDeletable: false };
  return {
    ...base,
    brokers: 3,
    producers: 0,
    consumers: 0,
    topics: [
      { name: 'strict', partitions: rng.between(2, 4), ...common, config },
      {
        name: CONDITIONAL_TOPIC,
        partitions: rng.between(1, 2),
        ...common,
        config: { ...config, 'key.index.enable': 'true' },
      },
    ],
    faults: base.faults.filter((fault) => !DESTRUCTIVE.includes(fault)),
    faultEveryMs: rng.between(500, 4000),
    brokerConfig: {
      ...base.brokerConfig,
      'transaction.state.log.num.partitions': rng.between(1, 2),
      'offsets.commit.timeout.ms': rng.pick([1000, 5000]),
    },
  };
}
