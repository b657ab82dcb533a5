/**
 * The metadata image: the state of the metadata log at one offset. It is immutable, and a new image shares all
 * unchanged parts with its predecessor. Keeping and comparing images is therefore cheap, and `===` on a topic,
 * partition or broker means that it is unchanged.
 *
 * Only MetadataDelta creates images. An image holds only state: policy belongs to the controller's core.
 *
 * Invariants (maintained by delta.ts):
 *   IM1  topics.idsByName and topics.byId contain the same topics
 *   IM2  the partitions of a topic are numbered from 0 without gaps
 *   IM3  no two topics have names that differ only in '.' and '_'
 *   IM4  offset and term never decrease from one image to the next
 *   IM5  every configuration has at least one key, and a topic's is deleted with the topic
 */
import type { AncestorLog } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import type { FeatureRangeImage } from './features.js';
import { PersistentMap } from './persistent-map.js';

/** The leader id of a leaderless partition. */
export const NO_LEADER = -1;

/** A broker's address: `CLIENT` for clients, `INTERNAL` for other services. */
export interface EndpointImage {
  readonly name: string;
  readonly host: string;
  readonly port: number;
}

/** A registered broker. */
export interface BrokerImage {
  readonly id: number;
  readonly incarnationId: string;
  /** Metadata offset of its registration. */
  readonly epoch: number;
  readonly endpoints: readonly EndpointImage[];
  /** Empty if it has none. */
  readonly rack: string;
  /** Registered but not serving. */
  readonly fenced: boolean;
  /** Still serving, but not eligible for new leaderships. */
  readonly inControlledShutdown: boolean;
  /** Being drained, so it gets no new replicas. Persists across registrations. */
  readonly decommissioning: boolean;
  /** The feature levels that the broker supports. */
  readonly features: ReadonlyMap<string, FeatureRangeImage>;
  /** The broker's static log.flush.interval.messages. */
  readonly flushIntervalMessages: number;
  /** The id of the broker's log directory, if reported. */
  readonly logDirectoryId?: string | undefined;
  /** The highest generation that its log directory is known to have had; absent if it has reported none. */
  readonly diskGeneration?: number | undefined;
  /** The machine that the broker runs on, if reported. */
  readonly machine?: string | undefined;
}

/** A replica that has lost records; offsets are undefined where they are not known. */
export interface LostReplicaImage {
  readonly brokerId: number;
  readonly fromOffset: number | undefined;
  /** Exclusive. */
  readonly toOffset: number | undefined;
  /** Other replicas have continued without this one, so its own log does not show which offsets were assigned. */
  readonly isOutdated?: boolean;
}

export function outdatedReplica(brokerId: number): LostReplicaImage {
  return { brokerId, fromOffset: undefined, toOffset: undefined, isOutdated: true };
}

/**
 * False for an entry that ends at offset 0. It marks an intact replica that was elected while it was out of sync, until
 * that replica has recorded the election in its log.
 */
export function isDamagedReplica({ toOffset }: Pick<LostReplicaImage, 'toOffset'>): boolean {
  return toOffset !== 0;
}

/** A leader epoch of a mirror's source, and the offset of its first batch in the mirror. */
export interface SourceEpochImage {
  readonly leaderEpoch: number;
  readonly startOffset: number;
}

/** The state that the replicas of a mirror partition need. */
export interface MirrorPartitionImage {
  /** The oldest first. */
  readonly sourceEpochs: readonly SourceEpochImage[];
  /** The leader epoch in which the partition first accepted producer writes after promotion, or -1 if not promoted. */
  readonly promotedLeaderEpoch: number;
  /** A log that ends after `offset` and has no batch of `leaderEpoch` or later is truncated to `offset`. */
  readonly cut?: MirrorCutImage | undefined;
  /** The source and the logs that it continues. Absent if the source has no lineage of its own. */
  readonly ancestors?: readonly AncestorLog[] | undefined;
  /** The offsets are -1 until the leader has reported them. Absent for a promotion below metadata.version 13. */
  readonly promotion?: { readonly offset: number; readonly stableOffset: number } | undefined;
  /** How far the source was compacted when the copy began. */
  readonly sourceCompactedTo?: number | undefined;
  /** If `cut` has `matchesTo`: the last truncation of records that the source lacks. */
  readonly divergence?: MirrorCutImage | undefined;
}

export interface MirrorCutImage {
  readonly offset: number;
  readonly endOffset: number;
  readonly leaderEpoch: number;
  /** Set if the records from `offset` to this offset are copied again although they match the source's. */
  readonly matchesTo?: number | undefined;
}

