/** Limits the bytes per second that the jobs of one background task read or write together. */
import { deferred } from '@barnabas/common';
import type { Clock, Timers } from '@barnabas/common';

export class Pacer {
  /** The time at which the rate limit has covered all bytes taken so far. */
  #freeAtMs = 0;
  readonly #wakers = new Set<() => void>();
  #isStopped = false;

  constructor(
    private readonly bytesPerSecond: number,
    private readonly environment: { readonly clock: Clock; readonly timers: Timers },
  ) {}

  /** Waits until the rate limit has covered the bytes taken earlier. Always yields to the event loop. */
  async take(bytes: number): Promise<void> {
    if (this.#isStopped) return;
    const now = this.environment.clock.monotonic();
    const waitMs = Math.max(0, this.#freeAtMs - now);
    this.#freeAtMs = now + waitMs + (bytes / this.bytesPerSecond) * 1000;
    const done = deferred<void>();
    const wake = (): void => done.resolve();
    const timer = this.environment.timers.after(Math.floor(waitMs), wake);
    this.#wakers.add(wake);
    await done.promise;
    this.#wakers.delete(wake);
    timer.cancel();
  }

  /** Ends all waits. */
  stop(): void {
    this.#isStopped = true;
    for (const wake of this.#wakers) wake();
  }
}
