/**
 * Tracks whether the body of an application's `for await` loop is running, so that closing can wait for it.
 *
 * Two callers hold an item but cannot be waited for, because they request no other before `close` resolves:
 *   - one that took a single item with `next()`. Unlike a loop, it does not read the result's `done`
 *   - a body that itself awaits `close`. The loop's function then appears in the async stack trace of `close`
 * AsyncLocalStorage could identify the body too, but on Node.js 20 it slows down every promise of the process. If a
 * wrapper hides such a caller, closing waits for its timeout and logs a warning. Commits never depend on this detection.
 */
import type { Environment } from '@barnabas/rpc';

/** Kafka's default close timeout. */
export const CLOSE_TIMEOUT_MS = 30_000;
const MAX_FRAMES = 64;

export class LoopBody {
  /** The source location of the function that contains the loop. */
  #owner: string | undefined;
  #isRunning = false;
  #onLeft: (() => void) | undefined;

  /** Wraps the iterator's first result, to identify the function that loops over it. */
  identify<R extends IteratorResult<unknown, unknown>>(result: R): R {
    const get = (): boolean | undefined => {
      this.#owner ??= callersOf(get)[0] ?? '';
      return result.done;
    };
    return Object.defineProperty({ ...result }, 'done', { get });
  }

  enter(): void {
    this.#isRunning = true;
  }

  leave(): void {
    this.#isRunning = false;
    this.#onLeft?.();
  }

  /** Resolves when the body has finished its current item. Supports one caller. */
  async finished(): Promise<void> {
    if (!this.#isRunning) return;
    // The stack trace shows the functions that await this call only once they are suspended.
    await new Promise<void>((resolve) => setImmediate(resolve));
    if (!this.#isRunning || this.#owner === undefined || callersOf().includes(this.#owner)) return;
    await new Promise<void>((resolve) => {
      this.#onLeft = resolve;
    });
  }
}

/** Waits for handlers or loop bodies while closing, and logs a warning if the timeout expires first. */
export async function waitForApplication(
  { timers, logger }: Pick<Environment, 'timers' | 'logger'>,
  finished: Promise<unknown>,
  timeoutMs: number,
): Promise<void> {
  if (timeoutMs === Number.POSITIVE_INFINITY) {
    await finished;
    return;
  }
  let cancel = (): void => undefined;
  const expired = new Promise<'expired'>((resolve) => {
    const timer = timers.after(timeoutMs, () => resolve('expired'));
    cancel = () => timer.cancel();
  });
  const outcome = await Promise.race([finished, expired]);
  cancel();
  if (outcome !== 'expired') return;
  logger.warn('A handler or loop body was still running when the close timeout expired', {
    timeoutMs,
    action: 'pass a longer timeout to close(), and do not await it in a handler; unfinished records are redelivered',
  });
}

/** Returns the source locations of the functions that called or await the current one, omitting frames up to `below`. */
function callersOf(below?: () => unknown): readonly string[] {
  const { prepareStackTrace, stackTraceLimit } = Error;
  // Reflect.set does not throw under --frozen-intrinsics.
  Reflect.set(Error, 'stackTraceLimit', MAX_FRAMES);
  Reflect.set(Error, 'prepareStackTrace', (_: Error, sites: readonly NodeJS.CallSite[]) =>
    sites.map((site) => `${site.getFileName()}:${site.getEnclosingLineNumber()}:${site.getEnclosingColumnNumber()}`),
  );
  try {
    const trace: { stack?: unknown } = {};
    Error.captureStackTrace(trace, below);
    return Array.isArray(trace.stack) ? (trace.stack as string[]) : [];
  } finally {
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
    Reflect.set(Error, 'prepareStackTrace', prepareStackTrace);
  }
}
