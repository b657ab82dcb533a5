/**
 * The broker's barnabas.v1.TransactionService, for the transactional ids that it coordinates, and the inter-broker
 * TransactionParticipantService.
 *
 * Errors are returned in the response body: those of transaction/core, coordinator-runtime.ts and coordinator.ts, and
 * UNSUPPORTED_VERSION while transaction.version is 0.
 */
import { mapPaced } from '@barnabas/common/system';
import { InvariantError } from '@barnabas/common';
import type { Clock } from '@barnabas/common';
import { isInternalTopic, requireSupport, supports } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { BarnabasError, internal, v1, takeVisiblePage, TRANSACTION_ORDER } from '@barnabas/protocol';
import type { AuthorizedList, ErrorMessage } from '@barnabas/protocol';
import { service } from '@barnabas/rpc';
import type { Handlers, ServiceRegistration } from '@barnabas/rpc';
import type { TransactHandlers } from '@barnabas/api/subscribe';
import type { LogProducers } from '@barnabas/log';
import { partitionKey } from '../coordinator/core/partition-key.js';
import type { PartitionKey } from '../coordinator/core/partition-key.js';
import { errorOf } from '../coordinator/request-outcome.js';
import { checkGroupId, fromGroupTopicPartitions } from '../group/core/index.js';
import type { GroupCoordinator } from '../group/group-coordinator.js';
import type { LeaderLookup } from '../replicas/leader-lookup.js';
import { EXHAUSTED_EPOCH, allGroups, allPartitions, sequencesSinceEpoch } from './core/index.js';
import type { ProducerIdentity, TransactionDescription } from './core/index.js';
import { endParts, writeMarker } from './complete-participants.js';
import type { TransactionCoordinator } from './transaction-coordinator.js';
import type { TransactionGate } from './transaction-gate.js';
import { notServingError } from '../lifecycle/not-available.js';
import type { Replicas } from '../replicas/replica-driver.js';

/** The handlers' dependencies. Available from when the broker has opened its logs until it stops. */
export interface Transactions {
  readonly coordinator: TransactionCoordinator;
  readonly groups: GroupCoordinator;
  readonly driver: Replicas<LogProducers>;
  readonly lookup: LeaderLookup;
  readonly clock: Clock;
  readonly gate: TransactionGate | undefined;
}

/** How long InitTransactions waits for the previous transaction to complete. */
const INIT_WAIT_MS = 10_000;
/** How long AddParticipants waits for it before it returns CONCURRENT_TRANSACTIONS. */
const ADD_WAIT_MS = 2_000;
const MAX_PARTITIONS = 10_000;

export function transactionServices(
  transactions: () => Transactions | undefined,
  transact: TransactHandlers,
  onFault: (fault: InvariantError) => void,
): ServiceRegistration[] {
  const now = (): Transactions => {
    const current = transactions();
    if (current !== undefined) return current;
    throw notServingError();
  };
  const clients: Handlers<typeof v1.TransactionServiceDefinition> = {
    ...transact,
    initTransactions: (request) => withErrorInResponse(NO_PRODUCER, () => init(request, now())),
    addParticipants: (request) => withErrorInResponse(NO_PRODUCER, () => addParticipants(request, now())),
    endTransaction: (request) => withErrorInResponse(NO_PRODUCER, () => end(request, now())),
    prepareTransaction: (request) =>
      withErrorInResponse({ state: '' }, async () => {
        const { coordinator } = now();
        const runner = await coordinator.runnerFor(request.transactionalId);
        requireSupport(coordinator.image, 'preparedTransactions');
        return { state: await runner.request((shard, now) => shard.prepare(request, now)), error: undefined };
      }),
    completeTransaction: ({ transactionalId, state }) =>
      withErrorInResponse<{ committed: boolean | undefined }>({ committed: undefined }, async () => {
        const runner = await now().coordinator.runnerFor(transactionalId);
        return { committed: await runner.complete(transactionalId, state), error: undefined };
      }),
    listTransactions: (request) => list(request, now()),
    describeTransactions: async ({ transactionalIds }) => ({
      transactions: await mapPaced(transactionalIds, (id) => describe(id, now())),
    }),
    describeProducers: async ({ partitions }) => ({
      partitions: await Promise.all(
        partitions.slice(0, MAX_PARTITIONS).map((partition) => producersOf(partition, now())),
      ),
    }),
    abortTransaction: (request) => withErrorInResponse({}, () => abort(request, now())),
  };
  const brokers: Handlers<typeof internal.TransactionParticipantServiceDefinition> = {
    addToTransaction: (request) =>
      withErrorInResponse({}, async () => {
        const runner = await now().coordinator.runnerFor(request.transactionalId);
        const partitions = fromGroupTopicPartitions(request.partitions);
        const since = await runner.request((shard, now, image) => {
          const { records } = shard.add({ ...request, partitions }, now, image);
          const value = shard.find(request.transactionalId);
          return { records, response: value && sequencesSinceEpoch(value) };
        });
        return { error: undefined, sequencesSinceEpoch: since };
      }),
    endParts: (request) => endParts(request, now()),
    expireTransactions: (request) => expire(request, now()),
  };
  return [
    service(v1.TransactionServiceDefinition, clients, onFault),
    service(internal.TransactionParticipantServiceDefinition, brokers, onFault),
  ];
}

