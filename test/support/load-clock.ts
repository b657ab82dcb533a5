/**
 * The time in which the long suites measure their timeouts. It follows the wall clock on an idle machine, runs slower on
 * a busy one, and stops while this process is suspended. Figures that a suite prints use the wall clock.
 */
import os from 'node:os';

/** A suite keeps about this many processes per core runnable by itself. */
const OWN_LOAD_PER_CORE = 2;
/** Bounds the time until a hang is reported. */
const MAX_SLOWDOWN = 4;
/** A longer gap between two readings means that this process did not run. */
const MAX_STEP_MS = 1_000;
const TICK_MS = 100;

/** The average number of runnable processes per core during the last minute. */
export const currentLoadPerCore = (): number => (os.loadavg()[0] ?? 0) / os.availableParallelism();

export class LoadClock {
  #nowMs = 0;
  #lastWallMs: number | undefined;
  #slowdown = 1;
  #sampledAtMs = -Infinity;

  constructor(
    private readonly wallMs: () => number = () => performance.now(),
    private readonly loadPerCore: () => number = currentLoadPerCore,
  ) {}

  /** Milliseconds since the first reading. The clock must be read at least once a second to keep up. */
  now(): number {
    const wallMs = this.wallMs();
    if (wallMs - this.#sampledAtMs >= MAX_STEP_MS) {
      this.#slowdown = Math.min(MAX_SLOWDOWN, Math.max(1, this.loadPerCore() / OWN_LOAD_PER_CORE));
      this.#sampledAtMs = wallMs;
    }
    this.#nowMs += Math.min(wallMs - (this.#lastWallMs ?? wallMs), MAX_STEP_MS) / this.#slowdown;
    this.#lastWallMs = wallMs;
    return this.#nowMs;
  }
}

export const loadClock = new LoadClock();

// Captured at load, so that fake timers do not stop a timeout.
const { setTimeout: realSetTimeout, clearTimeout: realClearTimeout } = globalThis;
/** Jest's own timeouts use the wall clock, and a wait must fail before them to name its condition. */
const IS_JEST = process.env['JEST_WORKER_ID'] !== undefined;

/** Calls `onExpired` after `timeoutMs` on the load clock. Returns a function that cancels the timeout. */
export function startTimeout(timeoutMs: number, onExpired: () => void): () => void {
  const endMs = loadClock.now() + timeoutMs;
  const tick = (): void => {
    if (loadClock.now() >= endMs) onExpired();
    else timer = realSetTimeout(tick, TICK_MS);
  };
  let timer = IS_JEST ? realSetTimeout(onExpired, timeoutMs) : realSetTimeout(tick, Math.min(timeoutMs, TICK_MS));
  return () => realClearTimeout(timer);
}

/**
 * Reports each period of more than a second in which this process did not run, in wall-clock time. It forwards the traffic
 * of a FaultyNetwork, so such a period is a network partition that no plan contains. Returns a function that ends the watch.
 */
export function watchStalls(onStall: (fromMs: number, untilMs: number) => void): () => void {
  let lastMs = performance.now();
  const timer = setInterval(() => {
    const nowMs = performance.now();
    if (nowMs - lastMs > MAX_STEP_MS) onStall(lastMs, nowMs);
    lastMs = nowMs;
  }, TICK_MS);
  return () => clearInterval(timer);
}
