/**
 * Records the source's log end offsets over time, to measure a mirror's time lag. Pure.
 *
 * A mark is the send time of a request and the end offset in its response. Everything that the source accepted before
 * the request is below that offset. A mirror that has reached the offset therefore has all records that the source had
 * at the send time, regardless of the response's latency or of later connection problems.
 */

interface Mark {
  readonly requestedAt: number;
  readonly endOffset: number;
}

const MAX_MARKS = 128;

export class EndOffsetHistory {
  #marks: Mark[] = [];
  /** Minimum milliseconds between marks, except before the newest. Grows with the mirror's lag. */
  #gapMs = 0;

  /** `requestedAt` is in monotonic milliseconds and must not precede the previous mark. */
  record(requestedAt: number, endOffset: number, logEndOffset: number): void {
    this.#forgetReached(logEndOffset);
    const [before, last] = this.#marks.slice(-2);
    // If the end offset is unchanged, the later mark supersedes the earlier one.
    const isSame = this.#marks.at(-1)?.endOffset === endOffset;
    const isClose = before !== undefined && last !== undefined && last.requestedAt - before.requestedAt < this.#gapMs;
    if (isSame || isClose) this.#marks.pop();
    this.#marks.push({ requestedAt, endOffset });
    if (this.#marks.length <= MAX_MARKS) return;
    this.#marks = this.#marks.filter((_, index) => index % 2 === 0);
    this.#gapMs = (requestedAt - (this.#marks[0]?.requestedAt ?? 0)) / (MAX_MARKS / 2);
  }

  /** The time up to which a log with this end offset is complete, or undefined if unknown. */
  completeUntil(logEndOffset: number): number | undefined {
    return this.#marks.findLast(({ endOffset }) => endOffset <= logEndOffset)?.requestedAt;
  }

  /** Drops the marks that the mirror has reached, except the latest of them. */
  #forgetReached(logEndOffset: number): void {
    const reached = this.#marks.findLastIndex(({ endOffset }) => endOffset <= logEndOffset);
    if (reached > 0) this.#marks = this.#marks.slice(reached);
    if (this.#marks.length <= 1) this.#gapMs = 0;
  }
}
