/**
 * Caches cluster metadata from the public API. A watch pushes changes. Explicit requests cover the cases that the watch
 * does not: it is not open yet, it does not include a topic, metadata proved stale, or it has been silent for
 * metadata.max.age.ms.
 *
 * Invariants:
 *   MC1  metadata never regresses: a response older than one already applied is dropped, and a partition's leader
 *        epoch never decreases during the topic's lifetime
 *   MC2  the watch covers the requested topics, or all topics
 *   MC3  there is one cluster: a node with a different cluster id is rejected
 *   MC4  a client that calls brokers directly learns from another node that its own was fenced, whether that one is
 *        silent or cut off from the controllers
 */
import type { Timer } from '@barnabas/common';
import { BarnabasError, ERRORS, errorFromProto, toBarnabasError, v1 } from '@barnabas/protocol';
import type { CurrentLeader } from '@barnabas/protocol';
import { FailureDetector, HEARTBEAT_HEADER } from '@barnabas/rpc';
import type { BrokerStatus, Environment, MessageStream } from '@barnabas/rpc';
import type { ConnectionOptions } from '../options/connection-options.js';
import { backoffMs } from './backoff.js';
import { withLeader, withoutLearned } from './cluster-view.js';
import type { BrokerNode, ClusterView, EnsureTopicOptions, TopicMetadata, TopicRefusal } from './cluster-view.js';
import { Listeners } from './listeners.js';
import { isUnreachable, requestBrokers } from './node-pool.js';
import type { NodePool, OtherNodes } from './node-pool.js';
import { noSuchTopic, waitsOf } from './wait-warnings.js';
import type { WaitNotice } from './wait-warnings.js';
import { fromWireBroker } from './broker-conversion.js';

/** The dependencies of a `MetadataCache`. */
export interface MetadataCacheParts {
  /** The pool for calls that any node can serve. */
  readonly pool: NodePool;
  /** The clock, timers, randomness, logger and metrics in use. */
  readonly environment: Environment;
  /** The connection timeouts, backoff and routing. */
  readonly options: ConnectionOptions;
  /** `all` watches every topic; `asked` watches those passed to ensureTopic. */
  readonly topics: 'all' | 'asked';
}

type Watch = MessageStream<v1.WatchMetadataResponse, never>;

/** Newly requested topics accumulate for this long before the watch is reopened to include them. */
const WIDEN_WATCH_AFTER_MS = 50;
/** MC4: the watch leaves a silent node after three intervals, so before that node's session has timed out. */
const DIRECT_WATCH = { headers: { [HEARTBEAT_HEADER]: '1000' } };
/** MC4: short, because a broker that is replaced at once is fenced only briefly. */
const SLOW_NODE_PROBE_MS = 250;
/** MC4: the pauses between the searches for a node that knows a controller. They grow, because the quorum may be lost. */
const CONTROLLER_SEARCH = { firstMs: 500, factor: 1.25, maxMs: 30_000 };

/** Caches cluster metadata, and keeps it current through a watch. */
export class MetadataCache implements ClusterView {
  readonly #parts: MetadataCacheParts;
  readonly #topics = new Map<string, TopicMetadata>();
  /** The topics as fetched, without the leaders recorded by `learnLeader`. */
  readonly #fetchedTopics = new Map<string, TopicMetadata>();
  readonly #topicErrors = new Map<string, TopicRefusal>();
  /** The metadata offset as of which each topic is current. Retained for deleted topics. */
  readonly #topicOffsets = new Map<string, number>();
  readonly #brokers = new Map<number, BrokerNode>();
  /** The same brokers, for the failure detector. */
  readonly #statuses = new WeakMap<BrokerNode, BrokerStatus>();
  readonly #detector: FailureDetector;
  #isCheckingSlowNode = false;
  /** Set while the watched node knows no active controller. */
  #controllerSearch: Timer | undefined;
  #brokersOffset = -1;
  readonly #requestedTopics = new Set<string>();
  readonly #changed = new Listeners();
  #clusterId = '';
  #watch: Watch | undefined;
  #watched = new Set<string>();
  #watchFailures = 0;
  #watchTimer: Timer | undefined;
  #ageTimer: Timer | undefined;
  #lastResponseMs = 0;
  #refreshing: Promise<void> | undefined;
  #refreshTimer: Timer | undefined;
  #lastRefreshMs = Number.NEGATIVE_INFINITY;
  #closed = false;

