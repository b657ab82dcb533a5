/**
 * The broker events of a run, besides the faults: one is lost permanently and a new one is added. In some runs a
 * second one is down for long, all are restarted in turn, or a disk fills up.
 *
 * Simulated disks have no size, so the brokers' disk reports are synthesized here. Each replica takes 4% of a disk.
 */
import { present } from '@barnabas/common';
import type { ClusterAdmin } from '../cluster/clients/admin.js';
import type { Cluster } from '../cluster/cluster.js';
import type { BrokerNode } from '../cluster/nodes/broker-node.js';
import { DELAY_MS, TOPIC } from './plan.js';

const REPLICA_PERCENT = 4;

export class BrokerEvents {
  readonly lost: BrokerNode;
  readonly added: BrokerNode;
  /** The percentage of each disk that other programs use. */
  readonly #foreign = new Map<number, number>();
  #pending = 0;

  constructor(
    private readonly cluster: Cluster,
    private readonly admin: ClusterAdmin,
  ) {
    const { brokers, rng } = cluster;
    this.lost = rng.pick(brokers.slice(0, -1));
    this.added = present(brokers.at(-1), 'a broker');
    remove(this.added);
    this.#pending++;
    cluster.watch((image) => {
      if (image.topics.named(TOPIC) === undefined) return false;
      this.#pending--;
      this.#begin();
      return true;
    });
    this.#reportDisks();
  }

  get isOver(): boolean {
    return this.#pending === 0;
  }

  usageOf(brokerId: number): number {
    return (this.#foreign.get(brokerId) ?? 0) + REPLICA_PERCENT * this.#replicasOf(brokerId).length;
  }

  #begin(): void {
    const { brokers, rng } = this.cluster;
    const others = brokers.filter((broker) => broker !== this.lost && broker !== this.added);
    if (rng.chance(0.5)) this.#after(100, 'manual reassignment', () => this.admin.reassignRandomPartition());
    this.#after(rng.between(500, 1_500), 'broker lost', () => remove(this.lost));
    const second = rng.pick(others);
    if (rng.chance(0.4)) {
      this.#after(rng.between(500, 1_500), 'second broker down', () => remove(second));
      this.#after(3 * DELAY_MS, 'second broker back', () => (second.isAbsent = false));
    } else if (rng.chance(0.5)) {
      for (const [at, broker] of others.entries())
        this.#after(DELAY_MS + 900 * at, 'rolling restart', () => broker.stop(500));
    }
    if (rng.chance(0.5))
      this.#after(rng.between(1, 4) * DELAY_MS, 'disk filling', () => this.#foreign.set(second.id, 78));
    this.#after(rng.between(3, 4) * DELAY_MS, 'broker added', () => (this.added.isAbsent = false));
    // The disk is freed again, which makes its broker look as if it needed its replicas back.
    if (rng.chance(0.5)) this.#after(4.5 * DELAY_MS, 'disk freed', () => this.#foreign.clear());
  }

  #after(ms: number, what: string, act: () => unknown): void {
    const { scheduler, counters, trace } = this.cluster;
    this.#pending++;
    scheduler.after(ms, what, () => {
      this.#pending--;
      counters.count(what);
      trace.note(`  ${what}`);
      act();
    });
  }

  #replicasOf(brokerId: number): readonly { topicId: string; partition: number; sizeBytes: number }[] {
    const topic = this.cluster.image?.topics.named(TOPIC);
    return (topic?.partitions ?? []).flatMap(({ replicas, addingReplicas }, partition) =>
      replicas.includes(brokerId) && !addingReplicas.includes(brokerId)
        ? [{ topicId: topic?.id ?? '', partition, sizeBytes: REPLICA_PERCENT }]
        : [],
    );
  }

  #reportDisks(): void {
    const { scheduler, brokers, controllers } = this.cluster;
    for (const { id } of brokers.filter(({ isServing }) => isServing)) {
      const report = {
        totalBytes: 100,
        usableBytes: Math.max(0, 100 - this.usageOf(id)),
        replicas: [...this.#replicasOf(id)],
      };
      for (const { runtime } of controllers) runtime?.healer.history.disks.set(id, [report]);
    }
    scheduler.after(300, 'disk reports', () => this.#reportDisks());
  }
}

function remove(broker: BrokerNode): void {
  broker.isAbsent = true;
  broker.kill();
}
