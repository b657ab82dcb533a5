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
import type { internal } from '@barnabas/protocol';
import type { FeatureRangeImage } from './features.js';
import { PartitionIndex } from './partition-index.js';
import { PersistentMap } from './persistent-map.js';
import type { PartitionImage, TopicImage } from './topic-image.js';

export * from './topic-image.js';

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

/** All topics, by id and by name. */
export class TopicsImage {
  static readonly empty = new TopicsImage(PersistentMap.empty(), PersistentMap.empty(), PersistentMap.empty());

  #index: PartitionIndex | undefined;

  constructor(
    readonly byId: PersistentMap<string, TopicImage>,
    /** Name to id. */
    readonly idsByName: PersistentMap<string, string>,
    /** Maps each collision key (a name with '.' and '_' made equal) to the one topic that has it. */
    readonly namesByCollisionKey: PersistentMap<string, string>,
    index?: PartitionIndex,
  ) {
    this.#index = index;
  }

  /** The partitions by broker and by condition. */
  get index(): PartitionIndex {
    return (this.#index ??= PartitionIndex.of(this.byId));
  }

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
