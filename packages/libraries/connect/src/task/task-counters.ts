/**
 * Task counters. Totals are sent to the worker periodically, because each report from a task thread costs a message.
 */
import type { Timer, Timers } from '@barnabas/common';

export const COUNTS = [
  'polled',
  'pollSeconds',
  'written',
  'read',
  'sent',
  'putSeconds',
  'failures',
  'skipped',
  'retries',
  'deadLetters',
  'commits',
  'commitFailures',
  'commitSeconds',
] as const;

export type Counts = Partial<Record<(typeof COUNTS)[number], number>>;

/** Increments a counter. */
export type Count = (name: (typeof COUNTS)[number], amount?: number) => void;

const REPORT_INTERVAL_MS = 500;

export class TaskCounter {
  #counts: Counts = {};
  #timer: Timer | undefined;

  constructor(
    private readonly timers: Timers,
    private readonly report: (counts: Counts) => void,
  ) {}

  readonly add: Count = (name, amount = 1) => {
    if (amount === 0) return;
    this.#counts[name] = (this.#counts[name] ?? 0) + amount;
    this.#timer ??= this.timers.after(REPORT_INTERVAL_MS, () => this.flush());
  };

  flush(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    if (Object.keys(this.#counts).length > 0) this.report(this.#counts);
    this.#counts = {};
  }
}
