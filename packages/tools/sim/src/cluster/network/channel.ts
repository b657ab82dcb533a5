/**
 * The connection from one process to one address, with the timing of GrpcChannel. It runs the real Dialer and
 * ConnectionMonitor, and models what grpc-js does around them:
 *
 *   - an idle connection is never probed, and a waiting call is protected by a keepalive of 10 + 20 s
 *   - a stream of the public API fails after three heartbeat intervals of silence, but its connection is kept
 *   - after a failed attempt to connect, calls fail at once until an attempt in the background succeeds
 */
import type { Socket } from 'node:net';
import { messageOf } from '@barnabas/common';
import type { Clock, Timer } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { ClientLimits } from '@barnabas/rpc';
import {
  ConnectionMonitor,
  Dialer,
  hasHeartbeats,
  HEARTBEAT_HEADER,
  heartbeatTimeout,
  MISSED_INTERVALS,
} from '@barnabas/rpc/transport';
import type { OutgoingCall } from '@barnabas/rpc/transport';
import type { Scope } from '../../kernel/scheduler.js';
import type { ClientEnd } from './call-endpoints.js';
import type { Call } from './call.js';
import type { Connection } from './connection.js';
import type { SimulatedSocket } from './socket.js';

export type ChannelLimits = Pick<ClientLimits, 'heartbeatIntervalMs' | 'hasAlternative' | 'alternativesOf'>;

/** Only a controller has an alternative. */
export const NODE_LIMITS: ChannelLimits = {
  heartbeatIntervalMs: 10_000,
  hasAlternative: (address) => address.endsWith(':7800'),
};

export interface ChannelPorts {
  readonly scope: Scope;
  readonly clock: Clock;
  /** The current IP address of a name. */
  lookup(name: string): string;
  dial(address: string): SimulatedSocket;
  /** Returns a connection that is not established yet. */
  newConnection(): Connection;
  /** Whether the server cannot respond on the connection. */
  isSilent(connection: Connection): boolean;
}

const KEEPALIVE_TIME_MS = 10_000;
const KEEPALIVE_TIMEOUT_MS = 20_000;
const CONNECT_TIMEOUT_MS = 10_000;
const PROBE_TIMEOUT_MS = 1_500;
const MIN_BACKOFF_MS = 100;
const MAX_BACKOFF_MS = 1_000;

const networkError = (message: string): BarnabasError =>
  new BarnabasError('NETWORK_EXCEPTION', `${message} on the simulated connection`, { status: 'UNAVAILABLE' });

export class Channel {
  readonly #dialer: Dialer;
  #connection: Connection | undefined;
  #monitor: ConnectionMonitor | undefined;
  #keepalive: Timer | undefined;
  /** The error of the last attempt to connect, until another one succeeds. */
  #failure: BarnabasError | undefined;
  #backoffMs = MIN_BACKOFF_MS;
  #isPingDue = false;

  constructor(
    private readonly address: string,
    private readonly limits: ChannelLimits,
    private readonly ports: ChannelPorts,
  ) {
    this.#dialer = this.#dialerOf(address, CONNECT_TIMEOUT_MS);
  }

