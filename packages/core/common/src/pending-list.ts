/**
 * Holds work in flight, oldest first. Use it instead of a long-lived Set on hot paths: a busy Set replaces its hash table
 * often, and the discarded tables keep their entries alive until the next full garbage collection. If the entries refer
 * to buffers, V8 then runs one after every 64 MiB.
 */

/** Identifies an item to `delete`. Only the list changes it. */
export interface PendingEntry<T> {
  item: T | undefined;
  older: PendingEntry<T> | undefined;
  newer: PendingEntry<T> | undefined;
}

export class PendingList<T extends object> {
  #newest: PendingEntry<T> | undefined;

  add(item: T): PendingEntry<T> {
    const entry: PendingEntry<T> = { item, older: this.#newest, newer: undefined };
    if (this.#newest !== undefined) this.#newest.newer = entry;
    this.#newest = entry;
    return entry;
  }

  /** Returns false if the entry was already deleted. */
  delete(entry: PendingEntry<T>): boolean {
    const { item, older, newer } = entry;
    if (item === undefined) return false;
    if (older !== undefined) older.newer = newer;
    if (newer === undefined) this.#newest = older;
    else newer.older = older;
    entry.item = entry.older = entry.newer = undefined;
    return true;
  }

  /** A snapshot. The `item` of an entry becomes undefined when the entry is deleted. */
  entries(): PendingEntry<T>[] {
    const entries: PendingEntry<T>[] = [];
    for (let entry = this.#newest; entry !== undefined; entry = entry.older) entries.push(entry);
    return entries.reverse();
  }
}
