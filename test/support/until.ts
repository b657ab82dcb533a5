/** The one way for tests to wait for a condition. */
import { inspect } from 'node:util';

export interface UntilOptions {
  /** What is awaited, for the error message. Default: the source of the condition. */
  readonly what?: string;
  /** Default: 45,000, below Jest's timeout, so that a failure names the condition. */
  readonly timeoutMs?: number;
  /** The pause between attempts. Default: one turn of the event loop at first, then growing to 50 ms. */
  readonly intervalMs?: number;
  /** Treat an error of the condition as "not yet", for example while a node restarts. */
  readonly retryErrors?: boolean;
}

// Captured at load, so that fake timers do not stop the wait.
const { setTimeout: realSetTimeout, clearTimeout: realClearTimeout, setImmediate: realSetImmediate } = globalThis;
const QUICK_ATTEMPTS = 50;
const TIMED_OUT = Symbol('timed out');

class WaitTimeout extends Error {}

/**
 * Calls `condition` until it returns something other than `false`, `undefined` or `null`, and returns that value.
 * Rejects at the deadline, even if a call of `condition` is still pending.
 */
export async function until<T>(
  condition: () => T | false | undefined | null | Promise<T | false | undefined | null>,
  options: UntilOptions | string = {},
): Promise<T> {
  const untilOptions: UntilOptions = typeof options === 'string' ? { what: options } : options;
  const { what = condition.toString(), timeoutMs = 45_000, intervalMs, retryErrors = false } = untilOptions;
  // Created before the first await, so that its stack shows the caller.
  const failure = new WaitTimeout();
  let timer: NodeJS.Timeout | undefined;
  const deadline = new Promise<typeof TIMED_OUT>((resolve) => {
    timer = realSetTimeout(() => resolve(TIMED_OUT), timeoutMs);
  });
  let last = 'The first attempt has not returned.';
  try {
    for (let attempt = 1; ; attempt++) {
      try {
        const value = await Promise.race([condition(), deadline]);
        if (value === TIMED_OUT) break;
        if (value !== false && value !== undefined && value !== null) return value;
        last = `Attempt ${attempt} returned ${inspect(value)}.`;
      } catch (error) {
        if (!retryErrors) throw error;
        last = `Attempt ${attempt} threw ${String(error)}`;
      }
      const pauseMs = intervalMs ?? Math.min(attempt - QUICK_ATTEMPTS, 50);
      const pause = new Promise((resolve) =>
        pauseMs > 0 ? realSetTimeout(resolve, pauseMs) : realSetImmediate(resolve),
      );
      if ((await Promise.race([pause, deadline])) === TIMED_OUT) break;
    }
  } finally {
    realClearTimeout(timer);
  }
  failure.message = `Timed out after ${timeoutMs} ms waiting for: ${what}\n${last}`;
  throw failure;
}

/** `until` with the limit of the long suites: five minutes, polling five times a second. */
export async function waitFor(
  what: string,
  condition: () => boolean | Promise<boolean>,
  options: UntilOptions = {},
): Promise<void> {
  await until(condition, { what, timeoutMs: 300_000, intervalMs: 200, ...options });
}

/** Like `waitFor`, for a suite that reports a timeout as a finding and continues. Returns false at the deadline. */
export function isMetInTime(condition: () => boolean | Promise<boolean>, timeoutMs = 180_000): Promise<boolean> {
  return until(condition, { timeoutMs, intervalMs: 200 }).catch((error: unknown) => {
    if (error instanceof WaitTimeout) return false;
    throw error;
  });
}
