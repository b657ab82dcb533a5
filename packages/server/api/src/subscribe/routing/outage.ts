/** Detects partitions that are currently unavailable on every node. */
import type { ClusterView } from '@barnabas/client/internals';
import { BarnabasError } from '@barnabas/protocol';

const NO_LEADER = -1;

/** LEADER_NOT_AVAILABLE if the metadata shows no leader. Undefined if there is one, or the partition is unknown. */
export function outageOf(view: ClusterView, topic: string, partition: number): BarnabasError | undefined {
  if (view.topic(topic)?.partitions[partition]?.leader !== NO_LEADER) return undefined;
  const text = `${topic}-${partition} has no leader because no eligible broker is available`;
  return new BarnabasError('LEADER_NOT_AVAILABLE', text, { topic, partition });
}
