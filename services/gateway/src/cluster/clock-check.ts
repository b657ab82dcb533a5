/**
 * Compares a gateway's clock with the time of two brokers, which both report the cluster's time. A gateway sets the
 * timestamps of thin clients' records, and records with timestamps from the past expire early.
 */
import type { ClusterClock, Timer, Timers } from '@barnabas/common';

export interface ClockCheckOptions {
  readonly clock: ClusterClock;
  readonly timers: Timers;
  /** The unfenced brokers. */
  readonly brokers: () => readonly { readonly id: number }[];
  /** Resolves with undefined if the broker does not report its time. */
  readonly timeOf: (brokerId: number) => Promise<number | undefined>;
}

const TICK_MS = 1000;
/** A jump is noticed without a request, so a trusted clock is rarely compared. */
const TRUSTED_INTERVAL_MS = 60_000;

export class ClockCheck {
  #timer: Timer | undefined;
  #isStopped = false;
  #comparedAtMs = -Infinity;
  #comparedWith = 0;

  constructor(private readonly options: ClockCheckOptions) {}

  start(): void {
    void this.#compareIfDue().then(() => {
      if (!this.#isStopped) this.#timer = this.options.timers.after(TICK_MS, () => this.start());
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #compareIfDue(): Promise<void> {
    const { clock, brokers, timeOf } = this.options;
    const startedMs = clock.monotonic();
    const asked = brokers().slice(0, 2);
    const isRecent = startedMs - this.#comparedAtMs < TRUSTED_INTERVAL_MS && this.#comparedWith >= asked.length;
    if (isRecent && !clock.isSuspect) return;
    const responses = await Promise.all(
      asked.map(async ({ id: nodeId }) => {
        // An unreachable broker is reported by the requests that need it.
        const timeMs = await timeOf(nodeId).catch(() => undefined);
        return timeMs === undefined ? [] : [{ nodeId, timeMs }];
      }),
    );
    const readings = responses.flat();
    if (readings.length > 0) clock.compare({ readings, awaited: 0 }, startedMs);
    this.#comparedAtMs = startedMs;
    this.#comparedWith = readings.length;
  }
}
