/**
 * The metadata image: everything the metadata log says, as of one offset. Immutable; a new image
 * shares whatever has not changed with the one before, so that keeping or comparing images is cheap
 * and `===` on a topic, partition or broker means that it has not changed.
 *
 * Made only by MetadataDelta. Holds facts, not opinions: who may do what with them is decided by the
 * controller's core.
 *
 * Invariants (delta.ts upholds them):
 *   IM1  topics.byName and topics.byId name the same topics
 *   IM2  the partitions of a topic are numbered from 0 without gaps
 *   IM3  no two topics have names that differ only in '.' and '_'
 *   IM4  offset and term never fall from one image to its successor
 *   IM5  a configuration that exists has at least one key; a topic's goes when the topic goes
 */
import type { FeatureRangeImage } from './features.js';
import { PersistentMap } from './persistent-map.js';

/** Leader of a partition that has none. */
export const NO_LEADER = -1;

/** Where a broker is reached: `CLIENT` for clients, `INTERNAL` for other services. */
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
  /** Serving, but to get no new leaderships. */
  readonly inControlledShutdown: boolean;
  /** To be emptied: gets no new replicas. Outlives a registration. */
  readonly decommissioning: boolean;
  /** The feature levels that it can work with. */
  readonly features: ReadonlyMap<string, FeatureRangeImage>;
  /** log.flush.interval.messages as it was started with. */
  readonly flushIntervalMessages: number;
  /** Of its log directory; absent if it has not said. */
  readonly logDirectoryId?: string | undefined;
  /** The highest generation that its log directory is known to have had; absent if it has reported none. */
  readonly diskGeneration?: number | undefined;
  /** Where it runs; absent if it has not said. */
  readonly machine?: string | undefined;
}

/** A replica that has lost records; offsets are undefined where they are not known. */
export interface LostReplicaImage {
  readonly brokerId: number;
  readonly fromOffset: number | undefined;
  /** Exclusive. */
  readonly toOffset: number | undefined;
}

/** A leader epoch of the source of a mirror, and where its first batch begins here. */
export interface SourceEpochImage {
  readonly leaderEpoch: number;
  readonly startOffset: number;
}

/** What replicas of a mirror partition have to know of it. */
export interface MirrorPartitionImage {
  /** The oldest first. */
  readonly sourceEpochs: readonly SourceEpochImage[];
  /** In which it first took records of producers after it was promoted; -1: it was not. */
  readonly promotedLeaderEpoch: number;
  /** A log that ends behind `offset` and has no batch of `leaderEpoch` or a later one is cut there. */
  readonly cut?: { readonly offset: number; readonly endOffset: number; readonly leaderEpoch: number } | undefined;
}

/** A partition; its number is its position in TopicImage.partitions. */
export interface PartitionImage {
  /** Broker ids, the preferred leader first. */
  readonly replicas: readonly number[];
  readonly isr: readonly number[];
  /** Broker id, or NO_LEADER. */
  readonly leader: number;
  /** Grows by one with each change of leader. */
  readonly leaderEpoch: number;
  /** Grows by one with each change. */
  readonly partitionEpoch: number;
  /** Those of the replicas that a reassignment adds. */
  readonly addingReplicas: readonly number[];
  /** Those of the replicas that a reassignment removes once the added ones are in sync. */
  readonly removingReplicas: readonly number[];
  /** Out of the ISR, but known to hold everything committed (KIP-966). */
  readonly eligibleLeaderReplicas: readonly number[];
  /** The last leader, while neither the ISR nor the eligible replicas have a member that can lead (KIP-966). */
  readonly lastKnownElr: readonly number[];
  /** Those of the replicas that their brokers cannot use. */
  readonly offlineReplicas: readonly number[];
  /**
   * Those of the ISR that have lost records which no other replica is known to have; absent if there are none. They
   * are offline until an operator accepts the loss, and stay here until they have confirmed that they go on without.
   */
  readonly lostReplicas?: readonly LostReplicaImage[] | undefined;
  /** Of a partition that is or was a mirror. */
  readonly mirror?: MirrorPartitionImage | undefined;
}

/** Which topic of another cluster a topic follows, or followed before it was promoted. */
export interface MirrorTopicImage {
  readonly link: string;
  readonly topic: string;
  /** Empty while it is not known. */
  readonly topicId: string;
  /** Ids of the clusters through which its records come, the nearest last. */
  readonly clusters: readonly string[];
  readonly state: 'mirroring' | 'paused' | 'promoted';
}

