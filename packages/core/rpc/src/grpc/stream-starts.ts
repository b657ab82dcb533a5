/**
 * Spreads the start of many streams over turns of the event loop. A stream takes about a millisecond to set up, and one
 * turn can deliver thousands of them, which would hold up all other calls for seconds.
 */
const STARTS_PER_TURN = 8;

export class StreamStarts {
  readonly #waiting: (() => void)[] = [];
  #started = 0;

  /** Runs `start` now or in a later turn, in order of arrival. */
  add(start: () => void): void {
    if (this.#started === STARTS_PER_TURN) {
      this.#waiting.push(start);
      return;
    }
    if (this.#started++ === 0) setImmediate(() => this.#nextTurn());
    start();
  }

  #nextTurn(): void {
    this.#started = 0;
    for (const start of this.#waiting.splice(0, STARTS_PER_TURN)) this.add(start);
  }
}
