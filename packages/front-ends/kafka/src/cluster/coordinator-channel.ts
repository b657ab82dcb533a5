/**
 * Binds a Kafka client's writes to the broker that received them. As in Kafka, they fail with NOT_COORDINATOR if another
 * broker is the coordinator, because the client may have sent newer writes to that one. The receiving broker cannot
 * decide this from its metadata, which is stale after a pause or a network partition.
 *
 * Writes for a coordinator without a Kafka listener are forwarded, as on a gateway. So are transaction requests on a
 * connection that has never found their coordinator here (led-partitions.ts).
 */
import { CONSUMER_OFFSETS_TOPIC, coordinatorPartition, TRANSACTION_STATE_TOPIC, v1 } from '@barnabas/protocol';
import { COORDINATOR_HEADER } from '@barnabas/rpc';
import type { CallOptions, Channel, ServiceClient, ServiceDefinition } from '@barnabas/rpc';
import type { ClusterView } from './cluster-view.js';
import { LedPartitions } from './led-partitions.js';

type Call<Request, Response> = (request: Request, options?: CallOptions) => Promise<Response>;

export function coordinatorChannel(channel: Channel, cluster: ClusterView): Channel {
  if (!cluster.hasBrokers) return channel;
  const led = new LedPartitions();
  const isBound = (topic: string, partition: number): boolean =>
    topic === TRANSACTION_STATE_TOPIC ? led.observe(cluster, topic, partition) : cluster.isDirect(topic, partition);
  const bind =
    <Request, Response>(
      call: Call<Request, Response>,
      topic: string,
      idsOf: (request: NoInfer<Request>) => readonly string[],
    ): Call<Request, Response> =>
    (request, options) => {
      const count = cluster.metadata.partitionsOf(topic);
      const isDirect = count > 0 && idsOf(request).every((id) => isBound(topic, coordinatorPartition(id, count)));
      const headers = { ...options?.headers, [COORDINATOR_HEADER]: `${cluster.own.id}` };
      return call(request, isDirect ? { ...options, headers } : options);
    };
  const groups = channel.client(v1.GroupServiceDefinition);
  const transactions = channel.client(v1.TransactionServiceDefinition);
  const ofProducer = ({ transactionalId }: { readonly transactionalId: string }): string[] => [transactionalId];
  const bound: Readonly<Record<string, unknown>> = {
    [v1.GroupServiceDefinition.fullName]: {
      ...groups,
      commitOffsets: bind(groups.commitOffsets, CONSUMER_OFFSETS_TOPIC, ({ groupId }) => [groupId]),
      deleteOffsets: bind(groups.deleteOffsets, CONSUMER_OFFSETS_TOPIC, ({ groupId }) => [groupId]),
      deleteGroups: bind(groups.deleteGroups, CONSUMER_OFFSETS_TOPIC, ({ groupIds }) => groupIds),
    },
    [v1.TransactionServiceDefinition.fullName]: {
      ...transactions,
      initTransactions: bind(transactions.initTransactions, TRANSACTION_STATE_TOPIC, ofProducer),
      addParticipants: bind(transactions.addParticipants, TRANSACTION_STATE_TOPIC, ofProducer),
      endTransaction: bind(transactions.endTransaction, TRANSACTION_STATE_TOPIC, ofProducer),
    },
  };
  return {
    address: channel.address,
    client: <S extends ServiceDefinition>(service: S): ServiceClient<S> =>
      (bound[service.fullName] as ServiceClient<S> | undefined) ?? channel.client(service),
    close: () => channel.close(),
  };
}
