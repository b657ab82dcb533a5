/** The time interface. Production code uses the system clock, while tests and the simulator use a virtual one. */
import { TimeSlicer } from './time-slicer.js';
import { inlineWorkers } from './workers.js';
import type { Workers } from './workers.js';

export interface Clock {
  /** Milliseconds since the Unix epoch, which may jump. For timestamps that are displayed or stored in records. */
  now(): number;
  /** Milliseconds from an arbitrary origin, which never decrease. For timeouts and durations. */
  monotonic(): number;
  /** The time by which data expires, if that can differ from `now`. Use it through `expiryNow`. */
  expiryNow?(lifetimeMs?: number): number;
}

/**
 * The time by which data with this lifetime expires. It is earlier than `now` after the clock has moved forward faster
 * than the measured time. Use it for all time-based deletion, and for nothing else.
 */
export function expiryNow(clock: Clock, lifetimeMs = Infinity): number {
  return clock.expiryNow?.(lifetimeMs) ?? clock.now();
}

export interface Timer {
  /** Has no effect if the timer has already fired or been cancelled. */
  cancel(): void;
}

export interface Timers {
  /** Runs `callback` once after at least `delayMs` (0 or more). A pending timer does not keep the process alive. */
  after(delayMs: number, callback: () => void): Timer;
  /** Runs `callback` after the I/O events that are ready now. Use it through `atEndOfTurn`. */
  afterIo?(callback: () => void): void;
  /** Spreads long work over turns of the event loop. Use it through `runSliced`. */
  readonly slicer?: TimeSlicer;
  /** Runs long work that cannot be split. */
  readonly workers?: Workers;
}

/** The timers of a server, which must never hold its event loop for long. */
export interface ServerTimers extends Timers {
  readonly slicer: TimeSlicer;
  readonly workers: Workers;
}

/** Completes timers that lack a slicer or workers, on the assumption that work takes none of their time. */
export function serverTimers(timers: Timers): ServerTimers {
  const { slicer = timelessSlicer(), workers = inlineWorkers } = timers;
  if (slicer === timers.slicer && workers === timers.workers) return timers as ServerTimers;
  return {
    after: (delayMs, callback) => timers.after(delayMs, callback),
    ...(timers.afterIo && { afterIo: timers.afterIo.bind(timers) }),
    slicer,
    workers,
  };
}

/** A slicer whose turns never run out of time. It suspends only work that waits for a promise. */
function timelessSlicer(): TimeSlicer {
  return new TimeSlicer(
    () => 0,
    (callback) => void Promise.resolve().then(callback),
  );
}

/**
 * Runs `callback` at the end of the current turn of the event loop, so that it can handle everything that the turn
 * brings in one batch. Virtual time has no turns, so there it runs in a microtask.
 */
export function atEndOfTurn(timers: Timers, callback: () => void): void {
  if (timers.afterIo === undefined) void Promise.resolve().then(callback);
  else timers.afterIo(callback);
}

/** Resolves after `delayMs`, or as soon as the signal is aborted. It never rejects. */
export function sleep(timers: Timers, delayMs: number, signal?: AbortSignal): Promise<void> {
  if (signal === undefined) return new Promise((resolve) => timers.after(delayMs, resolve));
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const done = () => {
      timer.cancel();
      signal.removeEventListener('abort', done);
      resolve();
    };
    const timer = timers.after(delayMs, done);
    signal.addEventListener('abort', done, { once: true });
  });
}

/** Runs `callback` every `intervalMs` until the timer is cancelled, which the callback itself may do. */
export function every(timers: Timers, intervalMs: number, callback: () => void): Timer {
  const tick = (): void => {
    timer = timers.after(intervalMs, tick);
    callback();
  };
  let timer = timers.after(intervalMs, tick);
  return { cancel: () => timer.cancel() };
}

/** A clock and timers that advance only on request. Due timers run in order of deadline, then of creation. */
export class VirtualTime implements Clock, ServerTimers {
  readonly slicer = timelessSlicer();
  readonly workers = inlineWorkers;
  #elapsed = 0;
  #sequence = 0;
  #pending: { deadline: number; sequence: number; callback: () => void }[] = [];

  constructor(readonly epochMs = 1_700_000_000_000) {}

  now(): number {
    return this.epochMs + this.#elapsed;
  }

  monotonic(): number {
    return this.#elapsed;
  }

  after(delayMs: number, callback: () => void): Timer {
    const entry = { deadline: this.#elapsed + Math.max(0, delayMs), sequence: this.#sequence++, callback };
    const position = this.#pending.findIndex((other) => other.deadline > entry.deadline);
    if (position === -1) this.#pending.push(entry);
    else this.#pending.splice(position, 0, entry);
    return {
      cancel: () => {
        const index = this.#pending.indexOf(entry);
        if (index !== -1) this.#pending.splice(index, 1);
      },
    };
  }

  /** When the next timer is due, in monotonic milliseconds. */
  nextDeadline(): number | undefined {
    return this.#pending[0]?.deadline;
  }

  /** Advances the time and runs the timers that become due, including those that their callbacks set. */
  advance(byMs: number): void {
    const target = this.#elapsed + byMs;
    for (let next = this.#pending[0]; next !== undefined && next.deadline <= target; next = this.#pending[0]) {
      this.#pending.shift();
      this.#elapsed = Math.max(this.#elapsed, next.deadline);
      next.callback();
    }
    this.#elapsed = target;
  }
}
