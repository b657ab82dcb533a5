/**
 * Chooses partitions for records without a key, with state shared by all callers. It sticks to one partition for a
 * while so that batches fill, and rarely picks a partition that has many batches waiting.
 */
import { StickyPartitions } from '@barnabas/client/internals';
import type { PartitionerTopic } from '@barnabas/client';
import type { TopicMetadata } from '@barnabas/client/internals';
import type { Random } from '@barnabas/common';

export class StickyTopics {
  /** A topic's metadata object is replaced whenever its partitions or leaders change. */
  readonly #topics = new WeakMap<TopicMetadata, StickyTopic>();

  constructor(
    private readonly random: Random,
    private readonly stickyBytes: number,
  ) {}

  of(topic: TopicMetadata): StickyTopic {
    let sticky = this.#topics.get(topic);
    if (sticky === undefined) {
      sticky = new StickyTopic(topic, this.random, this.stickyBytes);
      this.#topics.set(topic, sticky);
    }
    return sticky;
  }
}

export class StickyTopic extends StickyPartitions {
  readonly #waiting: number[];

  constructor({ name, partitions }: TopicMetadata, random: Random, stickyBytes: number) {
    const waiting = partitions.map(() => 0);
    const topic: PartitionerTopic = {
      name,
      partitionCount: partitions.length,
      isAvailable: (partition) => (partitions[partition]?.leader ?? -1) >= 0,
    };
    super(topic, { stickyBytes, random, queueLength: (partition) => waiting[partition] ?? 0 });
    this.#waiting = waiting;
  }

  /** Counts a new pending batch for the partition. */
  began(partition: number): void {
    this.#waiting[partition] = (this.#waiting[partition] ?? 0) + 1;
  }

  ended(partition: number): void {
    this.#waiting[partition] = (this.#waiting[partition] ?? 0) - 1;
  }
}
