/** Classifies a partition's replication problems for `topics describe` and `cluster health`. */
import type { Admin, AdminCallOptions, PartitionDescription, TopicDescription } from '@barnabas/client';

/** As in Kafka, replicas that a reassignment is adding do not count as missing. */
export function isUnderReplicated({ replicas, isr, addingReplicas }: PartitionDescription): boolean {
  return isr.length < replicas.length - addingReplicas.length;
}

/** min.insync.replicas of each topic. */
export async function minIsrOf(
  admin: Admin,
  topics: readonly TopicDescription[],
  options: AdminCallOptions = {},
): Promise<ReadonlyMap<string, number>> {
  if (topics.length === 0) return new Map();
  const resources = topics.map(({ name }) => ({ type: 'topic', name }) as const);
  const described = await admin.describeConfigs(resources, { ...options, keys: ['min.insync.replicas'] });
  return new Map(described.map(({ resource, entries }) => [resource.name, Number(entries[0]?.value ?? 1)]));
}
