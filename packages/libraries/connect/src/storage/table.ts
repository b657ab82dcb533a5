/**
 * Key-value tables of JSON shared by all workers, which hold connectors and their statuses. A distributed worker stores
 * them in compacted topics, and a standalone worker in memory.
 */

/** New values by key. Null deletes a key. */
export type Changes = Readonly<Record<string, unknown>>;

export interface Table {
  get(key: string): unknown;
  keys(): readonly string[];
  /**
   * An atomic read-modify-write: `decide` sees all earlier changes, and no other change intervenes. It may be called
   * again after a conflict with another worker. If it throws, the promise rejects and nothing changes.
   */
  update(decide: () => Changes): Promise<void>;
  /** Writes unconditionally. Use it for keys that have a single writer. */
  put(changes: Changes): Promise<void>;
  /** Resolves once all changes acknowledged before the call are visible. */
  refresh(): Promise<void>;
  /** `listener` is called after each change. One listener. */
  onChange(listener: () => void): void;
  close(): Promise<void>;
}

export class MemoryTable implements Table {
  readonly #values = new Map<string, unknown>();
  #listener: () => void = () => undefined;

  get(key: string): unknown {
    return this.#values.get(key);
  }

  keys(): readonly string[] {
    return [...this.#values.keys()];
  }

  update(decide: () => Changes): Promise<void> {
    return new Promise((resolve) => resolve(this.put(decide())));
  }

  put(changes: Changes): Promise<void> {
    for (const [key, value] of Object.entries(changes)) {
      if (value === null) this.#values.delete(key);
      else this.#values.set(key, value);
    }
    if (Object.keys(changes).length > 0) queueMicrotask(this.#listener);
    return Promise.resolve();
  }

  refresh(): Promise<void> {
    return Promise.resolve();
  }

  onChange(listener: () => void): void {
    this.#listener = listener;
  }

  close(): Promise<void> {
    this.#listener = () => undefined;
    return Promise.resolve();
  }
}
