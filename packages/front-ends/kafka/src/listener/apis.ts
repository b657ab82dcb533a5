/**
 * The Kafka APIs and versions that the gateway supports, and the encoding of their requests and responses
 * (kafka.apache.org/protocol).
 *
 * Invariant: ApiVersions advertises a version only if it is implemented, and a feature only if all of Kafka's requests
 * for that feature are, because clients choose the newest version that both sides support
 * (node/src/kafka-requests.integration.test.ts sends each one). The minimum versions match Apache Kafka 4,
 * because librdkafka infers capabilities such as GSSAPI from them.
 */
import { BarnabasError, errorToProto, toBarnabasError, v1 } from '@barnabas/protocol';
import type { KafkaReader, KafkaWriter, OfTopic } from '@barnabas/protocol';
import type { Admitted } from '@barnabas/api';
import type { Channel } from '@barnabas/rpc';
import { factsOf, writeResponse } from '../messages/codec.js';
import { KEYS } from '../messages/table.js';
import type { SeenCluster } from '../cluster/seen-cluster.js';

/** Every version that Kafka supports. */
function inEveryVersion<Key extends number>(key: Key) {
  const { versions, flexible } = factsOf(key) ?? { versions: [0, -1] as const, flexible: undefined };
  return { key, oldest: versions[0], version: versions[1], flexible };
}

