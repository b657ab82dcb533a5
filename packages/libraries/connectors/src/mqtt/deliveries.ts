/**
 * Tracks the messages in flight to the topic. After a lost connection, the broker redelivers unacknowledged messages
 * with their packet id and the duplicate flag. Pure.
 *
 * A redelivery is skipped only if its acknowledgement was definitely not sent. Otherwise the broker may have reused the
 * id for a different message, which must not be lost, so the message is written again.
 */
export class Deliveries {
  readonly #open = new Set<number>();
  /** Messages that were stored while there was no connection on which to acknowledge them. */
  readonly #unacknowledged = new Set<number>();

  /** `waiting` means that the message is already in flight. `stored` means that it only needs to be acknowledged. */
  received(id: number, isRedelivery: boolean): 'new' | 'waiting' | 'stored' {
    if (isRedelivery && this.#open.has(id)) return 'waiting';
    if (this.#unacknowledged.delete(id) && isRedelivery) return 'stored';
    this.#open.add(id);
    return 'new';
  }

  stored(id: number, isAcknowledged: boolean): void {
    this.#open.delete(id);
    if (!isAcknowledged) this.#unacknowledged.add(id);
  }
}
