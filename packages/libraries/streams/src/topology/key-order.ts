/**
 * Preserves the order of records with the same key while steps for that key are in progress. Records without a key are
 * unordered.
 */
export class KeyOrder {
  /** Keys with a step in progress, and the work queued for each. */
  readonly #queues = new Map<unknown, (() => void)[]>();

  isFree(key: unknown): boolean {
    return this.#queues.size === 0 || key === null || key === undefined || !this.#queues.has(identity(key));
  }

  wait(key: unknown, run: () => void): void {
    this.#queues.get(identity(key))?.push(run);
  }

  take(key: unknown): void {
    if (key !== null && key !== undefined && this.isFree(key)) this.#queues.set(identity(key), []);
  }

  /** Releases a key when its step ends. Queued work runs until one item starts another step. */
  release(key: unknown): void {
    if (key === null || key === undefined) return;
    const name = identity(key);
    const waiting = this.#queues.get(name) ?? [];
    this.#queues.delete(name);
    while (waiting.length > 0) {
      waiting.shift()?.();
      const next = this.#queues.get(name);
      if (next === undefined) continue;
      next.push(...waiting);
      return;
    }
  }
}

/** Keys are compared by value, including objects and bytes. */
function identity(key: unknown): unknown {
  if (typeof key !== 'object' || key === null) return key;
  return key instanceof Uint8Array ? `bytes:${Buffer.from(key).toString('latin1')}` : JSON.stringify(key);
}
