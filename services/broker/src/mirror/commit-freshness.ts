/**
 * Tracks the time up to which a link has copied all committed offsets. Pure.
 *
 * A refresh caps each offset at the end of its mirror, so it has not copied all offsets while a mirror lags. The offsets that
 * it read count as copied once a refresh has copied offsets up to the source's end offsets of that time.
 */

/** A partition in which a refresh has capped an offset. */
export interface CappedPartition {
  /** Identifies the partition. */
  readonly key: string;
  /** The end offset of the mirror, at which the offset was capped. */
  readonly mirrorEnd: number;
  /** The end offset of the source after the refresh had read the offsets. A commit beyond it skips no record. */
  readonly sourceEnd: number;
}

interface Refresh {
  readonly startedAt: number;
  readonly sourceEnds: ReadonlyMap<string, number>;
}

export class CommitFreshness {
  #asOf: number | undefined;
  /** The oldest refresh after `#asOf`. Later ones are not kept, so a mirror that always lags still reaches it. */
  #pending: Refresh | undefined;

  /** The start of the latest refresh whose offsets are known to be copied in full. */
  get asOf(): number | undefined {
    return this.#asOf;
  }

  /** Records a refresh that has succeeded for every group. */
  record(startedAt: number, capped: readonly CappedPartition[]): void {
    const isCopied = ({ sourceEnds }: Refresh): boolean =>
      capped.every(({ key, mirrorEnd }) => mirrorEnd >= (sourceEnds.get(key) ?? 0));
    const refresh = { startedAt, sourceEnds: new Map(capped.map(({ key, sourceEnd }) => [key, sourceEnd])) };
    if (isCopied(refresh)) {
      this.#asOf = startedAt;
      this.#pending = undefined;
    } else if (this.#pending === undefined) {
      this.#pending = refresh;
    } else if (isCopied(this.#pending)) {
      this.#asOf = this.#pending.startedAt;
      this.#pending = refresh;
    }
  }
}