  /** Creates an empty cache. Call `start` to begin watching. */
  constructor(parts: MetadataCacheParts) {
    this.#parts = parts;
    this.#detector = new FailureDetector(parts.pool, parts.environment.timers);
    if (this.#isDirect) parts.pool.onSlowCall = (address) => void this.#checkSlowNode(address);
  }

  get #isDirect(): boolean {
    return this.#parts.options.route === 'leaders';
  }

  /** The cluster's id; empty until the first response. */
  get clusterId(): string {
    return this.#clusterId;
  }

  /** The known brokers, by id. */
  get brokers(): ReadonlyMap<number, BrokerNode> {
    return this.#brokers;
  }

  /** All known topics. */
  get topics(): ReadonlyMap<string, TopicMetadata> {
    return this.#topics;
  }

  /** Returns a topic's cached metadata, or undefined if there is none. */
  topic(name: string): TopicMetadata | undefined {
    return this.#topics.get(name);
  }

  /** Returns the topic's latest non-retriable metadata error, if any. */
  refusal(name: string): TopicRefusal | undefined {
    return this.#topicErrors.get(name);
  }

  /** Returns the broker with this id, or undefined if it is unknown. */
  broker(id: number): BrokerNode | undefined {
    return this.#brokers.get(id);
  }

  /** Calls the listener after each change. Returns a function that removes it. */
  onChange(listener: () => void): () => void {
    return this.#changed.add(listener);
  }

  /** Opens the watch. Called once. */
  start(): void {
    this.#lastResponseMs = this.#now();
    this.#armAgeTimer(this.#parts.options.metadataMaxAgeMs);
    this.#openWatch();
  }

