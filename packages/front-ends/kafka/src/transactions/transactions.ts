/**
 * Maps the transactions of Kafka producers to Barnabas transactions. A Kafka producer keeps its epoch across
 * transactions and continues its sequence numbers, whereas in Barnabas each transaction has its own epoch and starts at
 * sequence 0 (KIP-890). The producer fields of each batch are therefore rewritten. Partitions are added implicitly, so
 * AddPartitionsToTxn only validates the producer, and waits for the markers of its previous transaction.
 *
 * From transaction.version 6, new producers with a fixed epoch are handled by fixed-epoch-producers.ts instead.
 *
 * Java clients from 4.0 on behave as Barnabas does, and learn the next epoch when a transaction ends. Their producer
 * fields are accurate, so they can continue on any node, even mid-transaction. The coordinator knows which producers
 * are fenced.
 *
 * For other clients, this node may not know how many transactions have ended, because each broker receives only the
 * batches for its own partitions. When a write is rejected, the node asks the coordinator, which knows the producer's
 * initial epoch.
 *
 * Any client can claim any producer id, so a claim fences no other client until the coordinator has confirmed it.
 */
import {
  BarnabasError,
  errorFromProto,
  readBatchHeader,
  setProducerState,
  v1,
  validateBatch,
} from '@barnabas/protocol';
import type { ServiceClient } from '@barnabas/rpc';

type Transactions = ServiceClient<v1.TransactionServiceDefinition>;

export interface Producer {
  readonly transactionTimeoutMs: number;
  /** The producer identity that the client knows. */
  clientId: number;
  clientEpoch: number;
  /** The producer identity of the open or next transaction. */
  producerId: number;
  epoch: number;
  /** By partition, the first sequence of the open transaction. */
  readonly firsts: Map<string, number>;
  /** The client starts this transaction at sequence 0, regardless of which batch arrived here first. */
  countsFromZero: boolean;
  /** The newest connection that has sent batches. Batches still arriving on an older one are stale. */
  connection: number;
  /** The outcome of the last transaction that ended here. Cleared when the producer adds to the next one. */
  hasCommitted?: boolean | undefined;
}

const { ErrorCode, TransactionState } = v1;
/** The errors for a producer with a stale epoch. The last one occurs after an abort. */
const STALE_EPOCH_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_TXN_STATE,
]);
export const isStale = (errorCode: number): boolean => STALE_EPOCH_ERRORS.has(errorCode);

const SEQUENCE_RANGE = 2 ** 31;
/** Beyond this limit the oldest producer is evicted, and its client starts over. */
const MAX_PRODUCERS = 10_000;
/** Kafka's transaction.timeout.ms, for a producer that was initialized on another node. */
const TIMEOUT_MS = 60_000;

/** The producer identity that a client claims. */
export interface ClaimedProducer {
  readonly transactionalId: string;
  readonly producerId: number;
  readonly producerEpoch: number;
}

export class KafkaTransactions {
  /** The latest producer that the coordinator has confirmed, by transactional id. */
  readonly #producers = new Map<string, Producer>();
  /** Producers that were initialized on another node, keyed by their whole claimed identity. */
  readonly #claims = new Map<string, Producer>();

  /** `before` is set when the producer is recovering from an error. */
  async init(
    transactions: Transactions,
    transactionalId: string,
    transactionTimeoutMs: number,
    before?: Pick<Producer, 'producerId' | 'epoch'>,
  ): Promise<Producer> {
    const identity = before && { producerId: before.producerId, producerEpoch: before.epoch };
    const response = await transactions.initTransactions({
      transactionalId,
      transactionTimeoutMs,
      keepsEpoch: true,
      ...identity,
    });
    if (response.error !== undefined) throw errorFromProto(response.error);
    return this.#keep(transactionalId, producerOf(response.producerId, response.producerEpoch, transactionTimeoutMs));
  }

  /** The identity that a recovering producer presents to the coordinator, which decides whether it is fenced. */
  claimOf({ transactionalId, producerId, producerEpoch }: ClaimedProducer): Pick<Producer, 'producerId' | 'epoch'> {
    return this.#knownProducer(transactionalId, producerId, producerEpoch) ?? { producerId, epoch: producerEpoch };
  }

