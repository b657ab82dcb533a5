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
import type { MetadataImage, PartitionImage, TopicImage } from './image.js';
import { mirrorPartitionMessage, mirrorTopicMessage } from './mirror-records.js';

const { ConfigRecordResourceType } = internal;

/** The image's records; cluster id and features first, then brokers, topics and configurations. */
export function* snapshotRecords(image: MetadataImage): Generator<internal.MetadataRecord, void, undefined> {
  yield* recordsBeforeTopics(image);
  for (const topic of image.topics.values()) yield* topicRecords(topic);
  yield* recordsAfterTopics(image);
}

function* recordsBeforeTopics(image: MetadataImage): Generator<internal.MetadataRecord, void, undefined> {
  const { clusterId, recovery } = image;
  if (clusterId !== '')
    yield { record: { $case: 'clusterId', clusterId: { clusterId, ...(recovery && { recovery }) } } };
  for (const [name, level] of image.features)
    yield { record: { $case: 'featureLevel', featureLevel: { name, level } } };
  yield* brokerRecords(image);
}

function* recordsAfterTopics(image: MetadataImage): Generator<internal.MetadataRecord, void, undefined> {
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
  for (const { records, last } of inChunks(snapshotRecords(image), chunkBytes))
    yield { endOffset: image.offset, term: image.term, records, last };
}

function* inChunks(
  all: Iterable<internal.MetadataRecord>,
  chunkBytes: number,
): Generator<Pick<internal.MetadataSnapshotChunk, 'records' | 'last'>, void, undefined> {
  let records: internal.MetadataRecord[] = [];
  let bytes = 0;
  for (const record of all) {
    if (bytes >= chunkBytes) {
      yield { records, last: false };
      records = [];
      bytes = 0;
    }
    records.push(record);
    bytes += estimatedRecordBytes(record);
  }
  yield { records, last: true };
}

/** A MetadataSnapshotChunk. In Protobuf, concatenating messages concatenates their lists. */
export interface EncodedChunk {
  readonly pieces: readonly Uint8Array[];
  readonly isLast: boolean;
}

/** Encodes the snapshots of many readers. It encodes a topic once for all the images that share it. */
export class SnapshotEncoder {
  readonly #topics = new WeakMap<TopicImage, readonly Uint8Array[]>();

  constructor(private readonly chunkBytes: number) {}

  *chunksOf(image: MetadataImage): Generator<EncodedChunk, void, undefined> {
    const chunk = (pieces: readonly Uint8Array[], last: boolean): EncodedChunk => {
      const rest = { endOffset: image.offset, term: image.term, records: [], last };
      return { pieces: [...pieces, internal.MetadataSnapshotChunk.encode(rest).finish()], isLast: last };
    };
    let pieces: Uint8Array[] = [];
    let bytes = 0;
    for (const piece of this.#piecesOf(image)) {
      if (bytes >= this.chunkBytes) {
        yield chunk(pieces, false);
        pieces = [];
        bytes = 0;
      }
      pieces.push(piece);
      bytes += piece.length;
    }
    yield chunk(pieces, true);
  }

  *#piecesOf(image: MetadataImage): Generator<Uint8Array, void, undefined> {
    yield* this.#encode(recordsBeforeTopics(image));
    for (const topic of image.topics.values()) {
      const pieces = this.#topics.get(topic) ?? [...this.#encode(topicRecords(topic))];
      this.#topics.set(topic, pieces);
      yield* pieces;
    }
    yield* this.#encode(recordsAfterTopics(image));
  }

  *#encode(all: Iterable<internal.MetadataRecord>): Generator<Uint8Array, void, undefined> {
    for (const { records } of inChunks(all, this.chunkBytes)) {
      if (records.length > 0)
        yield internal.MetadataSnapshotChunk.encode({ endOffset: 0, term: 0, records, last: false }).finish();
    }
  }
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

function* topicRecords({
  id: topicId,
  name,
  partitions,
  mirror,
}: TopicImage): Generator<internal.MetadataRecord, void, undefined> {
  yield { record: { $case: 'topic', topic: { topicId, name } } };
  if (mirror !== undefined) {
    yield { record: { $case: 'mirrorTopic', mirrorTopic: mirrorTopicMessage(topicId, mirror) } };
  }
  let partition = 0;
  for (const state of partitions) {
    const record: internal.PartitionRecord = {
      topicId,
      partition: partition++,
      leader: state.leader,
      leaderEpoch: state.leaderEpoch,
      partitionEpoch: state.partitionEpoch,
      uncleanLeaderEpoch: state.uncleanLeaderEpoch,
      replicas: state.replicas.slice(),
      isr: state.isr.slice(),
      addingReplicas: state.addingReplicas.slice(),
      removingReplicas: state.removingReplicas.slice(),
      eligibleLeaderReplicas: state.eligibleLeaderReplicas.slice(),
      lastKnownElr: state.lastKnownElr.slice(),
      offlineReplicas: state.offlineReplicas.slice(),
      lostReplicas: lostReplicaMessages(state.lostReplicas),
    };
    if (state.mirror !== undefined) record.mirror = mirrorPartitionMessage(state.mirror);
    yield { record: { $case: 'partition', partition: record } };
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
