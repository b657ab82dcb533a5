/**
 * Makes the calls that any node can serve: metadata, admin and producer ids. Uses one node as long as it responds, then
 * fails over to the next: first the bootstrap list, then the brokers in the metadata, with a backoff after each full
 * round.
 *
 * It is unaware of partitions and leaders; see ClusterRouter.
 */
import { sleep } from '@barnabas/common';
import type { Timer } from '@barnabas/common';
import { BarnabasError, toBarnabasError, v1 } from '@barnabas/protocol';
import type { CallOptions, Channel, Connector, Environment } from '@barnabas/rpc';
import type { ConnectionOptions } from '../options/connection-options.js';
import { backoffMs } from './backoff.js';
import { waitsOf } from './wait-warnings.js';
import type { WaitNotice, WaitWarnings } from './wait-warnings.js';

/** The dependencies of a `NodePool`. */
export interface NodePoolParts {
  /** `host:port` addresses. Empty for a gateway, which learns brokers from the metadata log and so has no detours. */
  readonly bootstrap: readonly string[];
  /** Opens the channels to nodes. */
  readonly connector: Connector;
  /** The clock, timers, randomness, logger and metrics in use. */
  readonly environment: Environment;
  /** The connection timeouts, backoff and routing. */
  readonly options: ConnectionOptions;
  /** Logs warnings about long waits. By default none are logged. */
  readonly waits?: WaitWarnings;
}

/** Options of a call that any node can serve. */
export interface NodeCallOptions {
  /** Includes retries. Defaults to default.api.timeout.ms. */
  readonly timeoutMs?: number;
}

/** @internal Finds a replacement for a node that is silent or cut off. */
export interface OtherNodes {
  /** A few of the other nodes, chosen at random. */
  than(address: string): readonly string[];
  /** Requests the brokers from them. Resolves with the first usable response, if there is one. */
  ask(
    silent: string,
    isUsable?: (response: v1.GetMetadataResponse) => boolean,
  ): Promise<{ address: string; response: v1.GetMetadataResponse } | undefined>;
  /** Makes the node the current one. */
  moveTo(address: string): void;
}

/** Shorter than the check interval of WaitWarnings. */
const PROBE_MS = 2_500;
/** How often a call without a response is reported to `onSlowCall`. */
const SLOW_CALL_MS = 1_000;
/** One machine may hold several of the nodes. */
const NODES_ASKED_AT_ONCE = 3;

/** Makes the calls that any node can serve, and fails over when a node does not respond. */
export class NodePool {
  /** The configured `host:port` bootstrap addresses. */
  readonly bootstrap: readonly string[];
  /** Logs warnings about long waits. */
  readonly waits?: WaitWarnings | undefined;
  /** @internal The monotonic time at which each bootstrap node was last unreachable. */
  readonly bootstrapFailedAtMs?: Map<string, number> = new Map();
  /** @internal Called repeatedly while a call waits for the node at this address. */
  onSlowCall?: ((address: string) => void) | undefined;
  /** @internal Optional, so that a program's own pool need not have it. */
  readonly otherNodes?: OtherNodes = {
    than: (address) => this.#othersThan(address),
    ask: (silent, isUsable = () => true) => this.#askOthers(silent, isUsable),
    moveTo: (address) => {
      const index = this.#addresses().indexOf(address);
      if (index !== -1) this.#current = index;
    },
  };
  readonly #parts: NodePoolParts;
  #others: readonly string[] = [];
  #current = 0;
  #closed = false;
  readonly #responsive = new Set<string>();
  /** The error from probing a node that has never responded. */
  #probeError: BarnabasError | undefined;

  /** Creates a pool, without connecting. */
  constructor(parts: NodePoolParts) {
    this.#parts = parts;
    this.bootstrap = parts.bootstrap;
    this.waits = parts.waits;
  }

