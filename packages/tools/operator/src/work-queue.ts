/**
 * A deduplicating queue of named work items, ordered by due time. Failed items are retried with increasing backoff. An
 * item is never processed concurrently: if it is added while in progress, it runs again afterwards.
 */

interface ScheduledItem {
  at: number;
  failures: number;
  isBusy: boolean;
}

export interface WorkQueueOptions {
  /** The delay after which a completed item is due again. */
  readonly intervalMs: number;
}

const FIRST_RETRY_MS = 1_000;

export class WorkQueue {
  readonly #due = new Map<string, ScheduledItem>();
  #waiting: (() => void)[] = [];

  constructor(private readonly options: WorkQueueOptions) {}

  /** Makes the item due immediately, regardless of its schedule. */
  add(name: string, now: number): void {
    this.#due.set(name, { at: now, failures: 0, isBusy: this.#due.get(name)?.isBusy ?? false });
    this.#wake();
  }

  remove(name: string): void {
    this.#due.delete(name);
  }

  /**
   * Takes the item that has waited longest. It is in progress until `succeeded` or `failed`, and due again after the
   * interval.
   */
  take(now: number): string | undefined {
    const next = this.#next();
    if (next === undefined || next[1].at > now) return undefined;
    next[1].at = now + this.options.intervalMs;
    next[1].isBusy = true;
    return next[0];
  }

  succeeded(name: string): void {
    const due = this.#due.get(name);
    if (due === undefined) return;
    due.failures = 0;
    due.isBusy = false;
    this.#wake();
  }

  /** An item that was added again in the meantime keeps its due time. */
  failed(name: string, now: number): void {
    const due = this.#due.get(name);
    if (due === undefined) return;
    const retryMs = Math.min(FIRST_RETRY_MS * 2 ** due.failures, this.options.intervalMs);
    due.failures++;
    due.at = Math.min(due.at, now + retryMs);
    due.isBusy = false;
    this.#wake();
  }

  /** Milliseconds until the next item is due, unless more are added. */
  waitMs(now: number): number {
    const next = this.#next();
    return next === undefined ? this.options.intervalMs : Math.max(0, next[1].at - now);
  }

  /** Resolves when an item is added or completed. */
  changed(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  #wake(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const wake of waiting) wake();
  }

  #next(): readonly [string, ScheduledItem] | undefined {
    let first: readonly [string, ScheduledItem] | undefined;
    for (const entry of this.#due) if (!entry[1].isBusy && entry[1].at < (first?.[1].at ?? Infinity)) first = entry;
    return first;
  }
}