  /**
   * Throws INVALID_PRODUCER_ID_MAPPING or PRODUCER_FENCED for a stale producer. A producer that was initialized on
   * another gateway is accepted.
   */
  get(transactionalId: string, producerId: number, clientEpoch: number): Producer {
    const existingProducer = this.#producers.get(transactionalId);
    if (existingProducer !== undefined && isClient(existingProducer, producerId, clientEpoch)) return existingProducer;
    const producer = { ...producerOf(producerId, clientEpoch, TIMEOUT_MS), countsFromZero: true };
    const isNewer =
      existingProducer === undefined ||
      producerId > existingProducer.producerId ||
      (producerId === existingProducer.producerId && clientEpoch > existingProducer.epoch);
    if (isNewer) {
      const key = claimKey(transactionalId, producerId, clientEpoch);
      return this.#claims.get(key) ?? putBounded(this.#claims, key, producer);
    }
    // The client missed the response that ended its transaction, and is retrying.
    if (
      existingProducer.countsFromZero &&
      producerId === existingProducer.producerId &&
      clientEpoch === existingProducer.epoch - 1
    ) {
      return { ...producer, connection: existingProducer.connection };
    }
    throw replaced(transactionalId, producerId === existingProducer.producerId);
  }

  /**
   * Asks the coordinator whether the producer still holds the transactional id, and throws INVALID_PRODUCER_ID_MAPPING
   * or PRODUCER_FENCED if not. Throws CONCURRENT_TRANSACTIONS until the markers of its previous transaction are written:
   * a node that still has that transaction's epoch would otherwise add the next batches to it.
   */
  async check(
    transactions: Pick<Transactions, 'describeTransactions'>,
    { transactionalId, producerId, producerEpoch: clientEpoch }: ClaimedProducer,
  ): Promise<void> {
    const knownProducer = this.#knownProducer(transactionalId, producerId, clientEpoch);
    if (knownProducer !== undefined) knownProducer.hasCommitted = undefined;
    const [found] = (await transactions.describeTransactions({ transactionalIds: [transactionalId] })).transactions;
    if (found?.error !== undefined) {
      if (found.error.code === ErrorCode.TRANSACTIONAL_ID_NOT_FOUND) throw replaced(transactionalId, false);
      throw errorFromProto(found.error);
    }
    if (found?.producerId !== producerId) throw replaced(transactionalId, false);
    const { epoch = clientEpoch } = this.#knownProducer(transactionalId, producerId, clientEpoch) ?? {};
    if (found.beganEpoch !== clientEpoch && found.producerEpoch !== epoch) throw replaced(transactionalId, true);
    if (found.state !== TransactionState.PREPARE_COMMIT && found.state !== TransactionState.PREPARE_ABORT) return;
    throw new BarnabasError(
      'CONCURRENT_TRANSACTIONS',
      `The previous transaction of ${transactionalId} is still being completed. Retry the request.`,
    );
  }

