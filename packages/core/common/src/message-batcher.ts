/**
 * Collects what a stream produces in one turn of the event loop, so that it can be sent in one message. A message costs
 * about 0.1 ms at each end, whatever its size, and one write to the log commits many partitions at once.
 */
import { atEndOfTurn } from './time.js';
import type { Timers } from './time.js';

/** Items are sent as soon as they reach one of these. An item of this size is sent alone. */
const MAX_BYTES = 256 * 1024;
const MAX_ITEMS = 1000;

export class TurnBuffer<T> {
  #items: T[] = [];
  #bytes = 0;
  #isScheduled = false;

  constructor(
    private readonly timers: Timers,
    /** Receives the items in the order in which they were added. */
    private readonly send: (items: readonly [T, ...T[]]) => void,
  ) {}

  get isEmpty(): boolean {
    return this.#items.length === 0;
  }

  add(item: T, bytes: number): void {
    if (bytes >= MAX_BYTES) this.flush();
    this.#items.push(item);
    this.#bytes += bytes;
    if (this.#bytes >= MAX_BYTES || this.#items.length >= MAX_ITEMS) this.flush();
    else if (!this.#isScheduled) {
      this.#isScheduled = true;
      atEndOfTurn(this.timers, () => {
        this.#isScheduled = false;
        this.flush();
      });
    }
  }

  /** Sends the items now. Call it before any message that must not overtake them. */
  flush(): void {
    const items = this.#items;
    this.clear();
    if (items.length > 0) this.send(items as [T, ...T[]]);
  }

  /** Drops the items. */
  clear(): void {
    if (this.#items.length > 0) this.#items = [];
    this.#bytes = 0;
  }
}
