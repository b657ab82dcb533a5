/**
 * A machine's clock, which runs fast or slow and can be stepped to a correct or incorrect time. Only the wall clock
 * steps; the monotonic clock used for timeouts continues at its own rate. The clock survives process restarts.
 */
import type { Clock, Timer, Timers } from '@barnabas/common';
import type { Scheduler, Scope } from '../../kernel/scheduler.js';

export class MachineClock implements Clock {
  #aheadMs = 0;

  constructor(
    private readonly scheduler: Scheduler,
    /** Above 1 for a clock that runs fast. */
    readonly rate: number,
  ) {}

  now(): number {
    const { scheduler, rate } = this;
    return Math.floor(scheduler.clock().now() + scheduler.elapsedMs * (rate - 1) + this.#aheadMs);
  }

  monotonic(): number {
    return this.scheduler.elapsedMs * this.rate + this.scheduler.skippedMs;
  }

  /** Steps the clock to `aheadMs` ahead of true time. */
  set(aheadMs: number): void {
    this.#aheadMs = aheadMs;
  }

  /** The timers of a process, which are cancelled when it dies. */
  timers(scope: Scope): Timers {
    return { after: (delayMs: number, callback: () => void): Timer => scope.after(delayMs / this.rate, callback) };
  }
}
