/**
 * Tracks the address to use for each broker: its advertised address or, if that is unreachable, a bootstrap node that
 * forwards requests (a gateway).
 *
 *   unknown ──probe──▶ up ──failed──▶ unknown
 *      │ probe fails: back off and probe again; on the second consecutive failure ▼
 *   detour: through the bootstrap node for FALLBACK_ROUTE_MS, then unknown
 *      │ the bootstrap node has stale metadata: unknown
 *      │ the bootstrap node does not forward requests (it is a broker) ▼
 *   barred: like unknown, but no detour for FALLBACK_ROUTE_MS
 *
 * A probe is one small call. It detects a broker that accepts connections but never responds within
 * socket.connection.setup.timeout.ms rather than request.timeout.ms. It also prevents writes to an address that now
 * belongs to another cluster.
 */
import { BarnabasError, toBarnabasError, v1 } from '@barnabas/protocol';
import type { Environment } from '@barnabas/rpc';
import type { ConnectionOptions } from '../options/connection-options.js';
import { backoffMs } from './backoff.js';
import type { ClusterView } from './cluster-view.js';
import { Listeners } from './listeners.js';
import type { NodePool } from './node-pool.js';

/** The destination of requests for a broker's partitions. */
export interface Endpoint {
  /** The broker's `node.id`. */
  readonly brokerId: number;
  /** The `host:port` to send requests to. */
  readonly address: string;
  /** False if the node at this address forwards requests to the broker. */
  readonly isDirect: boolean;
}

export interface BrokerEndpointsParts {
  readonly view: ClusterView;
  readonly pool: NodePool;
  readonly environment: Environment;
  readonly options: ConnectionOptions;
}

const FALLBACK_ROUTE_MS = 30_000;
const PROBES_BEFORE_FALLBACK = 2;

type State =
  | { readonly kind: 'unknown' }
  | { readonly kind: 'waiting' }
  | { readonly kind: 'up' }
  | { readonly kind: 'detour'; readonly via: string; readonly untilMs: number };

interface BrokerState {
  address: string;
  state: State;
  failures: number;
  noFallbackUntilMs: number;
}

export class BrokerEndpoints {
  readonly #parts: BrokerEndpointsParts;
  readonly #brokerStates = new Map<number, BrokerState>();
  readonly #changed = new Listeners();
  #closed = false;

  constructor(parts: BrokerEndpointsParts) {
    this.#parts = parts;
  }

  /** Returns the endpoint for a broker, or undefined while it is being determined. */
  endpoint(brokerId: number): Endpoint | undefined {
    const { pool, options, view } = this.#parts;
    if (options.route === 'bootstrap') return { brokerId, address: pool.bootstrapAddress, isDirect: false };
    const address = view.broker(brokerId)?.address;
    if (address === undefined) {
      view.requestRefresh();
      return undefined;
    }
    const brokerState = this.#stateOf(brokerId, address);
    switch (brokerState.state.kind) {
      case 'up':
        return { brokerId, address, isDirect: true };
      case 'waiting':
        return undefined;
      case 'detour':
        if (this.#now() < brokerState.state.untilMs)
          return { brokerId, address: brokerState.state.via, isDirect: false };
        brokerState.state = { kind: 'unknown' };
        return this.endpoint(brokerId);
      case 'unknown':
        if (pool.isAnswering(address)) {
          brokerState.state = { kind: 'up' };
          return { brokerId, address, isDirect: true };
        }
        brokerState.state = { kind: 'waiting' };
        void this.#probe(brokerState);
        return undefined;
    }
  }

  /** Reports that a stream or call to the endpoint failed. */
  failed({ brokerId, address, isDirect }: Endpoint): void {
    this.#parts.pool.failed(address);
    const existing = this.#brokerStates.get(brokerId);
    if (!isDirect || existing === undefined || existing.address !== address || existing.state.kind !== 'up') return;
    // Probe without backoff at first: most streams break because their leader restarts, and then the probe fails within
    // one round trip.
    existing.state = { kind: 'unknown' };
  }

  /** Reports that the node used as a detour does not forward requests. */
  reportCannotForward({ brokerId, isDirect }: Endpoint): void {
    const existing = this.#brokerStates.get(brokerId);
    if (isDirect || existing === undefined || existing.state.kind !== 'detour') return;
    existing.noFallbackUntilMs = this.#now() + FALLBACK_ROUTE_MS;
    existing.state = { kind: 'unknown' };
  }

  /** Reports that the node used as a detour has older metadata than this client, so the direct route is tried again. */
  isBehind({ brokerId, isDirect }: Endpoint): void {
    const existing = this.#brokerStates.get(brokerId);
    if (!isDirect && existing?.state.kind === 'detour') existing.state = { kind: 'unknown' };
  }

  /** Calls the listener when an endpoint may have become known or changed. */
  onChange(listener: () => void): () => void {
    return this.#changed.add(listener);
  }

  close(): void {
    this.#closed = true;
  }

  #stateOf(brokerId: number, address: string): BrokerState {
    const existing = this.#brokerStates.get(brokerId);
    if (existing?.address === address) return existing;
    const fresh: BrokerState = { address, state: { kind: 'unknown' }, failures: 0, noFallbackUntilMs: 0 };
    this.#brokerStates.set(brokerId, fresh);
    return fresh;
  }

