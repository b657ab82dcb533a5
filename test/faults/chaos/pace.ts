/**
 * Paces a load at a steady rate, in small bursts, until stopped. A load that falls behind does not catch up in one
 * burst.
 */
import { setTimeout as sleep } from 'node:timers/promises';

const TICK_MS = 20;
/** The maximum backlog that is made up for after the process was busy. */
const MAX_BURST_MS = 200;

export class Pace {
  #isRunning = true;
  #owed = 0;
  #lastMs = performance.now();

  constructor(private readonly perSecond: number) {}

  get isRunning(): boolean {
    return this.#isRunning;
  }

  stop(): void {
    this.#isRunning = false;
  }

  /** Waits for one tick, and returns the number of operations that are due. */
  async next(): Promise<number> {
    await sleep(TICK_MS);
    const nowMs = performance.now();
    this.#owed += (this.perSecond * Math.min(nowMs - this.#lastMs, MAX_BURST_MS)) / 1000;
    this.#lastMs = nowMs;
    const due = Math.floor(this.#owed);
    this.#owed -= due;
    return due;
  }
}
