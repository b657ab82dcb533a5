/**
 * Reads partitions from their leaders, using one Fetch stream per node for all of the session's partitions, within one
 * byte window. After a leader change or a broken stream it resumes where the last data ended, without loss or
 * duplicates. A reader that specifies its rack reads from the replica that the leader selects, and falls back to the
 * leader if that replica fails.
 *
 * The session neither decodes batches nor chooses offsets. An error that it cannot recover from (an offset out of
 * range, a truncated log, a recreated topic, a missing permission) ends the subscription.
 */
import type { Caller, StreamMemory } from '@barnabas/rpc';
import type { Timer } from '@barnabas/common';
import type { BarnabasError, v1 } from '@barnabas/protocol';
import { backoffMs } from '../cluster/backoff.js';
import type { ClusterRouter, LeaderEndpoint } from '../cluster/cluster-router.js';
import type { PartitionMetadata } from '../cluster/cluster-view.js';
import { isUnreachable } from '../cluster/node-pool.js';
import { CreditWindow } from './credit-window.js';
import { LeaderFetchStream } from './leader-fetch-stream.js';
import { PartitionFetcher } from './partition-fetcher.js';
import { isBeingRestored, topicReplaced } from './replaced-topics.js';
import type { FetchLimits, FetchListener, FetchPosition, PartitionToRead } from './partition-fetcher.js';

/** Options of a `FetchSession`. */
export interface FetchSessionOptions extends FetchLimits {
  /** The limit on unreleased bytes plus unused credit. Each node may exceed it by one message. */
  readonly windowBytes: number;
  /** Applies `windowBytes` to each node separately, so that an idle node cannot keep the credit that the others need. */
  readonly isWindowPerNode?: boolean;
  /** The caller on whose behalf a node reads. */
  readonly onBehalfOf?: Caller | undefined;
  /** On a node: charged for unreleased data. Data that does not fit is discarded, and fetched again when it does. */
  readonly memory?: StreamMemory | undefined;
}

/** A partition being read. */
export interface FetchSubscription {
  /** The offset after the last data delivered. */
  readonly nextOffset: number;
  /** The id of the topic being read; undefined until one is. */
  readonly topicId: string | undefined;
  /** Whether a node is currently known to serve the partition. */
  readonly isServed: boolean;
  /** Stops delivery. Data already delivered must still be released. */
  close(): void;
  /**
   * Like `close`, but keeps the stream to the node open, and calls `onLost` when it ends. A node ends a stream whose
   * caller has lost a permission. Does nothing and returns undefined unless a node has accepted the subscription.
   */
  park?(onLost: () => void): ParkedSubscription | undefined;
  /** On a node: the number of clients that receive the data, for the broker's traffic metrics. */
  setReaders?(count: number): void;
}

export interface ParkedSubscription {
  /** The leader epoch of the last record delivered; -1 if unknown. */
  readonly lastEpoch: number;
  readonly close: () => void;
}

/** The objects that accompany delivered data. */
const DATA_OVERHEAD_BYTES = 768;

interface Attached {
  readonly stream: LeaderFetchStream;
  readonly endpoint: LeaderEndpoint;
  /** The `onLost` callbacks of parked subscriptions. */
  readonly parked: Set<() => void>;
}

/** Reads partitions within one byte window, and resumes after leader changes and broken streams. */
export class FetchSession {
  readonly #router: ClusterRouter;
  readonly #options: FetchSessionOptions;
  readonly #window: CreditWindow<LeaderFetchStream>;
  readonly #fetchers = new Set<PartitionFetcher>();
  readonly #streams = new Map<string, Attached>();
  readonly #stopListening: () => void;
  #isPassDue = false;
  #isClosed = false;
  #credit: 'withheld' | 'waiting' | 'granted';
  #isWaitingForMemory = false;
  #hasWarnedUnfiltered = false;
  #wakeTimer: Timer | undefined;
  #wakeAtMs = Number.POSITIVE_INFINITY;

  /** Creates a session without subscriptions. */
  constructor(router: ClusterRouter, options: FetchSessionOptions) {
    this.#router = router;
    this.#options = options;
    this.#credit = options.memory === undefined ? 'granted' : 'withheld';
    this.#window = new CreditWindow(options.windowBytes, options.isWindowPerNode);
    this.#stopListening = router.onChange(() => this.#requestPass());
  }

  /** Bytes delivered and not released. */
  get unreleasedBytes(): number {
    return this.#window.unreleased;
  }

