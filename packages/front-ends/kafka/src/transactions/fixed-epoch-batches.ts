/**
 * Sends one connection's batches of fixed-epoch producers (fixed-epoch-producers.ts). It writes the identity of the
 * open transaction into each batch, and leaves the sequence numbers as they are.
 *
 * A batch that arrives while none is in flight for its partition may be the first of a new transaction, and may have to
 * be sent again with the new epoch. Later batches wait for its result, and are pipelined from then on.
 */
import { BarnabasError, setProducerState, splitBatches, toBarnabasError, validateBatch } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import { notAdded } from './fixed-epoch-producers.js';
import type { Coordinator, FixedEpochProducers, OpenTransaction } from './fixed-epoch-producers.js';
import { isStale } from './transactions.js';
import type { ClaimedProducer } from './transactions.js';

export interface FixedEpochBatchesPorts {
  readonly kept: FixedEpochProducers;
  readonly coordinator: () => Coordinator;
  /** Increases with each new connection. */
  readonly connection: number;
}

export interface ArrivedBatch {
  readonly producer: ClaimedProducer;
  readonly place: string;
  readonly records: Buffer;
  readonly arrivedAtMs: number;
  /** `FixedEpochProducers.cached` at that time. */
  readonly cached: OpenTransaction | undefined;
}

/** Resolves with the result of a successful write, and rejects otherwise. */
export type SendBatch = (records: Buffer) => Promise<v1.ProduceResult | undefined>;

interface Written {
  readonly transaction: OpenTransaction;
  readonly result: v1.ProduceResult | undefined;
}

/** The batches in flight for one producer and partition. */
interface Flight {
  readonly first: Promise<Written>;
  batches: number;
}

export class FixedEpochBatches {
  readonly #flights = new Map<string, Flight>();
  #isClosed = false;

  constructor(private readonly ports: FixedEpochBatchesPorts) {}

  close(): void {
    this.#isClosed = true;
  }

  /** Call in the order of arrival. Never rejects. */
  async write(batch: ArrivedBatch, send: SendBatch): Promise<v1.ProduceResult | BarnabasError | undefined> {
    const { producer, place } = batch;
    const key = `${producer.producerId}/${producer.producerEpoch}/${place}`;
    const earlier = this.#flights.get(key);
    const flight = earlier ?? { first: this.#write(batch, batch.cached, send), batches: 0 };
    this.#flights.set(key, flight);
    flight.batches += 1;
    try {
      if (earlier === undefined) return (await flight.first).result;
      const { transaction } = await flight.first.catch(predecessorFailed);
      return (await this.#write(batch, transaction, send)).result;
    } catch (error) {
      return toBarnabasError(error);
    } finally {
      if (--flight.batches === 0) this.#flights.delete(key);
    }
  }

  async #write(batch: ArrivedBatch, assumed: OpenTransaction | undefined, send: SendBatch): Promise<Written> {
    const { kept, coordinator } = this.ports;
    const { producer, place, arrivedAtMs } = batch;
    if (assumed !== undefined) {
      try {
        return await this.#send(batch, assumed, send);
      } catch (error) {
        const { code, errorName } = toBarnabasError(error);
        // The second error means that the epochs have run out, and the transactional id has a new producer id.
        if (!isStale(code) && errorName !== 'INVALID_PRODUCER_ID_MAPPING') throw error;
      }
    }
    const transaction = await kept.open(coordinator(), producer, arrivedAtMs);
    if (!transaction.partitions.has(place)) throw notAdded(producer, `partition ${place}`);
    return await this.#send(batch, transaction, send);
  }

  async #send({ producer, records }: ArrivedBatch, transaction: OpenTransaction, send: SendBatch): Promise<Written> {
    const { kept, connection } = this.ports;
    if (this.#isClosed || kept.hasReconnected(producer, connection)) {
      throw new BarnabasError('PRODUCER_FENCED', 'The producer has left this connection');
    }
    const result = await send(stampRecords(records, producer, transaction));
    kept.wrote(producer, connection);
    return { transaction, result };
  }
}

function stampRecords(
  records: Buffer,
  producer: ClaimedProducer,
  { producerId, producerEpoch }: OpenTransaction,
): Buffer {
  const copy = Buffer.from(records);
  for (const { header, at } of splitBatches(records)) {
    // Check the batch first: the new checksum would hide damage.
    validateBatch(records, at);
    if (header.producerId !== producer.producerId || header.producerEpoch !== producer.producerEpoch) {
      throw new BarnabasError('INVALID_RECORD', 'All batches for a partition must have the same producer id and epoch');
    }
    setProducerState(copy, at, { producerId, producerEpoch, baseSequence: header.baseSequence });
  }
  return copy;
}

/** A leader that does not know the producer's sequence yet would accept this batch in place of the failed one. */
function predecessorFailed(cause: unknown): never {
  const { message } = toBarnabasError(cause);
  throw new BarnabasError('NOT_ENOUGH_REPLICAS', `Not written, because the previous batch failed: ${message}`);
}
