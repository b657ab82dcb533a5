/**
 * Enforces max.poll.interval.ms. It samples ten times per interval, so that polling need not read the clock. A timeout
 * is therefore detected up to a tenth of the interval late.
 */
import type { Timer } from '@barnabas/common';
import type { Environment } from '@barnabas/rpc';

/** The application's current activity. */
export interface Activity {
  /** Changes whenever the application polls. */
  readonly turn: number;
  /** The application is waiting for records, or is idle. */
  readonly isWaiting: boolean;
}

const CHECKS_PER_INTERVAL = 10;

export class PollTimer {
  readonly #environment: Environment;
  readonly #maxPollIntervalMs: number;
  readonly #activity: () => Activity;
  readonly #onPollTimeout: () => void;
  #timer: Timer | undefined;
  #queueTail = -1;
  #sinceMs = 0;

  constructor(
    environment: Environment,
    maxPollIntervalMs: number,
    activity: () => Activity,
    onPollTimeout: () => void,
  ) {
    this.#environment = environment;
    this.#maxPollIntervalMs = maxPollIntervalMs;
    this.#activity = activity;
    this.#onPollTimeout = onPollTimeout;
  }

  start(): void {
    this.stop();
    this.#sinceMs = this.#now();
    this.#arm();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #arm(): void {
    const delayMs = Math.max(1, Math.ceil(this.#maxPollIntervalMs / CHECKS_PER_INTERVAL));
    this.#timer = this.#environment.timers.after(delayMs, () => this.#check());
  }

  #check(): void {
    const { turn, isWaiting } = this.#activity();
    if (isWaiting || turn !== this.#queueTail) this.#sinceMs = this.#now();
    this.#queueTail = turn;
    if (this.#now() - this.#sinceMs < this.#maxPollIntervalMs) {
      this.#arm();
      return;
    }
    this.#timer = undefined;
    this.#onPollTimeout();
  }

  #now(): number {
    return this.#environment.clock.monotonic();
  }
}
