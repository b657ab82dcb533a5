/**
 * Keeps each key of a storage topic in one partition, even if partitions are added to the topic. Otherwise a key's
 * records would have no order, and an old value could replace a newer one the next time that the topic is read.
 */
import { partitionForKey } from '@barnabas/client';
import type { ConsumerRecord } from '@barnabas/client';

export class KeyPartitions {
  readonly #latest = new Map<string, { readonly partition: number; readonly timestamp: number }>();

  /** New keys are spread over the first `count` partitions. */
  constructor(private readonly count: number) {}

  /** Notes a record that was read. Returns false if its key has a later record in another partition. */
  accept(key: string, { partition, timestamp }: Pick<ConsumerRecord, 'partition' | 'timestamp'>): boolean {
    const latest = this.#latest.get(key);
    if (latest !== undefined && latest.partition !== partition && latest.timestamp > timestamp) return false;
    this.#latest.set(key, { partition, timestamp });
    return true;
  }

  /** The partition to which a key must be written. */
  partitionOf(key: string): number {
    return this.#latest.get(key)?.partition ?? partitionForKey(Buffer.from(key), this.count);
  }
}
