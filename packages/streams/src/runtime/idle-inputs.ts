/**
 * Tracks which partitions currently have nothing to read (max.task.idle.ms). A task with several inputs continues
 * without idle partitions but waits for the others, so records are processed in timestamp order even while catching up.
 */
import type { Consumer, TopicPartition } from '@barnabas/client';

const nameOf = ({ topic, partition }: TopicPartition): string => `${topic}-${partition}`;

export class IdleInputs {
  readonly #emptySince = new Map<string, number>();

  constructor(
    private readonly consumer: Pick<Consumer, 'currentLag'>,
    /** How long to wait for new records; -1: not even for those that are there. */
    private readonly maxIdleMs: number,
    private readonly now: () => number,
  ) {}

  has(partition: TopicPartition): boolean {
    if (this.maxIdleMs < 0) return true;
    if (this.#lagOf(partition) !== 0) return false;
    if (this.maxIdleMs === 0) return true;
    const name = nameOf(partition);
    const since = this.#emptySince.get(name) ?? this.now();
    this.#emptySince.set(name, since);
    return this.now() - since >= this.maxIdleMs;
  }

  /** Records of the partition have come. */
  filled(partition: TopicPartition): void {
    this.#emptySince.delete(nameOf(partition));
  }

  /** Undefined while the partition is not assigned yet, or nothing has been heard of it. */
  #lagOf(partition: TopicPartition): number | undefined {
    try {
      return this.consumer.currentLag(partition);
    } catch {
      return undefined;
    }
  }
}
