/**
 * Checks the transactions in a history, using the anomaly names of Jepsen's Kafka tests as the simulator defines them.
 * Pure. checker.ts checks the individual records and readers of the same history for lost writes, duplicates, and reads
 * of aborted records (G1a).
 *
 *   precommitted-read       delivered to a reader before the client requested the commit
 *   torn                    only part of a transaction is in the log
 *   G0                      two transactions of one transactional id appear out of execution order
 *   G1c                     a transaction began after a reader received another, but precedes it in a partition
 */
import { FINAL } from './history.js';
import type { History, Poll, Send } from './history.js';

export type TransactionAnomalyKind = 'precommitted-read' | 'torn' | 'G0' | 'G1c';

export interface TransactionAnomaly {
  readonly kind: TransactionAnomalyKind;
  readonly detail: string;
}

/** `history` must contain only polls of read_committed readers. */
export function checkTransactions(history: History): readonly TransactionAnomaly[] {
  return new Check(history).run();
}

interface Place {
  readonly offset: number;
  readonly transaction: Transaction;
}

/** The highest offset per partition of a set of transactions. */
type HighestOffsets = Map<number, Place>;

interface Transaction {
  readonly name: string;
  readonly process: string;
  readonly sends: Send[];
  /** The records that readers had received when the transaction began. */
  readonly seenBefore: HighestOffsets;
  isCommitRequested: boolean;
  isSeen: boolean;
}

class Check {
  readonly #transactions = new Map<number, Transaction>();
  readonly #transactionOf = new Map<number, Transaction>();
  /** Partition and offset at which the final read found each value. */
  readonly #found = new Map<number, number>();
  readonly #anomalies: TransactionAnomaly[] = [];

  constructor(private readonly history: History) {}

  run(): readonly TransactionAnomaly[] {
    for (const operation of this.history) {
      if (operation.kind !== 'poll' || operation.process !== FINAL) continue;
      operation.values.forEach((value, index) => this.#found.set(value, operation.offsets[index] ?? -1));
    }
    this.#follow();
    const written = new Map<string, HighestOffsets>();
    for (const transaction of this.#transactions.values()) {
      this.#checkAtomicity(transaction);
      const before = written.get(transaction.process) ?? new Map<number, Place>();
      written.set(transaction.process, before);
      this.#checkOrder('G0', transaction, before);
      this.#checkOrder('G1c', transaction, transaction.seenBefore);
      this.#mergeOffsets(transaction, before);
    }
    return this.#anomalies;
  }

  /** Replays the history in order. */
  #follow(): void {
    // Copying for each transaction would be too slow, so a copy is made only when readers have advanced.
    let seenOffsets: HighestOffsets = new Map();
    let isShared = false;
    for (const operation of this.history) {
      if (operation.kind === 'begin') {
        const { process, transaction } = operation;
        isShared = true;
        this.#transactions.set(transaction, {
          name: `${process}#${transaction}`,
          process,
          sends: [],
          seenBefore: seenOffsets,
          isCommitRequested: false,
          isSeen: false,
        });
      } else if (operation.kind === 'ask') {
        const transaction = this.#transactions.get(operation.transaction);
        if (transaction !== undefined) transaction.isCommitRequested = true;
      } else if (operation.kind === 'send' && operation.transaction !== undefined) {
        const transaction = this.#transactions.get(operation.transaction);
        transaction?.sends.push(operation);
        if (transaction !== undefined)
          for (const value of operation.values) this.#transactionOf.set(value, transaction);
      } else if (operation.kind === 'poll' && operation.process !== FINAL) {
        for (const transaction of this.#given(operation)) {
          if (isShared) seenOffsets = new Map(seenOffsets);
          isShared = false;
          this.#mergeOffsets(transaction, seenOffsets);
        }
      }
    }
  }

  /** Transactions that become visible to a reader for the first time. */
  #given({ process, partition, values }: Poll): readonly Transaction[] {
    const firstSeen: Transaction[] = [];
    for (const value of values) {
      const transaction = this.#transactionOf.get(value);
      if (transaction === undefined || transaction.isSeen) continue;
      transaction.isSeen = true;
      firstSeen.push(transaction);
      if (transaction.isCommitRequested) continue;
      const detail = `${process} was given ${value} in partition ${partition} before ${transaction.name} was to commit`;
      this.#anomalies.push({ kind: 'precommitted-read', detail });
    }
    return firstSeen;
  }

  #mergeOffsets(transaction: Transaction, highest: HighestOffsets): void {
    for (const { partition, offset } of this.#placesOf(transaction)) {
      if (offset > (highest.get(partition)?.offset ?? -1)) highest.set(partition, { offset, transaction });
    }
  }

  #checkAtomicity(transaction: Transaction): void {
    const values = transaction.sends.flatMap((send) => send.values);
    const there = values.filter((value) => this.#found.has(value));
    if (there.length === 0 || there.length === values.length) return;
    const missing = values.filter((value) => !this.#found.has(value));
    const detail = `of ${transaction.name} there are ${there.join(', ')}, and not ${missing.join(', ')}`;
    this.#anomalies.push({ kind: 'torn', detail });
  }

  #checkOrder(kind: 'G0' | 'G1c', transaction: Transaction, earlier: HighestOffsets): void {
    for (const { partition, offset } of this.#placesOf(transaction)) {
      const before = earlier.get(partition);
      if (before === undefined || before.offset < offset || before.transaction === transaction) continue;
      const detail = `${before.transaction.name} was there before ${transaction.name}; in partition ${partition} they are at ${before.offset} and ${offset}`;
      this.#anomalies.push({ kind, detail });
      return;
    }
  }

  #placesOf({ sends }: Transaction): readonly { readonly partition: number; readonly offset: number }[] {
    return sends.flatMap(({ partition, values }) =>
      values.flatMap((value) => {
        const offset = this.#found.get(value);
        return offset === undefined ? [] : [{ partition, offset }];
      }),
    );
  }
}
