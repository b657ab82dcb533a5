/**
 * Deduplicates redelivered messages by id. Pure.
 *
 * The ids of the messages handed to the runtime form the Connect source offset, which is stored with the records. After
 * a crash, the broker redelivers unacknowledged messages with the redelivered flag. Those that were already stored are
 * recognized here and only acknowledged.
 */
export class Deliveries {
  /** Ordered from oldest to newest. */
  readonly #handed: Set<string>;

  constructor(
    stored: readonly string[],
    /** The broker's limit on unacknowledged messages, which are always the newest ones. */
    private readonly most: number,
  ) {
    this.#handed = new Set(stored);
  }

  isStored(id: string, isAgain: boolean): boolean {
    return isAgain && this.#handed.has(id);
  }

  handOver(ids: readonly string[]): void {
    for (const id of ids) {
      this.#handed.delete(id);
      this.#handed.add(id);
    }
    for (const id of this.#handed) {
      if (this.#handed.size <= this.most) break;
      this.#handed.delete(id);
    }
  }

  get offset(): readonly string[] {
    return [...this.#handed];
  }
}
