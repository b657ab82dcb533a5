/**
 * HistoryService for brokers and gateways. Queries all brokers in parallel for their own history. A forwarded call is
 * not forwarded again.
 *
 * Errors: INVALID_REQUEST for too many names. Per broker: BROKER_ID_NOT_REGISTERED, BROKER_NOT_AVAILABLE,
 * UNSUPPORTED_VERSION if it does not keep a history yet, and any error from the call to it.
 */
import { mapPaced } from '@barnabas/common/system';
import { assertLoaded } from '@barnabas/metadata';
import { BarnabasError, errorToProto, toBarnabasError, v1 } from '@barnabas/protocol';
import { service } from '@barnabas/rpc';
import type { CallContext, Connector, ServiceRegistration } from '@barnabas/rpc';
import type { MetadataSource } from '@barnabas/metadata';
import { callBroker } from '../forwarding.js';

/** The history of this broker. */
export interface LocalHistory {
  /** node.id of this broker. */
  readonly brokerId: number;
  describe(request: v1.DescribeHistoryRequest): v1.BrokerHistory;
}

export interface HistoryOptions {
  readonly source: MetadataSource;
  readonly connector: Connector;
  /** inter.broker.listener.name, if configured: the listener on which nodes reach brokers. */
  readonly interBrokerListener?: string | undefined;
  /** Absent on a gateway. */
  readonly history?: LocalHistory | undefined;
}

const MAX_NAMES = 1_000;

export function historyService(options: HistoryOptions): ServiceRegistration {
  const { source, history } = options;
  return service(v1.HistoryServiceDefinition, {
    describeHistory: async (request, context) => {
      assertLoaded(source.image);
      if (request.names.length > MAX_NAMES) {
        throw new BarnabasError(
          'INVALID_REQUEST',
          `A request can list at most ${MAX_NAMES} names. Leave the list empty for all.`,
        );
      }
      const ids = request.brokerIds.length > 0 ? new Set(request.brokerIds) : new Set(source.image.brokers.keys());
      const one = async (brokerId: number): Promise<v1.BrokerHistory> => {
        try {
          return brokerId === history?.brokerId
            ? history.describe(request)
            : await queryBroker(options, brokerId, request, context);
        } catch (error) {
          return v1.BrokerHistory.create({ brokerId, error: errorToProto(toBarnabasError(error)) });
        }
      };
      return {
        brokers: await mapPaced(
          [...ids].sort((a, b) => a - b),
          one,
        ),
      };
    },
  });
}

async function queryBroker(
  { source, connector, interBrokerListener }: HistoryOptions,
  brokerId: number,
  request: v1.DescribeHistoryRequest,
  context: CallContext,
): Promise<v1.BrokerHistory> {
  const broker = source.image.brokers.get(brokerId);
  if (broker === undefined) {
    throw new BarnabasError(
      'BROKER_ID_NOT_REGISTERED',
      `Broker ${brokerId} is not registered. Check the list of brokers.`,
    );
  }
  const target = { connector, broker, interBrokerListener, context };
  const { brokers } = await callBroker(target, v1.HistoryServiceDefinition, (client, call) =>
    client.describeHistory({ ...request, brokerIds: [brokerId] }, call),
  );
  const [response] = brokers;
  if (response === undefined) {
    throw new BarnabasError('UNKNOWN_SERVER_ERROR', 'The broker omitted its own result from its response');
  }
  return response;
}
