/**
 * Corrupts a stored byte in one replica of a partition whose replicas are all in sync, so the others still have the
 * affected records. Skips the last entry, because a log treats damage at its tail as a torn write and truncates it.
 * Also skips a batch's leader epoch, because the CRC does not cover it and no read would detect the damage. (A batch's
 * offset is verified separately.)
 */
import type { Cluster } from './cluster.js';

/** Bytes of a stored batch. */
const LEADER_EPOCH = { from: 12, to: 16 };

export function corruptReplica(cluster: Cluster): void {
  const { rng, brokers, image, truth, trace, counters } = cluster;
  const { topic, partition } = rng.pick(cluster.partitions());
  const { id: topicId = '' } = image?.topics.named(topic) ?? {};
  const { replicas = [], isr = [] } = image?.topics.partition(topicId, partition) ?? {};
  if (replicas.length < 2 || isr.length < replicas.length || truth.isAnyCorrupt(topicId, partition)) return;
  const broker = brokers[rng.pick(replicas) - 1];
  const files = broker?.disk.files;
  const location = files?.locations().find((item) => item.endsWith(`-${partition}.${topicId}`));
  const file = location === undefined ? undefined : files?.disk(location);
  const entries = file?.synced.range({ chunkBytes: 1 }).slice(0, -1) ?? [];
  if (broker === undefined || entries.length === 0) return;
  trace.note(`  ${topic}-${partition} of ${broker.name} is corrupted`);
  counters.count('logs corrupted');
  truth.replica(broker.id, topicId, partition).markCorrupt();
  file?.corrupt(rng.pick(entries).key, (value) => {
    const position = rng.below(value.length);
    if (position < LEADER_EPOCH.from || position >= LEADER_EPOCH.to)
      value[position] = (value[position] ?? 0) ^ (1 << rng.below(8));
    return value;
  });
}