  async #probe(known: BrokerState): Promise<void> {
    const { pool, options, view } = this.#parts;
    try {
      const response = await pool
        .channel(known.address)
        .client(v1.MetadataServiceDefinition)
        .getMetadata(
          { topics: [], allowAutoTopicCreation: false, brokersOnly: true },
          { timeoutMs: options.socketConnectionSetupTimeoutMs },
        );
      if (view.clusterId !== '' && response.clusterId !== view.clusterId) throw clusterMismatchError(known.address);
    } catch (error) {
      this.#probeFailed(known, toBarnabasError(error));
      return;
    }
    known.failures = 0;
    known.state = { kind: 'up' };
    pool.succeeded(known.address);
    this.#announce();
  }

  #probeFailed(known: BrokerState, error: BarnabasError): void {
    const { environment, options, pool, view } = this.#parts;
    known.failures++;
    pool.failed(known.address);
    view.requestRefresh();
    if (this.#routeViaBootstrap(known, error)) return;
    const policy = { baseMs: options.reconnectBackoffMs, maxMs: options.reconnectBackoffMaxMs };
    environment.timers.after(backoffMs(policy, known.failures, environment.random), () => {
      known.state = { kind: 'unknown' };
      this.#announce();
    });
  }

  /** Routes through a bootstrap node, if there is one that might forward requests. */
  #routeViaBootstrap(known: BrokerState, error: BarnabasError): boolean {
    const { environment, pool } = this.#parts;
    const via = pool.bootstrapOtherThan(known.address);
    const isFallbackDisabled = this.#now() < known.noFallbackUntilMs;
    if (known.failures < PROBES_BEFORE_FALLBACK || isFallbackDisabled || via === undefined) return false;
    known.state = { kind: 'detour', via, untilMs: this.#now() + FALLBACK_ROUTE_MS };
    environment.logger.warn('Broker is unreachable at its advertised address; routing through the bootstrap address', {
      address: known.address,
      via,
      error: error.message,
      action:
        'correct advertised.listeners, allow the connection in your network, or bootstrap from a gateway and set route to bootstrap',
    });
    this.#announce();
    return true;
  }

  #announce(): void {
    if (!this.#closed) this.#changed.call();
  }

  #now(): number {
    return this.#parts.environment.clock.monotonic();
  }
}

function clusterMismatchError(address: string): BarnabasError {
  return new BarnabasError('INCONSISTENT_CLUSTER_ID', `The node at ${address} belongs to a different cluster`, {
    address,
  });
}
