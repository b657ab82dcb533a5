/** The writes to one partition, and the checks that compare them with the log and the deliveries. Does no I/O. */

export interface StoredRecord {
  readonly offset: number;
  readonly sequence: number;
}

export class Ledger {
  /** The offset of each acknowledged record, by sequence number. */
  readonly #offsets = new Map<number, number>();
  readonly #delivered = new Set<number>();
  #lastAcknowledgedMs: number | undefined;
  #sent = 0;

  /** The number of records that have been sent, which is also the next sequence number. */
  get sent(): number {
    return this.#sent;
  }

  nextSequence(): number {
    return this.#sent++;
  }

  /** Returns the pause: the time since the partition's previous acknowledgement. */
  acknowledge({ sequence, offset }: StoredRecord, nowMs: number): number {
    this.#offsets.set(sequence, offset);
    const pauseMs = nowMs - (this.#lastAcknowledgedMs ?? nowMs);
    this.#lastAcknowledgedMs = nowMs;
    return pauseMs;
  }

  /** Returns false for a redelivery, which at-least-once processing allows. */
  deliver(sequence: number): boolean {
    const isFirst = !this.#delivered.has(sequence);
    this.#delivered.add(sequence);
    return isFirst;
  }

  /** The acknowledged records among the first `count` that the consumer has not received. */
  undelivered(count: number): readonly number[] {
    return [...this.#offsets.keys()].filter((sequence) => sequence < count && !this.#delivered.has(sequence));
  }

  /** Each acknowledged record among the first `count` must be at its offset, and the log in order without duplicates. */
  checkLog(log: readonly StoredRecord[], count: number): readonly string[] {
    const problems: string[] = [];
    const stored = new Map(log.map(({ offset, sequence }) => [offset, sequence]));
    const lost = [...this.#offsets].filter(([sequence, offset]) => sequence < count && stored.get(offset) !== sequence);
    if (lost.length > 0) problems.push(`${lost.length} acknowledged records are lost, from offset ${lost[0]?.[1]}`);
    const misplaced = log.find(({ sequence }, index) => sequence <= (log[index - 1]?.sequence ?? -1));
    if (misplaced !== undefined) problems.push(`offset ${misplaced.offset} is a duplicate or out of order`);
    return problems;
  }
}
