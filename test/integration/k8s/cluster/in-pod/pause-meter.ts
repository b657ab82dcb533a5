/** Finds the longest time in which a client completed no operation. Does no I/O. */

export interface Pause {
  readonly durationMs: number;
  /** Absent if the client has not continued yet. */
  readonly endMs?: number;
}

export class PauseMeter {
  #lastSuccessMs: number;
  #longest: Pause = { durationMs: 0 };

  constructor(startMs: number) {
    this.#lastSuccessMs = startMs;
  }

  get lastSuccessMs(): number {
    return this.#lastSuccessMs;
  }

  succeed(nowMs: number): void {
    const durationMs = nowMs - this.#lastSuccessMs;
    if (durationMs >= this.#longest.durationMs) this.#longest = { durationMs, endMs: nowMs };
    this.#lastSuccessMs = nowMs;
  }

  /** Returns the longest pause since the previous call, including one that has not ended. */
  take(nowMs: number): Pause {
    const [longest, durationMs] = [this.#longest, nowMs - this.#lastSuccessMs];
    this.#longest = { durationMs: 0 };
    return durationMs > longest.durationMs ? { durationMs } : longest;
  }
}
