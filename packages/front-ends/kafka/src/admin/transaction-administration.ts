/** Kafka's admin requests to list transactions and producers. */
import { runSliced } from '@barnabas/common';
import { mapPaced, systemTimers } from '@barnabas/common/system';
import { readCoordinatorPages, TopicPattern, TRANSACTION_ORDER, TRANSACTION_STATE_TOPIC, v1 } from '@barnabas/protocol';
import { codeAndMessageOf, errorFields, errorResult, inOrder, partitionsByTopic } from '../requests/request-handler.js';
import type { RequestHandler } from '../requests/request-handler.js';
import type { KEYS } from '../schema/gen/table.js';

const { TransactionState } = v1;
const STATES: ReadonlyMap<v1.TransactionState, string> = new Map([
  [TransactionState.EMPTY, 'Empty'],
  [TransactionState.ONGOING, 'Ongoing'],
  [TransactionState.PREPARE_COMMIT, 'PrepareCommit'],
  [TransactionState.PREPARE_ABORT, 'PrepareAbort'],
  [TransactionState.COMPLETE_COMMIT, 'CompleteCommit'],
  [TransactionState.COMPLETE_ABORT, 'CompleteAbort'],
]);

export const listTransactions: RequestHandler<typeof KEYS.listTransactions> = async ({ channel, cluster }, request) => {
  const { stateFilters, producerIdFilters, durationFilter, transactionalIdPattern } = request;
  const states = [...STATES].filter(([, name]) => stateFilters.includes(name)).map(([state]) => state);
  const unknownStateFilters = stateFilters.filter((name) => ![...STATES.values()].includes(name));
  if (stateFilters.length > 0 && states.length === 0) return { unknownStateFilters };
  try {
    const pattern = transactionalIdPattern
      ? await runSliced(systemTimers, TopicPattern.fromRequestInSteps(transactionalIdPattern), listTransactions)
      : undefined;
    const filter = { states, producerIds: [...producerIdFilters], minDurationMs: Math.max(0, durationFilter) };
    const { items: transactions, errors } = await readCoordinatorPages(
      (page) => channel.client(v1.TransactionServiceDefinition).listTransactions({ ...filter, ...page }),
      (response) => response.transactions,
      TRANSACTION_ORDER,
    );
    return {
      errorCode: errors[0]?.code,
      unknownStateFilters,
      transactionStates: transactions
        .filter(({ transactionalId }) => pattern?.matches(transactionalId) ?? true)
        .filter((transaction) => cluster.isListedHere(TRANSACTION_STATE_TOPIC, transaction.transactionalId))
        .map(({ transactionalId, producerId, state }) => {
          return { transactionalId, producerId, transactionState: STATES.get(state) };
        }),
    };
  } catch (error) {
    return { errorCode: codeAndMessageOf(error).code, unknownStateFilters };
  }
};

export const describeTransactions: RequestHandler<typeof KEYS.describeTransactions> = async (
  { channel },
  { transactionalIds: requested },
) => {
  const transactionalIds = [...requested];
  if (transactionalIds.length === 0) return {};
  const errorResultFor = (error: unknown) =>
    transactionalIds.map((transactionalId) =>
      v1.DescribedTransaction.create({ transactionalId, ...errorResult(error) }),
    );
  const { transactions } = await channel
    .client(v1.TransactionServiceDefinition)
    .describeTransactions({ transactionalIds })
    .catch((error: unknown) => ({ transactions: errorResultFor(error) }));
  return {
    transactionStates: transactions.map(({ error, transactionalId, state, partitions, ...one }) => ({
      errorCode: error?.code,
      transactionalId,
      transactionState: STATES.get(state),
      transactionTimeoutMs: one.timeoutMs,
      transactionStartTimeMs: one.startedMs,
      producerId: one.producerId,
      producerEpoch: one.producerEpoch,
      topics: partitionsByTopic(partitions),
    })),
  };
};

export const describeProducers: RequestHandler<typeof KEYS.describeProducers> = async ({ channel }, { topics }) => {
  const partitions = topics.flatMap(({ name: topic, partitionIndexes }) =>
    partitionIndexes.map((partition) => ({ topic, partition })),
  );
  if (partitions.length === 0) return {};
  const errorResultFor = (error: unknown) =>
    partitions.map((place) => v1.PartitionProducers.create({ ...place, ...errorResult(error) }));
  const response = await channel
    .client(v1.TransactionServiceDefinition)
    .describeProducers({ partitions })
    .catch((error: unknown) => ({ partitions: errorResultFor(error) }));
  const next = inOrder(response.partitions);
  return {
    topics: topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => {
        const { error, producers = [] } = next() ?? {};
        const activeProducers = producers.map(({ lastTimestampMs, transactionStartOffset, ...producer }) => {
          return { ...producer, lastTimestamp: lastTimestampMs, currentTxnStartOffset: transactionStartOffset };
        });
        return { partitionIndex, ...errorFields(error), activeProducers };
      }),
    })),
  };
};

/** kafka-transactions uses this to abort a hanging transaction in a partition. Only coordinators may commit. */
export const abortHangingTransaction: RequestHandler<typeof KEYS.writeTxnMarkers> = async (
  { channel },
  { markers },
) => {
  const client = channel.client(v1.TransactionServiceDefinition);
  const abort = async (
    topic: string,
    partition: number,
    { producerId, producerEpoch }: v1.ProducerIdAndEpoch,
  ): Promise<number> => {
    // A client without permission to read the topic gets no producers here, and the abort has its own permission.
    const described = await client.describeProducers({ partitions: [{ topic, partition }] }).catch(() => undefined);
    const current = described?.partitions[0]?.producers.find((producer) => producer.producerId === producerId);
    if (current !== undefined && producerEpoch < current.producerEpoch) return v1.ErrorCode.INVALID_PRODUCER_EPOCH;
    const request = { transactionalId: '', partition: { topic, partition }, producerId };
    const { error } = await client.abortTransaction(request).catch(errorResult);
    return error?.code ?? 0;
  };
  const responses = mapPaced(markers, async ({ producerId, producerEpoch, transactionResult: isCommit, topics }) => {
    const topicResults = mapPaced(topics, async ({ name, partitionIndexes }) => {
      const partitions = mapPaced(partitionIndexes, async (partitionIndex) => {
        const errorCode = isCommit
          ? v1.ErrorCode.INVALID_REQUEST
          : await abort(name, partitionIndex, { producerId, producerEpoch });
        return { partitionIndex, errorCode };
      });
      return { name, partitions: await partitions };
    });
    return { producerId, topics: await topicResults };
  });
  return { markers: await responses };
};