  /**
   * Returns the producer with the epoch of its open or next transaction. Undefined if it has no epoch other than that
   * of `rejected`, which means that it is fenced.
   */
  async renewed(
    transactions: Pick<Transactions, 'describeTransactions'>,
    transactionalId: string,
    rejected: Pick<Producer, 'clientId' | 'clientEpoch' | 'epoch'>,
  ): Promise<Producer | undefined> {
    const { clientId, clientEpoch, epoch } = rejected;
    const knownProducer = this.#knownProducer(transactionalId, clientId, clientEpoch);
    // Another batch has already refreshed the epoch.
    if (knownProducer !== undefined && knownProducer.epoch > epoch) return knownProducer;
    const [found] = (await transactions.describeTransactions({ transactionalIds: [transactionalId] })).transactions;
    const isSameProducer =
      found?.error === undefined && found?.producerId === clientId && found.beganEpoch === clientEpoch;
    if (!isSameProducer || found.producerEpoch <= epoch) return undefined;
    const current = this.#knownProducer(transactionalId, clientId, clientEpoch);
    if (current !== undefined && current.epoch >= found.producerEpoch) return current;
    const producer = producerOf(clientId, clientEpoch, found.timeoutMs);
    return this.#keep(transactionalId, {
      ...producer,
      epoch: found.producerEpoch,
      connection: knownProducer?.connection ?? 0,
    });
  }

  /** Rewrites the batch's producer fields for the open transaction. */
  stamped(
    transactionalId: string,
    { place, batch, connection }: { readonly place: string; readonly batch: Buffer; readonly connection: number },
  ): { readonly batch: Buffer; readonly producer: Producer } {
    // Check the batch first: the new checksum would hide damage.
    validateBatch(batch, 0, { maxBatchBytes: batch.length });
    const { producerId: clientId, producerEpoch: clientEpoch, baseSequence } = readBatchHeader(batch);
    const producer = this.get(transactionalId, clientId, clientEpoch);
    if (connection < producer.connection)
      throw new BarnabasError('PRODUCER_FENCED', 'The producer has reconnected on a newer connection');
    producer.connection = connection;
    const { producerId, epoch: producerEpoch } = producer;
    // Every client starts its first transaction at sequence 0, whichever node received that batch.
    const first =
      producer.firsts.get(place) ?? (producer.countsFromZero || producerEpoch === clientEpoch ? 0 : baseSequence);
    producer.firsts.set(place, first);
    const stamped = Buffer.from(batch);
    const sequence = (baseSequence - first + SEQUENCE_RANGE) % SEQUENCE_RANGE;
    setProducerState(stamped, 0, { producerId, producerEpoch, baseSequence: sequence });
    return { batch: stamped, producer: { ...producer } };
  }

  /** `learns` is true if the client takes the next epoch from the response. */
  async end(
    transactions: Transactions,
    transactionalId: string,
    producer: Producer,
    { commit, learns }: { readonly commit: boolean; readonly learns: boolean },
  ): Promise<Producer> {
    const { producerId, epoch: producerEpoch, transactionTimeoutMs } = producer;
    if (!learns && producer.hasCommitted === !commit && (await isIdle(transactions, transactionalId, producer))) {
      // The client missed the response. Ending the next, empty transaction would report the wrong outcome for this one.
      const outcome = commit ? 'aborted' : 'committed';
      throw new BarnabasError('INVALID_TXN_STATE', `The transaction of ${transactionalId} is already ${outcome}`);
    }
    const result = await transactions.endTransaction({ transactionalId, producerId, producerEpoch, commit });
    if (result.error !== undefined) {
      const error = errorFromProto(result.error);
      const renewed =
        learns || !isStale(error.code) ? undefined : await this.renewed(transactions, transactionalId, producer);
      if (renewed === undefined) throw error;
      return await this.end(transactions, transactionalId, renewed, { commit, learns });
    }
    if (result.producerEpoch < 0 && learns) return await this.init(transactions, transactionalId, transactionTimeoutMs);
    this.#claims.delete(claimKey(transactionalId, producer.clientId, producer.clientEpoch));
    producer.producerId = result.producerId;
    producer.epoch = result.producerEpoch;
    producer.firsts.clear();
    producer.countsFromZero = learns;
    producer.hasCommitted = commit;
    if (learns) {
      producer.clientId = result.producerId;
      producer.clientEpoch = result.producerEpoch;
    }
    // Without an epoch for the next transaction, its batches are rejected and the client starts over.
    if (result.producerEpoch < 0) this.#producers.delete(transactionalId);
    else this.#keep(transactionalId, producer);
    return producer;
  }

  /** This node's state for exactly the producer that the client claims to be. */
  #knownProducer(transactionalId: string, producerId: number, clientEpoch: number): Producer | undefined {
    const last = this.#producers.get(transactionalId);
    if (last !== undefined && isClient(last, producerId, clientEpoch)) return last;
    return this.#claims.get(claimKey(transactionalId, producerId, clientEpoch));
  }

  #keep(transactionalId: string, producer: Producer): Producer {
    this.#claims.delete(claimKey(transactionalId, producer.clientId, producer.clientEpoch));
    return putBounded(this.#producers, transactionalId, producer);
  }
}

/** Whether the producer has written nothing since this node ended its transaction. */
async function isIdle(transactions: Transactions, transactionalId: string, { epoch }: Producer): Promise<boolean> {
  const [found] = (await transactions.describeTransactions({ transactionalIds: [transactionalId] })).transactions;
  if (found?.error !== undefined) throw errorFromProto(found.error);
  return found?.producerEpoch === epoch && found.state !== TransactionState.ONGOING;
}

const isClient = (producer: Producer, producerId: number, clientEpoch: number): boolean =>
  producer.clientId === producerId && producer.clientEpoch === clientEpoch;

const claimKey = (transactionalId: string, producerId: number, clientEpoch: number): string =>
  `${producerId}/${clientEpoch}/${transactionalId}`;

function putBounded(producers: Map<string, Producer>, key: string, producer: Producer): Producer {
  producers.delete(key);
  producers.set(key, producer);
  const [oldest] = producers.keys();
  if (producers.size > MAX_PRODUCERS && oldest !== undefined) producers.delete(oldest);
  return producer;
}

export function replaced(transactionalId: string, hasItsId: boolean): BarnabasError {
  if (hasItsId)
    return new BarnabasError(
      'PRODUCER_FENCED',
      `Another producer has started with transactional ID ${transactionalId}, or its transaction has timed out`,
    );
  return new BarnabasError(
    'INVALID_PRODUCER_ID_MAPPING',
    `Transactional ID ${transactionalId} belongs to another producer or is not initialized. Send InitProducerId first.`,
  );
}

function producerOf(producerId: number, epoch: number, transactionTimeoutMs: number): Producer {
  const known = { clientId: producerId, clientEpoch: epoch, producerId, epoch, transactionTimeoutMs };
  return { ...known, firsts: new Map<string, number>(), countsFromZero: false, connection: 0 };
}