const NO_PRODUCER: ProducerIdentity = { producerId: -1, producerEpoch: -1 };

/** Returns errors in the response body. Invariant violations are rethrown. */
async function withErrorInResponse<T extends object>(
  fallback: T,
  handle: () => Promise<T & { readonly error: ErrorMessage | undefined }>,
): Promise<T & { error: ErrorMessage | undefined }> {
  try {
    return await handle();
  } catch (error) {
    return { ...fallback, error: errorOf(error) };
  }
}

async function init(
  request: v1.InitTransactionsRequest,
  { coordinator }: Transactions,
): Promise<v1.InitTransactionsResponse> {
  const { transactionalId, transactionTimeoutMs: timeoutMs, producerId, producerEpoch = -1 } = request;
  const claim = producerId === undefined ? undefined : { producerId, producerEpoch };
  const runner = await coordinator.runnerFor(transactionalId);
  const keepsEpoch = request.keepsEpoch === true && supports(coordinator.image, 'keptEpochs');
  const producer = await runner.init({ transactionalId, timeoutMs, claim, keepsEpoch }, INIT_WAIT_MS);
  const { image } = coordinator;
  return {
    producerId: producer.producerId,
    producerEpoch: producer.producerEpoch,
    error: undefined,
    directCommits: supports(image, 'directCommits'),
    leaderCommits: supports(image, 'leaderCommits'),
  };
}

async function addParticipants(
  request: v1.AddParticipantsRequest,
  { coordinator }: Transactions,
): Promise<v1.AddParticipantsResponse> {
  const runner = await coordinator.runnerFor(request.transactionalId);
  const groups = [...new Set(request.groups)];
  for (const groupId of groups) checkGroupId(groupId);
  const partitions = new Set(request.partitions.map((partition) => writablePartition(partition, coordinator.image)));
  const { producerId, producerEpoch } = await runner.addParticipants({ ...request, partitions, groups }, ADD_WAIT_MS);
  return { producerId, producerEpoch, error: undefined };
}

function writablePartition({ topic, partition }: v1.TransactionPartition, image: MetadataImage): PartitionKey {
  if (isInternalTopic(topic)) {
    throw new BarnabasError('INVALID_TOPIC_EXCEPTION', `Cannot add the internal topic ${topic} to a transaction`);
  }
  const topicImage = image.topics.named(topic);
  if (topicImage?.partitions[partition] !== undefined) return partitionKey(topicImage.id, partition);
  throw new BarnabasError(
    'UNKNOWN_TOPIC_OR_PARTITION',
    `Cannot add ${topic}-${partition} to the transaction: the partition does not exist. Create it, or retry if it is new.`,
    { topic, partition },
  );
}

async function end(
  request: v1.EndTransactionRequest,
  { coordinator }: Transactions,
): Promise<v1.EndTransactionResponse> {
  const runner = await coordinator.runnerFor(request.transactionalId);
  const keepsPartitions = request.keepsPartitions === true && supports(coordinator.image, 'leaderCommits');
  const { isNotified, ...next } = await runner.end({ ...request, keepsPartitions });
  return { ...usable(next), error: undefined, isTold: isNotified };
}

/** The maximum epoch cannot be used to write, so the producer needs a new id. */
function usable({ producerId, producerEpoch }: ProducerIdentity): ProducerIdentity {
  return { producerId, producerEpoch: producerEpoch >= EXHAUSTED_EPOCH ? -1 : producerEpoch };
}

/** A shard that is unavailable is skipped. Its transactions are missing from the response, so the leader asks again. */
async function expire(
  { open }: internal.ExpireTransactionsRequest,
  { coordinator }: Transactions,
): Promise<internal.ExpireTransactionsResponse> {
  const left = await Promise.all(
    coordinator.runners().map(async (running) => {
      if (running.kind === 'none') return [];
      try {
        return await running.runner.request((shard, now) => shard.expire(open, now));
      } catch (error) {
        if (error instanceof InvariantError) throw error;
        return [];
      }
    }),
  );
  return { left: left.flat() };
}

