/**
 * The cluster view used for routing, derived from the metadata log that this node follows. It is always as current as
 * that log, and never sends metadata requests. Gateways route by it, as do brokers when they read on behalf of clients.
 * Brokers are contacted on their INTERNAL listener if they have one.
 *
 * Invariants:
 *   FV1  an onChange listener sees a view that is at least as new as the change
 *   FV2  a topic's metadata is the same object until the topic changes or a node reports a newer leader
 */
import { withLeader, withoutLearned } from '@barnabas/client/internals';
import type { BrokerNode, ClusterView, EnsureTopicOptions, NodePool, TopicMetadata } from '@barnabas/client/internals';
import { formatAddress } from '@barnabas/common/config';
import {
  assertLoaded,
  isLoaded,
  notLoadedError,
  isInternalTopic,
  lineageMessage,
  nodeEndpointOf,
  recentPartitionCounts,
  topicNameProblem,
} from '@barnabas/metadata';
import type { BrokerImage, ImageChanges, MetadataPublisher, MetadataSource, TopicImage } from '@barnabas/metadata';
import type { ControllerClient } from '@barnabas/metadata/follower';
import { BarnabasError, errorFromProto } from '@barnabas/protocol';
import type { CurrentLeader } from '@barnabas/protocol';

export interface FollowedViewParts {
  readonly source: MetadataSource;
  readonly controller: Pick<ControllerClient, 'autoCreateTopics'>;
  /** The listener on which nodes contact brokers, if configured (inter.broker.listener.name). */
  readonly interBrokerListener?: string | undefined;
}

/** How long a newly created topic may take to appear in this node's metadata. */
const APPEARANCE_TIMEOUT_MS = 5_000;

export class FollowedView implements ClusterView, MetadataPublisher {
  readonly name = 'routes';
  readonly #parts: FollowedViewParts;
  readonly #listeners = new Set<() => void>();
  readonly #topics = new WeakMap<TopicImage, TopicMetadata>();
  readonly #creating = new Map<string, Promise<void>>();
  #brokers: ReadonlyMap<number, BrokerNode> = new Map();
  #pool: Pick<NodePool, 'setBrokers'> | undefined;

  constructor(parts: FollowedViewParts) {
    this.#parts = parts;
  }

  /** Keeps the pool informed of the live brokers, for calls that any broker can serve. */
  feed(pool: Pick<NodePool, 'setBrokers'>): void {
    this.#pool = pool;
    this.#feedPool();
  }

