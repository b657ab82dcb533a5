/**
 * Tracks the messages in flight to the topic. After a lost connection, the broker redelivers unacknowledged messages
 * with their packet id and the duplicate flag. Pure.
 *
 * A redelivery is skipped only if its acknowledgement was definitely not sent. Otherwise the broker may have reused the
 * id for a different message, which must not be lost, so the message is written again.
 */
export class Deliveries {
  readonly #open = new Set<number>();
  /** Stored while there was no connection to acknowledge them. */
  readonly #owed = new Set<number>();

  /** `waiting`: the message is on its way already. `stored`: it only wants its acknowledgement. */
  received(id: number, isAgain: boolean): 'new' | 'waiting' | 'stored' {
    if (isAgain && this.#open.has(id)) return 'waiting';
    if (this.#owed.delete(id) && isAgain) return 'stored';
    this.#open.add(id);
    return 'new';
  }

  stored(id: number, isAcknowledged: boolean): void {
    this.#open.delete(id);
    if (!isAcknowledged) this.#owed.add(id);
  }
}
