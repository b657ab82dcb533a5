/**
 * The Kafka APIs and versions that the gateway supports, and the encoding of their requests and responses
 * (kafka.apache.org/protocol).
 *
 * Invariant: ApiVersions advertises a version only if it is implemented, and a feature only if all of Kafka's requests
 * for that feature are, because clients choose the newest version that both sides support
 * (packages/node/src/kafka-requests.integration.test.ts sends each one). The minimum versions match Apache Kafka 4,
 * because librdkafka infers capabilities such as GSSAPI from them.
 */
import { BarnabasError, errorToProto, toBarnabasError, v1 } from '@barnabas/protocol';
import type { KafkaReader, KafkaWriter, OfTopic } from '@barnabas/protocol';
import type { Admitted } from '@barnabas/handlers';
import type { Channel } from '@barnabas/rpc';
import { factsOf, writeResponse } from './messages/codec.js';
import { KEYS } from './messages/table.js';
import type { SeenCluster } from './seen-cluster.js';

/** Every version that Kafka serves. */
function inEveryVersion<Key extends number>(key: Key) {
  const { versions, flexible } = factsOf(key) ?? { versions: [0, -1] as const, flexible: undefined };
  return { key, oldest: versions[0], version: versions[1], flexible };
}

export const API = {
  /** The newest begins transactions by itself (transaction.version 2). */
  /** librdkafka takes a broker without version 0 for one that knows no compression. */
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
  /** A client begins with it. */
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
  /** The newest. */
  readonly version: number;
  /** The only one unless given. */
  readonly oldest?: number;
  /** From this version on the form is the "flexible" one. */
  readonly flexible?: number | undefined;
}

/** What the requests of administration clients are answered with (administration.ts). */
export interface AdministrationPorts {
  /** To services that serve all of the cluster, as the caller. */
  readonly channel: Channel;
  /** To the broker of this process, where it has a port for Kafka's clients. */
  readonly ownChannel?: Channel | undefined;
  readonly version: number;
  /** Whether the caller may do this. */
  readonly permits: Admitted['permits'];
  readonly cluster: SeenCluster;
  /** What the client is. */
  readonly software: ClientSoftware;
  /** Since 1970. */
  readonly nowMs: () => number;
}

export interface ClientSoftware {
  readonly name: string;
  readonly version: string;
}

/** A level of what the cluster can do. */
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

/** Until this version clients break off where a feature can be at level 0. */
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

/** Answers in the order of the request, put together by topic again. */
export function byTopic<A, B>(topics: readonly OfTopic<A>[], answers: readonly B[]): OfTopic<B>[] {
  let at = 0;
  return topics.map(({ topic, partitions }) => {
    const own = answers.slice(at, at + partitions.length);
    at += partitions.length;
    return { topic, partitions: own };
  });
}

/** What comes one by one, by topic. */
export function gathered<T extends { readonly topic: string }>(all: readonly T[]): OfTopic<T>[] {
  const topics = new Map<string, T[]>();
  for (const one of all) {
    const known = topics.get(one.topic);
    if (known === undefined) topics.set(one.topic, [one]);
    else known.push(one);
  }
  return [...topics].map(([topic, partitions]) => ({ topic, partitions }));
}

/** Errors have Kafka's numbers. */
export function numbered(thrown: unknown): { readonly code: number; readonly message: string } {
  const { errorName, message } = toBarnabasError(thrown);
  return { code: v1.ErrorCode[errorName as keyof typeof v1.ErrorCode] ?? v1.ErrorCode.UNKNOWN_SERVER_ERROR, message };
}

/** Errors that pass, as clients know them in a heartbeat. */
const KNOWN_TO_PASS = new Set(['NOT_COORDINATOR', 'COORDINATOR_NOT_AVAILABLE', 'COORDINATOR_LOAD_IN_PROGRESS']);

/** As a member is told: clients end for good after an error that they do not know in a heartbeat. */
export function ofHeartbeat(thrown: unknown): BarnabasError {
  const error = toBarnabasError(thrown);
  return error.retriable && !KNOWN_TO_PASS.has(error.errorName) ? passing(error) : error;
}

/** The client tries again, and says all that it knows. */
export const passing = ({ message }: BarnabasError): BarnabasError =>
  new BarnabasError('COORDINATOR_LOAD_IN_PROGRESS', message);

/**
 * An error that passes, as the client of a group knows it in the answer to its request: Java's consumers end for good after
 * any other, and Kafka's coordinators have few.
 */
export function passingAs(
  name: 'COORDINATOR_NOT_AVAILABLE' | 'COORDINATOR_LOAD_IN_PROGRESS',
  thrown: unknown,
): BarnabasError {
  const error = toBarnabasError(thrown);
  return !error.retriable || error.errorName === 'NOT_COORDINATOR' ? error : new BarnabasError(name, error.message);
}

/** A request that is refused as a whole: each of its parts is. */
export const refusedAll = (error: unknown): { readonly error: v1.Error | undefined } => ({
  error: errorToProto(toBarnabasError(error)),
});

/** 0, or the number of what has failed. */
export async function coded(work: () => Promise<void>): Promise<number> {
  try {
    await work();
    return 0;
  } catch (error) {
    return numbered(error).code;
  }
}