export const API = {
  /** The newest version begins transactions implicitly (transaction.version 2). */
  /** librdkafka assumes that a broker without version 0 does not support compression. */
  produce: { ...inEveryVersion(KEYS.produce), oldest: 0 },
  fetch: inEveryVersion(KEYS.fetch),
  listOffsets: inEveryVersion(KEYS.listOffsets),
  metadata: inEveryVersion(KEYS.metadata),
  offsetCommit: inEveryVersion(KEYS.offsetCommit),
  offsetFetch: inEveryVersion(KEYS.offsetFetch),
  findCoordinator: inEveryVersion(KEYS.findCoordinator),
  joinGroup: inEveryVersion(KEYS.joinGroup),
  heartbeat: inEveryVersion(KEYS.heartbeat),
  leaveGroup: inEveryVersion(KEYS.leaveGroup),
  syncGroup: inEveryVersion(KEYS.syncGroup),
  describeGroups: inEveryVersion(KEYS.describeGroups),
  listGroups: inEveryVersion(KEYS.listGroups),
  saslHandshake: inEveryVersion(KEYS.saslHandshake),
  /** A client's first request. */
  apiVersions: inEveryVersion(KEYS.apiVersions),
  createTopics: inEveryVersion(KEYS.createTopics),
  deleteTopics: inEveryVersion(KEYS.deleteTopics),
  deleteRecords: inEveryVersion(KEYS.deleteRecords),
  offsetForLeaderEpoch: inEveryVersion(KEYS.offsetForLeaderEpoch),
  initProducerId: inEveryVersion(KEYS.initProducerId),
  addPartitionsToTxn: inEveryVersion(KEYS.addPartitionsToTxn),
  addOffsetsToTxn: inEveryVersion(KEYS.addOffsetsToTxn),
  endTxn: inEveryVersion(KEYS.endTxn),
  writeTxnMarkers: inEveryVersion(KEYS.writeTxnMarkers),
  txnOffsetCommit: inEveryVersion(KEYS.txnOffsetCommit),
  describeAcls: inEveryVersion(KEYS.describeAcls),
  createAcls: inEveryVersion(KEYS.createAcls),
  deleteAcls: inEveryVersion(KEYS.deleteAcls),
  describeConfigs: inEveryVersion(KEYS.describeConfigs),
  alterConfigs: inEveryVersion(KEYS.alterConfigs),
  alterReplicaLogDirs: inEveryVersion(KEYS.alterReplicaLogDirs),
  describeLogDirs: inEveryVersion(KEYS.describeLogDirs),
  saslAuthenticate: inEveryVersion(KEYS.saslAuthenticate),
  createPartitions: inEveryVersion(KEYS.createPartitions),
  createDelegationToken: inEveryVersion(KEYS.createDelegationToken),
  renewDelegationToken: inEveryVersion(KEYS.renewDelegationToken),
  expireDelegationToken: inEveryVersion(KEYS.expireDelegationToken),
  describeDelegationToken: inEveryVersion(KEYS.describeDelegationToken),
  deleteGroups: inEveryVersion(KEYS.deleteGroups),
  electLeaders: inEveryVersion(KEYS.electLeaders),
  incrementalAlterConfigs: inEveryVersion(KEYS.incrementalAlterConfigs),
  alterPartitionReassignments: inEveryVersion(KEYS.alterPartitionReassignments),
  listPartitionReassignments: inEveryVersion(KEYS.listPartitionReassignments),
  offsetDelete: inEveryVersion(KEYS.offsetDelete),
  describeClientQuotas: inEveryVersion(KEYS.describeClientQuotas),
  alterClientQuotas: inEveryVersion(KEYS.alterClientQuotas),
  describeUserScramCredentials: inEveryVersion(KEYS.describeUserScramCredentials),
  alterUserScramCredentials: inEveryVersion(KEYS.alterUserScramCredentials),
  describeQuorum: inEveryVersion(KEYS.describeQuorum),
  updateFeatures: inEveryVersion(KEYS.updateFeatures),
  describeCluster: inEveryVersion(KEYS.describeCluster),
  describeProducers: inEveryVersion(KEYS.describeProducers),
  unregisterBroker: inEveryVersion(KEYS.unregisterBroker),
  unregisterController: inEveryVersion(KEYS.unregisterController),
  describeTransactions: inEveryVersion(KEYS.describeTransactions),
  listTransactions: inEveryVersion(KEYS.listTransactions),
  consumerGroupHeartbeat: inEveryVersion(KEYS.consumerGroupHeartbeat),
  consumerGroupDescribe: inEveryVersion(KEYS.consumerGroupDescribe),
  getTelemetrySubscriptions: inEveryVersion(KEYS.getTelemetrySubscriptions),
  pushTelemetry: inEveryVersion(KEYS.pushTelemetry),
  listConfigResources: inEveryVersion(KEYS.listConfigResources),
  describeTopicPartitions: inEveryVersion(KEYS.describeTopicPartitions),
  shareGroupHeartbeat: inEveryVersion(KEYS.shareGroupHeartbeat),
  shareGroupDescribe: inEveryVersion(KEYS.shareGroupDescribe),
  streamsGroupHeartbeat: inEveryVersion(KEYS.streamsGroupHeartbeat),
  streamsGroupDescribe: inEveryVersion(KEYS.streamsGroupDescribe),
  streamsGroupTopologyDescriptionUpdate: inEveryVersion(KEYS.streamsGroupTopologyDescriptionUpdate),
  shareFetch: inEveryVersion(KEYS.shareFetch),
  shareAcknowledge: inEveryVersion(KEYS.shareAcknowledge),
  addRaftVoter: inEveryVersion(KEYS.addRaftVoter),
  removeRaftVoter: inEveryVersion(KEYS.removeRaftVoter),
  initializeShareGroupState: inEveryVersion(KEYS.initializeShareGroupState),
  readShareGroupState: inEveryVersion(KEYS.readShareGroupState),
  writeShareGroupState: inEveryVersion(KEYS.writeShareGroupState),
  deleteShareGroupState: inEveryVersion(KEYS.deleteShareGroupState),
  readShareGroupStateSummary: inEveryVersion(KEYS.readShareGroupStateSummary),
  describeShareGroupOffsets: inEveryVersion(KEYS.describeShareGroupOffsets),
  alterShareGroupOffsets: inEveryVersion(KEYS.alterShareGroupOffsets),
  deleteShareGroupOffsets: inEveryVersion(KEYS.deleteShareGroupOffsets),
} as const;

export interface Api {
  readonly key: number;
  /** The newest supported version. */
  readonly version: number;
  /** The oldest supported version. Default: `version`. */
  readonly oldest?: number;
  /** The first version that uses the "flexible" encoding. */
  readonly flexible?: number | undefined;
}

/** The dependencies of the admin request handlers (administration.ts). */
export interface AdministrationPorts {
  /** A channel to the cluster-wide services, with the caller's identity. */
  readonly channel: Channel;
  /** A channel to the local broker, if it has a Kafka listener. */
  readonly ownChannel?: Channel | undefined;
  readonly version: number;
  /** Checks the caller's authorization. */
  readonly permits: Admitted['permits'];
  readonly cluster: SeenCluster;
  /** The client's software. */
  readonly software: ClientSoftware;
  /** Milliseconds since the Unix epoch. */
  readonly nowMs: () => number;
}

export interface ClientSoftware {
  readonly name: string;
  readonly version: string;
}

/** A feature of the cluster and its level. */
export interface Feature {
  readonly name: string;
  readonly level: number;
  readonly min: number;
  readonly max: number;
}

