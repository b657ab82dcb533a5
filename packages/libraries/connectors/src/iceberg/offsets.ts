/**
 * Stores each partition's offset in the table's snapshot summaries, so that offsets are committed atomically with the
 * rows and roll back with the table.
 *
 * Other writers create snapshots without offsets, so the latest snapshot that has them applies. After that snapshot
 * expires, a table property provides its offsets.
 */
import { resumePosition } from '@barnabas/connect';
import type { GivenPartition } from '@barnabas/connect';
import type { TableMetadata } from './metadata.js';
import { currentSnapshot, snapshotOf } from './metadata.js';

/**
 * The next offset of each partition, keyed by `TOPIC-PARTITION`. Each is also stored under `TOPIC-PARTITION@TOPICID`,
 * and the lineage version under `TOPIC-PARTITION#version`, so that it applies to a mirror but not to a recreated topic.
 */
export type Offsets = ReadonlyMap<string, bigint>;

/** Returns an assigned partition by its key. */
export type PartitionOf = (place: string) => GivenPartition | undefined;

/** Named as in Iceberg's own sink, after the consumer group. */
export const offsetsProperty = (connector: string): string => `kafka.connect.offsets.connect-${connector}`;

/** The offsets of assigned partitions are moved to their current topics. */
export function storedOffsets(metadata: TableMetadata, property: string, assigned: PartitionOf): Offsets {
  const offsets = new Map(offsetsIn(metadata, property));
  for (const [name, offset] of [...offsets]) {
    const [place = '', topicId] = name.split('@');
    const partition = assigned(place);
    if (topicId === undefined || partition?.topicId === undefined) continue;
    const version = offsets.get(`${place}#version`);
    const stored = { offset, topicId, version: version === undefined ? undefined : Number(version) };
    const resumed = resumePosition(partition, stored);
    for (const key of [name, place, `${place}#version`]) offsets.delete(key);
    if (resumed.offset > 0n) setOffset(offsets, place, resumed.offset, partition);
  }
  return offsets;
}

function setOffset(offsets: Map<string, bigint>, place: string, offset: bigint, partition?: GivenPartition): void {
  offsets.set(place, offset);
  if (partition?.topicId !== undefined) offsets.set(`${place}@${partition.topicId}`, offset);
  if (partition?.lineage !== undefined) offsets.set(`${place}#version`, BigInt(partition.lineage.version));
}

function offsetsIn(metadata: TableMetadata, property: string): Offsets {
  let snapshot = currentSnapshot(metadata);
  while (snapshot !== undefined) {
    const text = snapshot.summary?.[property];
    if (text !== undefined) return parse(text);
    const parent = snapshot['parent-snapshot-id'];
    if (parent === undefined || parent === null) return new Map();
    snapshot = snapshotOf(metadata, parent);
    if (snapshot === undefined) return parse(metadata.properties?.[property] ?? '{}');
  }
  return new Map();
}

/** `next` holds the offsets that have changed since they were stored. */
export function offsetsText(stored: Offsets, next: Offsets, assigned: PartitionOf): string {
  const offsets = new Map([...stored, ...next]);
  for (const [place, offset] of next) setOffset(offsets, place, offset, assigned(place));
  return JSON.stringify(Object.fromEntries([...offsets].map(([name, offset]) => [name, Number(offset)])));
}

function parse(text: string): Offsets {
  const offsets = JSON.parse(text) as Readonly<Record<string, number>>;
  return new Map(Object.entries(offsets).map(([name, next]) => [name, BigInt(next)]));
}