  /** Starts reading a partition at an offset. `limits` overrides the session's limits. */
  subscribe(
    partition: PartitionToRead,
    position: FetchPosition,
    listener: FetchListener,
    limits: FetchLimits = this.#options,
  ): FetchSubscription {
    const fetcher = new PartitionFetcher(partition, position, listener, limits, this.#now());
    this.#fetchers.add(fetcher);
    this.#requestPass();
    return {
      get nextOffset() {
        return fetcher.nextOffset;
      },
      get topicId() {
        return fetcher.topicId;
      },
      get isServed() {
        return fetcher.isServed;
      },
      close: () => this.#closeFetcher(fetcher),
      setReaders: (count) => fetcher.setReaders(count),
      park: (onLost) => this.#park(fetcher, onLost),
    };
  }

  /** Cancels all streams and subscriptions. */
  close(): void {
    this.#isClosed = true;
    this.#stopListening();
    this.#wakeTimer?.cancel();
    for (const { stream } of this.#streams.values()) stream.cancel();
    this.#streams.clear();
    this.#fetchers.clear();
  }

  #requestPass(): void {
    if (this.#isPassDue || this.#isClosed) return;
    this.#isPassDue = true;
    queueMicrotask(() => {
      this.#isPassDue = false;
      if (!this.#isClosed && !this.#isWaitingForMemory) this.#pass();
    });
  }

  /** Routes every partition to the node that currently serves it. */
  #pass(): void {
    const nowMs = this.#now();
    for (const fetcher of this.#fetchers) this.#route(fetcher, nowMs);
    for (const [address, { stream, parked }] of this.#streams) {
      if (stream.subscriptions === 0 && parked.size === 0) this.#dropStream(address);
    }
  }

  #route(fetcher: PartitionFetcher, nowMs: number): void {
    const topic = this.#router.view.topic(fetcher.topic);
    const match = fetcher.match(topic?.topicId);
    if (match === 'recreated' && topic !== undefined && !isBeingRestored(fetcher, topic)) {
      this.#closeFetcher(fetcher);
      fetcher.fail(topicReplaced(fetcher, topic));
      return;
    }
    if (match !== 'same') {
      // The metadata is stale, or the topic was deleted and the group will revoke the partition, or a restore is running.
      fetcher.detach();
      this.#router.view.requestRefresh();
      this.#wakeAt(nowMs + this.#router.options.retryBackoffMaxMs);
      return;
    }
    const leader = this.#router.leader(fetcher.topic, fetcher.partition);
    if (leader === undefined) {
      const rejection = this.#router.view.refusal?.(fetcher.topic);
      if (rejection !== undefined && rejection.atMs >= fetcher.startedMs) {
        this.#closeFetcher(fetcher);
        fetcher.fail(rejection.error);
        return;
      }
      // Without a leader there is nothing to read from. onChange or this timer triggers the next attempt.
      this.#wakeAt(nowMs + this.#router.options.retryBackoffMaxMs);
      return;
    }
    const { preferredReplica } = fetcher;
    const preferredId = preferredReplica.forLeaderEpoch(leader.leaderEpoch, nowMs);
    // Read from the leader while the replica is unreachable, or is out of sync and would silently withhold records.
    const isUsable = preferredId !== undefined && !isOutOfSync(topic?.partitions[fetcher.partition], preferredId);
    const replica = isUsable ? this.#router.replica(leader, preferredId) : undefined;
    const endpoint = replica ?? leader;
    if (fetcher.isAt(endpoint.address) && nowMs < preferredReplica.recheckAtMs) {
      this.#wakeAt(preferredReplica.recheckAtMs);
      return;
    }
    if (fetcher.isPausing(nowMs, endpoint)) {
      this.#wakeAt(fetcher.retryAtMs);
      return;
    }
    fetcher.detach();
    const { stream } = this.#attach(endpoint);
    const rack = replica === undefined ? preferredReplica.recheckWithLeader(nowMs) : preferredReplica.rack;
    this.#wakeAt(preferredReplica.recheckAtMs);
    fetcher.attach(stream, endpoint, rack, {
      admit: (response) => this.#admit(fetcher, response),
      received: (bytes) => {
        this.#router.reportAnswer(endpoint, 'partition');
        this.#window.received(stream, bytes);
      },
      release: (bytes) => {
        if (bytes > 0) this.#options.memory?.release(bytes + DATA_OVERHEAD_BYTES);
        this.#window.release(stream, bytes);
      },
      topUp: () => this.#window.distribute(),
      onEnd: (error) => {
        if (replica === undefined) this.#onEnd(fetcher, endpoint, error);
        else this.#onReplicaEnd(fetcher, endpoint, error);
      },
      onUnfiltered: () => this.#warnUnfiltered(endpoint),
      onNearer: (brokerId) => {
        preferredReplica.named(brokerId, leader.leaderEpoch, this.#now());
        this.#requestPass();
      },
    });
  }

  /**
   * A subscription's first response needs no credit, and shows whether there is a backlog. Memory for a backlog is
   * reserved first, so that a crowd of new readers does not fetch data only to discard it.
   */
  #startCredit(memory: StreamMemory, { nextOffset, lastStableOffset }: v1.FetchResponse): void {
    const grant = (): void => {
      this.#credit = 'granted';
      for (const { stream } of this.#streams.values()) this.#window.add(stream);
    };
    this.#credit = 'waiting';
    if (nextOffset < lastStableOffset) memory.whenAvailable(this.#options.maxBytes, grant);
    else grant();
  }

  /** Credit cannot be revoked, so a session that is denied memory closes its streams until it gets some. */
  #admit(fetcher: PartitionFetcher, response: v1.FetchResponse): boolean {
    const { memory } = this.#options;
    if (memory === undefined) return true;
    if (this.#credit === 'withheld') this.#startCredit(memory, response);
    const bytes = response.batches.length;
    if (bytes === 0 || memory.tryHold(bytes + DATA_OVERHEAD_BYTES)) return true;
    this.#isWaitingForMemory = true;
    for (const address of [...this.#streams.keys()]) this.#dropStream(address);
    const fetchers = [...this.#fetchers];
    for (const each of fetchers) each.detach();
    // Resume with the denied partition, so that the first one does not always take the memory.
    for (const earlier of fetchers.slice(0, fetchers.indexOf(fetcher))) {
      this.#fetchers.delete(earlier);
      this.#fetchers.add(earlier);
    }
    memory.whenAvailable(bytes + DATA_OVERHEAD_BYTES, () => {
      this.#isWaitingForMemory = false;
      this.#requestPass();
    });
    return false;
  }

  #warnUnfiltered({ address }: LeaderEndpoint): void {
    if (this.#hasWarnedUnfiltered) return;
    this.#hasWarnedUnfiltered = true;
    this.#router.environment.logger.warn(
      'Node does not support filters, so its records are filtered after the transfer',
      {
        address,
        action: 'upgrade the node to save bandwidth',
      },
    );
  }

  #attach(endpoint: LeaderEndpoint): Attached {
    const { address } = endpoint;
    const existingStream = this.#streams.get(address);
    if (existingStream !== undefined) return existingStream;
    const stream: LeaderFetchStream = new LeaderFetchStream({
      channel: this.#router.channel(address),
      onBehalfOf: this.#options.onBehalfOf,
      onDropped: () => this.#window.distribute(),
      onClosed: (error) => {
        if (this.#streams.get(address)?.stream === stream) this.#streams.delete(address);
        this.#window.remove(stream);
        if (isUnreachable(error)) this.#router.reportUnreachable(endpoint);
        for (const onLost of [...attached.parked]) onLost();
      },
    });
    const attached: Attached = { stream, endpoint, parked: new Set() };
    this.#streams.set(address, attached);
    if (this.#credit === 'granted') this.#window.add(stream);
    // This still announces that responses may be bundled.
    else stream.grant(0);
    return attached;
  }

  #onEnd(fetcher: PartitionFetcher, endpoint: LeaderEndpoint, error: BarnabasError): void {
    const { environment, options } = this.#router;
    this.#router.reportRefusal(endpoint, fetcher, error);
    if (fetcher.isFinal(error)) {
      this.#fetchers.delete(fetcher);
      fetcher.fail(error);
      return;
    }
    const policy = { baseMs: options.retryBackoffMs, maxMs: options.retryBackoffMaxMs };
    fetcher.pause(endpoint, this.#now() + backoffMs(policy, fetcher.failures + 1, environment.random));
    this.#requestPass();
  }

  /**
   * After any error from a follower, return to the leader, which also decides whether an offset is out of range or
   * deleted.
   */
  #onReplicaEnd(fetcher: PartitionFetcher, endpoint: LeaderEndpoint, error: BarnabasError): void {
    this.#router.reportRefusal(endpoint, fetcher, error);
    fetcher.preferredReplica.failed(this.#now());
    this.#requestPass();
  }

  #closeFetcher(fetcher: PartitionFetcher): void {
    this.#fetchers.delete(fetcher);
    fetcher.detach();
    this.#requestPass();
  }

  #park(fetcher: PartitionFetcher, onLost: () => void): ParkedSubscription | undefined {
    const stream = fetcher.acceptedStream;
    const attached = stream && this.#streams.get(stream.address);
    if (attached === undefined || attached.stream !== stream) return undefined;
    attached.parked.add(onLost);
    attached.stream.hasParked = true;
    this.#closeFetcher(fetcher);
    const close = (): void => {
      attached.parked.delete(onLost);
      this.#requestPass();
    };
    return { lastEpoch: fetcher.lastEpoch, close };
  }

  #dropStream(address: string): void {
    const attached = this.#streams.get(address);
    if (attached === undefined) return;
    this.#streams.delete(address);
    attached.stream.cancel();
    this.#window.remove(attached.stream);
    for (const onLost of [...attached.parked]) onLost();
  }

  #wakeAt(atMs: number): void {
    if (atMs >= this.#wakeAtMs) return;
    this.#wakeTimer?.cancel();
    this.#wakeAtMs = atMs;
    this.#wakeTimer = this.#router.environment.timers.after(atMs - this.#now(), () => {
      this.#wakeAtMs = Number.POSITIVE_INFINITY;
      this.#requestPass();
    });
  }

  #now(): number {
    return this.#router.environment.clock.monotonic();
  }
}

function isOutOfSync(partition: PartitionMetadata | undefined, brokerId: number): boolean {
  return partition?.replicas.includes(brokerId) === true && !partition.isr.includes(brokerId);
}
