/** A set of change listeners. A listener that is removed during a notification is not called. */
export class Listeners {
  readonly #callbacks = new Set<() => void>();

  add(callback: () => void): () => void {
    // A wrapper, so that adding one function twice gives two entries.
    const entry = () => callback();
    this.#callbacks.add(entry);
    return () => {
      this.#callbacks.delete(entry);
    };
  }

  call(): void {
    for (const callback of this.#callbacks) callback();
  }
}