  open(outgoing: OutgoingCall, request: unknown): ClientEnd {
    if (this.#failure !== undefined) throw this.#failure;
    const connection = this.#connection?.isUsable === true ? this.#connection : this.#connect();
    const call = connection.open(outgoing, request);
    if (this.#isPingDue) this.#ping(connection);
    const intervalMs = Number(outgoing.headers[HEARTBEAT_HEADER] ?? this.limits.heartbeatIntervalMs);
    if (hasHeartbeats(outgoing.name)) this.#expectHeartbeats(connection, call, intervalMs, 0);
    return call.client;
  }

  disconnect(error: BarnabasError): void {
    this.#connection?.breakSide('client', error);
    this.#dialer.disconnect(error);
  }

  #dialerOf(address: string, connectTimeoutMs: number): Dialer {
    const { scope, clock, lookup, dial } = this.ports;
    return new Dialer(
      address,
      { ...this.limits, connectTimeoutMs },
      {
        timers: scope,
        nowMs: () => clock.monotonic(),
        lookup: (name) => Promise.resolve([lookup(name)]),
        connect: () => dial(address) as unknown as Socket,
      },
    );
  }

  #connect(): Connection {
    const connection = this.ports.newConnection();
    this.#monitor?.stop();
    this.#keepalive?.cancel();
    [this.#connection, this.#isPingDue] = [connection, false];
    this.#dialer.connect({ port: 0 }).then(
      (socket) => this.#onConnected(connection, socket as unknown as SimulatedSocket),
      (error: unknown) => this.#onFailed(connection, networkError(messageOf(error))),
    );
    return connection;
  }

  #onConnected(connection: Connection, socket: SimulatedSocket): void {
    const { scope, isSilent } = this.ports;
    [this.#failure, this.#backoffMs] = [undefined, MIN_BACKOFF_MS];
    connection.establish(socket.server);
    const monitored = {
      /** A server that can respond responds to every ping, so this need not count real bytes. */
      get bytesRead(): number {
        return isSilent(connection) ? socket.bytesRead : ++socket.bytesRead;
      },
      get hasCalls(): boolean {
        return connection.hasCalls;
      },
      ping(): void {},
      destroy: () => connection.breakSide('client', networkError('silence')),
    };
    this.#monitor = new ConnectionMonitor(monitored, () => this.#canReplace(connection), scope);
    this.#schedulePing(connection);
  }

  #onFailed(connection: Connection, failure: BarnabasError): void {
    connection.breakSide('client', failure);
    // A call has started another attempt since `disconnect`.
    if (this.#connection !== connection) return;
    this.#failure = failure;
    this.ports.scope.after(this.#backoffMs, () => this.#connect(), 'reconnects');
    this.#backoffMs = Math.min(MAX_BACKOFF_MS, 2 * this.#backoffMs);
  }

  #canReplace(connection: Connection): Promise<boolean> {
    const addresses = connection.isUsable ? [this.address, ...(this.limits.alternativesOf?.(this.address) ?? [])] : [];
    const probes = addresses.map((address) => this.#dialerOf(address, PROBE_TIMEOUT_MS).connect({ port: 0 }));
    return Promise.any(probes).then(
      () => true,
      () => false,
    );
  }

  #schedulePing(connection: Connection): void {
    this.#keepalive = this.ports.scope.after(KEEPALIVE_TIME_MS, () => this.#ping(connection), 'keepalive');
  }

  /** On an idle connection, the ping waits for the next call. */
  #ping(connection: Connection): void {
    this.#isPingDue = !connection.hasCalls;
    if (this.#isPingDue) return;
    if (!this.ports.isSilent(connection)) return this.#schedulePing(connection);
    const onTimeout = (): void => {
      if (this.ports.isSilent(connection)) connection.breakSide('client', networkError('keepalive timeout'));
      else this.#schedulePing(connection);
    };
    this.#keepalive = this.ports.scope.after(KEEPALIVE_TIMEOUT_MS, onTimeout, 'keepalive');
  }

  /** Counts half intervals, as HeartbeatTimer does. The heartbeats themselves are not sent. */
  #expectHeartbeats(connection: Connection, call: Call, intervalMs: number, silentTicks: number): void {
    const tick = (): void => {
      if (call.isClientOver) return;
      const ticks = this.ports.isSilent(connection) ? silentTicks + 1 : 0;
      if (ticks <= 2 * MISSED_INTERVALS) this.#expectHeartbeats(connection, call, intervalMs, ticks);
      else call.client.abortStream(heartbeatTimeout(MISSED_INTERVALS * intervalMs));
    };
    this.ports.scope.after(intervalMs / 2, tick, 'expects a heartbeat');
  }
}
