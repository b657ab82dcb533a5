/** Makes waits interruptible by Ctrl-C. */
import { CliError, EXIT_INTERRUPTED } from '../errors.js';

/** Resolves when the work is done or the signal is aborted, whichever is first; a failure behind that is dropped. */
export async function unlessAborted(work: Promise<unknown>, signal: AbortSignal): Promise<void> {
  if (signal.aborted) {
    work.catch(() => undefined);
    return;
  }
  let stop = (): void => undefined;
  const aborted = new Promise<void>((resolve) => {
    const onAbort = (): void => resolve();
    signal.addEventListener('abort', onAbort, { once: true });
    stop = () => signal.removeEventListener('abort', onAbort);
  });
  try {
    await Promise.race([work, aborted]);
  } finally {
    stop();
  }
}

/** The work's result. Fails when `graceMs` are over since the signal was aborted, and the work goes on then. */
export async function interruptible<T>(work: Promise<T>, signal: AbortSignal, graceMs: number): Promise<T> {
  let stop = (): void => undefined;
  const over = new Promise<never>((_, reject) => {
    let timer: NodeJS.Timeout | undefined;
    const onAbort = (): void => {
      timer = setTimeout(() => reject(new CliError('Interrupted before completion', EXIT_INTERRUPTED)), graceMs);
    };
    signal.addEventListener('abort', onAbort, { once: true });
    if (signal.aborted) onAbort();
    stop = () => {
      signal.removeEventListener('abort', onAbort);
      clearTimeout(timer);
    };
  });
  try {
    return await Promise.race([work, over]);
  } finally {
    stop();
  }
}
