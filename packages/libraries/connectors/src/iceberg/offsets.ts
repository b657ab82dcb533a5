/**
 * Stores each partition's offset in the table's snapshot summaries, so that offsets are committed atomically with the
 * rows and roll back with the table.
 *
 * Other writers create snapshots without offsets, so the latest snapshot that has them applies. After that snapshot
 * expires, a table property provides its offsets.
 */
import type { TableMetadata } from './metadata.js';
import { currentSnapshot, snapshotOf } from './metadata.js';

/**
 * The next offset of each partition, keyed by `TOPIC-PARTITION`. Each is also stored under `TOPIC-PARTITION@TOPICID`,
 * so that it is not applied to a topic with the same name and a different id.
 */
export type Offsets = ReadonlyMap<string, bigint>;

/** Returns the current topic id of a partition, or undefined if it is unknown. */
export type TopicIdOf = (place: string) => string | undefined;

/** Named as in Iceberg's own sink, after the consumer group. */
export const offsetsProperty = (connector: string): string => `kafka.connect.offsets.connect-${connector}`;

export function storedOffsets(metadata: TableMetadata, property: string, topicIdOf: TopicIdOf): Offsets {
  const offsets = new Map(offsetsIn(metadata, property));
  for (const name of [...offsets.keys()]) {
    const [place = '', topicId] = name.split('@');
    const known = topicIdOf(place);
    if (topicId === undefined || known === undefined || topicId === known) continue;
    offsets.delete(name);
    offsets.delete(place);
  }
  return offsets;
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
export function offsetsText(stored: Offsets, next: Offsets, topicIdOf: TopicIdOf): string {
  const offsets = new Map([...stored, ...next]);
  for (const [place, offset] of next) {
    const topicId = topicIdOf(place);
    if (topicId !== undefined) offsets.set(`${place}@${topicId}`, offset);
  }
  return JSON.stringify(Object.fromEntries([...offsets].map(([name, offset]) => [name, Number(offset)])));
}

function parse(text: string): Offsets {
  const offsets = JSON.parse(text) as Readonly<Record<string, number>>;
  return new Map(Object.entries(offsets).map(([name, next]) => [name, BigInt(next)]));
}
