/**
 * Routes requests: finds the node that currently serves a partition, and calls that node or any other. Producers,
 * fetchers, admin and a gateway share one router.
 *
 * It owns no streams (see LeaderProduceStream and LeaderFetchStream) and does not decide what to retry. Its callers do,
 * and report what they learn to it.
 */
import { currentLeaderOf } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { CallOptions, Channel, Environment } from '@barnabas/rpc';
import type { ConnectionOptions } from '../options/connection-options.js';
import type { TopicPartition } from '../records/records.js';
import { BrokerEndpoints } from './broker-endpoints.js';
import type { Endpoint } from './broker-endpoints.js';
import type { ClusterView } from './cluster-view.js';
import type { NodeCallOptions, NodePool } from './node-pool.js';
import type { WaitWarnings } from './wait-warnings.js';

/** The dependencies of a `ClusterRouter`. */
export interface ClusterRouterParts<Env extends Environment = Environment> {
  /** The cluster metadata used for routing. */
  readonly view: ClusterView;
  /** The pool for calls that any node can serve. */
  readonly pool: NodePool;
  /** The clock, timers, randomness, logger and metrics in use. */
  readonly environment: Env;
  /** The connection timeouts, backoff and routing. */
  readonly options: ConnectionOptions;
}

/** The destination of a partition's requests, and the leader that it represents. */
export interface LeaderEndpoint extends Endpoint {
  /** The partition's leader epoch, which increases with each leader change. */
  readonly leaderEpoch: number;
}

/**
 * Identifies a leader by broker, epoch and route, so that a caller backing off from one leader need not wait before
 * trying another. The address is excluded, or each of several failed gateways would count as a different leader.
 */
export function leaderName({ brokerId, leaderEpoch, isDirect }: LeaderEndpoint): string {
  return `${brokerId}/${leaderEpoch}/${isDirect ? 'direct' : 'through'}`;
}

/** Finds and calls the node that serves a partition. Applications do not use it directly. */
export class ClusterRouter<Env extends Environment = Environment> {
  /** @internal The cluster metadata used for routing. */
  readonly view: ClusterView;
  /** @internal Logs warnings about long waits. */
  readonly waits?: WaitWarnings | undefined;
  /** @internal The bootstrap addresses, for services that only gateways have. */
  readonly bootstrap?: readonly string[];
  readonly #parts: ClusterRouterParts<Env>;
  readonly #endpoints: BrokerEndpoints;
  #isClosed = false;

  /** @internal Creates a router. Applications use `BarnabasClient.router`. */
  constructor(parts: ClusterRouterParts<Env>) {
    this.view = parts.view;
    this.waits = parts.pool.waits;
    this.bootstrap = parts.pool.bootstrap;
    this.#parts = parts;
    this.#endpoints = new BrokerEndpoints(parts);
  }

  /** The clock, timers, randomness, logger and metrics in use. */
  get environment(): Env {
    return this.#parts.environment;
  }

  /** @internal The connection timeouts, backoff and routing. */
  get options(): ConnectionOptions {
    return this.#parts.options;
  }

  /**
   * @internal Returns the node that currently serves the partition. Returns undefined while the partition is unknown or
   * leaderless (and requests a metadata refresh), or while its leader is being probed. `onChange` signals when to call
   * again.
   */
  leader(topic: string, partition: number): LeaderEndpoint | undefined {
    const known = this.view.topic(topic)?.partitions[partition];
    // A broker is fenced before the last of its partitions has a new leader.
    if (known === undefined || known.leader < 0 || this.view.broker(known.leader)?.fenced === true) {
      this.view.requestRefresh();
      return undefined;
    }
    const endpoint = this.#endpoints.endpoint(known.leader);
    if (endpoint === undefined) return undefined;
    const { brokerId, address, isDirect } = endpoint;
    return { brokerId, address, isDirect, leaderEpoch: known.leaderEpoch };
  }

  /** @internal Returns the endpoint of a follower replica, or undefined while it is not directly reachable. */
  replica({ leaderEpoch }: LeaderEndpoint, brokerId: number): LeaderEndpoint | undefined {
    const endpoint = this.#endpoints.endpoint(brokerId);
    return endpoint?.isDirect === true ? { ...endpoint, leaderEpoch } : undefined;
  }

  /** @internal Returns the shared channel to a `host:port` address. */
  channel(address: string): Channel {
    return this.#parts.pool.channel(address);
  }

  /** @internal Makes a call that any node can serve; see NodePool. */
  callAnyNode<T>(run: (channel: Channel, options: CallOptions) => Promise<T>, options?: NodeCallOptions): Promise<T> {
    return this.#parts.pool.call(run, options);
  }

  /**
   * @internal Reports that the endpoint responded. `partition` reports instead that a request for a partition succeeded
   * there.
   */
  reportAnswer(endpoint: Endpoint, scope: 'node' | 'partition' = 'node'): void {
    if (scope === 'node') this.#parts.pool.succeeded(endpoint.address);
    else this.#endpoints.served(endpoint);
  }

  /** @internal Reports that a stream or call to the endpoint broke or received no response. */
  reportUnreachable(endpoint: Endpoint): void {
    this.#endpoints.failed(endpoint);
    this.view.requestRefresh();
  }

  /** @internal Updates metadata and routing after the endpoint rejected a request for a partition. */
  reportRefusal(endpoint: Endpoint, { topic, partition }: TopicPartition, error: BarnabasError): void {
    const isElsewhere = error.errorName === 'NOT_LEADER_OR_FOLLOWER' || error.errorName === 'NOT_COORDINATOR';
    if (isElsewhere) this.#endpoints.reportCannotForward(endpoint);
    if (error.errorName === 'UNKNOWN_LEADER_EPOCH') {
      // Either the node's metadata is stale, or the topic was recreated and ours describes the deleted one.
      this.#endpoints.isBehind(endpoint);
      this.view.doubtLeader(topic, partition);
      this.view.requestRefresh();
    }
    const leader = currentLeaderOf(error);
    if (leader !== undefined) {
      const known = this.view.topic(topic)?.partitions[partition];
      const isHintOutdated = known?.leader === endpoint.brokerId && leader.leaderEpoch < known.leaderEpoch;
      if (isHintOutdated) this.view.doubtLeader(topic, partition);
      this.view.learnLeader(topic, partition, leader);
    }
    if (error.action === 'refresh-metadata' || error.action === 'retry-elsewhere') this.view.requestRefresh();
  }

  /** @internal Calls the listener when the result of `leader` may have changed. */
  onChange(listener: () => void): () => void {
    const stops = [this.view.onChange(listener), this.#endpoints.onChange(listener)];
    return () => {
      for (const stop of stops) stop();
    };
  }

  /** @internal Once the router is closed, callers must not retry. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** @internal Stops routing. The view and the pool must be closed separately. */
  close(): void {
    this.#isClosed = true;
    this.#endpoints.close();
  }
}