export interface TopicImage {
  /** A UUID in base64url: a topic created again under the same name has another. */
  readonly id: string;
  readonly name: string;
  readonly partitions: readonly PartitionImage[];
  readonly mirror?: MirrorTopicImage | undefined;
}

/** Whether the topic takes records from its source alone. */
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
    /** Names with '.' and '_' made equal, to the one topic that may bear such a name. */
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

/** What a configuration belongs to. A broker's name is its id as text, or '' for all brokers; a quota's is the path of its entity. */
export interface ConfigResource {
  readonly type: 'topic' | 'broker' | 'user' | 'acl' | 'mirror' | 'quota' | 'client-metrics' | 'group' | 'tenant';
  readonly name: string;
}

/** The dynamic configurations: only what has been set, as text. */
export class ConfigsImage {
  static readonly empty = new ConfigsImage(PersistentMap.empty(), PersistentMap.empty());

  constructor(
    readonly topics: PersistentMap<string, ReadonlyMap<string, string>>,
    readonly brokers: PersistentMap<string, ReadonlyMap<string, string>>,
    readonly users: PersistentMap<string, ReadonlyMap<string, string>> = PersistentMap.empty(),
    /** Access rules, all under the name ''. */
    readonly acls: PersistentMap<string, ReadonlyMap<string, string>> = PersistentMap.empty(),
    /** Links to other clusters, by name. */
    readonly mirrors: PersistentMap<string, ReadonlyMap<string, string>> = PersistentMap.empty(),
    readonly quotas: PersistentMap<string, ReadonlyMap<string, string>> = PersistentMap.empty(),
    /** What is wanted of clients' metrics, by the subscription's name. */
    readonly clientMetrics: PersistentMap<string, ReadonlyMap<string, string>> = PersistentMap.empty(),
    /** Of consumer groups, by id. */
    readonly groups: PersistentMap<string, ReadonlyMap<string, string>> = PersistentMap.empty(),
    /** By name; see tenants.ts. */
    readonly tenants: PersistentMap<string, ReadonlyMap<string, string>> = PersistentMap.empty(),
  ) {}

  of(resource: ConfigResource): ReadonlyMap<string, string> {
    return this.all(resource.type).get(resource.name) ?? NOTHING_SET;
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

  /** The same but for all configurations of one type. */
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

const NOTHING_SET: ReadonlyMap<string, string> = new Map();

export interface MetadataImage {
  /** The first metadata offset that is not in it. */
  readonly offset: number;
  /** Raft term in which its last record was written. */
  readonly term: number;
  /** Empty until the cluster's first record. */
  readonly clusterId: string;
  readonly brokers: PersistentMap<number, BrokerImage>;
  readonly topics: TopicsImage;
  readonly configs: ConfigsImage;
  /** First producer id that no block contains yet. */
  readonly nextProducerId: number;
  /** Feature name to level; a feature at 0 is absent. */
  readonly features: ReadonlyMap<string, number>;
}

/** What an empty log says. */
export const emptyImage: MetadataImage = Object.freeze({
  offset: 0,
  term: 0,
  clusterId: '',
  brokers: PersistentMap.empty<number, BrokerImage>(),
  topics: TopicsImage.empty,
  configs: ConfigsImage.empty,
  nextProducerId: 0,
  features: new Map<string, number>(),
});

/** The endpoint of a name, if the broker has it. */
export function endpointOf(broker: BrokerImage, name: string): EndpointImage | undefined {
  return broker.endpoints.find((endpoint) => endpoint.name === name);
}

/** Listener name under which clients reach a broker. */
export const CLIENT_LISTENER = 'CLIENT';
/** Listener name under which other services reach a broker. */
export const INTERNAL_LISTENER = 'INTERNAL';

/** Under this name a broker registers its port for clients of Apache Kafka. No listener can be called so. */
export const KAFKA_ENDPOINT = 'kafka.listener';

/** Where clients of a listener reach a broker: by the listener of the same name, where it has one. */
export function clientEndpointOf(broker: BrokerImage, listener = CLIENT_LISTENER): EndpointImage | undefined {
  return endpointOf(broker, listener) ?? endpointOf(broker, CLIENT_LISTENER) ?? broker.endpoints[0];
}

/** Where nodes reach a broker. `listener`: inter.broker.listener.name, where the calling node is told one. */
export function nodeEndpointOf(broker: BrokerImage, listener = INTERNAL_LISTENER): EndpointImage | undefined {
  return endpointOf(broker, listener) ?? endpointOf(broker, INTERNAL_LISTENER) ?? clientEndpointOf(broker);
}
