/**
 * A task's buffered input records, by partition. The next record is the partition head with the lowest timestamp, so
 * that streams read at different speeds are still processed in timestamp order. The task waits for a partition whose
 * next record has not been fetched yet. Ties go to the partition that has waited longest. Kafka breaks ties by the
 * shape of its heap, and the difference is briefly visible in a foreign-key self-join.
 */
export class PartitionGroup<R extends { readonly timestamp: number }> {
  readonly #queues = new Map<string, Queue<R>>();
  #served = 0;
  #size = 0;

  /** `partitions` are those to wait for. */
  constructor(partitions: readonly string[] = []) {
    for (const partition of partitions) this.#queues.set(partition, new Queue());
  }

  get size(): number {
    return this.#size;
  }

  /** The number of buffered records in one partition. */
  waiting(partition: string): number {
    return this.#queues.get(partition)?.size ?? 0;
  }

  add(partition: string, record: R): void {
    const queue = this.#queues.get(partition) ?? new Queue();
    this.#queues.set(partition, queue);
    if (queue.size === 0) queue.servedAt = ++this.#served;
    queue.add(record);
    this.#size += 1;
  }

  /** `isExhausted` returns whether a partition is known to have no more records for now. */
  next(isExhausted: (partition: string) => boolean = () => true): R | undefined {
    if (this.#size === 0) return undefined;
    let first: Queue<R> | undefined;
    for (const [partition, queue] of this.#queues) {
      const { head } = queue;
      if (head === undefined) {
        if (isExhausted(partition)) continue;
        return undefined;
      }
      const best = first?.head;
      const isEarlier = best === undefined || head.timestamp < best.timestamp;
      if (isEarlier || (head.timestamp === best.timestamp && queue.servedAt < (first?.servedAt ?? 0))) first = queue;
    }
    if (first === undefined) return undefined;
    first.servedAt = ++this.#served;
    this.#size -= 1;
    return first.take();
  }
}

/** A queue that removes its head without moving other elements, because batches add thousands of records at once. */
class Queue<R> {
  servedAt = 0;
  #records: R[] = [];
  #next = 0;

  get size(): number {
    return this.#records.length - this.#next;
  }

  get head(): R | undefined {
    return this.#records[this.#next];
  }

  add(record: R): void {
    this.#records.push(record);
  }

  take(): R | undefined {
    const record = this.head;
    this.#next += 1;
    if (2 * this.#next >= this.#records.length) {
      this.#records = this.#records.slice(this.#next);
      this.#next = 0;
    }
    return record;
  }
}
