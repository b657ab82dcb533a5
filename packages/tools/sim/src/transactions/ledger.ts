/**
 * The externally observed state of every transaction, checked for the anomalies in Jepsen's Kafka tests:
 *
 *   precommitted  a record was read before its transaction's commit was requested
 *   G1a           a record of an aborted transaction was read
 *   torn          only some of a transaction's records are visible to readers
 *   lost          a committed transaction is missing
 *   duplicate     a record appears twice
 *   G0            one producer's transactions appear in a different order than they were executed
 *   G1c           a transaction began after another was read, but precedes it in some partition
 *   late          a transaction appeared after its producer had been replaced
 */
import { Violation } from '../kernel/violation.js';

export interface RecordLocation {
  readonly partition: string;
  readonly offset: number;
}

export type Outcome = 'open' | 'asked' | 'committed' | 'aborted' | 'unknown';

/** One incarnation of a writer. */
export interface Producer {
  readonly writer: number;
  /** The partitions' end offsets when another producer took over its id. Undefined if none has. */
  endOffsetsAtFencing?: ReadonlyMap<string, number>;
}

export class Transaction {
  outcome: Outcome = 'open';
  readonly tags: string[] = [];
  constructor(
    readonly name: string,
    readonly writer: number,
    /** The transaction's number among those of its writer. */
    readonly number: number,
    /** Transactions that readers had seen when it began. */
    readonly seenBefore: readonly Transaction[],
    readonly producer: Producer | undefined,
  ) {}
}

export class Ledger {
  readonly #all: Transaction[] = [];
  readonly #producers: Producer[] = [];
  readonly #byMark = new Map<string, Transaction>();
  /** In the order in which readers first saw them. */
  readonly #seen = new Set<Transaction>();

  get all(): readonly Transaction[] {
    return this.#all;
  }

  producersOf(writer: number): readonly Producer[] {
    return this.#producers.filter((producer) => producer.writer === writer);
  }

  /**
   * Records that a new producer has taken the writer's id. `before` lists those that held it at the time of the
   * request, which must write nothing more.
   */
  producerStarted(writer: number, before: readonly Producer[], ends: ReadonlyMap<string, number>): Producer {
    for (const item of before) item.endOffsetsAtFencing ??= ends;
    const producer: Producer = { writer };
    this.#producers.push(producer);
    return producer;
  }

  begin(writer: number, producer?: Producer): Transaction {
    const number = this.#all.filter((item) => item.writer === writer).length;
    const transaction = new Transaction(`${writer}/${number}`, writer, number, [...this.#seen], producer);
    this.#all.push(transaction);
    return transaction;
  }

  wrote(transaction: Transaction, tag: string): void {
    transaction.tags.push(tag);
    this.#byMark.set(tag, transaction);
  }

  ended(transaction: Transaction, outcome: Outcome): void {
    transaction.outcome = outcome;
    if (outcome === 'aborted' && this.#seen.has(transaction)) {
      throw new Violation('G1a', 'an aborted transaction was read', { transaction: transaction.name });
    }
  }

  /** Records that a read-committed consumer received this record. */
  read(tag: string, where: RecordLocation): void {
    const transaction = this.#byMark.get(tag);
    if (transaction === undefined) return;
    const { name, outcome } = transaction;
    if (outcome === 'open')
      throw new Violation('precommitted', 'a record was read before its commit was requested', { name, tag, ...where });
    if (outcome === 'aborted') throw new Violation('G1a', 'a record of an aborted transaction was read', { name, tag });
    this.#seen.add(transaction);
  }

  /** `found` holds everything that a read-committed consumer reads from start to end, after the run. */
  verify(found: ReadonlyMap<string, readonly RecordLocation[]>): void {
    for (const [tag, places] of found) {
      if (places.length > 1) throw new Violation('duplicate', 'a record appears twice', { tag, times: places.length });
    }
    for (const transaction of this.#all) this.#verifyOne(transaction, found);
    for (const transaction of this.#all) {
      const { writer, number } = transaction;
      this.#checkNotAfterFencing(transaction, found);
      const before = this.#all.filter((item) => item.writer === writer && item.number < number);
      this.#checkOrder('G0', transaction, before, found);
      this.#checkOrder('G1c', transaction, transaction.seenBefore, found);
    }
  }

  #verifyOne({ name, outcome, tags }: Transaction, found: ReadonlyMap<string, readonly RecordLocation[]>): void {
    const there = tags.filter((tag) => found.has(tag)).length;
    const facts = { transaction: name, outcome, records: tags.length, there };
    if (outcome === 'aborted' && there > 0)
      throw new Violation('G1a', 'records of an aborted transaction are visible', facts);
    if (there > 0 && there < tags.length) throw new Violation('torn', 'only part of a transaction is visible', facts);
    if (outcome === 'committed' && there < tags.length) {
      throw new Violation('lost', 'a committed transaction is missing', facts);
    }
  }

  #checkNotAfterFencing(transaction: Transaction, found: ReadonlyMap<string, readonly RecordLocation[]>): void {
    for (const { partition, offset } of locationsOf(transaction, found)) {
      const end = transaction.producer?.endOffsetsAtFencing?.get(partition) ?? Infinity;
      if (offset < end) continue;
      throw new Violation('late', 'a transaction was written after its producer was fenced', {
        transaction: transaction.name,
        partition,
        offset,
        end,
      });
    }
  }

  #checkOrder(
    check: string,
    transaction: Transaction,
    before: readonly Transaction[],
    found: ReadonlyMap<string, readonly RecordLocation[]>,
  ): void {
    const first = new Map<string, number>();
    for (const { partition, offset } of locationsOf(transaction, found)) {
      first.set(partition, Math.min(first.get(partition) ?? Infinity, offset));
    }
    for (const earlier of before) {
      for (const { partition, offset } of locationsOf(earlier, found)) {
        if (offset < (first.get(partition) ?? Infinity)) continue;
        throw new Violation(check, 'an earlier transaction appears after a later one', {
          earlier: earlier.name,
          later: transaction.name,
          partition,
          offset,
        });
      }
    }
  }
}

function locationsOf(
  { tags }: Transaction,
  found: ReadonlyMap<string, readonly RecordLocation[]>,
): readonly RecordLocation[] {
  return tags.flatMap((tag) => found.get(tag) ?? []);
}
