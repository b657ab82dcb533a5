/**
 * A member's commit state for one partition: what is committed, and how often the member has rewound.
 *
 * Every rewind starts a new "life". A rewind is a seek, a loss of records, or a commit below the previous offset.
 * Commits carry the rewind count, so that a delayed commit from an earlier life has no effect.
 *
 * Invariants:
 *   PP1  within a life the committed offset only increases; a commit from a later life replaces all earlier ones
 *   PP2  `committedUntil` is at or above every offset of this life that is committed or may still be
 */

/** A member's position in a partition, with the metadata committed alongside it. */
export interface Position {
  /** The next offset. */
  readonly offset: number;
  /** The leader epoch of the record before the offset; -1 if unknown. */
  readonly leaderEpoch: number;
  readonly metadata: string;
}

export class PartitionProgress {
  /** The group's rewind count when the partition was assigned; undefined if unknown. */
  rewindsBefore: number | undefined;
  #generation = 0;
  #committedUntil = -1;
  #committed: Position | undefined;
  #committedGeneration = 0;
  #rejected: Position | undefined;

  /** The number of rewinds since the partition was assigned. */
  get life(): number {
    return this.#generation;
  }

  /** The last committed position of the latest life; undefined if there is none. */
  get committed(): Position | undefined {
    return this.#committed;
  }

  /** A commit below this offset is a rewind. */
  get committedUntil(): number {
    return this.#committedUntil;
  }

  /** Sets the group's committed position at the time of assignment. */
  begin(committed: Position | undefined): void {
    this.#committed = committed;
    this.#committedUntil = committed?.offset ?? -1;
  }

  /** Records a rewind: later commits replace earlier ones, even with a lower offset. */
  stepBack(): void {
    this.#generation += 1;
    this.#committedUntil = -1;
  }

  /** Returns the rewind count to send with a commit from that life, or undefined if unknown. */
  rewinds(generation: number): number | undefined {
    return this.rewindsBefore === undefined ? undefined : this.rewindsBefore + generation;
  }

  /** Records that the offset is about to be committed. */
  willCommit(offset: number): void {
    this.#committedUntil = Math.max(this.#committedUntil, offset);
  }

  /** Records that the group accepted the position. */
  hasCommitted(position: Position, generation: number): void {
    const isFirstOfGeneration = this.#committed === undefined || generation > this.#committedGeneration;
    if (!isFirstOfGeneration && position.offset < (this.#committed?.offset ?? 0)) return;
    this.#committed = position;
    this.#committedGeneration = generation;
  }

  /** Records that the group rejected the position. `isNews` returns false for it until `forgive`. */
  refuse(position: Position): void {
    this.#rejected = position;
  }

  forgive(): void {
    this.#rejected = undefined;
  }

  /** Whether committing the position would change anything. */
  isNews(position: Position): boolean {
    if (position === this.#rejected) return false;
    if (this.#committed === undefined || this.#committedGeneration < this.#generation) return true;
    if (position.offset !== this.#committed.offset) return position.offset > this.#committed.offset;
    return position.metadata !== this.#committed.metadata;
  }
}
