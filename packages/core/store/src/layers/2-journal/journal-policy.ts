/**
 * Decides whether a synced append goes to the journal or directly to its store. The journal saves a sync per store but
 * writes the data twice, so it takes all small appends, and large ones only while many stores receive them. Pure.
 */

export interface JournalOptions {
  /** The approximate size limit of the journal, on disk and in memory, for up to 512 stores. 0 disables it. */
  readonly maxBytes: number;
  /** With more stores the limit grows in proportion, threefold at most, and up to this size. Defaults to `maxBytes`. */
  readonly maxGrownBytes?: number;
  /** Appends up to this size always go to the journal. */
  readonly maxPutBytes: number;
  /** Larger appends go to the journal while at least this many stores receive such appends. */
  readonly minAppends: number;
}

/** At this size a sync of its own costs less than a second write. */
const DIRECT_BYTES = 256 * 1024;
/** Each flush costs a sync. A limit that grows with the stores keeps the flushes as large, and so as rare. */
const STORES_PER_LIMIT = 512;
/** Bounds the memory of pending puts and of a recovery. */
const MAX_GROWTH = 3;
/** How many of the latest large appends are considered. */
const WINDOW = 16;

export class JournalPolicy {
  /** The stores of the latest large appends, oldest first, and how often each occurs. */
  readonly #recent: string[] = [];
  readonly #counts = new Map<string, number>();

  constructor(private readonly options: JournalOptions) {}

  /** The size limit while this many stores use the journal. */
  maxBytesFor(stores: number): number {
    const { maxBytes, maxGrownBytes = maxBytes } = this.options;
    return Math.max(maxBytes, Math.min(maxGrownBytes, maxBytes * Math.min(MAX_GROWTH, stores / STORES_PER_LIMIT)));
  }

  /** A full journal takes nothing. Appends then wait for their stores, which slows producers down. */
  takes(store: string, appendBytes: number, isFull: boolean): boolean {
    const { maxPutBytes, minAppends } = this.options;
    if (isFull || appendBytes >= DIRECT_BYTES) return false;
    if (appendBytes <= maxPutBytes) return true;
    this.#recent.push(store);
    this.#count(store, 1);
    if (this.#recent.length > WINDOW) this.#count(this.#recent.shift() ?? store, -1);
    return this.#counts.size >= minAppends;
  }

  #count(store: string, change: number): void {
    const count = (this.#counts.get(store) ?? 0) + change;
    if (count === 0) this.#counts.delete(store);
    else this.#counts.set(store, count);
  }
}
