/**
 * The changes made by a sequence of metadata records. Replay records into a delta, then apply it to get the next image.
 * The delta also reports what changed, for publishers.
 *
 * This is the only place where records are interpreted. A record that is inconsistent with the preceding state is an
 * invariant violation and is never skipped, because all nodes must derive the same state from the log. The records are
 * defined in proto/barnabas/internal/v1/metadata_record.proto.
 *
 * Invariants:
 *   DEL1  `base` is never modified
 *   DEL2  the result depends only on the base and the records, not on how the records are split into deltas
 */
import { InvariantError, assert, present, unreachable } from '@barnabas/common';
import { internal } from '@barnabas/protocol';
import type { ImageChanges, TopicChange } from './changes.js';
import { withEntry } from './config-entries.js';
import { METADATA_VERSION, SUPPORTED_METADATA_VERSION, featuresFrom } from './features.js';
import { NO_LEADER, TopicsImage } from './image.js';
import type {
  BrokerImage,
  ConfigResource,
  ConfigsImage,
  MetadataImage,
  MirrorTopicImage,
  PartitionImage,
  TopicImage,
} from './image.js';
import { mirrorPartitionOf, mirrorTopicOf } from './mirror-records.js';
import type { PartitionIndexUpdate } from './partition-index.js';
import { sharedList, sharedPartition } from './shared-partitions.js';
import { collisionKey } from './topic-name.js';

type Body = NonNullable<internal.MetadataRecord['record']>;

/** A topic being modified. Its partitions are copied once per delta, however many of them change. */
interface TopicDraft {
  readonly id: string;
  readonly name: string;
  readonly previous: TopicImage | undefined;
  readonly partitions: PartitionImage[];
  mirror: MirrorTopicImage | undefined;
}

export class MetadataDelta implements ImageChanges {
  #brokers;
  #topics: TopicsImage;
  #configs: ConfigsImage;
  #clusterId: string;
  #nextProducerId: number;
  #features: ReadonlyMap<string, number>;

  #controllerState: MetadataImage['controllerState'];
  #recovery: MetadataImage['recovery'];
  readonly #drafts = new Map<string, TopicDraft>();
  readonly #removedTopics = new Map<string, TopicImage>();
  readonly #touchedBrokers = new Set<number>();
  readonly #touchedTopicConfigs = new Set<string>();
  readonly #touchedBrokerConfigs = new Set<string>();
  #indexUpdate: PartitionIndexUpdate | undefined;
  #applied: readonly TopicChange[] | undefined;

  constructor(readonly base: MetadataImage) {
    this.#brokers = base.brokers;
    this.#topics = base.topics;
    this.#configs = base.configs;
    this.#clusterId = base.clusterId;
    this.#nextProducerId = base.nextProducerId;
    this.#features = base.features;
    this.#controllerState = base.controllerState;
    this.#recovery = base.recovery;
  }

