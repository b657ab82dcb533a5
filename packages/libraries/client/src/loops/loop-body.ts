/**
 * Tracks whether the body of an application's `for await` loop is running, so that closing can wait for it.
 *
 * Two callers hold an item but cannot be waited for, because they request no other before `close` resolves:
 *   - one that took a single item with `next()`. Unlike a loop, it does not read the result's `done`
 *   - a body that itself awaits `close`. The call then comes from the loop's asynchronous context
 * A task that the body has started shares that context, and may await `close` while the body continues. So the body counts
 * as the caller only once the loop's function appears in the async stack trace of `close`. It then still gets a short time
 * to finish. If a wrapper hides it, closing waits for its timeout. Only a finished body's item is committed.
 *
 * Bun and Deno do not locate functions in stack traces. There, and if the application sets `loopCloseWaitMs`, the context
 * alone decides. A timer, I/O or signal callback shares it too, but is recognized, because the body runs only in microtasks.
 *
 * Before Node.js 24, AsyncLocalStorage slows down every promise of the process, so it is enabled only during a loop.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { Timer } from '@barnabas/common';
import type { Environment } from '@barnabas/rpc';

/** Kafka's default close timeout. */
export const CLOSE_TIMEOUT_MS = 30_000;
/** How long closing waits for a body that awaits it. */
const LOOP_CLOSE_WAIT_MS = 1_000;
/** Each client's `loopCloseWaitMs`, if the application has set it. */
export const loopCloseWaits = new WeakMap<LoopBody['environment'], number | undefined>();
/** How often the stack trace of `close` is read. A body can begin to await an earlier call at any time. */
const TRACE_INTERVAL_MS = 50;
const MAX_FRAMES = 200;

/** An argument of `next` that marks a loop whose body never awaits `close`. See `internalLoop`. */
const INTERNAL = Symbol('internal loop');

/** The bodies of the loops that have begun and not ended. */
const tracked = new Set<LoopBody>();
/**
 * Holds the bodies of the loops around the running code. Disabled while no loop is tracked. It is never replaced, because
 * each instance leaves an entry in the contexts that it has seen.
 */
const enclosing = new AsyncLocalStorage<readonly LoopBody[]>();

const enclosingBodies = (): readonly LoopBody[] => enclosing.getStore()?.filter((body) => tracked.has(body)) ?? [];

export class LoopBody {
  #isLoop = false;
  #isRunning = false;
  /** The source location of the function that contains the loop, if the runtime provides it. */
  #owner: string | undefined;
  /** The numbers of unfinished calls of `close` that the body awaits, and that it or one of its tasks awaits. */
  readonly #closes = { awaited: 0, suspected: 0 };
  #onChange: (() => void) | undefined;

  /** `environment` also identifies the client. */
  constructor(readonly environment: Pick<Environment, 'timers'>) {}

  /** Wraps the iterator's first call of `next`, to recognize a loop over it. `argument` is that of the call. */
  begin<R extends IteratorResult<unknown, unknown>>(next: () => Promise<R>, argument: unknown): Promise<R> {
    if (argument !== INTERNAL) {
      tracked.add(this);
      // It must be enabled before the loop awaits the result, or `enterWith` would also affect unrelated code.
      enclosing.run([], () => undefined);
    }
    return next().then((result) => {
      // A generator that was ended before it started does not run its `finally`.
      if (result.done === true) this.end();
      const get = (): boolean | undefined => {
        if (!this.#isLoop && tracked.has(this)) {
          enclosing.enterWith([...enclosingBodies(), this]);
          this.#owner = callersOf(get, 1)[0];
        }
        this.#isLoop = true;
        return result.done;
      };
      return Object.defineProperty({ ...result }, 'done', { get });
    });
  }

  enter(): void {
    this.#isRunning = true;
  }

  leave(): void {
    this.#isRunning = false;
    this.#onChange?.();
  }

  /** Called when the loop has ended, or its consumer has closed. */
  end(): void {
    this.leave();
    if (tracked.delete(this) && tracked.size === 0) enclosing.disable();
  }

  /** Notes that the body, or a task that it has started, awaits a call of `close`. */
  suspect(closing: Promise<void>): void {
    const isTraced = this.#owner !== undefined && loopCloseWaits.get(this.environment) === undefined;
    this.#count(isTraced ? 'suspected' : 'awaited', closing);
  }

