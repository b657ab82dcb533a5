/**
 * Remembers from which topic a consumer last read each partition. An application may commit an offset by topic name
 * after that topic was recreated, and the offset would then skip the first records of the new one.
 */
import { partitionName } from '../records.js';
import type { TopicPartition } from '../records.js';
import type { AssignedPartition } from './assigned-partition.js';

/** A pattern may match ever new topics. */
const MAX_PARTITIONS = 10_000;

export class EarlierReads {
  /** By partition name, oldest first. */
  readonly #reads = new Map<string, { readonly topicId: string; readonly position: number }>();

  /** Call it before the partition is unassigned, or its position is reset or moved by a seek. */
  remember({ topic, partition, topicId, position }: AssignedPartition): void {
    if (topicId === undefined || topicId === '' || position <= 0) return;
    const name = partitionName(topic, partition);
    this.#reads.delete(name);
    this.#reads.set(name, { topicId, position });
    const [oldest = name] = this.#reads.keys();
    if (this.#reads.size > MAX_PARTITIONS) this.#reads.delete(oldest);
  }

  /** The id of the topic that was read earlier, if that read has reached the offset and the current one has not. */
  topicIdOf(
    { topic, partition, offset }: TopicPartition & { readonly offset: number },
    current: AssignedPartition | undefined,
  ): string | undefined {
    const read = this.#reads.get(partitionName(topic, partition));
    const isEarlier = read !== undefined && offset <= read.position && offset > Math.max(0, current?.position ?? 0);
    return isEarlier ? read.topicId : undefined;
  }
}
