/**
 * Tracks replicas that reject writes because their disks are full, and brokers whose disks have all failed, as reported
 * in broker heartbeats. This state is not replicated: a new active controller rebuilds it from the next heartbeats.
 * Brokers of earlier releases do not report it.
 */
import type { internal } from '@barnabas/protocol';

export class FullReplicas {
  readonly #byBroker = new Map<number, ReadonlyMap<string, ReadonlySet<number>>>();
  readonly #failed = new Set<number>();

  /** Replaces the broker's previous report. */
  recordHeartbeat(brokerId: number, topics: readonly internal.FullTopic[], haveAllDisksFailed = false): void {
    if (haveAllDisksFailed) this.#failed.add(brokerId);
    else this.#failed.delete(brokerId);
    if (topics.length === 0) this.#byBroker.delete(brokerId);
    else this.#byBroker.set(brokerId, new Map(topics.map((topic) => [topic.topicId, new Set(topic.partitions)])));
  }

  /** Discards all reports, which are stale after a controller failover. */
  forget(): void {
    this.#byBroker.clear();
    this.#failed.clear();
  }

  /** The brokers without a working disk. */
  get failed(): ReadonlySet<number> {
    return this.#failed;
  }

  /** Whether any replica of the broker is full. */
  isAnyOf(brokerId: number): boolean {
    return this.#byBroker.has(brokerId);
  }

  /** The broker's full replicas. */
  of(brokerId: number): readonly { readonly topicId: string; readonly partitions: ReadonlySet<number> }[] {
    return Array.from(this.#byBroker.get(brokerId) ?? [], ([topicId, partitions]) => ({ topicId, partitions }));
  }

  has(brokerId: number, topicId: string, partition: number): boolean {
    return this.#byBroker.get(brokerId)?.get(topicId)?.has(partition) === true;
  }
}
