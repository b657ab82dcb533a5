/**
 * The batches that the broker has acknowledged or served to clients. These must remain valid from then on, even after
 * crashes. The checkers compare the broker against this history only.
 */
import { present } from '@barnabas/common';
import { Violation } from '../kernel/violation.js';
import { nameOf } from './batches.js';
import type { RecordTag } from './batches.js';
import { PartitionHistory } from './partition-history.js';
import type { TopicPlan } from './topics.js';

/** One producer under one producer id. */
export interface Session {
  readonly id: number;
  readonly isIdempotent: boolean;
  /** The number of records created for each partition. */
  readonly made: Map<string, number>;
}

export class History {
  readonly #sessions = new Map<number, Session>();
  readonly #partitions = new Map<string, PartitionHistory>();
  /** Deleted topics. Nothing is expected of them, and they must not be reported. */
  readonly #removed = new Set<string>();

  newSession(isIdempotent: boolean): Session {
    const session = { id: this.#sessions.size, isIdempotent, made: new Map<string, number>() };
    this.#sessions.set(session.id, session);
    return session;
  }

  session(id: number): Session | undefined {
    return this.#sessions.get(id);
  }

  partition(topicId: string, partition: number): PartitionHistory | undefined {
    return this.#partitions.get(`${topicId}-${partition}`);
  }

  partitions(): Iterable<PartitionHistory> {
    return this.#partitions.values();
  }

  created(plan: TopicPlan, topicId: string): void {
    for (let partition = 0; partition < plan.partitions; partition++) {
      const history = new PartitionHistory(plan, topicId, partition);
      this.#partitions.set(`${topicId}-${partition}`, history);
    }
  }

  removed(topicId: string): void {
    this.#removed.add(topicId);
    for (const [key, history] of this.#partitions) if (history.topicId === topicId) this.#partitions.delete(key);
  }

  /**
   * Returns the partition that the broker refers to, or undefined if the broker has not learned of the topic's deletion
   * yet.
   */
  partitionUnlessDeleted(topicId: string, partition: number): PartitionHistory | undefined {
    if (this.#removed.has(topicId)) return undefined;
    return present(this.partition(topicId, partition), 'the partition that the broker refers to', { topicId });
  }

  /** Records that the broker reported this record to a client at this offset. */
  recordReported(partition: PartitionHistory, offset: number, tag: RecordTag): void {
    const session = this.#sessions.get(tag.session);
    const created = session?.made.get(tag.topicPartition) ?? 0;
    if (session === undefined || tag.topicPartition !== partition.topicPartition || tag.number >= created) {
      throw new Violation('contents', 'a record was never sent to this partition', {
        partition: partition.topicPartition,
        offset,
        record: nameOf(tag),
      });
    }
    partition.recordReported(offset, tag, session.isIdempotent);
  }

  /** Records a power loss. */
  powerLost(): void {
    for (const partition of this.#partitions.values()) partition.powerLost();
  }
}
