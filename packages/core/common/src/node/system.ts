/** Implements the time and randomness interfaces using the operating system. */
import { randomInt } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Random } from '../random.js';
import { sleep } from '../time.js';
import type { Clock, ServerTimers, Timer, Timers } from '../time.js';
import { TimeSlicer } from '../time-slicer.js';

export { usableProcessors } from './processors.js';
export { cgroupsOf } from './cgroups.js';
export { usableMemory } from './usable-memory.js';

export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
};

/** setTimeout fires immediately for longer delays. They are capped at this value, so callers must recheck deadlines. */
const MAX_DELAY_MS = 2 ** 31 - 1;

export const systemTimers: ServerTimers = {
  after(delayMs: number, callback: () => void): Timer {
    const handle = setTimeout(callback, Math.min(Math.max(0, delayMs), MAX_DELAY_MS));
    handle.unref();
    return { cancel: () => clearTimeout(handle) };
  },
  afterIo: (callback) => void setImmediate(callback),
  slicer: new TimeSlicer(
    () => performance.now(),
    (callback) => void setImmediate(callback),
  ),
  workers: { run: (task) => task.inThread() },
};

const referencedTimers: Timers = {
  after(delayMs: number, callback: () => void): Timer {
    const handle = setTimeout(callback, delayMs);
    return { cancel: () => clearTimeout(handle) };
  },
};

/** Like `sleep` with the system's timers, but keeps the process alive while it waits. */
export function sleepUnlessAborted(delayMs: number, signal: AbortSignal): Promise<void> {
  return sleep(referencedTimers, delayMs, signal);
}

const CALLS_PER_TURN = 100;

/**
 * Like `Promise.all(items.map(call))`, but starts a limited number of calls in each turn of the event loop. The slicer
 * cannot time such calls, because most of their work follows in microtasks. Starts no more calls after a rejection.
 */
export function mapPaced<Item, Result>(
  items: readonly Item[],
  call: (item: Item, index: number) => Result | Promise<Result>,
): Promise<Result[]> {
  return items.length <= CALLS_PER_TURN ? Promise.all(items.map(call)) : mapOverTurns(items, call);
}

async function mapOverTurns<Item, Result>(
  items: readonly Item[],
  call: (item: Item, index: number) => Result | Promise<Result>,
): Promise<Result[]> {
  const turns: Promise<Result[]>[] = [];
  let hasFailed = false;
  for (let start = 0; start < items.length && !hasFailed; start += CALLS_PER_TURN) {
    const turn = Promise.all(
      items.slice(start, start + CALLS_PER_TURN).map((item, index) => call(item, start + index)),
    );
    turn.catch(() => (hasFailed = true));
    turns.push(turn);
    await nextTurn();
  }
  return (await Promise.all(turns)).flat();
}

export const systemRandom: Random = {
  below: (bound) => randomInt(bound),
  float: () => randomInt(2 ** 32) / 2 ** 32,
};
