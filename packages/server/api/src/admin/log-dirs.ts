/**
 * AdminService/DescribeLogDirs and AlterReplicaLogDirs for brokers and gateways. Each broker handles its own
 * directories, and all are called in parallel. A forwarded call is not forwarded again.
 *
 * Errors per broker or replica: UNKNOWN_TOPIC_OR_PARTITION, LOG_DIR_NOT_FOUND, BROKER_ID_NOT_REGISTERED,
 * BROKER_NOT_AVAILABLE, and any error from the call to the broker. DescribeLogDirs fails as a whole with
 * MESSAGE_TOO_LARGE as soon as the replicas exceed a message, because those of a large cluster would exhaust the heap.
 */
import { mapPaced } from '@barnabas/common/system';
import { assertLoaded } from '@barnabas/metadata';
import { BarnabasError, errorToProto, toBarnabasError, v1 } from '@barnabas/protocol';
import { MAX_MESSAGE_BYTES } from '@barnabas/rpc';
import type { CallContext, Connector } from '@barnabas/rpc';
import type { MetadataSource } from '@barnabas/metadata';
import { callBroker } from '../forwarding.js';

/** The log directories of this broker. */
export interface LocalLogDirs {
  /** node.id of this broker. */
  readonly brokerId: number;
  /** Describes the logs of these topics, or of all topics if the list is empty. */
  describe(topics: readonly string[]): Promise<readonly v1.LogDir[]>;
  cleanup?(): v1.CleanupStatus;
  /** Starts moving a replica to another directory, or throws. */
  move(replica: v1.ReplicaLogDir): 'requested' | 'unchanged';
}

export interface LogDirsOptions {
  readonly source: MetadataSource;
  readonly connector: Connector;
  /** inter.broker.listener.name, if configured: the listener on which nodes reach brokers. */
  readonly interBrokerListener?: string | undefined;
  /** Absent on a gateway. */
  readonly logDirs?: LocalLogDirs | undefined;
}

/** The encoded size of a replica without its topic's name is at least this. */
const MIN_REPLICA_BYTES = 4;

export async function describeLogDirs(
  options: LogDirsOptions,
  { brokerIds, topics, cleanupOnly }: v1.DescribeLogDirsRequest,
  context: CallContext,
): Promise<v1.DescribeLogDirsResponse> {
  const { source, logDirs } = options;
  assertLoaded(source.image);
  const ids = brokerIds.length > 0 ? new Set(brokerIds) : new Set(source.image.brokers.keys());
  const one = async (brokerId: number): Promise<v1.BrokerLogDirs> => {
    try {
      if (brokerId === logDirs?.brokerId) {
        if (cleanupOnly === true) return { brokerId, logDirs: [], cleanup: logDirs.cleanup?.(), error: undefined };
        return { brokerId, logDirs: [...(await logDirs.describe(topics))], error: undefined };
      }
      const { brokers } = await queryBroker(options, brokerId, context, (client, call) =>
        client.describeLogDirs({ brokerIds: [brokerId], topics, cleanupOnly }, call),
      );
      return brokers.find((response) => response.brokerId === brokerId) ?? unavailableResult(brokerId);
    } catch (error) {
      return { brokerId, logDirs: [], error: errorToProto(toBarnabasError(error)) };
    }
  };
  let bytes = 0;
  const counted = async (brokerId: number): Promise<v1.BrokerLogDirs> => {
    const result = await one(brokerId);
    for (const { replicas } of result.logDirs)
      for (const { topic } of replicas) bytes += MIN_REPLICA_BYTES + topic.length;
    if (bytes <= MAX_MESSAGE_BYTES) return result;
    throw new BarnabasError(
      'MESSAGE_TOO_LARGE',
      `The log directories exceed the limit of ${MAX_MESSAGE_BYTES} bytes for a message. Request fewer brokers or topics.`,
    );
  };
  return {
    brokers: await mapPaced(
      [...ids].sort((a, b) => a - b),
      counted,
    ),
  };
}

export async function alterReplicaLogDirs(
  options: LogDirsOptions,
  { replicas }: v1.AlterReplicaLogDirsRequest,
  context: CallContext,
): Promise<v1.AlterReplicaLogDirsResponse> {
  const { source, logDirs } = options;
  assertLoaded(source.image);
  const one = async (replica: v1.ReplicaLogDir): Promise<v1.AlterReplicaLogDirsResult> => {
    const { topic, partition, brokerId } = replica;
    try {
      if (source.image.topics.named(topic)?.partitions[partition] === undefined) {
        throw new BarnabasError('UNKNOWN_TOPIC_OR_PARTITION', `Topic ${topic} has no partition ${partition}`);
      }
      if (brokerId === logDirs?.brokerId) {
        return { replica, error: undefined, unchanged: logDirs.move(replica) === 'unchanged' || undefined };
      }
      const { results } = await queryBroker(options, brokerId, context, (client, call) =>
        client.alterReplicaLogDirs({ replicas: [replica] }, call),
      );
      return { replica, error: results[0]?.error, unchanged: results[0]?.unchanged };
    } catch (error) {
      return { replica, error: errorToProto(toBarnabasError(error)) };
    }
  };
  return { results: await mapPaced(replicas, one) };
}

function queryBroker<Res>(
  { source, connector, interBrokerListener }: LogDirsOptions,
  brokerId: number,
  context: CallContext,
  call: Parameters<typeof callBroker<typeof v1.AdminServiceDefinition, Res>>[2],
): Promise<Res> {
  const broker = source.image.brokers.get(brokerId);
  if (broker === undefined) {
    throw new BarnabasError(
      'BROKER_ID_NOT_REGISTERED',
      `Broker ${brokerId} is not registered. Check the list of brokers.`,
    );
  }
  return callBroker({ connector, broker, interBrokerListener, context }, v1.AdminServiceDefinition, call);
}

function unavailableResult(brokerId: number): v1.BrokerLogDirs {
  const error = new BarnabasError('UNKNOWN_SERVER_ERROR', 'The broker omitted its own result from its response');
  return { brokerId, logDirs: [], error: errorToProto(error) };
}
