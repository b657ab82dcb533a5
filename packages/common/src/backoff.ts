/** Exponential backoff with jitter, so that many callers do not retry at the same time. */
import type { Random } from './random.js';

export interface BackoffLimits {
  readonly minMs: number;
  readonly maxMs: number;
}

/** Far beyond all bounds, and still a number. */
const MOST_DOUBLINGS = 30;

/** The pause after so many failures in a row, from 1: twice as long each time, up to a bound. */
export function growingPauseMs({ minMs, maxMs }: BackoffLimits, failures: number): number {
  return Math.min(maxMs, minMs * 2 ** Math.min(failures - 1, MOST_DOUBLINGS));
}

export class Backoff {
  #failures = 0;
  /** When the last pause ended. */
  #resumedMs = 0;

  constructor(
    private readonly limits: BackoffLimits,
    private readonly random: Pick<Random, 'float'>,
  ) {}

  /** The next waiting time: doubled each time, minus up to half at random. */
  next(): number {
    this.#failures++;
    return growingPauseMs(this.limits, this.#failures) * (1 - this.random.float() / 2);
  }

  /**
   * The waiting time after something has ended that seemed to work. Only what has worked for longer than the longest
   * pause begins anew: of two clients that throw each other out, each works while the other one waits.
   */
  afterEnd(nowMs: number): number {
    if (nowMs - this.#resumedMs > this.limits.maxMs) this.reset();
    const pauseMs = this.next();
    this.#resumedMs = nowMs + pauseMs;
    return pauseMs;
  }

  reset(): void {
    this.#failures = 0;
  }
}
