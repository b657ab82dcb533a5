/**
 * Serializes an image as records. Replaying them into an empty image produces an equal image. Used when the earlier log
 * has been discarded: for Raft snapshots, and for followers that are far behind.
 *
 * Records are generated lazily from the immutable image, so a snapshot needs memory only for the chunk being sent.
 */
import { assert } from '@barnabas/common';
import { internal } from '@barnabas/protocol';
import { stateRecord } from './controller-state.js';
import { MetadataDelta } from './delta.js';
import { emptyImage } from './image.js';
import type { MetadataImage, PartitionImage } from './image.js';
import { mirrorPartitionMessage, mirrorTopicMessage } from './mirror-records.js';

const { ConfigRecordResourceType } = internal;

/** The image's records; cluster id and features first, then brokers, topics and configurations. */
export function* snapshotRecords(image: MetadataImage): Generator<internal.MetadataRecord, void, undefined> {
  const { clusterId, recovery } = image;
  if (clusterId !== '')
    yield { record: { $case: 'clusterId', clusterId: { clusterId, ...(recovery && { recovery }) } } };
  for (const [name, level] of image.features)
    yield { record: { $case: 'featureLevel', featureLevel: { name, level } } };
  yield* brokerRecords(image);
  yield* topicRecords(image);
  yield* configRecords(ConfigRecordResourceType.TOPIC, image.configs.topics);
  yield* configRecords(ConfigRecordResourceType.BROKER, image.configs.brokers);
  yield* configRecords(ConfigRecordResourceType.USER, image.configs.users);
  yield* configRecords(ConfigRecordResourceType.ACL, image.configs.acls);
  yield* configRecords(ConfigRecordResourceType.MIRROR, image.configs.mirrors);
  yield* configRecords(ConfigRecordResourceType.CLIENT_QUOTA, image.configs.quotas);
  yield* configRecords(ConfigRecordResourceType.CLIENT_METRICS, image.configs.clientMetrics);
  yield* configRecords(ConfigRecordResourceType.GROUP, image.configs.groups);
  yield* configRecords(ConfigRecordResourceType.TENANT, image.configs.tenants);
  for (const [key, value] of image.controllerState) yield stateRecord(key, value);
  if (image.nextProducerId > 0) {
    // Only the next unallocated id matters, not which broker received the last block.
    const producerIds = { brokerId: -1, brokerEpoch: -1, nextProducerId: image.nextProducerId };
    yield { record: { $case: 'producerIds', producerIds } };
  }
}

/** The snapshot in chunks of about `chunkBytes` each, for streams and for Raft's storage. */
export function* snapshotChunks(
  image: MetadataImage,
  chunkBytes: number,
): Generator<internal.MetadataSnapshotChunk, void, undefined> {
  const chunk = (records: internal.MetadataRecord[], last: boolean) => {
    return { endOffset: image.offset, term: image.term, records, last };
  };
  let records: internal.MetadataRecord[] = [];
  let bytes = 0;
  for (const record of snapshotRecords(image)) {
    if (bytes >= chunkBytes) {
      yield chunk(records, false);
      records = [];
      bytes = 0;
    }
    records.push(record);
    bytes += estimatedRecordBytes(record);
  }
  yield chunk(records, true);
}

/** Builds an image from a snapshot's chunks, which must arrive in order. */
export class SnapshotLoader {
  readonly #delta = new MetadataDelta(emptyImage);
  #endOffset: number | undefined;

