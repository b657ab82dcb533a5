/**
 * Tracks the positions that a Consume call has yet to report, so that its client can resume without a gap: the start
 * position of each partition, and the position after offsets that hold no records.
 */
import type { v1 } from '@barnabas/protocol';

const EARLIEST: v1.StartPosition = { position: { $case: 'earliest', earliest: true } };

export class UnreportedPositions {
  readonly #offsets = new Map<number, number>();
  /** Partitions whose starting position is not known yet. */
  readonly #unplaced: Set<number>;
  /** The first report is due even without a position, because it has the topic id and the default start. */
  #isFirst = true;

  /** `fallback` is the start for partitions whose position could not be looked up when the call began. */
  constructor(
    private readonly topicId: string,
    partitions: readonly number[],
    private readonly fallback: v1.StartPosition,
  ) {
    this.#unplaced = new Set(partitions);
  }

  get hasReported(): boolean {
    return !this.#isFirst;
  }

  get isEmpty(): boolean {
    return !this.#isFirst && this.#offsets.size === 0;
  }

  set(partition: number, offset: number): void {
    this.#unplaced.delete(partition);
    this.#offsets.set(partition, offset);
  }

  /** The positions for the next message; undefined if there is nothing to report. */
  take(): v1.ConsumePositions | undefined {
    if (this.isEmpty) return undefined;
    const partitions = [...this.#offsets].map(([partition, offset]) => ({ partition, offset }));
    this.#offsets.clear();
    this.#isFirst = false;
    // Once the client has every position, a partition without one is new, and all of its records are wanted.
    return { partitions, topicId: this.topicId, defaultStart: this.#unplaced.size === 0 ? EARLIEST : this.fallback };
  }
}