  /** Notes the functions that await a call of `close`. Returns whether a later trace could add anything. */
  trace(closing: Promise<void>, callers: readonly string[]): boolean {
    if (this.#owner === undefined || !this.#isRunning || this.#closes.awaited > 0) return false;
    if (callers.includes(this.#owner)) this.#count('awaited', closing);
    return true;
  }

  #count(kind: 'awaited' | 'suspected', closing: Promise<void>): void {
    const add = (change: number): void => {
      this.#closes[kind] += change;
      this.#onChange?.();
    };
    const onSettled = (): void => add(-1);
    add(1);
    closing.then(onSettled, onSettled);
  }

  /** Resolves when the body has finished its current item, or cannot be waited for. Supports one caller. */
  async finished(timeoutMs: number): Promise<void> {
    if (!this.#isRunning) return;
    // A loop may not have received its first result yet.
    await new Promise<void>((resolve) => setImmediate(resolve));
    if (!this.#isRunning || !this.#isLoop) return;
    let timer: Timer | undefined;
    await new Promise<void>((resolve) => {
      this.#onChange = () => {
        timer?.cancel();
        if (!this.#isRunning) resolve();
        else if (this.#closes.awaited > 0) {
          const waitMs = loopCloseWaits.get(this.environment) ?? LOOP_CLOSE_WAIT_MS;
          timer = this.environment.timers.after(Math.min(waitMs, timeoutMs / 2), resolve);
        } else if (this.#closes.suspected > 0 && timeoutMs === Number.POSITIVE_INFINITY) {
          // A body that awaits `close` through a wrapper would otherwise deadlock.
          timer = this.environment.timers.after(CLOSE_TIMEOUT_MS, resolve);
        }
      };
      this.#onChange();
    });
  }
}

/** Iterates over a consumer without the cost of tracking the context. The loop's body must never await `close`. */
export function internalLoop<T>(consumer: AsyncIterable<T>): AsyncIterable<T> {
  const iterator = consumer[Symbol.asyncIterator]();
  const next = iterator.next.bind(iterator, INTERNAL);
  return { [Symbol.asyncIterator]: () => Object.assign(iterator, { next }) };
}

/** Runs a public `close` method of the client that has this environment, and notices if a loop body awaits it. */
export function watchClose(environment: LoopBody['environment'], close: () => Promise<void>): Promise<void> {
  const bodies = enclosingBodies().filter((body) => body.environment === environment);
  if (bodies.length === 0) return close();
  // The parts that `close` awaits do not count as awaited by the body.
  const closing = enclosing.run([], close);
  // Ticks precede microtasks after a callback, and follow them within a microtask.
  let origin: 'callback' | 'microtask' | undefined;
  process.nextTick(() => (origin ??= 'callback'));
  void Promise.resolve().then(() => (origin ??= 'microtask'));
  return WatchedPromise.of(closing, async (awaited) => {
    if (origin !== 'callback') for (const body of bodies) body.suspect(closing);
    // The caller awaits this function, so its stack trace continues with the caller's.
    for (let traced = bodies; traced.length > 0 && (await isPendingAfter(environment, awaited, TRACE_INTERVAL_MS)); ) {
      const callers = callersOf(callersOf, MAX_FRAMES);
      traced = traced.filter((body) => body.trace(closing, callers));
    }
    return awaited;
  });
}

function isPendingAfter({ timers }: LoopBody['environment'], promise: Promise<unknown>, ms: number): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = timers.after(ms, () => resolve(true));
    const onSettled = (): void => {
      timer.cancel();
      resolve(false);
    };
    promise.then(onSettled, onSettled);
  });
}

/** The source locations of the functions that have called or await `callee`. Empty if the runtime does not provide them. */
function callersOf(callee: (...args: never[]) => unknown, limit: number): readonly string[] {
  const { prepareStackTrace, stackTraceLimit } = Error;
  // Reflect.set does not throw under --frozen-intrinsics.
  Reflect.set(Error, 'stackTraceLimit', limit);
  Reflect.set(Error, 'prepareStackTrace', (_: Error, sites: readonly NodeJS.CallSite[]) =>
    sites
      .filter((site) => typeof site.getEnclosingLineNumber === 'function')
      .map((site) => `${site.getFileName()}:${site.getEnclosingLineNumber()}:${site.getEnclosingColumnNumber()}`),
  );
  try {
    const trace: { stack?: unknown } = {};
    Error.captureStackTrace(trace, callee);
    return Array.isArray(trace.stack) ? (trace.stack as string[]) : [];
  } finally {
    Reflect.set(Error, 'stackTraceLimit', stackTraceLimit);
    Reflect.set(Error, 'prepareStackTrace', prepareStackTrace);
  }
}

/** Whether this is a function by which the runtime resolves another promise. */
const isResolver = (callback: unknown): boolean =>
  typeof callback === 'function' && callback.name === '' && String(callback).includes('[native code]');

/** Returns the promise that a caller awaits in place of this one. */
type OnAwaited = <T>(awaited: Promise<T>) => Promise<T>;

/**
 * Reports when it is awaited. `await` and `Promise.all` pass a resolver to `then`. An application's callback only extends
 * the chain, as in `close().catch(log)`.
 */
class WatchedPromise<T> extends Promise<T> {
  static override readonly [Symbol.species] = Promise;
  #onAwaited: OnAwaited = (awaited) => awaited;

  static of<T>(promise: Promise<T>, onAwaited: OnAwaited): Promise<T> {
    const watched = new WatchedPromise<T>((resolve, reject) => void promise.then(resolve, reject));
    watched.#onAwaited = onAwaited;
    return watched;
  }

  override then<A = T, B = never>(
    onFulfilled?: ((value: T) => A | PromiseLike<A>) | null,
    onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    if (isResolver(onFulfilled)) return this.#onAwaited(super.then()).then(onFulfilled, onRejected);
    return WatchedPromise.of(super.then(onFulfilled, onRejected), this.#onAwaited);
  }

  /** The inherited method passes functions to `then` that look like resolvers. */
  override finally(onSettled?: (() => void) | null): Promise<T> {
    return WatchedPromise.of(super.then().finally(onSettled), this.#onAwaited);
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
    action:
      'pass a longer timeout to close(), and do not await it in a handler or loop body; unfinished records are redelivered',
  });
}
