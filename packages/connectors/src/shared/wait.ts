/** Delays that are canceled when a task stops. */
import { setTimeout as sleep } from 'node:timers/promises';
import { growingPauseMs } from '@barnabas/connect/backoff';

/** Resolves after `delayMs`, or at once when the signal is aborted. */
export async function wait(delayMs: number, signal: AbortSignal): Promise<void> {
  try {
    await sleep(delayMs, undefined, { signal });
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

/** The pause before try number `attempt` (from 1): doubled each time, up to `mostMs`, with a random half. */
export function backoff(attempt: number, firstMs: number, mostMs: number, random: () => number = Math.random): number {
  const full = growingPauseMs({ minMs: firstMs, maxMs: mostMs }, attempt);
  return full / 2 + (full / 2) * random();
}

/** A poll that finds nothing waits this long at most, so that the runtime can commit or pause between two polls. */
export const MOST_POLL_MS = 500;

/** Lets a poll wait for what comes in by events. */
export class Bell {
  #ring: () => void = () => undefined;

  ring(): void {
    this.#ring();
  }

  /** Resolves when it rings, when the task stops, or after MOST_POLL_MS. */
  async wait(signal: AbortSignal): Promise<void> {
    const rung = new AbortController();
    this.#ring = () => rung.abort();
    await wait(MOST_POLL_MS, AbortSignal.any([signal, rung.signal]));
  }
}

/** Says when the next look at a source is due that is looked at again and again. */
export class Schedule {
  #dueMs = 0;

  constructor(private readonly intervalMs: number) {}

  /** Waits for a part of the time that is left; true once it is over. */
  async isDue(signal: AbortSignal): Promise<boolean> {
    const leftMs = this.#dueMs - performance.now();
    if (leftMs > 0) await wait(Math.min(leftMs, MOST_POLL_MS), signal);
    return leftMs <= MOST_POLL_MS && !signal.aborted;
  }

  get isNow(): boolean {
    return performance.now() >= this.#dueMs;
  }

  /** There is nothing more for now. */
  rest(durationMs = this.intervalMs): void {
    this.#dueMs = performance.now() + durationMs;
  }
}
