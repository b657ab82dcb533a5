/** The one way for tests to wait for a condition. */
import { inspect } from 'node:util';
import { startTimeout } from './load-clock.js';

export interface UntilOptions {
  /** What is awaited, for the error message. Default: the source of the condition. */
  readonly what?: string;
  /**
   * Default: 45,000, below Jest's timeout, so that a failure names the condition. Outside Jest, a busy machine extends it
   * (load-clock.ts).
   */
  readonly timeoutMs?: number;
  /** Read after each attempt. The timeout restarts whenever the value changes, so it limits only a stall. */
  readonly progress?: () => number | string | undefined;
  /** The pause between attempts. Default: one turn of the event loop at first, then growing to 50 ms. */
  readonly intervalMs?: number;
  /** Treat an error of the condition as "not yet", for example while a node restarts. */
  readonly retryErrors?: boolean;
}

// Captured at load, so that fake timers do not stop the wait.
const { setTimeout: realSetTimeout, setImmediate: realSetImmediate } = globalThis;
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
  const { what = condition.toString(), timeoutMs = 45_000, intervalMs, retryErrors = false, progress } = untilOptions;
  // Created before the first await, so that its stack shows the caller.
  const failure = new WaitTimeout();
  let expire = (): void => {};
  const deadline = new Promise<typeof TIMED_OUT>((resolve) => (expire = () => resolve(TIMED_OUT)));
  let cancelTimeout = startTimeout(timeoutMs, expire);
  let reached = progress?.();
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
      const before = reached;
      reached = progress?.();
      if (!Object.is(reached, before)) {
        cancelTimeout();
        cancelTimeout = startTimeout(timeoutMs, expire);
      }
      const pauseMs = intervalMs ?? Math.min(attempt - QUICK_ATTEMPTS, 50);
      const pause = new Promise((resolve) =>
        pauseMs > 0 ? realSetTimeout(resolve, pauseMs) : realSetImmediate(resolve),
      );
      if ((await Promise.race([pause, deadline])) === TIMED_OUT) break;
    }
  } finally {
    cancelTimeout();
  }
  const limit = `${timeoutMs} ms${progress === undefined ? '' : ' without progress'}`;
  failure.message = `Timed out after ${limit} waiting for: ${what}\n${last}`;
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

/** `waitFor` for work that is already running. Settles like the work, unless it times out first. */
export async function waitForEnd<T>(what: string, work: Promise<T>, options: UntilOptions = {}): Promise<T> {
  let hasEnded = false;
  const ended = work.finally(() => (hasEnded = true));
  await Promise.race([ended, waitFor(what, () => hasEnded, { intervalMs: 50, ...options })]);
  return ended;
}

/** Like `waitFor`, for a suite that reports a timeout as a finding and continues. Returns false at the deadline. */
export function isMetInTime(condition: () => boolean | Promise<boolean>, options: UntilOptions = {}): Promise<boolean> {
  return until(condition, { timeoutMs: 180_000, intervalMs: 200, ...options }).catch((error: unknown) => {
    if (error instanceof WaitTimeout) return false;
    throw error;
  });
}