  /** Available only after the delta is applied. */
  get changedTopics(): readonly TopicChange[] {
    return present(this.#applied, 'an applied delta');
  }

  get removedTopics(): ReadonlyMap<string, TopicImage> {
    return this.#removedTopics;
  }

  get changedBrokers(): ReadonlySet<number> {
    return this.#touchedBrokers;
  }

  get changedTopicConfigs(): ReadonlySet<string> {
    return this.#touchedTopicConfigs;
  }

  get changedBrokerConfigs(): ReadonlySet<string> {
    return this.#touchedBrokerConfigs;
  }

  replay(record: internal.MetadataRecord): void {
    assert(this.#applied === undefined, 'a delta must not receive records after it is applied');
    const body = record.record;
    if (body === undefined) {
      throw new InvariantError(
        'The metadata log contains a record type that this version does not support. Upgrade this node.',
      );
    }
    this.#replayBody(body);
  }

  /** The image after the records. `offset` is the first metadata offset that follows them. */
  apply(at: { readonly offset: number; readonly term: number }): MetadataImage {
    assert(at.offset >= this.base.offset, 'metadata offsets must not decrease', { ...at, base: this.base.offset });
    assert(at.term >= this.base.term, 'metadata terms must not decrease', { ...at, base: this.base.term });
    this.#applied ??= this.#finishTopics();
    return {
      offset: at.offset,
      term: at.term,
      clusterId: this.#clusterId,
      brokers: this.#brokers,
      topics: this.#topics,
      configs: this.#configs,
      nextProducerId: this.#nextProducerId,
      features: this.#features,
      controllerState: this.#controllerState,
      ...(this.#recovery && { recovery: this.#recovery }),
    };
  }

  get #index(): PartitionIndexUpdate {
    return (this.#indexUpdate ??= this.base.topics.index.update());
  }

  #replayBody(body: Body): void {
    switch (body.$case) {
      case 'clusterId':
        return this.#replayClusterId(body.clusterId);
      case 'registerBroker':
        return this.#replayRegisterBroker(body.registerBroker);
      case 'unregisterBroker':
        return this.#replayUnregisterBroker(body.unregisterBroker);
      case 'brokerRegistrationChange':
        return this.#replayBrokerRegistrationChange(body.brokerRegistrationChange);
      case 'topic':
        return this.#replayTopic(body.topic);
      case 'removeTopic':
        return this.#replayRemoveTopic(body.removeTopic);
      case 'partition':
        return this.#replayPartition(body.partition);
      case 'partitionChange':
        return this.#replayPartitionChange(body.partitionChange);
      case 'config':
        return this.#replayConfig(body.config);
      case 'producerIds':
        return this.#replayProducerIds(body.producerIds);
      case 'featureLevel':
        return this.#replayFeatureLevel(body.featureLevel);
      case 'controllerState':
        return this.#replayControllerState(body.controllerState);
      case 'mirrorTopic':
        this.#draft(body.mirrorTopic.topicId).mirror = mirrorTopicOf(body.mirrorTopic);
        return;
      default:
        return unreachable(body);
    }
  }

  #replayClusterId(record: internal.ClusterIdRecord): void {
    assert(record.clusterId !== '', 'the cluster id must not be empty');
    assert(this.#clusterId === '' || this.#clusterId === record.clusterId, 'the cluster id must not change', {
      had: this.#clusterId,
      got: record.clusterId,
    });
    this.#clusterId = record.clusterId;
    this.#recovery = record.recovery ?? this.#recovery;
  }

