/**
 * The parts of TransactionService that producers need: producer identities, fencing, timeouts and outcomes. Every node
 * coordinates all ids, and writes the markers before it responds.
 */
import type { Timer, Timers } from '@barnabas/common';
import { BarnabasError, errorToProto, readBatchHeader, toBarnabasError, v1 } from '@barnabas/protocol';
import { service } from '@barnabas/rpc';
import type { ServiceRegistration } from '@barnabas/rpc';
import type { FakeNode } from './fake-node.js';
import { FakePartition } from './fake-partition.js';
import { unsupportedMethods } from './unsupported.js';

interface FakeTransaction {
  readonly producerId: number;
  producerEpoch: number;
  /** The first epoch of the producer that has the id now. Lower epochs are fenced. */
  ownerEpoch: number;
  timeoutMs: number;
  /** The outcome of the previous epoch. Undefined if a producer has initialized since. */
  wasCommitted: boolean | undefined;
  /** The offset commits that wait for the outcome. */
  readonly parts: { readonly commit: () => void; readonly abort: (() => void) | undefined }[];
  /** The partitions that need a marker. */
  readonly partitions: Set<FakePartition>;
  /** Runs while a transaction is open. */
  timer: Timer | undefined;
}

const FIRST_PRODUCER_ID = 9_000;
const DEFAULT_TIMEOUT_MS = 60_000;
/** The default of transaction.max.timeout.ms. */
const MAX_TIMEOUT_MS = 900_000;

/** The transaction coordinator of a fake cluster. */
export class FakeTransactions {
  readonly #ids = new Map<string, FakeTransaction>();
  readonly #committed = new Set<string>();

  constructor(private readonly timers: Timers) {}

  /** Whether the coordinator has committed the transaction with this identity. */
  isCommitted({ producerId, producerEpoch }: { readonly producerId: number; readonly producerEpoch: number }): boolean {
    return this.#committed.has(`${producerId}/${producerEpoch}`);
  }

  /** Calls `commit` or `abort` when the transaction ends. */
  add(identity: v1.OffsetTransaction, commit: () => void, abort?: () => void): void {
    const transaction = this.#current(identity);
    transaction.parts.push({ commit, abort });
    this.#updateTimer(transaction);
  }

  /** Calls `append` unless the batches' producer is fenced, and adds the partition to its transaction. */
  write<T>(transactionalId: string, partition: FakePartition, batches: Buffer, append: () => T): T {
    const { producerId, producerEpoch } = readBatchHeader(batches);
    const transaction = this.#current({ transactionalId, producerId, producerEpoch });
    const result = append();
    // A producer may commit a single-partition transaction itself.
    if (FakePartition.hasOpenTransaction(partition, producerId)) transaction.partitions.add(partition);
    else transaction.partitions.delete(partition);
    this.#updateTimer(transaction);
    return result;
  }

  /** The TransactionService of one node. */
  service(node: FakeNode): ServiceRegistration {
    return service(v1.TransactionServiceDefinition, {
      ...unsupportedMethods(v1.TransactionServiceDefinition),
      initTransactions: (request) => node.unary('InitTransactions', request, () => respond(() => this.#init(request))),
      endTransaction: (request) => node.unary('EndTransaction', request, () => respond(() => this.#end(request))),
    });
  }

  #init({ transactionalId, transactionTimeoutMs, producerEpoch }: v1.InitTransactionsRequest): FakeTransaction {
    if (transactionTimeoutMs > MAX_TIMEOUT_MS) {
      const text = `The transaction timeout of ${transactionTimeoutMs} ms exceeds ${MAX_TIMEOUT_MS} ms. Lower it.`;
      throw new BarnabasError('INVALID_TRANSACTION_TIMEOUT', text);
    }
    const transaction: FakeTransaction = this.#ids.get(transactionalId) ?? {
      producerId: FIRST_PRODUCER_ID + this.#ids.size,
      producerEpoch: -1,
      ownerEpoch: 0,
      timeoutMs: 0,
      wasCommitted: undefined,
      parts: [],
      partitions: new Set(),
      timer: undefined,
    };
    if (producerEpoch !== undefined && producerEpoch < transaction.ownerEpoch) {
      throw new BarnabasError('PRODUCER_FENCED', `Another producer has taken over ${transactionalId}`);
    }
    this.#complete(transaction, false);
    transaction.wasCommitted = undefined;
    transaction.timeoutMs = transactionTimeoutMs || DEFAULT_TIMEOUT_MS;
    if (producerEpoch === undefined) transaction.ownerEpoch = transaction.producerEpoch;
    this.#ids.set(transactionalId, transaction);
    return transaction;
  }

  #end(request: v1.EndTransactionRequest): FakeTransaction {
    const { transactionalId, producerEpoch, commit } = request;
    const existing = this.#ids.get(transactionalId);
    if (existing?.wasCommitted !== undefined && producerEpoch === existing.producerEpoch - 1) {
      if (existing.wasCommitted === commit) return existing;
      const outcome = commit ? 'aborted' : 'committed';
      throw new BarnabasError('INVALID_TXN_STATE', `The transaction of ${transactionalId} was already ${outcome}`);
    }
    const transaction = this.#current(request);
    this.#complete(transaction, commit);
    return transaction;
  }

  #complete(transaction: FakeTransaction, commit: boolean): void {
    const { producerId, parts, partitions } = transaction;
    if (commit) this.#committed.add(`${producerId}/${transaction.producerEpoch}`);
    transaction.wasCommitted = commit;
    transaction.producerEpoch++;
    const outcome = commit ? 'commit' : 'abort';
    for (const part of parts.splice(0)) part[outcome]?.();
    for (const partition of partitions)
      FakePartition.endTransaction(partition, producerId, transaction.producerEpoch, outcome);
    partitions.clear();
    this.#updateTimer(transaction);
  }

  #updateTimer(transaction: FakeTransaction): void {
    if (transaction.parts.length + transaction.partitions.size > 0) {
      transaction.timer ??= this.timers.after(transaction.timeoutMs, () => this.#complete(transaction, false));
    } else {
      transaction.timer?.cancel();
      transaction.timer = undefined;
    }
  }

  #current({ transactionalId, producerId, producerEpoch }: v1.OffsetTransaction): FakeTransaction {
    const existing = this.#ids.get(transactionalId);
    if (existing?.producerId !== producerId || producerEpoch < existing.ownerEpoch) {
      throw new BarnabasError('PRODUCER_FENCED', `Another producer has taken over ${transactionalId}`);
    }
    if (existing.producerEpoch === producerEpoch) return existing;
    throw new BarnabasError('INVALID_TXN_STATE', `The transaction of ${transactionalId} has ended or timed out`);
  }
}

function respond(decide: () => FakeTransaction): v1.InitTransactionsResponse & v1.EndTransactionResponse {
  try {
    const { producerId, producerEpoch } = decide();
    return { producerId, producerEpoch, error: undefined, directCommits: true, leaderCommits: true };
  } catch (error) {
    return { producerId: -1, producerEpoch: -1, error: errorToProto(toBarnabasError(error)) };
  }
}
