/**
 * Infers which of the records pushed to a consumer it has started processing. Only those are charged a delivery attempt
 * when their lock expires or the stream breaks. The others were merely prefetched.
 *
 * Consumers start records in the order in which they receive them. A record is therefore started if it is the
 * consumer's oldest unacknowledged delivery, or if the consumer has acknowledged it or a later one. Deliveries stay in
 * the backlog after their lock has expired, because the consumer still has them: one that hangs on a record starts no
 * other.
 */

/** The part of a record's state that a backlog uses. */
export interface BacklogEntry {
  readonly partition: object;
  readonly offset: number;
  readonly holder: { readonly backlog: Backlog } | undefined;
  /** The backlog of the consumer that has acknowledged this delivery of the record, or a later record. */
  overtakenBy: Backlog | undefined;
}

/** Bounds the backlog of a consumer that never acknowledges. Records pushed beyond it do not count as started. */
const MAX_DELIVERIES = 30_000;

export class Backlog {
  /** Unacknowledged deliveries from `#head` on, oldest first. A record appears once for each time it was pushed. */
  #deliveries: BacklogEntry[] = [];
  #head = 0;

  pushed(entry: BacklogEntry): void {
    entry.overtakenBy = undefined;
    if (this.#deliveries.length - this.#head < MAX_DELIVERIES) this.#deliveries.push(entry);
  }

  /** The consumer has renewed the record, or with `isDone` sent any other acknowledgement, whether or not it holds it. */
  acknowledged(partition: { find(offset: number): BacklogEntry | undefined }, offset: number, isDone: boolean): void {
    if (partition.find(offset)?.overtakenBy === this) return;
    const deliveries = this.#deliveries;
    let position = this.#head;
    while (
      position < deliveries.length &&
      (deliveries[position]?.offset !== offset || deliveries[position]?.partition !== partition)
    )
      position++;
    if (position === deliveries.length) return;
    for (const end = isDone ? position + 1 : position; this.#head < end; this.#head++) {
      const passed = deliveries[this.#head] as BacklogEntry;
      if (passed.holder?.backlog === this) passed.overtakenBy = this;
    }
    if (this.#head * 2 < deliveries.length) return;
    this.#deliveries = deliveries.slice(this.#head);
    this.#head = 0;
  }

  hasStarted(entry: BacklogEntry): boolean {
    return this.#deliveries[this.#head] === entry || entry.overtakenBy === this;
  }
}