  publish(changes: ImageChanges): void {
    if (changes.changedBrokers.size > 0) {
      this.#brokers = new Map(
        [...this.#parts.source.image.brokers.values()].map((broker) => [
          broker.id,
          node(broker, this.#parts.interBrokerListener),
        ]),
      );
      this.#feedPool();
    }
    for (const listener of [...this.#listeners]) listener();
  }

  get clusterId(): string {
    return this.#parts.source.image.clusterId;
  }

  /** Throws BROKER_NOT_AVAILABLE until the node has metadata. */
  featureLevel(name: string): number {
    assertLoaded(this.#parts.source.image);
    return this.#parts.source.image.features.get(name) ?? 0;
  }

  get brokers(): ReadonlyMap<number, BrokerNode> {
    return this.#brokers;
  }

  broker(id: number): BrokerNode | undefined {
    return this.#brokers.get(id);
  }

  topic(name: string): TopicMetadata | undefined {
    const image = this.#parts.source.image.topics.named(name);
    return image === undefined ? undefined : this.#metadataOf(image);
  }

  /** The topic, or INVALID_TOPIC_EXCEPTION, UNKNOWN_TOPIC_OR_PARTITION, BROKER_NOT_AVAILABLE (no metadata yet). */
  knownTopic(name: string): TopicMetadata {
    const topic = this.topic(name);
    if (topic !== undefined) return topic;
    throw this.#missing(name);
  }

  /** See `recentPartitionCounts`. Throws as `knownTopic` does. */
  partitionCounts(name: string, nowMs: number): readonly number[] {
    const { image } = this.#parts.source;
    const topic = image.topics.named(name);
    if (topic === undefined) throw this.#missing(name);
    return recentPartitionCounts(image, topic, nowMs);
  }

  /** The topic's configuration overrides. */
  ownConfig(topic: string): ReadonlyMap<string, string> {
    return this.#parts.source.image.configs.of({ type: 'topic', name: topic });
  }

  /** Does not wait for others to create the topic: a topic that is not in the metadata log does not exist. */
  async ensureTopic(name: string, options: EnsureTopicOptions): Promise<TopicMetadata> {
    const topic = this.topic(name);
    if (topic !== undefined) return topic;
    const missing = this.#missing(name);
    if (!options.allowAutoTopicCreation || missing.errorName !== 'UNKNOWN_TOPIC_OR_PARTITION') throw missing;
    await this.#create(name, options.timeoutMs);
    return this.knownTopic(name);
  }

  /** A no-op, because the metadata log is already the newest source. */
  requestRefresh(): void {}

  /** Uses the leader that a node has reported until the metadata log catches up. */
  learnLeader(name: string, partition: number, leader: CurrentLeader): void {
    const image = this.#parts.source.image.topics.named(name);
    if (image === undefined || !this.#brokers.has(leader.leaderId)) return;
    const learned = withLeader(this.#metadataOf(image), partition, leader);
    if (learned === undefined) return;
    this.#topics.set(image, learned);
    for (const listener of [...this.#listeners]) listener();
  }

  doubtLeader(name: string, partition: number): void {
    const image = this.#parts.source.image.topics.named(name);
    const known = image && withoutLearned(this.#metadataOf(image), topicMetadata(image), partition);
    if (image === undefined || known === undefined) return;
    this.#topics.set(image, known);
    for (const listener of [...this.#listeners]) listener();
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Sends one request to the controller for all waiters. It is rejected if auto.create.topics.enable is off. */
  #create(name: string, timeoutMs: number): Promise<void> {
    const running = this.#creating.get(name);
    if (running !== undefined) return running;
    const creation = this.#requestCreation(name, timeoutMs).finally(() => this.#creating.delete(name));
    this.#creating.set(name, creation);
    return creation;
  }

  async #requestCreation(name: string, timeoutMs: number): Promise<void> {
    const { controller, source } = this.#parts;
    const { results, metadataOffset } = await controller.autoCreateTopics({ names: [name] }, { timeoutMs });
    const [result] = results;
    if (result?.error !== undefined) throw errorFromProto(result.error);
    await source.waitFor((image) => image.offset >= metadataOffset, APPEARANCE_TIMEOUT_MS);
  }

  #metadataOf(image: TopicImage): TopicMetadata {
    let metadata = this.#topics.get(image);
    if (metadata === undefined) {
      metadata = topicMetadata(image);
      this.#topics.set(image, metadata);
    }
    return metadata;
  }

  #missing(name: string): BarnabasError {
    if (!isLoaded(this)) return notLoadedError();
    const problem = topicNameProblem(name);
    if (problem !== undefined) return new BarnabasError('INVALID_TOPIC_EXCEPTION', problem);
    return new BarnabasError(
      'UNKNOWN_TOPIC_OR_PARTITION',
      `Topic ${name} does not exist. Check the name, or create the topic.`,
      { topic: name },
    );
  }

  #feedPool(): void {
    const serving = [...this.#brokers.values()].filter((broker) => !broker.fenced);
    this.#pool?.setBrokers(serving.map(({ address }) => address));
  }
}

function node(broker: BrokerImage, interBrokerListener: string | undefined): BrokerNode {
  const endpoint = nodeEndpointOf(broker, interBrokerListener);
  const address = endpoint === undefined ? '' : formatAddress(endpoint);
  return { id: broker.id, address, rack: broker.rack, fenced: broker.fenced };
}

function topicMetadata(image: TopicImage): TopicMetadata {
  return {
    name: image.name,
    topicId: image.id,
    internal: isInternalTopic(image.name),
    partitions: image.partitions.map((state, partition) => ({
      partition,
      leader: state.leader,
      leaderEpoch: state.leaderEpoch,
      replicas: state.replicas,
      isr: state.isr,
      ...(image.mirror && { lineage: lineageMessage(image, state) }),
    })),
  };
}
