/** Implements the time and randomness interfaces using the operating system. */
import { randomInt } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import type { Random } from '../random.js';
import type { Clock, Timer, Timers } from '../time.js';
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

export const systemTimers: Timers = {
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
};

export const systemRandom: Random = {
  below: (bound) => randomInt(bound),
  float: () => randomInt(2 ** 32) / 2 ** 32,
};
