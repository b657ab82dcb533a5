/**
 * The operator of a simulated cluster, which restarts machines. If a broker holds the last complete replica of a
 * partition and cannot use it, the operator restarts the broker, or accepts the data loss if the replica is corrupt or
 * was restored from an older copy. The operator ignores transient failures: the cluster must recover by itself.
 */
import type { ReplicaPartition } from '@barnabas/broker/parts';
import { isTransient } from '../disk/disk-errors.js';
import type { ClusterAdmin } from './clients/admin.js';
import type { Cluster } from './cluster.js';
import type { BrokerNode } from './nodes/broker-node.js';

export class Operator {
  constructor(
    private readonly cluster: Cluster,
    private readonly admin: ClusterAdmin,
    /** Whether it postpones an unclean election while the dry run lists a replica that could not be inspected. */
    private readonly waitsForAllReplicas = false,
  ) {
    this.#scheduleNextAction();
  }

  #scheduleNextAction(): void {
    const { scheduler, rng, nodes, brokers, isWindingDown } = this.cluster;
    scheduler.after(rng.between(100, 1500), 'operator', () => {
      for (const node of nodes) if (node.isDown && (isWindingDown || rng.chance(0.5))) node.start();
      for (const broker of brokers) this.#repair(broker);
      this.#scheduleNextAction();
    });
  }

  #repair(broker: BrokerNode): void {
    const { truth } = this.cluster;
    const failed = offlineLastReplicas(broker);
    const isDamaged = ({ topicId, partition, replicas, lost }: ReplicaPartition): boolean =>
      truth.replica(broker.id, topicId, partition).isCorrupt
        ? replicas.length > 1
        : lost !== undefined && broker.disk.wasRestored;
    const damaged = failed.find(isDamaged);
    if (damaged !== undefined) {
      const { topic, topicId, partition } = damaged;
      truth.partition(topic, topicId, partition).mayHaveLost = true;
      this.admin.electUncleanly({ topic, partition }, this.waitsForAllReplicas);
    } else if (failed.some(({ log }) => log.kind === 'offline' && !isTransient(log.reason))) broker.stop(1000);
  }
}

/** The broker's failed logs of partitions that have no other broker in ISR or eligible replicas. */
function offlineLastReplicas({ id, isServing, node, image }: BrokerNode): readonly ReplicaPartition[] {
  if (!isServing || node === undefined) return [];
  return [...node.driver.partitions()].filter(({ log, topicId, partition }) => {
    const { isr = [], eligibleLeaderReplicas = [] } = image?.topics.partition(topicId, partition) ?? {};
    return log.kind === 'offline' && [...isr, ...eligibleLeaderReplicas].every((other) => other === id);
  });
}
