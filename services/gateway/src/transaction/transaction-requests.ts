/**
 * TransactionService on a gateway. Each call is routed to the coordinator of its transactional id or to the leader of
 * its partition, and transient failures are retried until the caller's deadline. Transact runs as a transaction of the
 * gateway's own client (packages/server/api/src/subscribe).
 *
 * As on a broker, errors are returned in the `error` field of the response.
 */
import { mapPaced } from '@barnabas/common/system';
import { callLeaders, callTransactionCoordinator } from '@barnabas/client/internals';
import type { ClusterRouter } from '@barnabas/client/internals';
import { BarnabasError, errorToProto, toBarnabasError, v1, collectPage, TRANSACTION_ORDER } from '@barnabas/protocol';
import type { AuthorizedList } from '@barnabas/protocol';
import { forwardWrite } from '@barnabas/rpc';
import type { CallContext, CallOptions, Channel, Handlers, ServiceClient } from '@barnabas/rpc';
import type { TransactService } from '@barnabas/api/subscribe';
import { timeToTry } from '@barnabas/api/log';

type Stub = ServiceClient<typeof v1.TransactionServiceDefinition>;
type Context = Pick<CallContext, 'timeoutMs' | 'headers'>;

export function transactionRequests(
  router: ClusterRouter,
  transact: TransactService,
): Handlers<typeof v1.TransactionServiceDefinition> {
  /** Calls the coordinator of one transactional id. Errors are returned in the response rather than thrown. */
  const callCoordinator = async <T extends { error: v1.Error | undefined }>(
    transactionalId: string,
    context: Context,
    errorResponse: (error: v1.Error) => T,
    send: (stub: Stub, options: CallOptions) => Promise<T>,
  ): Promise<T> => {
    try {
      return await forwardWrite(router.environment.clock, context, (headers) =>
        callTransactionCoordinator(router, transactionalId, timeToTry(context), (channel, options) =>
          send(stubOf(channel), { ...options, headers: headers() }),
        ),
      );
    } catch (thrown) {
      return errorResponse(errorToProto(toBarnabasError(thrown)));
    }
  };
  const describe = async (transactionalId: string, context: Context): Promise<v1.DescribedTransaction> => {
    const emptyDescription = { transactionalId, coordinatorId: -1, startedMs: -1 };
    const { found, error } = await callCoordinator<{ found?: v1.DescribedTransaction; error: v1.Error | undefined }>(
      transactionalId,
      context,
      (rejection) => ({ error: rejection }),
      async (stub, options) => {
        const [one] = (await stub.describeTransactions({ transactionalIds: [transactionalId] }, options)).transactions;
        return { error: one?.error, ...(one === undefined ? {} : { found: one }) };
      },
    );
    return found ?? v1.DescribedTransaction.create({ ...emptyDescription, error });
  };
  return {
    ...transact.handlers,
    initTransactions: (request, context) =>
      callCoordinator(request.transactionalId, context, noProducer, (stub, options) =>
        stub.initTransactions(request, options),
      ),
    addParticipants: (request, context) =>
      callCoordinator(request.transactionalId, context, noProducer, (stub, options) =>
        stub.addParticipants(request, options),
      ),
    endTransaction: (request, context) =>
      callCoordinator(request.transactionalId, context, noProducer, (stub, options) =>
        stub.endTransaction(request, options),
      ),
    prepareTransaction: (request, context) =>
      callCoordinator(
        request.transactionalId,
        context,
        (error) => ({ state: '', error }),
        (stub, options) => stub.prepareTransaction(request, options),
      ),
    completeTransaction: (request, context) =>
      callCoordinator<v1.CompleteTransactionResponse>(
        request.transactionalId,
        context,
        (error) => ({ committed: undefined, error }),
        (stub, options) => stub.completeTransaction(request, options),
      ),
    listTransactions: (request, context) => list(router, request, context),
    describeTransactions: async ({ transactionalIds }, context) => ({
      transactions: await mapPaced(transactionalIds, (id) => describe(id, context)),
    }),
    describeProducers: async ({ partitions }, context) => ({
      partitions: await atLeaders(router, partitions, context, async (stub, requested, options) => {
        return (await stub.describeProducers({ partitions: requested }, options)).partitions;
      }),
    }),
    abortTransaction: async (request, context) => {
      const { partition } = request;
      if (partition === undefined) {
        return callCoordinator(
          request.transactionalId,
          context,
          (error) => ({ error }),
          (stub, options) => stub.abortTransaction(request, options),
        );
      }
      const [response] = await atLeaders(router, [partition], context, async (stub, _request, options) => [
        { ...partition, producers: [], error: (await stub.abortTransaction(request, options)).error },
      ]);
      return { error: response?.error };
    },
  };
}

function stubOf(channel: Channel): Stub {
  return channel.client(v1.TransactionServiceDefinition);
}

function noProducer(error: v1.Error): v1.InitTransactionsResponse {
  return { producerId: -1, producerEpoch: -1, error };
}

async function atLeaders(
  router: ClusterRouter,
  entries: readonly v1.TransactionPartition[],
  context: Context,
  send: (stub: Stub, requested: v1.TransactionPartition[], options: CallOptions) => Promise<v1.PartitionProducers[]>,
): Promise<v1.PartitionProducers[]> {
  const outcomes = await callLeaders<v1.TransactionPartition, v1.PartitionProducers>(router, {
    entries,
    timeoutMs: timeToTry(context),
    send: (channel, requested, options) => send(stubOf(channel), requested, options),
  });
  return outcomes.map((outcome, index) => {
    if (!(outcome instanceof BarnabasError)) return outcome;
    const { topic = '', partition = -1 } = entries[index] ?? {};
    return { topic, partition, producers: [], error: errorToProto(outcome) };
  });
}

async function list(
  router: ClusterRouter,
  request: AuthorizedList<v1.ListTransactionsRequest>,
  context: Context,
): Promise<v1.ListTransactionsResponse> {
  const { states, producerIds, minDurationMs } = request;
  const timeoutMs = timeToTry(context);
  const brokers = [...router.view.brokers.values()].filter(({ fenced }) => !fenced);
  const { items, ...rest } = await collectPage(brokers, request, TRANSACTION_ORDER, async ({ address }, page) => {
    try {
      const share = { states, producerIds, minDurationMs, ...page };
      const response = await stubOf(router.channel(address)).listTransactions(share, { timeoutMs });
      return { items: response.transactions, errors: response.errors, nextPageToken: response.nextPageToken };
    } catch (thrown) {
      return { items: [], errors: [errorToProto(toBarnabasError(thrown))], nextPageToken: undefined };
    }
  });
  return { transactions: items, ...rest };
}
