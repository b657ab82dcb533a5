/**
 * The controller's state: the committed image and, on the active controller, the staged images of decisions that Raft
 * has not yet committed. Decisions see the latest image. Followers and readers see the committed one. Images are
 * immutable, so keeping several is cheap and a rollback just drops the staged ones.
 *
 * Invariants:
 *   TI1  the committed image changes only by batches that Raft has committed, in order
 *   TI2  staged batches follow the committed image without a gap
 *   TI3  a batch is committed as it was staged, or all staged ones are dropped first
 */
import { assert, present } from '@barnabas/common';
import { MetadataDelta, emptyImage } from '@barnabas/metadata';
import type { ImageChanges, MetadataImage } from '@barnabas/metadata';
import type { internal } from '@barnabas/protocol';
import type { Unit } from './decision.js';

/** The records of one Raft log entry. */
export type Batch = Readonly<internal.MetadataRecordBatch>;

export interface CommittedBatch {
  readonly batch: Batch;
  readonly changes: ImageChanges;
  /** The image after the batch. */
  readonly image: MetadataImage;
}

export class Timeline {
  #committed: MetadataImage = emptyImage;
  readonly #staged: CommittedBatch[] = [];

  get committed(): MetadataImage {
    return this.#committed;
  }

  /** The newest image, including staged batches. Decisions are based on it. */
  get latest(): MetadataImage {
    return this.#staged.at(-1)?.image ?? this.#committed;
  }

  /** Applies the records to the latest image. The batch is later committed or dropped. */
  stage(records: Unit, term: number): Batch {
    const baseOffset = this.latest.offset;
    const batch = { baseOffset, records: [...records], endOffset: baseOffset + records.length, term };
    this.#staged.push(replay(this.latest, batch));
    return batch;
  }

  /** Marks the oldest staged batch as committed. */
  commitStaged(): CommittedBatch {
    const next = present(this.#staged.shift(), 'a staged batch');
    this.#committed = next.image;
    return next;
  }

  /** Applies a committed batch that was staged by another controller, or by this one in an earlier term. */
  commit(batch: Batch): CommittedBatch {
    assert(this.#staged.length === 0, 'staged batches are dropped before others are committed');
    const next = replay(this.#committed, batch);
    this.#committed = next.image;
    return next;
  }

  /** Discards all uncommitted batches. */
  dropStaged(): void {
    this.#staged.length = 0;
  }

  /** Replaces all state with a snapshot. */
  restore(image: MetadataImage): void {
    this.#staged.length = 0;
    this.#committed = image;
  }
}

function replay(base: MetadataImage, batch: Batch): CommittedBatch {
  assert(batch.baseOffset === base.offset, 'batches are contiguous', { base: base.offset, got: batch.baseOffset });
  assert(batch.endOffset === base.offset + batch.records.length, 'a batch has as many offsets as records', {
    baseOffset: batch.baseOffset,
    endOffset: batch.endOffset,
    records: batch.records.length,
  });
  const delta = new MetadataDelta(base);
  for (const record of batch.records) delta.replay(record);
  return { batch, changes: delta, image: delta.apply({ offset: batch.endOffset, term: batch.term }) };
}
