/** Describes the cluster to Kafka clients. Gateways divide the reporting of all brokers' disks among themselves. */
import { readByBroker, v1 } from '@barnabas/protocol';
import { authorizedClusterOperations } from '../requests/authorized-operations.js';
import { KAFKA_ONLY } from '../errors/error-codes.js';
import { NO_ERROR, codeAndMessageOf, errorFields, groupByTopic } from '../requests/request-handler.js';
import type { RequestHandler } from '../requests/request-handler.js';
import type { KEYS } from '../schema/gen/table.js';

const [BROKERS, CONTROLLERS] = [1, 2];

export const describeCluster: RequestHandler<typeof KEYS.describeCluster> = async (ports, request) => {
  const { channel, cluster } = ports;
  const { endpointType } = request;
  if (endpointType !== BROKERS) {
    const code =
      endpointType === CONTROLLERS ? KAFKA_ONLY.MISMATCHED_ENDPOINT_TYPE : KAFKA_ONLY.UNSUPPORTED_ENDPOINT_TYPE;
    const message = 'This listener describes only brokers. Use "barnabas quorum" to describe the controllers.';
    return errorFields({ code, message });
  }
  const metadata = channel.client(v1.MetadataServiceDefinition);
  const response = await metadata
    .getMetadata(v1.GetMetadataRequest.create({ brokersOnly: true }))
    .catch(codeAndMessageOf);
  if ('code' in response) return errorFields(response);
  const fenced = request.includeFencedBrokers ? (cluster.metadata.brokers?.fenced?.() ?? []) : [];
  const others = fenced.filter(({ id }) => id !== cluster.own.id);
  const brokers = [...cluster.nodes, ...others].map((node) => {
    const { id: brokerId, host, port, rack } = node;
    return { brokerId, host, port, rack: rack === '' ? null : rack, isFenced: others.includes(node) };
  });
  const clusterAuthorizedOperations = request.includeClusterAuthorizedOperations
    ? authorizedClusterOperations(ports)
    : undefined;
  return { clusterId: response.clusterId, controllerId: cluster.controllerId, brokers, clusterAuthorizedOperations };
};

export const unregisterBroker: RequestHandler<typeof KEYS.unregisterBroker> = async ({ channel }, { brokerId }) => {
  const admin = channel.client(v1.AdminServiceDefinition);
  return admin.unregisterBroker({ brokerId, timeoutMs: 0 }).then(
    () => NO_ERROR,
    (error: unknown) => errorFields(codeAndMessageOf(error)),
  );
};

export const describeLogDirs: RequestHandler<typeof KEYS.describeLogDirs> = async (
  { channel, cluster },
  { topics },
) => {
  const requested = topics && new Map(topics.map(({ topic, partitions }) => [topic, new Set(partitions)]));
  const matchesFilter = ({ topic, partition }: v1.LogDirReplica): boolean =>
    requested?.get(topic)?.has(partition) ?? !requested;
  const { hasBrokers, own } = cluster;
  const describe = async (brokerIds: readonly number[]): Promise<v1.BrokerLogDirs[]> => {
    const request = { brokerIds: [...brokerIds], topics: requested === null ? [] : [...requested.keys()] };
    return (await channel.client(v1.AdminServiceDefinition).describeLogDirs(request)).brokers;
  };
  const reportedBrokers = async (): Promise<number[]> => {
    const { brokers } = await channel.client(v1.MetadataServiceDefinition).describeCluster({});
    return brokers.map(({ id }) => id).filter((id) => cluster.reportsLogDirsOf(id));
  };
  const found = await readByBroker(hasBrokers ? [own.id] : [], reportedBrokers, describe).catch(codeAndMessageOf);
  if ('code' in found) return { errorCode: found.code };
  const results = found
    .filter(({ brokerId }) => cluster.reportsLogDirsOf(brokerId))
    .map(({ brokerId, logDirs, error }) => {
      const logDir = `broker ${brokerId}`;
      if (error !== undefined) return [{ errorCode: error.code, logDir }];
      return logDirs.map(({ path, replicas, totalBytes, usableBytes, isCordoned }) => ({
        logDir: hasBrokers ? path : `${logDir}: ${path}`,
        totalBytes,
        usableBytes,
        isCordoned,
        topics: groupByTopic(replicas.filter(matchesFilter)).map(({ topic: name, partitions }) => ({
          name,
          partitions: partitions.map(
            ({ partition: partitionIndex, sizeBytes: partitionSize, isFuture: isFutureKey }) => {
              return { partitionIndex, partitionSize, isFutureKey };
            },
          ),
        })),
      }));
    });
  return { results: results.flat() };
};
