/** The rule by which brokers accept writes with acks=all. Controllers and health checks apply the same rule. */

export interface ReplicaLists {
  readonly replicas: readonly number[];
  readonly addingReplicas?: readonly number[];
}

/**
 * The number of in-sync replicas that a write needs: min.insync.replicas, or all replicas if there are fewer. Replicas
 * that a reassignment is adding do not count, or a move would stop the writes until they have caught up.
 */
export function requiredIsrOf(minInSyncReplicas: number, { replicas, addingReplicas }: ReplicaLists): number {
  return Math.min(minInSyncReplicas, replicas.length - (addingReplicas?.length ?? 0));
}