export type Administration = (
  ports: AdministrationPorts,
  reader: KafkaReader,
  writer: KafkaWriter,
) => Promise<KafkaWriter>;

export interface Header {
  readonly key: number;
  readonly version: number;
  readonly correlationId: number;
  readonly clientId: string;
}

export function readHeader(reader: KafkaReader): Header {
  const [key, version, correlationId] = [reader.int16(), reader.int16(), reader.int32()];
  return { key, version, correlationId, clientId: reader.nullableString() ?? '' };
}

/** Before this version, clients fail if a feature's level can be 0. */
const WITH_LEVEL_0 = 4;

export function writeApiVersions(
  writer: KafkaWriter,
  {
    error,
    version,
    features,
  }: { readonly error: number; readonly version: number; readonly features: readonly Feature[] },
): void {
  const served = Object.values<Api>(API);
  writeResponse(KEYS.apiVersions, version, writer, {
    errorCode: error,
    apiKeys: served.map(({ key, version: newest, oldest = newest }) => {
      return { apiKey: key, minVersion: oldest, maxVersion: newest };
    }),
    supportedFeatures: features
      .filter(({ min }) => min > 0 || version >= WITH_LEVEL_0)
      .map(({ name, min, max }) => ({ name, minVersion: min, maxVersion: max })),
    finalizedFeaturesEpoch: features.length === 0 ? -1 : 0,
    finalizedFeatures: features.map(({ name, level }) => ({ name, maxVersionLevel: level, minVersionLevel: level })),
  });
}

/** Regroups results, which are in request order, by topic. */
export function byTopic<A, B>(topics: readonly OfTopic<A>[], answers: readonly B[]): OfTopic<B>[] {
  let at = 0;
  return topics.map(({ topic, partitions }) => {
    const own = answers.slice(at, at + partitions.length);
    at += partitions.length;
    return { topic, partitions: own };
  });
}

/** Groups a flat list by topic. */
export function gathered<T extends { readonly topic: string }>(all: readonly T[]): OfTopic<T>[] {
  const topics = new Map<string, T[]>();
  for (const one of all) {
    const known = topics.get(one.topic);
    if (known === undefined) topics.set(one.topic, [one]);
    else known.push(one);
  }
  return [...topics].map(([topic, partitions]) => ({ topic, partitions }));
}

/** Converts an error to its Kafka error code and message. */
export function numbered(thrown: unknown): { readonly code: number; readonly message: string } {
  const { errorName, message, facts } = toBarnabasError(thrown);
  // Without a quorum, Kafka's brokers let the request time out.
  if (facts?.['noQuorum'] === true) return { code: v1.ErrorCode.REQUEST_TIMED_OUT, message };
  return { code: v1.ErrorCode[errorName as keyof typeof v1.ErrorCode] ?? v1.ErrorCode.UNKNOWN_SERVER_ERROR, message };
}

/** The transient errors that clients recognize in a heartbeat response. */
const KNOWN_TO_PASS = new Set(['NOT_COORDINATOR', 'COORDINATOR_NOT_AVAILABLE', 'COORDINATOR_LOAD_IN_PROGRESS']);

/** Maps an error for a heartbeat response, where clients treat any unexpected error as fatal. */
export function ofHeartbeat(thrown: unknown): BarnabasError {
  const error = toBarnabasError(thrown);
  return error.retriable && !KNOWN_TO_PASS.has(error.errorName) ? passing(error) : error;
}

/** An error after which the client retries and sends its full state. */
export const passing = ({ message }: BarnabasError): BarnabasError =>
  new BarnabasError('COORDINATOR_LOAD_IN_PROGRESS', message);

/**
 * Maps a transient error to one that a group client expects for its request. Kafka's coordinators return only a few
 * errors, and Java consumers treat any other as fatal.
 */
export function passingAs(
  name: 'COORDINATOR_NOT_AVAILABLE' | 'COORDINATOR_LOAD_IN_PROGRESS',
  thrown: unknown,
): BarnabasError {
  const error = toBarnabasError(thrown);
  return !error.retriable || error.errorName === 'NOT_COORDINATOR' ? error : new BarnabasError(name, error.message);
}

/** The result for each part of a request that was rejected as a whole. */
export const refusedAll = (error: unknown): { readonly error: v1.Error | undefined } => ({
  error: errorToProto(toBarnabasError(error)),
});

/** Runs `work`, and returns 0 or the error code of its failure. */
export async function coded(work: () => Promise<void>): Promise<number> {
  try {
    await work();
    return 0;
  } catch (error) {
    return numbered(error).code;
  }
}
