/**
 * Maps the requests of Kafka producers that keep their epoch to the transaction in which they were sent. From
 * transaction.version 6, the coordinator holds all of the state, so a producer can continue on any node at any time.
 * Producers that were initialized at a lower level are handled by transactions.ts.
 *
 * Each transaction has an epoch of its own, which AddPartitionsToTxn or AddOffsetsToTxn opens. A request that is
 * delayed after it has been given that epoch is therefore rejected. Before that, it must not be given a later epoch:
 *   1. A batch arrives, and the lookup of its transaction is delayed.
 *   2. The client gives up, aborts, and opens its next transaction.
 *   3. The lookup returns the next transaction, which would then commit an aborted record.
 * A request only joins a transaction that was provably open when the request arrived.
 * Protocol: docs/protocols/transactions.md, section 5.
 */
import type { Clock } from '@barnabas/common';
import { BarnabasError, errorFromProto, v1 } from '@barnabas/protocol';
import type { ServiceClient } from '@barnabas/rpc';
import { replaced } from './transactions.js';
import type { ClaimedProducer } from './transactions.js';

export type Coordinator = Pick<
  ServiceClient<v1.TransactionServiceDefinition>,
  'describeTransactions' | 'addParticipants' | 'endTransaction'
>;

/** The identity under which an open transaction writes. */
export interface OpenTransaction extends v1.ProducerIdAndEpoch {
  readonly partitions: ReadonlySet<string>;
  readonly groups: readonly string[];
}

/** The coordinator's state at some moment after `startedAtMs`. */
interface Lookup {
  readonly startedAtMs: number;
  readonly found: Promise<Found>;
}

interface Found extends OpenTransaction {
  readonly hasFixedEpoch: boolean;
  readonly state: v1.TransactionState;
  /** The transaction was open at this monotonic time. Infinity if none is open. */
  readonly openAtMs: number;
}

interface Known {
  hasFixedEpoch: boolean | undefined;
  /** May have ended since, in which case leaders reject its epoch. */
  open: OpenTransaction | undefined;
  lookup: Lookup | undefined;
  /** The newest connection that has written a batch. Batches still arriving on an older one are stale. */
  connection: number;
}

const { ErrorCode, TransactionState: State } = v1;
/** Beyond this limit the oldest producer is evicted, and looked up again when needed. */
const MAX_PRODUCERS = 10_000;
/** Each lookup narrows down when the transaction was opened. */
const MAX_LOOKUPS = 3;
/** Well below the request timeout of clients, which then retry with the coordinator's error. */
const CALL = { timeoutMs: 8_000 };

export const partitionKeyOf = (topic: string, partition: number): string => `${topic}/${partition}`;

export class FixedEpochProducers {
  readonly #known = new Map<string, Known>();

  constructor(private readonly clock: Pick<Clock, 'monotonic'>) {}

  /** The time to pass as `arrivedAtMs` for a request that has just arrived. */
  now(): number {
    return this.clock.monotonic();
  }

  /** Whether the coordinator tracks this producer. Throws if the producer is fenced, or the coordinator cannot say. */
  async hasFixedEpoch(coordinator: Coordinator, producer: ClaimedProducer): Promise<boolean> {
    return this.#of(producer).hasFixedEpoch ?? (await this.#lookUp(coordinator, producer, this.now())).hasFixedEpoch;
  }

  /** Throws CONCURRENT_TRANSACTIONS until all markers of the previous transaction are written. */
  async add(
    coordinator: Coordinator,
    producer: ClaimedProducer,
    added: Pick<v1.AddParticipantsRequest, 'partitions' | 'groups'>,
  ): Promise<void> {
    const { error, producerId, producerEpoch } = await coordinator.addParticipants({ ...producer, ...added }, CALL);
    if (error !== undefined) throw errorFromProto(error);
    const known = this.#of(producer);
    const before =
      known.open?.producerId === producerId && known.open.producerEpoch === producerEpoch ? known.open : undefined;
    const places = added.partitions.map(({ topic, partition }) => partitionKeyOf(topic, partition));
    known.open = {
      producerId,
      producerEpoch,
      partitions: new Set([...(before?.partitions ?? []), ...places]),
      groups: [],
    };
  }

  /** The last transaction known to include the partition. Call it when the batch arrives, not later. */
  cached(producer: ClaimedProducer, place: string): OpenTransaction | undefined {
    const { open } = this.#of(producer);
    return open?.partitions.has(place) === true ? open : undefined;
  }

  /** Returns the transaction that was open when a request arrived. Throws INVALID_TXN_STATE if none is open. */
  async open(coordinator: Coordinator, producer: ClaimedProducer, arrivedAtMs: number): Promise<OpenTransaction> {
    const found = await this.#atArrival(coordinator, producer, arrivedAtMs);
    if (found.state === State.ONGOING) return found;
    throw notAdded(producer, 'anything');
  }

