/**
 * The committed records of one partition: everything that any leader's high watermark has covered. Every leader, every
 * replica below its high watermark, and every response to a client must agree with them from then on. This holds across
 * crashes and elections, unless the partition has weaker guarantees.
 */
import { firstNotBefore } from '@barnabas/common';
import { isInternalTopic } from '@barnabas/metadata';
import { Violation } from '../../kernel/violation.js';
import { RecordTagChecks } from './record-tags.js';
import type { ReplicaLog, ShadowBatch } from './replica-log.js';

export interface TruthOptions {
  /** The offset below which committed records may have been deleted. */
  readonly deletable: () => number;
  readonly hasTags: boolean;
  readonly onLoss: () => void;
  readonly onCommitted: (partition: PartitionTruth, batch: ShadowBatch) => void;
  /** Whether the broker may lead without the records that it lost in a power failure. */
  readonly isLossPermitted: (brokerId: number) => boolean;
}

interface Leader {
  readonly id: number;
  readonly epoch: number;
  readonly log: ReplicaLog;
}

interface Divergence {
  /** The batch's index among the committed batches. */
  readonly index: number;
  readonly expected: ShadowBatch | undefined;
  readonly found: ShadowBatch | undefined;
}

export class PartitionTruth {
  readonly #batches: ShadowBatch[] = [];
  readonly #tags = new RecordTagChecks();
  #endOffset = 0;
  #highestEndOffset = 0;
  /** Whether any elected leader's log is accepted as the truth, because unclean elections are allowed. */
  mayHaveLost = false;
  /** The leader of the highest epoch that had one. */
  #leader: Leader | undefined;
  /** Committed batches that were lost in a permitted way, by fingerprint. */
  readonly #lost = new Map<string, ShadowBatch>();

  constructor(
    readonly topic: string,
    readonly topicId: string,
    readonly partition: number,
    private readonly parts: TruthOptions,
  ) {}

  get name(): string {
    return `${this.topic}-${this.partition}`;
  }

  get endOffset(): number {
    return this.#endOffset;
  }

  /** The highest end offset ever reached. It exceeds the current one only after a permitted loss. */
  get highestEndOffset(): number {
    return this.#highestEndOffset;
  }

  get hasLost(): boolean {
    return this.mayHaveLost || this.#lost.size > 0;
  }

  /** The tag of a committed record; undefined if none is at the offset. */
  tagAt(offset: number): string | undefined {
    const batch = this.#batchAt(offset);
    return batch?.values[offset - batch.baseOffset];
  }

  isCommitted({ baseOffset, fingerprint }: ShadowBatch): boolean {
    return this.#batchAt(baseOffset)?.fingerprint === fingerprint;
  }

