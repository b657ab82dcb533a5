/**
 * Waits for a follower to join an ISR, and acts at that moment. If the leader fails right then, a follower that was
 * admitted too early is missing records that only the leader had.
 */
import { NO_LEADER } from '@barnabas/metadata';
import type { Cluster } from './cluster.js';
import type { BrokerNode } from './nodes/broker-node.js';

export interface PartitionRef {
  readonly topic: string;
  readonly partition: number;
}

/** Acts once the partition's ISR has expanded `times` times. The second expansion may come from a delayed request. */
export function onIsrExpansion(
  cluster: Cluster,
  at: PartitionRef,
  times: number,
  act: (leader: BrokerNode) => void,
): void {
  let remaining = times;
  let existing = isrOf(cluster, at);
  cluster.watch((image) => {
    const { leader, isr } = image.topics.named(at.topic)?.partitions[at.partition] ?? { leader: NO_LEADER, isr: [] };
    if (isr.some((id) => !existing.includes(id))) remaining -= 1;
    existing = isr;
    const node = cluster.brokers[leader - 1];
    if (remaining > 0 || node === undefined) return false;
    cluster.scheduleFault(cluster.rng.between(0, 40), 'a follower was admitted', () => act(node));
    return true;
  });
}

function isrOf({ image }: Cluster, { topic, partition }: PartitionRef): readonly number[] {
  return image?.topics.named(topic)?.partitions[partition]?.isr ?? [];
}