async function list(
  request: AuthorizedList<v1.ListTransactionsRequest>,
  { coordinator, clock }: Transactions,
): Promise<v1.ListTransactionsResponse> {
  const errors: ErrorMessage[] = [];
  const descriptions = await Promise.all(
    coordinator.runners().map(async (running): Promise<readonly TransactionDescription[]> => {
      try {
        if (running.kind === 'none') throw running.error;
        return await running.runner.request((shard) => shard.list());
      } catch (error) {
        errors.push(errorOf(error));
        return [];
      }
    }),
  );
  const { states, producerIds, minDurationMs } = request;
  const matchesFilter = ({ state, producerId, startedMs }: TransactionDescription): boolean =>
    (states.length === 0 || states.includes(toState(state))) &&
    (producerIds.length === 0 || producerIds.includes(producerId)) &&
    (minDurationMs <= 0 || (startedMs >= 0 && clock.now() - startedMs >= minDurationMs));
  const matching = descriptions.flat().filter(matchesFilter);
  const { items, nextPageToken } = takeVisiblePage(matching, request, TRANSACTION_ORDER);
  const transactions = items.map(({ transactionalId, producerId, state }) => ({
    transactionalId,
    producerId,
    state: toState(state),
    coordinatorId: coordinator.nodeId,
  }));
  return { transactions, errors, nextPageToken };
}

async function describe(
  transactionalId: string,
  { coordinator, clock }: Transactions,
): Promise<v1.DescribedTransaction> {
  try {
    const runner = await coordinator.runnerFor(transactionalId);
    const description = await runner.request((shard) => shard.describe(transactionalId));
    const { producerId, producerEpoch, timeoutMs, startedMs, state, prepared, beganEpoch, keptProducer, openedAtMs } =
      description;
    const partitions = allPartitions(description).flatMap(({ topicId, partitions: numbers }) => {
      const topic = coordinator.image.topics.withId(topicId)?.name ?? '';
      return numbers.map((partition) => ({ topic, partition }));
    });
    return {
      transactionalId,
      producerId,
      producerEpoch,
      beganEpoch,
      keptProducer,
      openMicros: openedAtMs === undefined ? undefined : Math.floor(1000 * (clock.monotonic() - openedAtMs)),
      timeoutMs,
      startedMs,
      partitions,
      prepared,
      groups: allGroups(description),
      committedRequests: description.committedRequests ?? Buffer.alloc(0),
      state: toState(state),
      coordinatorId: coordinator.nodeId,
      error: undefined,
    };
  } catch (error) {
    const emptyDescription = v1.DescribedTransaction.create({ transactionalId, coordinatorId: -1, startedMs: -1 });
    return { ...emptyDescription, error: errorOf(error) };
  }
}

async function producersOf(
  { topic, partition }: v1.TransactionPartition,
  { driver, lookup }: Transactions,
): Promise<v1.PartitionProducers> {
  try {
    const log = await driver.openLog(lookup.partition({ topic, partition }));
    const producers = log.producers().map((item) => ({
      producerId: item.producerId,
      producerEpoch: item.producerEpoch,
      lastSequence: item.lastSequence,
      lastTimestampMs: item.lastSeenMs,
      transactionStartOffset: item.transactionStart,
    }));
    return { topic, partition, producers, error: undefined };
  } catch (error) {
    return { topic, partition, producers: [], error: errorOf(error) };
  }
}

async function abort(
  { transactionalId, partition: at, producerId }: v1.AbortTransactionRequest,
  { coordinator, driver, lookup, clock }: Transactions,
): Promise<v1.AbortTransactionResponse> {
  if (at === undefined) {
    const runner = await coordinator.runnerFor(transactionalId);
    await runner.request((shard, now) => shard.abort(transactionalId, now));
    return { error: undefined };
  }
  const partition = lookup.partition(at);
  const log = await driver.openLog(partition);
  const producer = log.producers().find((candidate) => candidate.producerId === producerId);
  if (producer === undefined || producer.transactionStart < 0) {
    throw new BarnabasError(
      'INVALID_TXN_STATE',
      `Producer ${producerId} has no open transaction in ${at.topic}-${at.partition}`,
    );
  }
  const producerEpoch = Math.min(EXHAUSTED_EPOCH, producer.producerEpoch + 1);
  await writeMarker(driver, partition, clock, { producerId, producerEpoch, committed: false, coordinatorEpoch: -1 });
  return { error: undefined };
}

/** The two enums have the same numeric values. */
function toState(state: internal.TransactionState): v1.TransactionState {
  return state as number as v1.TransactionState;
}
