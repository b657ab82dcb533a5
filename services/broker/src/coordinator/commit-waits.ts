/**
 * Holds a shard's responses until the records they depend on are committed, that is, until the high watermark reaches
 * the log end offset as of their decision (SH3 in coordinator-shard.ts).
 *
 * All waits have the same timeout and the log end only grows, so one queue is ordered by both offset and deadline.
 */
import { deferred } from '@barnabas/common';
import type { Clock, Deferred, Timer, Timers } from '@barnabas/common';
import type { BarnabasError } from '@barnabas/protocol';
import { Fifo } from '../core/fifo.js';

interface Wait {
  readonly endOffset: number;
  readonly deadline: number;
  readonly timeoutError: () => BarnabasError;
  readonly done: Deferred<void>;
}

export interface CommitWaitsOptions {
  /** offsets.commit.timeout.ms. */
  readonly timeoutMs: number;
  readonly clock: Clock;
  readonly timers: Timers;
}

export class CommitWaits {
  readonly #waitQueue = new Fifo<Wait>();
  #timer: Timer | undefined;

  constructor(private readonly options: CommitWaitsOptions) {}

  get size(): number {
    return this.#waitQueue.length;
  }

  /** Resolves when the high watermark reaches the offset. On timeout, rejects with the error from `timeoutError`. */
  reached(endOffset: number, timeoutError: () => BarnabasError): Promise<void> {
    const { timeoutMs, clock } = this.options;
    const wait = { endOffset, timeoutError, deadline: clock.monotonic() + timeoutMs, done: deferred<void>() };
    this.#waitQueue.push(wait);
    this.#wake();
    return wait.done.promise;
  }

  advance(highWatermark: number): void {
    for (let first = this.#waitQueue.peek(); first !== undefined; first = this.#waitQueue.peek()) {
      if (first.endOffset > highWatermark) return;
      this.#waitQueue.shift();
      first.done.resolve();
    }
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  /** Rejects all pending waits. */
  fail(error: BarnabasError): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const { done } of this.#waitQueue.drain()) done.reject(error);
  }

  #wake(): void {
    const first = this.#waitQueue.peek();
    if (this.#timer !== undefined || first === undefined) return;
    const { clock, timers } = this.options;
    this.#timer = timers.after(Math.max(0, first.deadline - clock.monotonic()), () => {
      this.#timer = undefined;
      this.#expire();
    });
  }

  #expire(): void {
    const now = this.options.clock.monotonic();
    for (
      let first = this.#waitQueue.peek();
      first !== undefined && first.deadline <= now;
      first = this.#waitQueue.peek()
    ) {
      this.#waitQueue.shift();
      first.done.reject(first.timeoutError());
    }
    this.#wake();
  }
}
