/** A set of offsets, stored as ranges, so that its cost does not depend on their length. */
import { firstNotBefore } from '@barnabas/common';

export class OffsetRanges {
  /** Sorted, and neither overlapping nor adjacent. `until` is exclusive. */
  readonly #ranges: { readonly from: number; readonly until: number }[] = [];

  add(from: number, until: number): void {
    const first = firstNotBefore(this.#ranges, (range) => range.until < from);
    const end = firstNotBefore(this.#ranges, (range) => range.from <= until);
    this.#ranges.splice(first, end - first, {
      from: Math.min(from, this.#ranges[first]?.from ?? from),
      until: Math.max(until, this.#ranges[end - 1]?.until ?? until),
    });
  }

  /** The first offset from this one on that is not in the set. */
  nextOutside(offset: number): number {
    if (this.#ranges.length === 0) return offset;
    const range = this.#ranges[firstNotBefore(this.#ranges, ({ until }) => until <= offset)];
    return range !== undefined && range.from <= offset ? range.until : offset;
  }

  has(offset: number): boolean {
    return this.nextOutside(offset) > offset;
  }

  /** The offset after the last one in the set, or -1 if it is empty. */
  get endOffset(): number {
    return this.#ranges.at(-1)?.until ?? -1;
  }

  countFrom(offset: number): number {
    return this.#ranges.reduce((sum, { from, until }) => sum + Math.max(0, until - Math.max(from, offset)), 0);
  }

  /** Drops the ranges that end at or below the offset. */
  dropBelow(offset: number): void {
    this.#ranges.splice(
      0,
      firstNotBefore(this.#ranges, ({ until }) => until <= offset),
    );
  }
}