/** A partition; its number is its position in TopicImage.partitions. */
export interface PartitionImage {
  /** Broker ids, the preferred leader first. */
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  /** Broker id, or NO_LEADER. */
  readonly leader: number;
  /** Incremented on each leader change. */
  readonly leaderEpoch: number;
  /** Incremented on each change. */
  readonly partitionEpoch: number;
  /** The replicas that a reassignment is adding. */
  readonly addingReplicas: readonly number[];
  /** The replicas that a reassignment removes once the added ones are in sync. */
  readonly removingReplicas: readonly number[];
  /** Out of the ISR, but known to hold everything committed (KIP-966). */
  readonly eligibleLeaderReplicas: readonly number[];
  /** The last leader, while neither the ISR nor the eligible replicas have a member that can lead (KIP-966). */
  readonly lastKnownElr: readonly number[];
  /** The replicas that their brokers cannot use. */
  readonly offlineReplicas: readonly number[];
  /**
   * ISR members that lost records which no other replica is known to have. Absent if there are none. They stay offline
   * until an operator accepts the loss, and stay listed until they confirm that they have resumed without the records.
   */
  readonly lostReplicas?: readonly LostReplicaImage[] | undefined;
  /** The leader epoch of the latest unclean election. A log from before it may have records that the ISR lacks. */
  readonly uncleanLeaderEpoch?: number;
  /** Set if the partition is or was a mirror. */
  readonly mirror?: MirrorPartitionImage | undefined;
}

/** The source topic in another cluster that a topic mirrors, or mirrored before it was promoted. */
export interface MirrorTopicImage {
  readonly link: string;
  readonly topic: string;
  /** Empty while it is not known. */
  readonly topicId: string;
  /** The ids of the clusters that the records pass through, nearest last. */
  readonly clusters: readonly string[];
  readonly state: 'mirroring' | 'paused' | 'promoted';
}

export interface TopicImage {
  /** A UUID in base64url. A topic that is recreated with the same name gets a new id. */
  readonly id: string;
  readonly name: string;
  readonly partitions: readonly PartitionImage[];
  readonly mirror?: MirrorTopicImage | undefined;
}

/** Whether the topic accepts records only from its source. */
export function isMirror({ mirror }: TopicImage): boolean {
  return mirror !== undefined && mirror.state !== 'promoted';
}

/** All topics, by id and by name. */
export class TopicsImage {
  static readonly empty = new TopicsImage(PersistentMap.empty(), PersistentMap.empty(), PersistentMap.empty());

  constructor(
    readonly byId: PersistentMap<string, TopicImage>,
    /** Name to id. */
    readonly idsByName: PersistentMap<string, string>,
    /** Maps each collision key (a name with '.' and '_' made equal) to the one topic that has it. */
    readonly namesByCollisionKey: PersistentMap<string, string>,
  ) {}

  get size(): number {
    return this.byId.size;
  }

  named(name: string): TopicImage | undefined {
    const id = this.idsByName.get(name);
    return id === undefined ? undefined : this.byId.get(id);
  }

  withId(id: string): TopicImage | undefined {
    return this.byId.get(id);
  }

  partition(topicId: string, partition: number): PartitionImage | undefined {
    return this.byId.get(topicId)?.partitions[partition];
  }

  values(): IterableIterator<TopicImage> {
    return this.byId.values();
  }
}

/**
 * A configurable resource. A broker's name is its id as a string, or '' for all brokers. A quota's name is its entity
 * path.
 */
export interface ConfigResource {
  readonly type: 'topic' | 'broker' | 'user' | 'acl' | 'mirror' | 'quota' | 'client-metrics' | 'group' | 'tenant';
  readonly name: string;
}

/** Dynamic configurations, as text. Contains only keys that were set explicitly. */
export class ConfigsImage {
  static readonly empty = new ConfigsImage(PersistentMap.empty(), PersistentMap.empty());

  constructor(
    readonly topics: PersistentMap<string, ReadonlyMap<string, string>>,
    readonly brokers: PersistentMap<string, ReadonlyMap<string, string>>,
    readonly users: PersistentMap<string, ReadonlyMap<string, string>> = PersistentMap.empty(),
    /** ACLs, all under the name ''. */
    readonly acls: PersistentMap<string, ReadonlyMap<string, string>> = PersistentMap.empty(),
    /** Links to other clusters, by name. */
    readonly mirrors: PersistentMap<string, ReadonlyMap<string, string>> = PersistentMap.empty(),
    readonly quotas: PersistentMap<string, ReadonlyMap<string, string>> = PersistentMap.empty(),
    /** Client metrics subscriptions, by name. */
    readonly clientMetrics: PersistentMap<string, ReadonlyMap<string, string>> = PersistentMap.empty(),
    /** Consumer group configurations, by group id. */
    readonly groups: PersistentMap<string, ReadonlyMap<string, string>> = PersistentMap.empty(),
    /** By name; see tenants.ts. */
    readonly tenants: PersistentMap<string, ReadonlyMap<string, string>> = PersistentMap.empty(),
  ) {}