  async end(coordinator: Coordinator, producer: ClaimedProducer, commit: boolean, arrivedAtMs: number): Promise<void> {
    const { transactionalId } = producer;
    const { state, producerId, producerEpoch } = await this.#atArrival(coordinator, producer, arrivedAtMs);
    this.#of(producer).open = undefined;
    if (state === State.ONGOING) {
      const { error } = await coordinator.endTransaction({ transactionalId, producerId, producerEpoch, commit }, CALL);
      if (error === undefined) return;
      // The transaction has just timed out.
      throw error.code === ErrorCode.INVALID_TXN_STATE && commit
        ? replaced(transactionalId, true)
        : errorFromProto(error);
    }
    // Otherwise this is a retry, or nothing was added to the transaction.
    const isCommitted = state === State.PREPARE_COMMIT || state === State.COMPLETE_COMMIT;
    if (state === State.EMPTY || isCommitted === commit) return;
    const outcome = isCommitted ? 'committed' : 'aborted';
    throw new BarnabasError('INVALID_TXN_STATE', `The transaction of ${transactionalId} is already ${outcome}`);
  }

  /** Whether the producer has written through a newer connection, and so has given up on this one. */
  hasReconnected(producer: ClaimedProducer, connection: number): boolean {
    return connection < this.#of(producer).connection;
  }

  wrote(producer: ClaimedProducer, connection: number): void {
    const known = this.#of(producer);
    known.connection = Math.max(known.connection, connection);
  }

  /** Throws a retriable error if an open transaction may be younger than the request. Only a waiting client retries. */
  async #atArrival(coordinator: Coordinator, producer: ClaimedProducer, arrivedAtMs: number): Promise<Found> {
    for (let lookups = 0; lookups < MAX_LOOKUPS; lookups++) {
      const found = await this.#lookUp(coordinator, producer, lookups === 0 ? arrivedAtMs : this.now());
      if (!found.hasFixedEpoch) throw replaced(producer.transactionalId, true);
      if (found.state !== State.ONGOING || found.openAtMs <= arrivedAtMs) return found;
    }
    throw new BarnabasError(
      'COORDINATOR_NOT_AVAILABLE',
      `The coordinator of ${producer.transactionalId} responded too late to tell which transaction this request belongs to. Retry the request.`,
    );
  }

  /** Shares a lookup that began after `sinceMs`. */
  #lookUp(coordinator: Coordinator, producer: ClaimedProducer, sinceMs: number): Promise<Found> {
    const known = this.#of(producer);
    if (known.lookup !== undefined && known.lookup.startedAtMs > sinceMs) return known.lookup.found;
    const startedAtMs = this.now();
    const found = this.#describe(coordinator, producer).then((described) => {
      if (
        described.hasFixedEpoch ||
        (described.producerId === producer.producerId && described.producerEpoch >= producer.producerEpoch)
      )
        known.hasFixedEpoch = described.hasFixedEpoch;
      if (known.lookup?.found === found) known.open = described.state === State.ONGOING ? described : undefined;
      return described;
    });
    known.lookup = { startedAtMs, found };
    return found;
  }

  async #describe(coordinator: Coordinator, producer: ClaimedProducer): Promise<Found> {
    const { transactionalId } = producer;
    const [found] = (await coordinator.describeTransactions({ transactionalIds: [transactionalId] }, CALL))
      .transactions;
    if (found === undefined || found.error?.code === ErrorCode.TRANSACTIONAL_ID_NOT_FOUND) {
      throw replaced(transactionalId, false);
    }
    if (found.error !== undefined) throw errorFromProto(found.error);
    const { keptProducer: kept, beganEpoch, producerId, producerEpoch, state, groups, openMicros } = found;
    // A client that learns its epochs (EndTxn version 5) soon has a later identity than it was initialized with.
    const hasLearned =
      producer.producerId === producerId &&
      (producerId !== kept?.producerId || producer.producerEpoch > kept.producerEpoch);
    const hasFixedEpoch = kept !== undefined && !hasLearned;
    if (hasFixedEpoch) {
      if (kept.producerId !== producer.producerId) throw replaced(transactionalId, false);
      if (kept.producerEpoch !== producer.producerEpoch || beganEpoch === undefined)
        throw replaced(transactionalId, true);
    }
    const partitions = new Set(found.partitions.map(({ topic, partition }) => partitionKeyOf(topic, partition)));
    const openAtMs = openMicros === undefined ? Infinity : this.now() - openMicros / 1000;
    return { hasFixedEpoch, producerId, producerEpoch, state, partitions, groups, openAtMs };
  }

  #of({ transactionalId, producerId, producerEpoch }: ClaimedProducer): Known {
    const key = `${producerId}/${producerEpoch}/${transactionalId}`;
    const known = this.#known.get(key) ?? {
      hasFixedEpoch: undefined,
      open: undefined,
      lookup: undefined,
      connection: 0,
    };
    this.#known.delete(key);
    this.#known.set(key, known);
    const [oldest] = this.#known.keys();
    if (this.#known.size > MAX_PRODUCERS && oldest !== undefined) this.#known.delete(oldest);
    return known;
  }
}

export function notAdded({ transactionalId }: ClaimedProducer, participant: string): BarnabasError {
  return new BarnabasError(
    'INVALID_TXN_STATE',
    `${transactionalId} has not added ${participant} to an open transaction. Send AddPartitionsToTxn or AddOffsetsToTxn first.`,
  );
}