  /** Whether the record is committed at this offset, or was until a permitted loss. */
  hasHeld(offset: number, tag: string): boolean {
    if (this.tagAt(offset) === tag) return true;
    for (const { baseOffset, values } of this.#lost.values()) if (values[offset - baseOffset] === tag) return true;
    return false;
  }

  /** Records a leader for this epoch. Its log must contain all committed records. */
  led(brokerId: number, epoch: number, log: ReplicaLog): void {
    if (this.#leader !== undefined && this.#leader.epoch >= epoch) return;
    this.#leader = { id: brokerId, epoch, log };
    this.#compareLeader(this.#leader, 0, this.#endOffset);
  }

  /** A leader's high watermark has risen. */
  committed(brokerId: number, epoch: number, log: ReplicaLog, highWatermark: number): void {
    if (highWatermark <= this.#endOffset) return;
    const added = log.between(this.#endOffset, highWatermark);
    const later = this.#leader;
    const isPast = later !== undefined && later.epoch > epoch;
    // Batches that a former leader commits after a permitted loss are lost too.
    if (isPast && this.mayHaveLost && this.#findDivergence(log, 0, this.#endOffset) !== undefined) {
      for (const batch of added) this.#lost.set(batch.fingerprint, batch);
      return;
    }
    if (added[0]?.baseOffset !== this.#endOffset || added.at(-1)?.endOffset !== highWatermark) {
      throw this.#violation('committed', 'a high watermark is not at a batch boundary', brokerId, {
        epoch,
        highWatermark,
        logEndOffset: log.endOffset,
      });
    }
    for (const batch of added) {
      this.#batches.push(batch);
      if (this.parts.hasTags && !isInternalTopic(this.topic)) this.#tags.add(this, batch);
      this.parts.onCommitted(this, batch);
    }
    const from = this.#endOffset;
    this.#endOffset = highWatermark;
    this.#highestEndOffset = Math.max(this.#highestEndOffset, highWatermark);
    // Anything that a former leader commits must be in its successor's log.
    if (isPast) this.#compareLeader(later, from, highWatermark);
  }

  /** Returns the first committed batch from that offset on that is missing from the log. */
  firstMissing(log: ReplicaLog, from: number): ShadowBatch | undefined {
    return this.#findDivergence(log, from, this.#endOffset)?.expected;
  }

  /** Checks that the log has the committed batches between the two offsets, which are below its high watermark. */
  compareFollower(brokerId: number, log: ReplicaLog, from: number, to: number): void {
    const divergence = this.#findDivergence(log, from, to);
    if (divergence === undefined) return;
    const { index, found } = divergence;
    // The follower still has a lost batch, because it has not learned of the loss yet.
    if (found !== undefined && this.#lost.has(found.fingerprint)) return;
    if (this.mayHaveLost) this.#forgetFrom(index);
    else throw this.#missingDataViolation('committed-prefix', brokerId, log, divergence);
  }

  #compareLeader({ id, log }: Leader, from: number, to: number): void {
    const divergence = this.#findDivergence(log, from, to);
    if (divergence === undefined) return;
    const lacking = this.#batches.slice(divergence.index);
    const isPermittedLoss =
      this.parts.isLossPermitted(id) && lacking.every((batch) => log.wasLostInPowerFailure(batch));
    if (!isPermittedLoss && !this.mayHaveLost)
      throw this.#missingDataViolation('leader-completeness', id, log, divergence);
    this.#forgetFrom(divergence.index);
    for (const batch of lacking) this.#lost.set(batch.fingerprint, batch);
  }

  /**
   * Finds the first committed batch between the two offsets that is missing from the log, and what the log has instead.
   */
  #findDivergence(log: ReplicaLog, from: number, to: number): Divergence | undefined {
    // A replica that was emptied and refetched starts at its leader's log start offset at that time.
    const first = this.#indexAt(Math.max(from, Math.min(log.startOffset, this.parts.deletable())));
    const expected = this.#batches.slice(first).filter(({ endOffset }) => endOffset <= to);
    const [head] = expected;
    if (head === undefined) return undefined;
    const found = log.between(head.baseOffset, to);
    const position = expected.findIndex((batch, index) => batch.fingerprint !== found[index]?.fingerprint);
    return position < 0 ? undefined : { index: first + position, expected: expected[position], found: found[position] };
  }

  #forgetFrom(index: number): void {
    const removed = this.#batches.splice(index);
    if (removed.length === 0) return;
    this.#endOffset = removed[0]?.baseOffset ?? 0;
    for (const batch of removed) this.#tags.remove(batch);
    this.parts.onLoss();
  }

  #batchAt(offset: number): ShadowBatch | undefined {
    const batch = this.#batches[this.#indexAt(offset)];
    return batch !== undefined && batch.baseOffset <= offset ? batch : undefined;
  }

  /** The first batch that ends above the offset. */
  #indexAt(offset: number): number {
    return firstNotBefore(this.#batches, ({ endOffset }) => endOffset <= offset);
  }

  #missingDataViolation(check: string, brokerId: number, log: ReplicaLog, { expected, found }: Divergence): Violation {
    return this.#violation(check, 'a replica is missing committed records', brokerId, {
      expected: expected?.fingerprint,
      found: found?.fingerprint,
      logEndOffset: log.endOffset,
    });
  }

  #violation(
    check: string,
    what: string,
    brokerId: number,
    facts: Readonly<Record<string, string | number | undefined>>,
  ): Violation {
    const { name, topicId } = this;
    return new Violation(check, what, {
      partition: name,
      topicId,
      broker: brokerId,
      committed: this.#endOffset,
      ...facts,
    });
  }
}
