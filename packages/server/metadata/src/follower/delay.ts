/** A cancellable delay. */
import type { Timers } from '@barnabas/common';

/** Resolves after `delayMs`, or as soon as the signal is aborted. */
export function delay(timers: Timers, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted === true) return resolve();
    const done = () => {
      timer.cancel();
      signal?.removeEventListener('abort', done);
      resolve();
    };
    const timer = timers.after(delayMs, done);
    signal?.addEventListener('abort', done, { once: true });
  });
}
