/** Transaction administration: listing transactions, finding hanging ones and aborting them. */
import {
  BarnabasError,
  TRANSACTION_STATE_TOPIC,
  coordinatorPartition,
  errorFromProto,
  toBarnabasError,
  v1,
  readCoordinatorPages,
  TRANSACTION_ORDER,
} from '@barnabas/protocol';
import type { ClusterRouter } from '../cluster/cluster-router.js';
import { callLeaders } from '../cluster/leader-calls.js';
import { allOf } from './partial-failure.js';
import { partitionName } from '../records/records.js';
import type { TopicPartition } from '../records/records.js';
import { callTransactionCoordinator } from '../cluster/coordinator-calls.js';
import type {
  HangingTransaction,
  ProducerDescription,
  TransactionDescription,
  TransactionListing,
  TransactionState,
} from './transaction-admin-types.js';

const STATES: Readonly<Record<TransactionState, v1.TransactionState>> = {
  Empty: v1.TransactionState.EMPTY,
  Ongoing: v1.TransactionState.ONGOING,
  PrepareCommit: v1.TransactionState.PREPARE_COMMIT,
  PrepareAbort: v1.TransactionState.PREPARE_ABORT,
  CompleteCommit: v1.TransactionState.COMPLETE_COMMIT,
  CompleteAbort: v1.TransactionState.COMPLETE_ABORT,
};
const NAMES = new Map(Object.entries(STATES).map(([name, state]) => [state, name as TransactionState]));

/** The names of the transaction states. */
export const TRANSACTION_STATES = Object.keys(STATES) as readonly TransactionState[];

/** Filters for `TransactionAdmin.list`. */
export interface ListTransactionsOptions {
  /** Only transactions in these states. Default: all states. */
  readonly states?: readonly TransactionState[];
  /** Only transactions of these producers. Default: all producers. */
  readonly producerIds?: readonly number[];
  /** Only transactions that have been open for at least this long. */
  readonly minDurationMs?: number;
}

/** Inspects and aborts transactions. Obtain it from `Admin.transactions`. */
export class TransactionAdmin {
  readonly #router: ClusterRouter;
  readonly #timeoutMs: number;

  /** @internal Use `Admin.transactions` to obtain an instance. */
  constructor(router: ClusterRouter, timeoutMs: number) {
    this.#router = router;
    this.#timeoutMs = timeoutMs;
  }

  /** Lists the matching transactions of all coordinators. */
  async list({
    states = [],
    producerIds = [],
    minDurationMs = 0,
  }: ListTransactionsOptions): Promise<readonly TransactionListing[]> {
    const count = await this.#statePartitions();
    const request = { states: states.map((state) => STATES[state]), producerIds: [...producerIds], minDurationMs };
    // Use a coordinator's list only for the partitions it was queried for. Other coordinators list the rest.
    const outcomes = await callLeaders<TopicPartition, { listed: v1.ListedTransaction[]; error?: v1.Error }>(
      this.#router,
      {
        entries: Array.from({ length: count }, (_, partition) => ({ topic: TRANSACTION_STATE_TOPIC, partition })),
        timeoutMs: this.#timeoutMs,
        send: async (channel, entries, call) => {
          const stub = channel.client(v1.TransactionServiceDefinition);
          const { items: transactions, errors } = await readCoordinatorPages(
            (page) => stub.listTransactions({ ...request, ...page }, call),
            (response) => response.transactions,
            TRANSACTION_ORDER,
          );
          const [error] = errors;
          return entries.map(({ partition }) => ({
            listed: transactions.filter(
              (transaction) => coordinatorPartition(transaction.transactionalId, count) === partition,
            ),
            ...(error === undefined ? {} : { error }),
          }));
        },
      },
    );
    return allOf(outcomes)
      .flatMap(({ listed }) => listed.map((transaction) => ({ ...transaction, state: stateOf(transaction.state) })))
      .sort((one, other) => (one.transactionalId < other.transactionalId ? -1 : 1));
  }

  /** Returns the coordinator's state for a transactional id. */
  async describe(transactionalId: string): Promise<TransactionDescription> {
    const { found } = await callTransactionCoordinator(
      this.#router,
      transactionalId,
      this.#timeoutMs,
      async (channel, call) => {
        const stub = channel.client(v1.TransactionServiceDefinition);
        const [found] = (await stub.describeTransactions({ transactionalIds: [transactionalId] }, call)).transactions;
        return { found, error: found?.error };
      },
    );
    if (found === undefined)
      throw new BarnabasError('UNKNOWN_SERVER_ERROR', "The coordinator's response has no entry for the transaction");
    const { producerId, producerEpoch, timeoutMs, startedMs, partitions, groups, coordinatorId, prepared } = found;
    return {
      transactionalId,
      producerId,
      producerEpoch,
      timeoutMs,
      partitions,
      groups,
      coordinatorId,
      state: stateOf(found.state),
      startedMs: startedMs < 0 ? undefined : startedMs,
      isPrepared: prepared,
    };
  }