  #replayControllerState({ key, value }: internal.ControllerStateRecord): void {
    const state = this.#controllerState;
    this.#controllerState = value === undefined ? state.delete(key) : state.set(key, value);
  }

  #replayRegisterBroker(record: internal.RegisterBrokerRecord): void {
    this.#setBroker({
      id: record.brokerId,
      incarnationId: record.incarnationId,
      epoch: record.brokerEpoch,
      endpoints: record.endpoints.map(({ name, host, port }) => ({ name, host, port })),
      rack: record.rack,
      fenced: record.fenced,
      inControlledShutdown: false,
      decommissioning: this.#brokers.get(record.brokerId)?.decommissioning ?? false,
      features: featuresFrom(record.features),
      flushIntervalMessages: Math.max(1, record.flushIntervalMessages),
      ...(record.logDirectoryId === undefined ? {} : { logDirectoryId: record.logDirectoryId }),
      ...(record.diskGeneration === undefined ? {} : { diskGeneration: record.diskGeneration }),
      ...(record.machine === undefined ? {} : { machine: record.machine }),
    });
  }

  #replayUnregisterBroker(record: internal.UnregisterBrokerRecord): void {
    this.#registeredBroker(record.brokerId, record.brokerEpoch);
    this.#brokers = this.#brokers.delete(record.brokerId);
    this.#touchedBrokers.add(record.brokerId);
  }

  #replayBrokerRegistrationChange(record: internal.BrokerRegistrationChangeRecord): void {
    const broker = this.#registeredBroker(record.brokerId, record.brokerEpoch);
    this.#setBroker({
      ...broker,
      fenced: record.fenced ?? broker.fenced,
      inControlledShutdown: record.inControlledShutdown ?? broker.inControlledShutdown,
      decommissioning: record.decommissioning ?? broker.decommissioning,
      ...(record.diskGeneration === undefined ? {} : { diskGeneration: record.diskGeneration }),
    });
  }

  #registeredBroker(id: number, epoch: number): BrokerImage {
    const broker = present(this.#brokers.get(id), 'a registered broker', { id });
    assert(broker.epoch === epoch, "a record must have the broker's current epoch", {
      id,
      epoch,
      current: broker.epoch,
    });
    return broker;
  }

  #setBroker(broker: BrokerImage): void {
    this.#brokers = this.#brokers.set(broker.id, broker);
    this.#touchedBrokers.add(broker.id);
  }

  #replayTopic({ name, topicId }: internal.TopicRecord): void {
    assert(!this.#topics.idsByName.has(name), 'topic names must be unique', { name });
    assert(!this.#topics.byId.has(topicId), 'topic ids must be unique', { topicId });
    this.#index.catchUp();
    const topic: TopicImage = { id: topicId, name, partitions: [] };
    const key = collisionKey(name);
    const other = key === undefined ? undefined : this.#topics.namesByCollisionKey.get(key);
    assert(other === undefined, 'topic names must not collide', { name, other });
    this.#topics = new TopicsImage(
      this.#topics.byId.set(topicId, topic),
      this.#topics.idsByName.set(name, topicId),
      key === undefined ? this.#topics.namesByCollisionKey : this.#topics.namesByCollisionKey.set(key, name),
    );
    this.#drafts.set(topicId, { id: topicId, name, previous: undefined, partitions: [], mirror: undefined });
  }

  #replayRemoveTopic({ topicId }: internal.RemoveTopicRecord): void {
    const { name, partitions } = this.#draft(topicId);
    for (const partition of partitions) this.#index.count(topicId, partition, -1);
    this.#index.reassigned(topicId, []);
    const key = collisionKey(name);
    this.#topics = new TopicsImage(
      this.#topics.byId.delete(topicId),
      this.#topics.idsByName.delete(name),
      key === undefined ? this.#topics.namesByCollisionKey : this.#topics.namesByCollisionKey.delete(key),
    );
    this.#drafts.delete(topicId);
    const previous = this.base.topics.byId.get(topicId);
    if (previous !== undefined) this.#removedTopics.set(topicId, previous);
    if (this.#configs.topics.has(name)) {
      this.#configs = this.#configs.with('topic', this.#configs.topics.delete(name));
      this.#touchedTopicConfigs.add(name);
    }
  }

  #replayPartition(record: internal.PartitionRecord): void {
    const { partitions } = this.#draft(record.topicId);
    assert(record.partition === partitions.length, 'partitions must be created in order', {
      topicId: record.topicId,
      partition: record.partition,
      count: partitions.length,
    });
    const { leader, leaderEpoch, partitionEpoch } = record;
    const state = {
      replicas: sharedList(record.replicas),
      isr: sharedList(record.isr),
      leader,
      leaderEpoch,
      partitionEpoch,
      addingReplicas: sharedList(record.addingReplicas),
      removingReplicas: sharedList(record.removingReplicas),
      eligibleLeaderReplicas: sharedList(record.eligibleLeaderReplicas),
      lastKnownElr: sharedList(record.lastKnownElr),
      offlineReplicas: sharedList(record.offlineReplicas),
    };
    const { lostReplicas, uncleanLeaderEpoch, mirror } = record;
    const isPlain = lostReplicas.length === 0 && uncleanLeaderEpoch === undefined && mirror === undefined;
    const whole = isPlain
      ? state
      : {
          ...state,
          ...lostReplicasOf(lostReplicas),
          ...(uncleanLeaderEpoch !== undefined && { uncleanLeaderEpoch }),
          ...mirrorPartitionOf(mirror),
        };
    partitions.push(this.#indexed(record.topicId, whole));
    this.#index.reassigned(record.topicId, partitions);
  }

  #replayPartitionChange(record: internal.PartitionChangeRecord): void {
    const { partitions } = this.#draft(record.topicId);
    const partition = present(partitions[record.partition], 'the partition of a record', {
      topicId: record.topicId,
      partition: record.partition,
    });
    const replicas = listOf(record.replicas, partition.replicas);
    const isr = listOf(record.isr, partition.isr);
    const leader = record.leader ?? partition.leader;
    assert(leader === NO_LEADER || replicas.includes(leader), "the leader must be one of the partition's replicas", {
      topicId: record.topicId,
      partition: record.partition,
      leader,
    });
    let next: PartitionImage = {
      replicas,
      isr,
      leader,
      leaderEpoch:
        record.leader === undefined ? partition.leaderEpoch : (record.leaderEpoch ?? partition.leaderEpoch + 1),
      partitionEpoch: partition.partitionEpoch + 1,
      addingReplicas: listOf(record.addingReplicas, partition.addingReplicas),
      removingReplicas: listOf(record.removingReplicas, partition.removingReplicas),
      eligibleLeaderReplicas: listOf(record.eligibleLeaderReplicas, partition.eligibleLeaderReplicas),
      lastKnownElr: listOf(record.lastKnownElr, partition.lastKnownElr),
      offlineReplicas: listOf(record.offlineReplicas, partition.offlineReplicas),
    };
    // A spread would make every state larger, and slower to build, so only the few that need one get it.
    if (record.lostReplicas !== undefined) next = { ...next, ...lostReplicasOf(record.lostReplicas.replicas) };
    else if (partition.lostReplicas !== undefined) next = { ...next, lostReplicas: partition.lostReplicas };
    if (record.mirror !== undefined) next = { ...next, ...mirrorPartitionOf(record.mirror) };
    else if (partition.mirror !== undefined) next = { ...next, mirror: partition.mirror };
    const uncleanLeaderEpoch = leadsWithLoss(next) ? next.leaderEpoch : partition.uncleanLeaderEpoch;
    if (uncleanLeaderEpoch !== undefined) next = { ...next, uncleanLeaderEpoch };
    this.#index.count(record.topicId, partition, -1);
    partitions[record.partition] = this.#indexed(record.topicId, next);
    if (record.replicas !== undefined) this.#index.reassigned(record.topicId, partitions);
  }

  /** Adds a new state to the index, and returns the object to store for it. */
  #indexed(topicId: string, state: PartitionImage): PartitionImage {
    this.#index.count(topicId, state, 1);
    return sharedPartition(state, this.#index.size);
  }

  #draft(topicId: string): TopicDraft {
    const existing = this.#drafts.get(topicId);
    if (existing !== undefined) return existing;
    const topic = present(this.#topics.byId.get(topicId), 'the topic of a record', { topicId });
    const { name, partitions, mirror } = topic;
    const draft = { id: topic.id, name, previous: topic, partitions: partitions.slice(), mirror };
    this.#drafts.set(topicId, draft);
    return draft;
  }

  #replayConfig(record: internal.ConfigRecord): void {
    const resource = configResourceOf(record);
    const now = withEntry(this.#configs.of(resource), record.key, record.value);
    const all = this.#configs.all(resource.type);
    const changed = now === undefined ? all.delete(resource.name) : all.set(resource.name, now);
    if (resource.type === 'topic') {
      assert(this.#topics.idsByName.has(resource.name), 'a configured topic must exist', { topic: resource.name });
      this.#touchedTopicConfigs.add(resource.name);
    }
    if (resource.type === 'broker') this.#touchedBrokerConfigs.add(resource.name);
    this.#configs = this.#configs.with(resource.type, changed);
  }

  #replayProducerIds({ nextProducerId }: internal.ProducerIdsRecord): void {
    assert(nextProducerId > this.#nextProducerId, 'producer ids must be allocated only once', {
      had: this.#nextProducerId,
      got: nextProducerId,
    });
    this.#nextProducerId = nextProducerId;
  }

  #replayFeatureLevel({ name, level }: internal.FeatureLevelRecord): void {
    if (name === METADATA_VERSION && level > SUPPORTED_METADATA_VERSION) {
      throw new InvariantError(
        'The cluster uses a metadata.version that this node does not support. Upgrade this node.',
        {
          level,
          supported: SUPPORTED_METADATA_VERSION,
        },
      );
    }
    const features = new Map(this.#features);
    if (level === 0) features.delete(name);
    else features.set(name, level);
    this.#features = features;
  }

  #finishTopics(): readonly TopicChange[] {
    if (this.#drafts.size === 0 && this.#topics === this.base.topics) return [];
    const changes: TopicChange[] = [];
    let { byId } = this.#topics;
    for (const { id, name, previous, partitions, mirror } of this.#drafts.values()) {
      // An array that has grown has spare capacity, and its copy has none.
      const exact = partitions.length === previous?.partitions.length ? partitions : partitions.slice();
      const topic: TopicImage = mirror ? { id, name, partitions: exact, mirror } : { id, name, partitions: exact };
      byId = byId.set(id, topic);
      changes.push({ topic, previous });
    }
    const { idsByName, namesByCollisionKey } = this.#topics;
    this.#topics = new TopicsImage(byId, idsByName, namesByCollisionKey, this.#index.finish(byId));
    return changes;
  }
}