  /** Adds a chunk, and returns the image after the last one. */
  add(chunk: internal.MetadataSnapshotChunk): MetadataImage | undefined {
    const { endOffset, term, records, last } = chunk;
    this.#endOffset ??= endOffset;
    assert(this.#endOffset === endOffset, 'all chunks of a snapshot must belong to the same image', { endOffset });
    for (const record of records) this.#delta.replay(record);
    return last ? this.#delta.apply({ offset: endOffset, term }) : undefined;
  }
}

/** An estimate that is good enough for chunking. An exact size would require encoding twice. */
export function estimatedRecordBytes({ record }: internal.MetadataRecord): number {
  switch (record?.$case) {
    case 'partition':
      return (
        48 +
        2 * (record.partition.replicas.length + record.partition.isr.length) +
        12 * (record.partition.mirror?.sourceEpochs.length ?? 0) +
        48 * (record.partition.mirror?.ancestors.length ?? 0)
      );
    case 'registerBroker':
      return 64 + record.registerBroker.endpoints.length * 64;
    case 'controllerState':
      return 8 + record.controllerState.key.length + (record.controllerState.value?.length ?? 0);
    case 'topic':
      return 40 + record.topic.name.length;
    case 'config':
      return 16 + record.config.resourceName.length + record.config.key.length + (record.config.value?.length ?? 0);
    default:
      return 48;
  }
}

function* brokerRecords(image: MetadataImage): Generator<internal.MetadataRecord, void, undefined> {
  for (const broker of image.brokers.values()) {
    const { id: brokerId, epoch: brokerEpoch, incarnationId, rack, fenced } = broker;
    const endpoints = broker.endpoints.map((endpoint) => ({ ...endpoint }));
    const features = [...broker.features].map(([name, range]) => ({ name, ...range }));
    const { flushIntervalMessages, logDirectoryId, diskGeneration, machine } = broker;
    const registration = { endpoints, features, flushIntervalMessages, logDirectoryId, diskGeneration, machine };
    const registerBroker = { brokerId, brokerEpoch, incarnationId, rack, fenced, ...registration };
    yield { record: { $case: 'registerBroker', registerBroker } };
    const { inControlledShutdown, decommissioning } = broker;
    if (inControlledShutdown || decommissioning) {
      const brokerRegistrationChange = { brokerId, brokerEpoch, inControlledShutdown, decommissioning };
      yield { record: { $case: 'brokerRegistrationChange', brokerRegistrationChange } };
    }
  }
}

function* topicRecords(image: MetadataImage): Generator<internal.MetadataRecord, void, undefined> {
  for (const { id: topicId, name, partitions, mirror } of image.topics.values()) {
    yield { record: { $case: 'topic', topic: { topicId, name } } };
    if (mirror !== undefined) {
      yield { record: { $case: 'mirrorTopic', mirrorTopic: mirrorTopicMessage(topicId, mirror) } };
    }
    for (const [partition, state] of partitions.entries()) {
      const { leader, leaderEpoch, partitionEpoch, uncleanLeaderEpoch } = state;
      const lists = {
        replicas: [...state.replicas],
        isr: [...state.isr],
        addingReplicas: [...state.addingReplicas],
        removingReplicas: [...state.removingReplicas],
        eligibleLeaderReplicas: [...state.eligibleLeaderReplicas],
        lastKnownElr: [...state.lastKnownElr],
        offlineReplicas: [...state.offlineReplicas],
        lostReplicas: lostReplicaMessages(state.lostReplicas),
      };
      const mirrored = state.mirror && { mirror: mirrorPartitionMessage(state.mirror) };
      const record = {
        topicId,
        partition,
        leader,
        leaderEpoch,
        partitionEpoch,
        uncleanLeaderEpoch,
        ...lists,
        ...mirrored,
      };
      yield { record: { $case: 'partition', partition: record } };
    }
  }
}

/** Converts lost replicas to the messages used in records and by MetadataService. */
export function lostReplicaMessages(replicas: PartitionImage['lostReplicas']): internal.LostReplica[] {
  return (replicas ?? []).map(({ brokerId, fromOffset = -1, toOffset = -1, isOutdated }) => ({
    brokerId,
    fromOffset,
    toOffset,
    ...(isOutdated === true && { isOutdated }),
  }));
}

function* configRecords(
  resourceType: internal.ConfigRecordResourceType,
  configs: MetadataImage['configs']['topics'],
): Generator<internal.MetadataRecord, void, undefined> {
  for (const [resourceName, entries] of configs) {
    for (const [key, value] of entries) {
      yield { record: { $case: 'config', config: { resourceType, resourceName, key, value } } };
    }
  }
}
