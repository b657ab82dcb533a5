/** Looks up offsets in the partitions that share groups read. */
import { listOffsets } from '@barnabas/client';
import type { ClusterRouter } from '@barnabas/client/internals';
import type { MetadataImage } from '@barnabas/metadata';
import { v1 } from '@barnabas/protocol';
import type { SharePartitionId } from './core/index.js';

const LIST_OFFSETS_MS = 10_000;

type OffsetLookupSpec = 'earliest' | 'latest' | { readonly timestamp: number };
type Partitions = readonly { readonly sharePartition: Omit<SharePartitionId, 'groupId'> }[];

export class PartitionOffsets {
  constructor(private readonly ports: { readonly router: ClusterRouter; readonly image: () => MetadataImage }) {}

  /** Looks up each log's start, end, or first offset for a timestamp. Returns -1 if there is no such offset. */
  async find(
    partitions: Partitions,
    spec: OffsetLookupSpec,
    isolationLevel = v1.IsolationLevel.READ_UNCOMMITTED,
  ): Promise<number[]> {
    if (partitions.length === 0) return [];
    const { topics } = this.ports.image();
    const queries = partitions.map(({ sharePartition: { topicId, partition } }) => ({
      topic: topics.withId(topicId)?.name ?? '',
      topicId,
      partition,
      spec,
    }));
    const offsets = await listOffsets(this.ports.router, queries, { isolationLevel, timeoutMs: LIST_OFFSETS_MS });
    return offsets.map(({ offset }) => offset);
  }

  /** Like `find`, but returns the log end if there is no record at or after the timestamp. */
  async findOrEnd(partitions: Partitions, spec: OffsetLookupSpec): Promise<number[]> {
    const offsets = await this.find(partitions, spec);
    const without = partitions.filter((_, index) => (offsets[index] ?? -1) < 0);
    const ends = new Map((await this.find(without, 'latest')).map((end, index) => [without[index], end]));
    return partitions.map((partition, index) => ends.get(partition) ?? offsets[index] ?? 0);
  }
}