/** The resource that a record configures. Throws for a resource type that this version does not know. */
export function configResourceOf(record: internal.ConfigRecord): ConfigResource {
  switch (record.resourceType) {
    case internal.ConfigRecordResourceType.TOPIC:
      return { type: 'topic', name: record.resourceName };
    case internal.ConfigRecordResourceType.BROKER:
      return { type: 'broker', name: record.resourceName };
    case internal.ConfigRecordResourceType.USER:
      return { type: 'user', name: record.resourceName };
    case internal.ConfigRecordResourceType.ACL:
      return { type: 'acl', name: record.resourceName };
    case internal.ConfigRecordResourceType.MIRROR:
      return { type: 'mirror', name: record.resourceName };
    case internal.ConfigRecordResourceType.CLIENT_QUOTA:
      return { type: 'quota', name: record.resourceName };
    case internal.ConfigRecordResourceType.CLIENT_METRICS:
      return { type: 'client-metrics', name: record.resourceName };
    case internal.ConfigRecordResourceType.GROUP:
      return { type: 'group', name: record.resourceName };
    case internal.ConfigRecordResourceType.TENANT:
      return { type: 'tenant', name: record.resourceName };
    case internal.ConfigRecordResourceType.UNSPECIFIED:
      throw new InvariantError('a configuration record must specify its resource type');
    default:
      throw new InvariantError(
        'A configuration record has a resource type that this version does not support. Upgrade this node.',
        {
          kind: record.resourceType,
        },
      );
  }
}

function listOf(
  changed: { readonly ids: readonly number[] } | undefined,
  current: readonly number[],
): readonly number[] {
  return changed === undefined ? current : sharedList(changed.ids);
}

/** True from an unclean election until the leader has confirmed it. */
function leadsWithLoss({ leader, lostReplicas, offlineReplicas }: PartitionImage): boolean {
  return lostReplicas?.some(({ brokerId }) => brokerId === leader) === true && !offlineReplicas.includes(leader);
}

function lostReplicasOf(replicas: readonly internal.LostReplica[]): Pick<PartitionImage, 'lostReplicas'> {
  const offsetIfKnown = (offset: number) => (offset < 0 ? undefined : offset);
  return withLost(
    replicas.map(({ brokerId, fromOffset, toOffset, isOutdated }) => ({
      brokerId,
      fromOffset: offsetIfKnown(fromOffset),
      toOffset: offsetIfKnown(toOffset),
      ...(isOutdated === true && { isOutdated }),
    })),
  );
}

function withLost(lostReplicas: PartitionImage['lostReplicas']): Pick<PartitionImage, 'lostReplicas'> {
  return lostReplicas === undefined || lostReplicas.length === 0 ? {} : { lostReplicas };
}
