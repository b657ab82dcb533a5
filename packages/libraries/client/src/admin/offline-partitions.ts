/** Finds partitions that accept no writes. See share-group-state.ts for why these are functions and not methods. */
import { partitionPageKey, readPages } from '@barnabas/protocol';
import type { BarnabasError, PageRequest } from '@barnabas/protocol';
import type { AdminCallOptions } from './admin-types.js';
import { Admin } from './admin.js';
import type { OfflinePartition, PartitionReplicas, TopicSelection } from './cluster-types.js';

/**
 * Returns why a partition accepts no writes. Undefined if it is writable, or if its leader is merely changing or slow.
 */
export function offlineReason({ error, writeError }: PartitionReplicas): BarnabasError | undefined {
  const isOffline = error?.errorName === 'KAFKA_STORAGE_ERROR' || error?.errorName === 'LEADER_NOT_AVAILABLE';
  return isOffline ? error : writeError;
}

/**
 * Lists the partitions that accept no writes for any reason, in the given topics or in all topics, including internal
 * ones.
 */
export async function listOfflinePartitions(
  admin: Pick<Admin, 'describeReplicas'>,
  options: AdminCallOptions & { readonly topics?: readonly TopicSelection[] } = {},
): Promise<readonly OfflinePartition[]> {
  return (await admin.describeReplicas(options)).flatMap(asOffline);
}

/**
 * Lists the partitions that have a leader, which reports that they reject writes. Leaders send only those. Stops after
 * the page that reaches `limit`.
 */
export async function listUnwritablePartitions(
  admin: Admin,
  options: AdminCallOptions,
  limit: number = Infinity,
): Promise<readonly OfflinePartition[]> {
  const fetchPage = (page: PageRequest) =>
    Admin.replicaPage(admin, { topics: [], unwritableOnly: true, ...page }, options);
  const found: OfflinePartition[] = [];
  for await (const page of readPages(fetchPage, partitionPageKey)) {
    // A node of an earlier release returns all partitions.
    for (const described of page) found.push(...asOffline(described));
    if (found.length >= limit) break;
  }
  return found;
}

function asOffline(described: PartitionReplicas): readonly OfflinePartition[] {
  const { topic, partition } = described;
  const reason = offlineReason(described);
  return reason === undefined ? [] : [{ topic, partition, reason }];
}
