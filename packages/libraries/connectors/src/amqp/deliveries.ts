/**
 * Deduplicates redelivered messages by id. Pure.
 *
 * The ids of the messages handed to the runtime form the Connect source offset, which is stored with the records. After
 * a crash, the broker redelivers unacknowledged messages with the redelivered flag. Those that were already stored are
 * recognized here and only acknowledged.
 */
export class Deliveries {
  /** Ordered from oldest to newest. */
  readonly #emitted: Set<string>;

  constructor(
    stored: readonly string[],
    /** The broker's limit on unacknowledged messages, which are always the newest ones. */
    private readonly capacity: number,
  ) {
    this.#emitted = new Set(stored);
  }

  isStored(id: string, isRedelivery: boolean): boolean {
    return isRedelivery && this.#emitted.has(id);
  }

  markEmitted(ids: readonly string[]): void {
    for (const id of ids) {
      this.#emitted.delete(id);
      this.#emitted.add(id);
    }
    for (const id of this.#emitted) {
      if (this.#emitted.size <= this.capacity) break;
      this.#emitted.delete(id);
    }
  }

  get offset(): readonly string[] {
    return [...this.#emitted];
  }
}
