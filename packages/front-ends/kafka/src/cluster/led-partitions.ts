/**
 * The partitions that this broker has led while one connection used them. A transactional write for one of them may be
 * late once another broker leads. Any other was sent here regardless of the leader, and is forwarded.
 */
import type { ClusterView } from './cluster-view.js';

export class LedPartitions {
  readonly #led = new Set<string>();

  /** Call it for every write. Returns whether this broker leads the partition, or did at an earlier call. */
  observe(cluster: Pick<ClusterView, 'isDirect' | 'newLeader'>, topic: string, partition: number): boolean {
    if (!cluster.isDirect(topic, partition)) return false;
    const key = `${topic}/${partition}`;
    if (cluster.newLeader(topic, partition) === undefined) this.#led.add(key);
    return this.#led.has(key);
  }
}
