/**
 * Connect's workers create their topics when they start, so on a standby they may do so before the source cluster has
 * them. As long as nothing was written to them, they can still become mirrors.
 */
import type { Admin } from '@barnabas/client';
import type { MetadataImage } from '@barnabas/metadata';
import { STATE_TOPICS } from '@barnabas/protocol/shared-topic';

type Offsets = Pick<Admin, 'listOffsets'>;
type Topic = { readonly name: string; readonly partitionCount: number };

/**
 * The names of Connect's local topics, if none has ever had a record and the source's have. Otherwise this cluster
 * runs its own connectors, or two idle clusters would mirror each other. `wanted` are the link's source topics.
 */
export async function idleConnectTopics(
  image: MetadataImage,
  wanted: readonly Topic[],
  clusters: { readonly local: Offsets; readonly source: Offsets },
): Promise<string[]> {
  const names = [...STATE_TOPICS].filter((name) => name.startsWith('connect-'));
  const local = names.flatMap((name) => image.topics.named(name) ?? []).filter(({ mirror }) => mirror === undefined);
  const remote = wanted.filter(({ name }) => local.some((topic) => topic.name === name));
  const sizes = local.map(({ name, partitions }) => ({ name, partitionCount: partitions.length }));
  if (remote.length === 0 || (await hasRecords(clusters.local, sizes))) return [];
  return (await hasRecords(clusters.source, remote)) ? remote.map(({ name }) => name) : [];
}

async function hasRecords(admin: Offsets, topics: readonly Topic[]): Promise<boolean> {
  const queries = topics.flatMap(({ name: topic, partitionCount: length }) =>
    Array.from({ length }, (_, partition) => ({ topic, partition, spec: 'latest' as const })),
  );
  return (await admin.listOffsets(queries, { isolationLevel: 'read_uncommitted' })).some(({ offset }) => offset > 0);
}
