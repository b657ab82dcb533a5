/**
 * The history reported to clients for one partition of one incarnation of a topic.
 *
 * If the topic is synced only by count or time (isRelaxed), a power loss may remove the tail of the log. Nothing is
 * then expected beyond the last known recovery point until the log is reopened and reports its end offset.
 */
import { Violation } from '../kernel/violation.js';
import { nameOf } from './batches.js';
import type { RecordTag } from './batches.js';
import type { TopicPlan } from './topics.js';

export class PartitionHistory {
  /** `<topic>-<partition>`, as producers call it. */
  readonly topicPartition: string;
  readonly #tags = new Map<number, RecordTag>();
  /** The offsets of idempotent producers' records. */
  readonly #offsets = new Map<string, number>();
  /** The exclusive end offset of the records reported to clients. */
  #reportedEndOffset = 0;
  /** Records below this offset were deleted on request, and the deletion was acknowledged. */
  deletedBefore = 0;
  /** The highest offset up to which a client has requested deletion, with or without a response. */
  requestedDeleteOffset = 0;
  /** The log's last reported recovery point. Records below it are durable. */
  recoveryPoint = 0;
  /** A power loss has occurred, which may have removed the tail of the log. */
  mayHaveLost = false;
  /** The tail of the log was lost, so a producer's record numbers may have a gap. */
  hasLost = false;
  /**
   * Stored bytes were corrupted. The log may go offline permanently, but must never serve a record that was not
   * produced.
   */
  isCorrupt = false;

  constructor(
    readonly plan: TopicPlan,
    readonly topicId: string,
    readonly partition: number,
  ) {
    this.topicPartition = `${plan.name}-${partition}`;
  }

  get reportedEndOffset(): number {
    return this.#reportedEndOffset;
  }

  at(offset: number): RecordTag | undefined {
    return this.#tags.get(offset);
  }

  recordReported(offset: number, tag: RecordTag, isIdempotent: boolean): void {
    // Damage at the end is truncated like a torn write, and other records reuse those offsets.
    if (this.isCorrupt) return;
    const name = nameOf(tag);
    const existing = this.#tags.get(offset);
    const knownName = existing === undefined ? name : nameOf(existing);
    if (knownName !== name) {
      throw new Violation('one-record-an-offset', 'the record at an offset has changed', {
        partition: this.topicPartition,
        offset,
        before: knownName,
        now: name,
      });
    }
    if (isIdempotent) this.#checkNotDuplicate(offset, name);
    this.#tags.set(offset, tag);
    this.#reportedEndOffset = Math.max(this.#reportedEndOffset, offset + 1);
  }

  /** Whether the log's contents are no longer guaranteed. */
  get isUnreliable(): boolean {
    return this.isCorrupt || this.hasLost || this.mayHaveLost;
  }

  powerLost(): void {
    if (this.plan.isRelaxed) this.mayHaveLost = true;
  }

  /** Forgets the records from this offset on, after a permitted loss. */
  forgetFrom(offset: number): void {
    this.mayHaveLost = false;
    // Records that reuse the lost offsets were never deleted.
    this.deletedBefore = Math.min(this.deletedBefore, offset);
    if (offset >= this.#reportedEndOffset) return;
    this.hasLost = true;
    for (let index = offset; index < this.#reportedEndOffset; index++) {
      const tag = this.#tags.get(index);
      if (tag === undefined) continue;
      this.#tags.delete(index);
      this.#offsets.delete(nameOf(tag));
    }
    this.#reportedEndOffset = offset;
  }

  #checkNotDuplicate(offset: number, name: string): void {
    const existing = this.#offsets.get(name) ?? offset;
    if (existing !== offset) {
      throw new Violation('no-duplicates', 'an idempotent producer’s record appears at two offsets', {
        partition: this.topicPartition,
        record: name,
        first: existing,
        second: offset,
      });
    }
    this.#offsets.set(name, offset);
  }
}
