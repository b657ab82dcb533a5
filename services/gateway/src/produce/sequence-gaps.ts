/**
 * Hides the sequence gaps that forwarding itself causes in transactional batches, which are retried one by one:
 *
 *   1. A producer pipelines batches 0 and 1. The old leader rejects batch 0, and its retry is scheduled.
 *   2. Batch 1 reaches the new leader first, which returns OUT_OF_ORDER_SEQUENCE_NUMBER.
 *   3. Batch 0 succeeds. The producer sees a gap after an acknowledged batch, and fails the transaction.
 *
 * A rejected batch is therefore sent again once its predecessor on the stream is written. The predecessor may also be in
 * flight through another node, so a gap is reported only after it has lasted for a grace period.
 */
import { growingPauseMs, sleep } from '@barnabas/common';
import type { Clock, Timers } from '@barnabas/common';
import { BarnabasError, isSequenceGap } from '@barnabas/protocol';

const GRACE_MS = 3_000;
const BACKOFF = { minMs: 20, maxMs: 500 };

/** One for each call or stream. */
export class SequenceGaps {
  /** By partition: whether the latest batch in flight gets written. */
  readonly #latest = new Map<string, Promise<boolean>>();

  constructor(private readonly time: { readonly clock: Clock; readonly timers: Timers }) {}

  /** Calls `send` immediately, and retries while it fails with a gap that may still close. */
  append<T>(partition: string, deadlineMs: number, send: () => Promise<T>): Promise<T> {
    const result = this.#append(this.#latest.get(partition), deadlineMs, send);
    const isWritten = result.then(
      () => true,
      () => false,
    );
    this.#latest.set(partition, isWritten);
    void isWritten.then(() => this.#latest.get(partition) === isWritten && this.#latest.delete(partition));
    return result;
  }

  async #append<T>(predecessor: Promise<boolean> | undefined, deadlineMs: number, send: () => Promise<T>): Promise<T> {
    const { clock, timers } = this.time;
    let graceEndMs: number | undefined;
    for (let attempt = 0; ; attempt++) {
      try {
        return await send();
      } catch (error) {
        // If the predecessor has failed, the producer knows of the gap and closes it.
        if (!isGap(error) || (await predecessor) === false) throw error;
        graceEndMs ??= Math.min(deadlineMs, clock.monotonic() + GRACE_MS);
        const pauseMs = attempt === 0 ? 0 : growingPauseMs(BACKOFF, attempt);
        if (clock.monotonic() + pauseMs >= graceEndMs) throw error;
        if (pauseMs > 0) await sleep(timers, pauseMs);
      }
    }
  }
}

const isGap = (error: unknown): boolean => error instanceof BarnabasError && isSequenceGap(error);