  of(resource: ConfigResource): ReadonlyMap<string, string> {
    return this.all(resource.type).get(resource.name) ?? EMPTY_CONFIGS;
  }

  /** All configurations of a type. */
  all(type: ConfigResource['type']): PersistentMap<string, ReadonlyMap<string, string>> {
    switch (type) {
      case 'topic':
        return this.topics;
      case 'broker':
        return this.brokers;
      case 'user':
        return this.users;
      case 'acl':
        return this.acls;
      case 'mirror':
        return this.mirrors;
      case 'quota':
        return this.quotas;
      case 'client-metrics':
        return this.clientMetrics;
      case 'group':
        return this.groups;
      case 'tenant':
        return this.tenants;
    }
  }

  /** Returns a copy with all configurations of one type replaced. */
  with(type: ConfigResource['type'], all: PersistentMap<string, ReadonlyMap<string, string>>): ConfigsImage {
    return new ConfigsImage(
      type === 'topic' ? all : this.topics,
      type === 'broker' ? all : this.brokers,
      type === 'user' ? all : this.users,
      type === 'acl' ? all : this.acls,
      type === 'mirror' ? all : this.mirrors,
      type === 'quota' ? all : this.quotas,
      type === 'client-metrics' ? all : this.clientMetrics,
      type === 'group' ? all : this.groups,
      type === 'tenant' ? all : this.tenants,
    );
  }
}

const EMPTY_CONFIGS: ReadonlyMap<string, string> = new Map();

export interface MetadataImage {
  /** The first metadata offset that the image does not include. */
  readonly offset: number;
  /** Raft term in which its last record was written. */
  readonly term: number;
  /** Empty until the cluster's first record. */
  readonly clusterId: string;
  readonly brokers: PersistentMap<number, BrokerImage>;
  readonly topics: TopicsImage;
  readonly configs: ConfigsImage;
  /** The first producer id that has not been allocated to a block. */
  readonly nextProducerId: number;
  /** Feature name to level; a feature at 0 is absent. */
  readonly features: ReadonlyMap<string, number>;
  /** See controller-state.ts. */
  readonly controllerState: PersistentMap<string, string>;
  /** The latest recovery of the quorum, if there was one. */
  readonly recovery?: Readonly<internal.QuorumRecovery> | undefined;
}

/** The image of an empty log. */
export const emptyImage: MetadataImage = Object.freeze({
  offset: 0,
  term: 0,
  clusterId: '',
  brokers: PersistentMap.empty<number, BrokerImage>(),
  topics: TopicsImage.empty,
  configs: ConfigsImage.empty,
  nextProducerId: 0,
  features: new Map<string, number>(),
  controllerState: PersistentMap.empty<string, string>(),
});

/** The broker's endpoint with this name, if any. */
export function endpointOf(broker: BrokerImage, name: string): EndpointImage | undefined {
  return broker.endpoints.find((endpoint) => endpoint.name === name);
}

/** Listener name under which clients reach a broker. */
export const CLIENT_LISTENER = 'CLIENT';
/** Listener name under which other services reach a broker. */
export const INTERNAL_LISTENER = 'INTERNAL';

/** The endpoint name under which a broker registers its Kafka listener. It is not a valid listener name. */
export const KAFKA_ENDPOINT = 'kafka.listener';

/** A broker's endpoint for the clients of a listener, preferring its listener of the same name. */
export function clientEndpointOf(broker: BrokerImage, listener = CLIENT_LISTENER): EndpointImage | undefined {
  return endpointOf(broker, listener) ?? endpointOf(broker, CLIENT_LISTENER) ?? broker.endpoints[0];
}

/** A broker's endpoint for other nodes. `listener` is the caller's inter.broker.listener.name, if set. */
export function nodeEndpointOf(broker: BrokerImage, listener = INTERNAL_LISTENER): EndpointImage | undefined {
  return endpointOf(broker, listener) ?? endpointOf(broker, INTERNAL_LISTENER) ?? clientEndpointOf(broker);
}
