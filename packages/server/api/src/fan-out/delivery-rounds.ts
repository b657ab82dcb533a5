/**
 * Delivers the shared tails of one topic in rounds. A round gives each stream the data of all its partitions at once,
 * so the stream sends one message. A message costs far more than a record, so a round for many streams is followed by
 * an interval in which records accumulate. Records that arrive after the interval are delivered at once.
 */
import { atEndOfTurn } from '@barnabas/common';
import type { ServerTimers, Timer } from '@barnabas/common';
import type { SharedTail, TailChunk, TailReader } from './shared-tail.js';

/** About three times the time that it takes to send a message. */
const INTERVAL_MS_PER_STREAM = 0.25;
/** A shorter interval is skipped, so up to 15 streams never wait. */
const MIN_INTERVAL_MS = 4;
const MAX_INTERVAL_MS = 25;
/** Larger messages would save little more, so this much data ends the interval. */
const FULL_ROUND_BYTES = 128 * 1024;

interface Delivery {
  readonly reader: TailReader;
  readonly tail: SharedTail;
  readonly chunks: readonly TailChunk[];
}

export class DeliveryRounds {
  readonly #due = new Set<SharedTail>();
  #dueBytes = 0;
  /** A round is scheduled or running. */
  #isBusy = false;
  #interval: Timer | undefined;

  constructor(private readonly timers: ServerTimers) {}

  /** The tail has received data. */
  add(tail: SharedTail, bytes: number): void {
    this.#due.add(tail);
    this.#dueBytes += bytes;
    this.#schedule();
  }

  close(): void {
    this.#due.clear();
    this.#cancelInterval();
  }

  #cancelInterval(): void {
    this.#interval?.cancel();
    this.#interval = undefined;
  }

  #schedule(): void {
    if (this.#isBusy || this.#due.size === 0) return;
    if (this.#interval !== undefined && this.#dueBytes < FULL_ROUND_BYTES) return;
    this.#cancelInterval();
    this.#isBusy = true;
    atEndOfTurn(this.timers, () => void this.#round());
  }

  async #round(): Promise<void> {
    const taken = [...this.#due].map((tail) => ({ tail, chunks: tail.take() }));
    this.#due.clear();
    this.#dueBytes = 0;
    const streams = new Map<object, Delivery[]>();
    for (const { tail, chunks } of taken) {
      for (const reader of tail.readers) {
        const deliveries = streams.get(reader.stream);
        if (deliveries === undefined) streams.set(reader.stream, [{ reader, tail, chunks }]);
        else deliveries.push({ reader, tail, chunks });
      }
    }
    for (const deliveries of streams.values()) {
      for (const { reader, tail, chunks } of deliveries) for (const chunk of chunks) reader.deliver(tail, chunk);
      // Not `runSliced`, where readers would wait for the large requests of other clients.
      const pause = this.timers.slicer.pause();
      if (pause !== undefined) await pause;
    }
    for (const { chunks } of taken) for (const chunk of chunks) chunk.release();
    // The streams send at the end of this turn, and the interval starts after that.
    atEndOfTurn(this.timers, () => {
      this.#isBusy = false;
      this.#startInterval(streams.size);
      this.#schedule();
    });
  }

  #startInterval(streams: number): void {
    const intervalMs = Math.min(MAX_INTERVAL_MS, Math.floor(streams * INTERVAL_MS_PER_STREAM));
    if (intervalMs < MIN_INTERVAL_MS) return;
    this.#interval = this.timers.after(intervalMs, () => {
      this.#interval = undefined;
      this.#schedule();
    });
  }
}
