/** Exponential backoff with jitter, so that many callers do not retry at the same time. */
import type { Random } from './random.js';

export interface BackoffLimits {
  readonly minMs: number;
  readonly maxMs: number;
}

/** Enough to exceed any limit while keeping the result finite. */
const MAX_DOUBLINGS = 30;

/** Returns the delay after `failures` consecutive failures (1 or more). It doubles each time, up to `maxMs`. */
export function growingPauseMs({ minMs, maxMs }: BackoffLimits, failures: number): number {
  return Math.min(maxMs, minMs * 2 ** Math.min(failures - 1, MAX_DOUBLINGS));
}

export class Backoff {
  #failures = 0;
  /** When the last pause ended. */
  #resumedMs = 0;

  constructor(
    private readonly limits: BackoffLimits,
    private readonly random: Pick<Random, 'float'>,
  ) {}

  /** Returns the next delay, which doubles each time and is reduced by a random jitter of up to half. */
  next(): number {
    this.#failures++;
    return growingPauseMs(this.limits, this.#failures) * (1 - this.random.float() / 2);
  }

  /**
   * Returns the delay after an apparently successful attempt has ended. The backoff resets only if the attempt lasted
   * longer than the maximum delay, because two clients that keep evicting each other each succeed while the other
   * waits.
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
