/** The brokers' rules for the size of an ISR. Controllers, metrics and health checks apply the same rules. */

export interface ReplicaLists {
  readonly replicas: readonly number[];
  readonly addingReplicas?: readonly number[];
}

/**
 * The number of in-sync replicas that a write needs: min.insync.replicas, or all replicas if there are fewer. Replicas
 * that a reassignment is adding do not count, or a move would stop the writes until they have caught up.
 */
export function requiredIsrOf(minInSyncReplicas: number, lists: ReplicaLists): number {
  return Math.min(minInSyncReplicas, replicationFactorOf(lists));
}

/** As in Kafka, replicas that a reassignment is adding do not count. */
export function replicationFactorOf({ replicas, addingReplicas }: ReplicaLists): number {
  return replicas.length - (addingReplicas?.length ?? 0);
}

export function isUnderReplicated(partition: ReplicaLists & { readonly isr: readonly number[] }): boolean {
  return partition.isr.length < replicationFactorOf(partition);
}