  /** The current node. Throws BROKER_NOT_AVAILABLE if there is no bootstrap list and no broker is serving. */
  get address(): string {
    const all = this.#addresses();
    const address = all[this.#current % Math.max(1, all.length)];
    if (address === undefined)
      throw new BarnabasError('BROKER_NOT_AVAILABLE', 'No broker is available. Wait and retry.');
    return address;
  }

  /** The current bootstrap address. */
  get bootstrapAddress(): string {
    return this.bootstrap[this.#current % this.bootstrap.length] as string;
  }

  /** Returns a different bootstrap address, preferably a responsive one, or undefined if there is none. */
  bootstrapOtherThan(address: string): string | undefined {
    const others = this.bootstrap.filter((other) => other !== address);
    return others.find((other) => this.#responsive.has(other)) ?? others[0];
  }

  /** Sets the brokers to fall back on when the bootstrap nodes do not respond. */
  setBrokers(addresses: readonly string[]): void {
    this.#others = addresses.filter((address) => !this.bootstrap.includes(address));
  }

  /** Returns the shared channel to a `host:port` address. */
  channel(address: string): Channel {
    return this.#parts.connector.channel(address);
  }

  /** Reports that the node responded. */
  succeeded(address: string): void {
    this.#probeError = undefined;
    this.#responsive.add(address);
  }

  /** Reports that the node is unreachable. If it was the current node, moves on to the next. */
  failed(address: string): void {
    this.#responsive.delete(address);
    if (this.bootstrap.includes(address))
      this.bootstrapFailedAtMs?.set(address, this.#parts.environment.clock.monotonic());
    if (this.#addresses().length === 0) return;
    if (address === this.address) this.#current = (this.#current + 1) % this.#addresses().length;
    else if (address === this.bootstrapAddress) this.#current++;
  }

  /** Whether the node responded to its last call. */
  isAnswering(address: string): boolean {
    return this.#responsive.has(address);
  }

  /**
   * Tries a unary call on one node after another until it succeeds, fails permanently or times out. Use it only for
   * idempotent calls.
   */
  async call<T>(
    run: (channel: Channel, options: CallOptions) => Promise<T>,
    { timeoutMs = this.#parts.options.defaultApiTimeoutMs }: NodeCallOptions = {},
  ): Promise<T> {
    const { environment, options } = this.#parts;
    const deadline = environment.clock.monotonic() + timeoutMs;
    let last: BarnabasError | undefined;
    const wait = waitsOf(this).begin(() => this.#noticeOf(last));
    try {
      for (let failures = 1, withoutQuorum = 0; ; failures++) {
        const remainingMs = deadline - environment.clock.monotonic();
        const result = await this.#callOnce(run, Math.max(1, Math.min(remainingMs, options.requestTimeoutMs)));
        if (!(result instanceof BarnabasError)) return result;
        // The first node may only be cut off from the controllers, so a second one is asked.
        if (result.facts?.['noQuorum'] === true && ++withoutQuorum > 1) throw result;
        last = result;
        const pauseMs = this.#pause(failures);
        if (!result.retriable || this.#closed || environment.clock.monotonic() + pauseMs >= deadline) throw result;
        await sleep(environment.timers, pauseMs);
      }
    } finally {
      wait();
    }
  }

  /** Describes the wait of a call that last failed with this error, or that has had no response yet. */
  #noticeOf(last: BarnabasError | undefined): WaitNotice | undefined {
    const addresses = this.#addresses();
    if (this.#closed || addresses.length === 0) return undefined;
    if (last !== undefined && !isUnreachable(last)) {
      return {
        message: last.message,
        action: 'no action is needed unless this persists; the call is retried until it times out',
      };
    }
    if (addresses.some((address) => this.isAnswering(address))) return undefined;
    // The call may simply be slow, so probe whether the node responds to others.
    if (last === undefined && this.#probeError === undefined) {
      void this.#probe(this.address);
      return undefined;
    }
    const error = last ?? this.#probeError;
    // The transport has diagnosed a failed handshake: a node may well be running there.
    const { problem, advice } = error?.facts ?? {};
    if (typeof problem === 'string' && typeof advice === 'string') {
      return { message: `Cannot connect to ${this.bootstrap.join(' or ')}`, error: problem, action: advice };
    }
    return {
      message: `No response from ${this.bootstrap.join(' or ')}`,
      error: error?.message,
      action:
        'start a node at that address, or set bootstrap to the address of a running node; the client keeps retrying',
    };
  }

  async #probe(address: string): Promise<void> {
    try {
      await requestBrokers(this.channel(address), PROBE_MS);
      this.succeeded(address);
    } catch (error) {
      this.#probeError = toBarnabasError(error);
    }
  }

  /** Stops further attempts. The connector must be closed separately. */
  close(): void {
    this.#closed = true;
  }

  async #callOnce<T>(
    run: (channel: Channel, options: CallOptions) => Promise<T>,
    timeoutMs: number,
  ): Promise<T | BarnabasError> {
    if (this.#closed) return new BarnabasError('INVALID_REQUEST', 'The client is closed');
    let address: string | undefined;
    let slow: Timer | undefined;
    const reportIfSlow = (waitedFor: string): void => {
      slow = this.#parts.environment.timers.after(SLOW_CALL_MS, () => {
        if (this.#closed) return;
        reportIfSlow(waitedFor);
        this.onSlowCall?.(waitedFor);
      });
    };
    try {
      address = this.address;
      if (this.onSlowCall !== undefined) reportIfSlow(address);
      const result = await run(this.channel(address), { timeoutMs });
      this.succeeded(address);
      return result;
    } catch (thrown) {
      const error = toBarnabasError(thrown);
      if (address !== undefined && isUnreachable(error)) this.failed(address);
      return error;
    } finally {
      slow?.cancel();
    }
  }

  #othersThan(address: string): readonly string[] {
    const others = this.#addresses().filter((other) => other !== address);
    const start = others.length > NODES_ASKED_AT_ONCE ? this.#parts.environment.random.below(others.length) : 0;
    return [...others.slice(start), ...others.slice(0, start)].slice(0, NODES_ASKED_AT_ONCE);
  }

  #askOthers(silent: string, isUsable: (response: v1.GetMetadataResponse) => boolean): ReturnType<OtherNodes['ask']> {
    const calls = this.#othersThan(silent).map(async (address) => {
      const response = await requestBrokers(this.channel(address), PROBE_MS);
      if (!isUsable(response)) throw new Error('The response is not usable');
      return { address, response };
    });
    return Promise.any(calls).catch(() => undefined);
  }

  /** There is no backoff during the first round over all nodes. */
  #pause(failures: number): number {
    const { environment, options } = this.#parts;
    const rounds = Math.floor(failures / Math.max(1, this.#addresses().length));
    const policy = { baseMs: options.retryBackoffMs, maxMs: options.retryBackoffMaxMs };
    return rounds === 0 ? 0 : backoffMs(policy, rounds, environment.random);
  }

  #addresses(): readonly string[] {
    return this.#parts.options.route === 'bootstrap' ? this.bootstrap : [...this.bootstrap, ...this.#others];
  }
}

/** The cheapest call that shows a node to be serving. It needs authentication, but no ACL. */
export function requestBrokers(channel: Channel, timeoutMs: number): Promise<v1.GetMetadataResponse> {
  const request = { topics: [], allowAutoTopicCreation: false, brokersOnly: true };
  return channel.client(v1.MetadataServiceDefinition).getMetadata(request, { timeoutMs });
}

/** Whether the error indicates a problem with the node rather than with the request. */
export function isUnreachable(error: BarnabasError): boolean {
  return (
    error.errorName === 'NETWORK_EXCEPTION' ||
    error.errorName === 'REQUEST_TIMED_OUT' ||
    error.errorName === 'BROKER_NOT_AVAILABLE'
  );
}
