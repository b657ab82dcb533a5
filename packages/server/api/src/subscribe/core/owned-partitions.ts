/**
 * The partitions that the client owns, looked up by topic name, topic id, or both.
 *
 * Invariants:
 *   OPS1  topic name and partition number are unique: a recreated topic's partition is added only after the deleted
 *         topic's has been removed
 *   OPS2  a lookup with a topic id never returns a partition of another topic with the same name
 */
import type { OwnedPartition } from './owned-partition.js';
import { keyOf } from './types.js';
import type { NamedPartition } from './types.js';

export class OwnedPartitions implements Iterable<OwnedPartition> {
  readonly #byName = new Map<string, OwnedPartition>();
  readonly #byId = new Map<string, OwnedPartition>();

  [Symbol.iterator](): Iterator<OwnedPartition> {
    return this.#byName.values();
  }

  has(owned: OwnedPartition): boolean {
    return this.#byName.get(owned.key) === owned;
  }

  find(named: NamedPartition): OwnedPartition | undefined {
    const { topic, topicId = '', partition } = named;
    if (topic === '') return this.#byId.get(idKey(topicId, partition));
    const owned = this.#byName.get(keyOf(named));
    const isAnother = topicId !== '' && owned !== undefined && owned.topicId !== '' && owned.topicId !== topicId;
    return isAnother ? undefined : owned;
  }

  add(owned: OwnedPartition): void {
    this.#byName.set(owned.key, owned);
    if (owned.topicId !== '') this.#byId.set(idKey(owned.topicId, owned.partition), owned);
  }

  /** Sets the topic id of a partition that was resumed by name only. */
  identify(owned: OwnedPartition, topicId: string): void {
    owned.topicId = topicId;
    this.add(owned);
  }

  delete(owned: OwnedPartition): void {
    if (!this.has(owned)) return;
    this.#byName.delete(owned.key);
    this.#byId.delete(idKey(owned.topicId, owned.partition));
  }
}

function idKey(topicId: string, partition: number): string {
  return `${topicId}/${partition}`;
}
