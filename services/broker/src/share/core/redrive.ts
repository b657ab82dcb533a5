/**
 * Decides redrives and discards. A group keeps a position in each partition of its dead letter topic, in which a
 * finished offset is a closed dead letter. A redrive closes the letter and stores an entry that points to it, so that
 * the record is delivered again without a write to any topic.
 *
 * The entry is written first. If the write is interrupted, the letter is still open, and the next call closes it.
 */
import { v1 } from '@barnabas/protocol';
import { originalOffset, redrivenRecord, SUBSTITUTE_OFFSETS } from './progress.js';
import type { ProgressEdit } from './progress.js';
import type { ShareRecord } from './record.js';
import type { ShareGroup } from './share-group.js';
import type { SharePartition } from './share-partition.js';
import type { ShareDecision } from './share-shard.js';

const { NOT_OPEN, UNKNOWN_PARTITION, IN_PROGRESS, TOO_MANY_REDRIVEN } = v1.DeadLetterSkipReason;

/** For each group. The entries are kept in memory, and must fit into one ReadShareGroupState response. */
const MAX_REDRIVEN = 100_000;

/** The original coordinates of a dead letter. `topicId` is empty if the group has no such topic. */
export interface LetterOrigin {
  readonly topicId: string;
  readonly partition: number;
  readonly offset: number;
}

/** Offsets that have been read from one partition of a group's dead letter topic. */
export interface LetterBatch {
  readonly topicId: string;
  readonly partition: number;
  /** No letter before this offset is open. */
  readonly firstOffset: number;
  /** The letters to close. Those with an origin are redriven. */
  readonly letters: readonly { readonly offset: number; readonly origin?: LetterOrigin }[];
  /** Offsets that hold no open letter of this group, and need not be read again. */
  readonly unrelated: readonly number[];
}

export interface ClosedLetters {
  readonly closed: number;
  readonly skipped: readonly v1.SkippedDeadLetter[];
}

export function closeLetters(group: ShareGroup, batch: LetterBatch, nowMs: number): ShareDecision<ClosedLetters> {
  const { topicId, partition, firstOffset } = batch;
  const { progress, sharePartition } = group.ensure(topicId, partition);
  const closing = progress.edit(sharePartition).ofDeadLetters(firstOffset);
  const redrive = new Redrive(group, batch, nowMs);
  const skipped: v1.SkippedDeadLetter[] = [];
  for (const offset of batch.unrelated) if (!progress.isFinished(offset)) closing.finish(offset);
  for (const { offset, origin } of batch.letters) {
    const reason = progress.isFinished(offset) ? NOT_OPEN : origin && redrive.add(offset, origin);
    if (reason === undefined) closing.finish(offset);
    else skipped.push({ position: { partition, offset }, reason });
  }
  return {
    records: [...redrive.records(), ...closing.records()],
    response: { closed: batch.letters.length - skipped.length, skipped },
  };
}

/** Has redriven records rewritten at the end of their topic, unless a consumer holds them or they are abandoned. */
export function rewriteRedriven(
  source: SharePartition,
  offsets: readonly number[],
  nowMs: number,
): ShareDecision<void> {
  const { progress, sharePartition } = source;
  const edit = progress.edit(sharePartition);
  for (const offset of offsets) {
    const { deliveries = 0, dueMs = 0, deadReason = '' } = progress.tried(offset) ?? {};
    if (!progress.redriven.has(offset) || deadReason !== '' || source.find(offset)?.state === 'acquired') continue;
    edit.try(offset, {
      deliveries,
      dueMs: Math.max(dueMs, nowMs),
      deadReason: 'its dead letter is about to be deleted',
    });
  }
  return { records: edit.records(), response: undefined };
}

class Redrive {
  readonly #entries = new Map<string, ShareRecord>();
  readonly #originals = new Map<SharePartition, ProgressEdit>();
  readonly #capacity: number;

  constructor(
    private readonly group: ShareGroup,
    private readonly batch: LetterBatch,
    private readonly nowMs: number,
  ) {
    this.#capacity = group.partitions().reduce((left, { progress }) => left - progress.redriven.size, MAX_REDRIVEN);
  }

  /** Returns the reason if the letter cannot be redriven. */
  add(letterOffset: number, origin: LetterOrigin): v1.DeadLetterSkipReason | undefined {
    const target = this.group.partition(origin.topicId, origin.partition);
    if (target === undefined || target.startOffset < 0) return UNKNOWN_PARTITION;
    const { progress, sharePartition } = target;
    const { topicId: letterTopicId, partition: letterPartition } = this.batch;
    const original = originalOffset(origin.offset);
    // A letter can be read before its record is marked as finished.
    const isAbandoned = (offset: number): boolean => {
      const tried = progress.tried(offset);
      return tried !== undefined && tried.deadReason !== '' && tried.dueMs === 0;
    };
    const substitute = SUBSTITUTE_OFFSETS + original;
    const isFree = progress.isOriginalFinished(original) || isAbandoned(original);
    const offset = isFree && !progress.redriven.has(substitute) ? original : substitute;
    const known = progress.redriven.get(offset);
    if (known?.letterOffset === letterOffset && known.letterPartition === letterPartition) return undefined;
    const key = `${origin.topicId}/${origin.partition}/${offset}`;
    if (this.#entries.has(key) || (known !== undefined && !isAbandoned(offset))) return IN_PROGRESS;
    if (this.#entries.size >= this.#capacity) return TOO_MANY_REDRIVEN;
    if (offset === original && !progress.isOriginalFinished(offset)) {
      const edit = this.#originals.get(target) ?? progress.edit(sharePartition);
      this.#originals.set(target, edit);
      edit.finish(offset);
    }
    const value = { letterTopicId, letterPartition, letterOffset, redrivenMs: this.nowMs, tried: undefined };
    this.#entries.set(key, redrivenRecord(sharePartition, offset, value));
    return undefined;
  }

  records(): ShareRecord[] {
    return [...[...this.#originals.values()].flatMap((edit) => edit.records()), ...this.#entries.values()];
  }
}