  /** @internal The nodes that can take over from a silent one. None for a broker that the failure detector covers. */
  alternativesOf(address: string): readonly string[] {
    const isCovered = this.#isDirect && [...this.#brokers.values()].some((broker) => broker.address === address);
    return isCovered ? [] : (this.#parts.pool.otherNodes?.than(address) ?? []);
  }

  /** Cancels the watch and all scheduled refreshes. */
  close(): void {
    this.#closed = true;
    this.#detector.close();
    this.#endControllerSearch();
    this.#watchTimer?.cancel();
    this.#ageTimer?.cancel();
    this.#refreshTimer?.cancel();
    this.#watch?.cancel();
    this.#watch = undefined;
  }

  /** Requests the topic's metadata until it is known. Rejects on a timeout or a permanent error. */
  async ensureTopic(name: string, { timeoutMs, allowAutoTopicCreation }: EnsureTopicOptions): Promise<TopicMetadata> {
    const { environment, options } = this.#parts;
    this.#requestTopicOnce(name);
    const deadline = this.#now() + timeoutMs;
    const policy = { baseMs: options.retryBackoffMs, maxMs: options.retryBackoffMaxMs };
    let previous: BarnabasError | undefined;
    for (let failures = 1; ; failures++) {
      const existingTopic = this.#topics.get(name);
      if (existingTopic !== undefined) return existingTopic;
      const remainingMs = deadline - this.#now();
      const error = await this.#fetch(
        { topics: [name], allowAutoTopicCreation, brokersOnly: false },
        remainingMs,
        name,
      );
      if (this.#topics.has(name)) continue;
      if (error !== undefined && !error.retriable) throw error;
      // The pool reports an unreachable cluster.
      if (error === undefined || !isUnreachable(error)) {
        waitsOf(this.#parts.pool).failed(`topic ${name}`, () => missingTopicNotice(name, error));
      }
      const pauseMs = backoffMs(policy, failures, environment.random);
      if (this.#closed) throw new BarnabasError('INVALID_REQUEST', 'The client is closed');
      // A final attempt with almost no time left is less informative than the previous response.
      const cause = error?.errorName === 'REQUEST_TIMED_OUT' ? (previous ?? error) : error;
      if (this.#now() + pauseMs >= deadline) throw cause ?? unknownTopicError(name, timeoutMs);
      previous = error;
      await this.#pauseUntilKnown(name, pauseMs);
    }
  }

  /** Records a newer leader that a node has reported (KIP-951). */
  learnLeader(topic: string, partition: number, leader: CurrentLeader): void {
    const existingTopic = this.#topics.get(topic);
    if (existingTopic === undefined || !this.#brokers.has(leader.leaderId)) return;
    const learned = withLeader(existingTopic, partition, leader);
    if (learned === undefined) return;
    this.#topics.set(topic, learned);
    this.#changed.call();
  }

  /** Discards what `learnLeader` recorded for the partition. */
  doubtLeader(topic: string, partition: number): void {
    const existingTopic = this.#topics.get(topic);
    const fetched = existingTopic && withoutLearned(existingTopic, this.#fetchedTopics.get(topic), partition);
    if (fetched === undefined) return;
    this.#topics.set(topic, fetched);
    this.#changed.call();
  }

  /** Schedules a refresh, unless one is already pending. */
  requestRefresh(): void {
    if (this.#closed || this.#refreshing !== undefined || this.#refreshTimer !== undefined) return;
    const { timers } = this.#parts.environment;
    const waitMs = Math.max(0, this.#lastRefreshMs + this.#parts.options.retryBackoffMs - this.#now());
    this.#refreshTimer = timers.after(waitMs, () => {
      this.#refreshTimer = undefined;
      void this.refresh().catch((error: unknown) => this.#logFailure(error));
    });
  }

  /** Refreshes the metadata of the known topics immediately. */
  async refresh(): Promise<void> {
    this.#refreshing ??= this.#refresh().finally(() => {
      this.#refreshing = undefined;
      this.#lastRefreshMs = this.#now();
    });
    return this.#refreshing;
  }

  async #refresh(): Promise<void> {
    const topics = this.#parts.topics === 'all' ? [] : [...this.#requestedTopics];
    const brokersOnly = this.#parts.topics === 'asked' && topics.length === 0;
    const error = await this.#fetch(
      { topics, allowAutoTopicCreation: false, brokersOnly },
      this.#parts.options.requestTimeoutMs,
    );
    if (error !== undefined) throw error;
  }

  /** Fetches and applies metadata. Returns the error of the call, or of the topic `topicName`. */
  async #fetch(
    request: v1.GetMetadataRequest,
    timeoutMs: number,
    topicName?: string,
  ): Promise<BarnabasError | undefined> {
    try {
      let source = '';
      const response = await this.#parts.pool.call(
        (channel, options) => {
          source = channel.address;
          return channel.client(v1.MetadataServiceDefinition).getMetadata(request, options);
        },
        { timeoutMs: Math.max(1, timeoutMs) },
      );
      this.#lastResponseMs = this.#now();
      this.#applyResponse(response, source);
      const topic = response.topics.find(({ name }) => name === topicName);
      return topic?.error === undefined ? undefined : errorFromProto(topic.error);
    } catch (error) {
      return toBarnabasError(error);
    }
  }

  /**
   * MC4, for a client without a watch. The node itself is asked first: another one might report a restart that preceded
   * the current connection.
   */
  async #checkSlowNode(address: string): Promise<void> {
    if (this.#isCheckingSlowNode || this.#watch !== undefined) return;
    const { pool } = this.#parts;
    this.#isCheckingSlowNode = true;
    const hasController = await requestBrokers(pool.channel(address), SLOW_NODE_PROBE_MS)
      .then((response) => {
        this.#applyResponse(response, address);
        return response.controllerId !== -1;
      })
      // The slow call reports its own failure.
      .catch(() => false);
    // A node that is cut off from the controllers responds, but never learns that it was fenced.
    if (!hasController && !this.#closed) await this.#askOthers(address, ({ controllerId }) => controllerId !== -1);
    this.#isCheckingSlowNode = false;
  }

  /** Updates the brokers from another node of this cluster, and returns its address. */
  async #askOthers(silent: string, isUsable?: Parameters<OtherNodes['ask']>[1]): Promise<string | undefined> {
    const other = await this.#parts.pool.otherNodes?.ask(silent, isUsable);
    if (other === undefined || this.#closed) return undefined;
    if (this.#clusterId !== '' && this.#clusterId !== other.response.clusterId) return undefined;
    this.#applyResponse(other.response, other.address);
    return other.address;
  }

  #applyResponse(response: v1.GetMetadataResponse, source: string): void {
    const { metadataOffset } = response;
    this.#checkCluster(response.clusterId);
    if (metadataOffset >= this.#brokersOffset) this.#brokers.clear();
    this.#putBrokers(response.brokers, metadataOffset);
    this.#putTopics(response.topics, metadataOffset);
    this.#announce(source);
  }

  #applyWatch(message: v1.WatchMetadataResponse, source: string): void {
    const { metadataOffset } = message;
    this.#checkCluster(message.clusterId);
    if (message.full) this.#removeMissing(message);
    if (metadataOffset >= this.#brokersOffset) {
      for (const id of message.removedBrokers) this.#brokers.delete(id);
    }
    for (const name of message.removedTopics) this.#removeTopic(name, metadataOffset);
    this.#putBrokers(message.brokers, metadataOffset);
    this.#putTopics(message.topics, metadataOffset);
    this.#announce(source);
  }

  /** Removes everything that is missing from a full snapshot. */
  #removeMissing({ topics, metadataOffset }: v1.WatchMetadataResponse): void {
    if (metadataOffset >= this.#brokersOffset) this.#brokers.clear();
    const topicNames = new Set(topics.map(({ name }) => name));
    const covered = this.#parts.topics === 'all' ? [...this.#topics.keys()] : this.#watched;
    for (const name of covered) if (!topicNames.has(name)) this.#removeTopic(name, metadataOffset);
  }

  #announce(source: string): void {
    const statuses = [...this.#brokers.values()].flatMap((broker) => this.#statuses.get(broker) ?? []);
    if (this.#isDirect) this.#detector.update(statuses, source);
    this.#parts.pool.setBrokers([...this.#brokers.values()].filter((b) => !b.fenced).map((b) => b.address));
    this.#changed.call();
  }

  #checkCluster(clusterId: string): void {
    if (this.#clusterId === '') this.#clusterId = clusterId;
    if (this.#clusterId === clusterId) return;
    throw new BarnabasError(
      'INCONSISTENT_CLUSTER_ID',
      `Received metadata from cluster ${clusterId}, but this client belongs to cluster ${this.#clusterId}. All bootstrap addresses must belong to one cluster.`,
      { expected: this.#clusterId, actual: clusterId },
    );
  }

  #putBrokers(brokers: readonly v1.Broker[], asOf: number): void {
    if (asOf < this.#brokersOffset) return;
    this.#brokersOffset = asOf;
    for (const broker of brokers) {
      const node = fromWireBroker(broker);
      this.#brokers.set(broker.id, node);
      this.#statuses.set(node, { ...node, inControlledShutdown: broker.inControlledShutdown, epoch: broker.epoch });
    }
  }

  #putTopics(topics: readonly v1.Topic[], asOf: number): void {
    for (const { name, topicId, internal, partitions, error } of topics) {
      const code = error?.code ?? 0;
      this.#topicErrors.delete(name);
      if (code === ERRORS.UNKNOWN_TOPIC_OR_PARTITION.code) this.#removeTopic(name, asOf);
      else if (code === 0 && this.#isNewer(name, asOf)) {
        const fetched = { name, topicId, internal, partitions };
        this.#fetchedTopics.set(name, fetched);
        this.#topics.set(name, this.#withLearnedLeaders(fetched));
      } else if (error !== undefined) {
        const rejection = errorFromProto(error);
        if (!rejection.retriable) this.#topicErrors.set(name, { error: rejection, atMs: this.#now() });
      }
    }
  }

  /** Keeps learned leaders that are newer than the ones in this response. */
  #withLearnedLeaders(fetched: TopicMetadata): TopicMetadata {
    const existingTopic = this.#topics.get(fetched.name);
    if (existingTopic?.topicId !== fetched.topicId) return fetched;
    return existingTopic.partitions.reduce((topic, { partition, leader, leaderEpoch }) => {
      const learned = withLeader(topic, partition, { leaderId: leader, leaderEpoch });
      return learned ?? topic;
    }, fetched);
  }

  /**
   * Also discards learned leaders: a recreated topic starts at leader epoch 0, and its leaders would otherwise be
   * ignored.
   */
  #removeTopic(name: string, asOf: number): void {
    if (!this.#isNewer(name, asOf)) return;
    this.#topics.delete(name);
    this.#fetchedTopics.delete(name);
  }

  #isNewer(topic: string, asOf: number): boolean {
    if (asOf < (this.#topicOffsets.get(topic) ?? -1)) return false;
    this.#topicOffsets.set(topic, asOf);
    return true;
  }

  #requestTopicOnce(name: string): void {
    if (this.#parts.topics === 'all' || this.#requestedTopics.has(name)) return;
    this.#requestedTopics.add(name);
    this.#watchTimer ??= this.#parts.environment.timers.after(WIDEN_WATCH_AFTER_MS, () => this.#openWatch());
  }

  /** Opens the watch, replacing one that covers fewer topics. Does nothing if there is nothing to watch. */
  #openWatch(): void {
    this.#watchTimer?.cancel();
    this.#watchTimer = undefined;
    const topics = this.#parts.topics === 'all' ? [] : [...this.#requestedTopics];
    if (this.#closed || (this.#parts.topics === 'asked' && topics.length === 0)) return;
    const previous = this.#watch;
    this.#watch = undefined;
    previous?.cancel();
    this.#endControllerSearch();
    const { pool } = this.#parts;
    const { address } = pool;
    const watch = pool
      .channel(address)
      .client(v1.MetadataServiceDefinition)
      .watchMetadata({ topics }, this.#isDirect ? DIRECT_WATCH : undefined);
    this.#watch = watch;
    this.#watched = new Set(topics);
    watch.handle({
      onMessage: (message) => {
        if (this.#watch === watch) this.#onWatchMessage(address, message);
      },
      onClose: (error) => {
        if (this.#watch === watch) this.#onWatchClosed(address, error);
      },
    });
  }

  #onWatchMessage(address: string, message: v1.WatchMetadataResponse): void {
    this.#watchFailures = 0;
    this.#lastResponseMs = this.#now();
    this.#parts.pool.succeeded(address);
    try {
      this.#applyWatch(message, address);
      if (message.controllerId !== -1) this.#endControllerSearch();
      else if (this.#isDirect && this.#controllerSearch === undefined) this.#searchController(address);
    } catch (error) {
      this.#watch?.cancel();
      this.#onWatchClosed(address, toBarnabasError(error));
    }
  }

  #onWatchClosed(address: string, error: BarnabasError | undefined): void {
    const { environment, options, pool } = this.#parts;
    this.#watch = undefined;
    this.#endControllerSearch();
    pool.failed(address);
    const policy = { baseMs: options.reconnectBackoffMs, maxMs: options.reconnectBackoffMaxMs };
    // If the node does not support the watch, retry after metadata.max.age.ms. Until then, refresh only when stale.
    const isUnserved = error?.status === 'UNIMPLEMENTED';
    const pauseMs = isUnserved
      ? options.metadataMaxAgeMs
      : backoffMs(policy, ++this.#watchFailures, environment.random);
    this.#watchTimer?.cancel();
    this.#watchTimer = environment.timers.after(pauseMs, () => this.#openWatch());
    environment.logger.debug('Metadata watch was interrupted', { address, error: error?.errorName, pauseMs });
    if (this.#isDirect && error?.facts?.['silentMs'] !== undefined) void this.#leaveSilentNode(address);
  }

  /** MC4: the next node in order may be on the same machine, so the watch moves to one that responds. */
  async #leaveSilentNode(silent: string): Promise<void> {
    const { pool } = this.#parts;
    const responsive = await this.#askOthers(silent);
    if (responsive === undefined || this.#watchFailures === 0) return;
    pool.otherNodes?.moveTo(responsive);
    this.#openWatch();
  }

  /** MC4: a node that is cut off keeps its watch alive, but never reports another change. */
  #searchController(watched: string, pauseMs = CONTROLLER_SEARCH.firstMs): void {
    if (this.#closed) return;
    const { environment, pool } = this.#parts;
    const search = async (): Promise<void> => {
      const other = await this.#askOthers(watched, ({ controllerId }) => controllerId !== -1);
      if (this.#controllerSearch !== timer) return;
      if (other === undefined) {
        this.#searchController(watched, Math.min(CONTROLLER_SEARCH.maxMs, CONTROLLER_SEARCH.factor * pauseMs));
      } else {
        pool.otherNodes?.moveTo(other);
        this.#openWatch();
      }
    };
    const timer = environment.timers.after(pauseMs, () => void search());
    this.#controllerSearch = timer;
  }

  #endControllerSearch(): void {
    this.#controllerSearch?.cancel();
    this.#controllerSearch = undefined;
  }

  #armAgeTimer(delayMs: number): void {
    const { metadataMaxAgeMs } = this.#parts.options;
    this.#ageTimer = this.#parts.environment.timers.after(delayMs, () => {
      const remainingMs = this.#lastResponseMs + metadataMaxAgeMs - this.#now();
      if (remainingMs <= 0) this.requestRefresh();
      this.#armAgeTimer(remainingMs <= 0 ? metadataMaxAgeMs : remainingMs);
    });
  }

  /** Unrelated changes do not end the wait, or two callers waiting for missing topics would wake each other forever. */
  #pauseUntilKnown(name: string, pauseMs: number): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        timer.cancel();
        stop();
        resolve();
      };
      const timer = this.#parts.environment.timers.after(pauseMs, end);
      const stop = this.#changed.add(() => {
        if (this.#topics.has(name)) end();
      });
    });
  }

  #logFailure(thrown: unknown): void {
    const error = toBarnabasError(thrown);
    // The pool reports an unreachable cluster.
    if (this.#closed || isUnreachable(error)) return;
    this.#parts.environment.logger.warn('Failed to fetch cluster metadata', {
      error: error.message,
      action: 'check the error; the client keeps retrying',
    });
  }

  #now(): number {
    return this.#parts.environment.clock.monotonic();
  }
}

function missingTopicNotice(topic: string, error: BarnabasError | undefined): WaitNotice {
  if (error === undefined || error.errorName === 'UNKNOWN_TOPIC_OR_PARTITION') return noSuchTopic(topic);
  return {
    message: `Topic ${topic} is not available yet`,
    error: error.message,
    action: 'no action is needed unless this persists; the client keeps retrying',
  };
}

function unknownTopicError(topic: string, timeoutMs: number): BarnabasError {
  return new BarnabasError(
    'UNKNOWN_TOPIC_OR_PARTITION',
    `Topic ${topic} is not present in metadata after ${timeoutMs} ms. Create the topic, or check its name.`,
    { topic },
  );
}
