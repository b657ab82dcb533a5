/** Describes the cluster to Kafka clients. Gateways divide the reporting of all brokers' disks among themselves. */
import { v1 } from '@barnabas/protocol';
import { allowedOnCluster } from './allowed-operations.js';
import { DONE, told } from '../listener/answering.js';
import type { Answer } from '../listener/answering.js';
import { gathered, numbered } from '../listener/apis.js';
import type { KEYS } from '../messages/table.js';

const BROKERS = 1;

export const describeCluster: Answer<typeof KEYS.describeCluster> = async (ports, asked) => {
  const { channel, cluster } = ports;
  const { endpointType } = asked;
  if (endpointType !== BROKERS) return { endpointType, ...told(NO_CONTROLLERS) };
  const metadata = channel.client(v1.MetadataServiceDefinition);
  const found = await metadata.getMetadata(v1.GetMetadataRequest.create({ brokersOnly: true })).catch(numbered);
  if ('code' in found) return told(found);
  const fenced = asked.includeFencedBrokers ? (cluster.metadata.brokers?.fenced?.() ?? []) : [];
  const others = fenced.filter(({ id }) => id !== cluster.own.id);
  const brokers = [...cluster.nodes, ...others].map((node) => {
    const { id: brokerId, host, port, rack } = node;
    return { brokerId, host, port, rack: rack === '' ? null : rack, isFenced: others.includes(node) };
  });
  const clusterAuthorizedOperations = asked.includeClusterAuthorizedOperations ? allowedOnCluster(ports) : undefined;
  return { clusterId: found.clusterId, controllerId: cluster.controllerId, brokers, clusterAuthorizedOperations };
};

const NO_CONTROLLERS = {
  /** UNSUPPORTED_ENDPOINT_TYPE */
  code: 115,
  message:
    'Controller endpoints are not available on this listener. Use "barnabas quorum" to describe the controllers.',
} as const;

export const unregisterBroker: Answer<typeof KEYS.unregisterBroker> = async ({ channel }, { brokerId }) => {
  const admin = channel.client(v1.AdminServiceDefinition);
  return admin.unregisterBroker({ brokerId, timeoutMs: 0 }).then(
    () => DONE,
    (error: unknown) => told(numbered(error)),
  );
};

export const describeLogDirs: Answer<typeof KEYS.describeLogDirs> = async ({ channel, cluster }, { topics }) => {
  const asked = topics && new Map(topics.map(({ topic, partitions }) => [topic, new Set(partitions)]));
  const isWanted = ({ topic, partition }: v1.LogDirReplica): boolean => asked?.get(topic)?.has(partition) ?? !asked;
  const { hasBrokers, own } = cluster;
  const request = { brokerIds: hasBrokers ? [own.id] : [], topics: asked === null ? [] : [...asked.keys()] };
  const found = await channel.client(v1.AdminServiceDefinition).describeLogDirs(request).catch(numbered);
  if ('code' in found) return { errorCode: found.code };
  const results = found.brokers
    .filter(({ brokerId }) => cluster.tellsOfDisks(brokerId))
    .map(({ brokerId, logDirs, error }) => {
      const logDir = `broker ${brokerId}`;
      if (error !== undefined) return [{ errorCode: error.code, logDir }];
      return logDirs.map(({ path, replicas, totalBytes, usableBytes, isCordoned }) => ({
        logDir: hasBrokers ? path : `${logDir}: ${path}`,
        totalBytes,
        usableBytes,
        isCordoned,
        topics: gathered(replicas.filter(isWanted)).map(({ topic: name, partitions }) => ({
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