  /** Returns the producers that the leaders of these partitions know. */
  async producers(partitions: readonly TopicPartition[]): Promise<readonly ProducerDescription[]> {
    const outcomes = await callLeaders<TopicPartition, v1.PartitionProducers>(this.#router, {
      entries: partitions,
      timeoutMs: this.#timeoutMs,
      send: async (channel, entries, call) => {
        const stub = channel.client(v1.TransactionServiceDefinition);
        return (await stub.describeProducers({ partitions: entries }, call)).partitions;
      },
    });
    return allOf(outcomes).flatMap(({ topic, partition, producers }) =>
      producers.map(({ transactionStartOffset: start, ...producer }) => ({
        topic,
        partition,
        ...producer,
        transactionStartOffset: start < 0 ? undefined : start,
      })),
    );
  }

  /** Finds transactions open for longer than `maxOpenMs` that no coordinator knows. Only an operator can end these. */
  async findHanging(partitions: readonly TopicPartition[], maxOpenMs: number): Promise<readonly HangingTransaction[]> {
    const now = this.#router.environment.clock.now();
    const openProducers = (await this.producers(partitions)).filter(
      (description): description is HangingTransaction =>
        description.transactionStartOffset !== undefined && now - description.lastTimestampMs >= maxOpenMs,
    );
    if (openProducers.length === 0) return [];
    const listed = await this.list({ producerIds: [...new Set(openProducers.map(({ producerId }) => producerId))] });
    /** The lowest epoch whose transaction the coordinator will still complete. */
    const cache = new Map<string, number>();
    for (const { transactionalId } of listed) {
      const { producerId, producerEpoch, partitions: written, state } = await this.describe(transactionalId);
      const isEnding = state === 'PrepareCommit' || state === 'PrepareAbort';
      for (const { topic, partition } of written) {
        cache.set(`${producerId}/${partitionName(topic, partition)}`, isEnding ? producerEpoch - 1 : producerEpoch);
      }
    }
    return openProducers.filter(({ topic, partition, producerId, producerEpoch }) => {
      return producerEpoch < (cache.get(`${producerId}/${partitionName(topic, partition)}`) ?? Infinity);
    });
  }

  /** Aborts the open transaction of a transactional id through its coordinator. */
  async abort(transactionalId: string): Promise<void> {
    const request = v1.AbortTransactionRequest.create({ transactionalId });
    await callTransactionCoordinator(this.#router, transactionalId, this.#timeoutMs, (channel, call) =>
      channel.client(v1.TransactionServiceDefinition).abortTransaction(request, call),
    );
  }

  /**
   * Fences the producers with these transactional ids and aborts their open transactions (Kafka's fenceProducers). The
   * next producer with the same id starts normally.
   */
  async fence(transactionalIds: readonly string[]): Promise<void> {
    const outcomes = transactionalIds.map(async (transactionalId) => {
      const request = v1.InitTransactionsRequest.create({ transactionalId });
      try {
        return await callTransactionCoordinator(this.#router, transactionalId, this.#timeoutMs, (channel, call) =>
          channel.client(v1.TransactionServiceDefinition).initTransactions(request, call),
        );
      } catch (error) {
        return toBarnabasError(error);
      }
    });
    allOf(await Promise.all(outcomes));
  }

  /** Aborts a producer's hanging transaction in one partition, through the partition's leader. */
  async abortHanging({ topic, partition }: TopicPartition, producerId: number): Promise<void> {
    const [outcome] = await callLeaders<TopicPartition, v1.AbortTransactionResponse>(this.#router, {
      entries: [{ topic, partition }],
      timeoutMs: this.#timeoutMs,
      send: async (channel, _entries, call) => {
        const request = { transactionalId: '', partition: { topic, partition }, producerId };
        return [await channel.client(v1.TransactionServiceDefinition).abortTransaction(request, call)];
      },
    });
    if (outcome instanceof BarnabasError) throw outcome;
    if (outcome?.error !== undefined) throw errorFromProto(outcome.error);
  }

  /** Returns 0 if there have never been any transactions. */
  async #statePartitions(): Promise<number> {
    const request = { topics: [TRANSACTION_STATE_TOPIC], allowAutoTopicCreation: false, brokersOnly: false };
    const { topics } = await this.#router.callAnyNode(
      (channel, call) => channel.client(v1.MetadataServiceDefinition).getMetadata(request, call),
      { timeoutMs: this.#timeoutMs },
    );
    return topics[0]?.partitions.length ?? 0;
  }
}

function stateOf(state: v1.TransactionState): TransactionState {
  return NAMES.get(state) ?? 'Empty';
}
