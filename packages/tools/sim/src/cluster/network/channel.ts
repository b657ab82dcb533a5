/**
 * The connection from one process to one address, with the timing of the gRPC transport (GrpcChannel and Dialer). It
 * learns about a machine that has vanished no sooner than the real transport does:
 *
 *   - an idle connection is never probed, and a waiting call is protected by a keepalive of 10 + 20 s
 *   - a stream of the public API fails after three heartbeat intervals of silence, but its connection is kept
 *   - a handshake fails when it is overdue, and calls then fail at once until an attempt in the background succeeds
 */
import type { Timer } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { hasHeartbeats, MISSED_INTERVALS } from '@barnabas/rpc/transport';
import type { OutgoingCall } from '@barnabas/rpc/transport';
import type { Scope } from '../../kernel/scheduler.js';
import type { Call } from './call.js';
import type { ClientEnd } from './call-endpoints.js';
import type { Connection } from './connection.js';
import type { Links } from './links.js';

/** The `ClientLimits` that affect the timing. */
export interface ChannelLimits {
  readonly heartbeatIntervalMs: number;
  hasAlternative(address: string): boolean;
}

/** Only a controller has an alternative. */
export const NODE_LIMITS: ChannelLimits = {
  heartbeatIntervalMs: 10_000,
  hasAlternative: (address) => address.endsWith(':7800'),
};

export interface ChannelPorts {
  readonly scope: Scope;
  readonly links: Links;
  /** Resolves the address, and returns a connection that is not established yet. */
  connect(): Connection;
  /** Whether the server cannot respond on the connection. */
  isSilent(connection: Connection): boolean;
}

const KEEPALIVE_TIME_MS = 10_000;
const KEEPALIVE_TIMEOUT_MS = 20_000;
const CONNECT_TIMEOUT_MS = 10_000;
const FIRST_HANDSHAKE_MS = 500;
const HANDSHAKE_MARGIN_MS = 300;
const LOOKUP_INTERVAL_MS = 250;
const MIN_BACKOFF_MS = 100;
const MAX_BACKOFF_MS = 1_000;

const networkError = (message: string): BarnabasError =>
  new BarnabasError('NETWORK_EXCEPTION', `${message} on the simulated connection`, { status: 'UNAVAILABLE' });

export class Channel {
  #connection: Connection | undefined;
  /** The next step of the handshake, the backoff or the keepalive. */
  #timer: Timer | undefined;
  /** The error of the last attempt to connect, until another one succeeds. */
  #failure: BarnabasError | undefined;
  #backoffMs = MIN_BACKOFF_MS;
  #overdueMs: number;
  #isPingDue = false;

  constructor(
    address: string,
    private readonly limits: ChannelLimits,
    private readonly ports: ChannelPorts,
  ) {
    this.#overdueMs = limits.hasAlternative(address) ? FIRST_HANDSHAKE_MS : CONNECT_TIMEOUT_MS;
  }

  open(outgoing: OutgoingCall, request: unknown): ClientEnd {
    if (this.#failure !== undefined) throw this.#failure;
    const connection = this.#connection?.isUsable === true ? this.#connection : this.#dial(this.#overdueMs);
    const call = connection.open(outgoing, request);
    if (this.#isPingDue) this.#ping(connection);
    if (hasHeartbeats(outgoing.name)) this.#expectHeartbeats(connection, call, 0);
    return call.client;
  }

  disconnect(error: BarnabasError): void {
    const connection = this.#connection;
    this.#timer?.cancel();
    [this.#connection, this.#failure] = [undefined, undefined];
    connection?.breakSide('client', error);
  }

  #dial(timeoutMs: number): Connection {
    const connection = this.ports.connect();
    const { links } = this.ports;
    const { client, serverHost } = connection;
    const [from, to] = [client.host.name, serverHost.name];
    const handshakeMs = links.delayMs(from, to, 'handshake') + links.delayMs(to, from, 'handshake');
    const attempt = (leftMs: number): void => {
      if (!serverHost.isOff && !links.isCut(from, to) && !links.isCut(to, from)) {
        if (serverHost.listener === undefined) this.#fail(connection, 'connect ECONNREFUSED');
        else this.#establish(connection, handshakeMs);
      } else if (leftMs <= 0) this.#fail(connection, 'connect ETIMEDOUT');
      else this.#after(Math.min(leftMs, LOOKUP_INTERVAL_MS), 'connects', () => attempt(leftMs - LOOKUP_INTERVAL_MS));
    };
    [this.#connection, this.#isPingDue] = [connection, false];
    this.#after(handshakeMs, 'connects', () => attempt(timeoutMs - handshakeMs));
    return connection;
  }

  #establish(connection: Connection, handshakeMs: number): void {
    [this.#failure, this.#backoffMs] = [undefined, MIN_BACKOFF_MS];
    this.#overdueMs = 2 * handshakeMs + HANDSHAKE_MARGIN_MS;
    connection.establish();
    this.#schedulePing(connection);
  }

  #fail(connection: Connection, message: string): void {
    const failure = networkError(message);
    this.#failure = failure;
    this.#after(this.#backoffMs, 'reconnects', () => this.#dial(CONNECT_TIMEOUT_MS));
    this.#backoffMs = Math.min(MAX_BACKOFF_MS, 2 * this.#backoffMs);
    connection.breakSide('client', failure);
  }

  #schedulePing(connection: Connection): void {
    this.#after(KEEPALIVE_TIME_MS, 'keepalive', () => this.#ping(connection));
  }

  /** On an idle connection, the ping waits for the next call. */
  #ping(connection: Connection): void {
    this.#isPingDue = !connection.hasCalls;
    if (this.#isPingDue) return;
    if (!this.ports.isSilent(connection)) return this.#schedulePing(connection);
    this.#after(KEEPALIVE_TIMEOUT_MS, 'keepalive', () => {
      if (this.ports.isSilent(connection)) connection.breakSide('client', networkError('keepalive timeout'));
      else this.#schedulePing(connection);
    });
  }

  /** Counts half intervals, as HeartbeatTimer does. The heartbeats themselves are not sent. */
  #expectHeartbeats(connection: Connection, call: Call, silentTicks: number): void {
    const tick = (): void => {
      if (call.isClientOver) return;
      if (!this.ports.isSilent(connection)) this.#expectHeartbeats(connection, call, 0);
      else if (silentTicks < 2 * MISSED_INTERVALS) this.#expectHeartbeats(connection, call, silentTicks + 1);
      else call.client.abortStream(networkError('no heartbeat'));
    };
    this.ports.scope.after(this.limits.heartbeatIntervalMs / 2, tick, 'expects a heartbeat');
  }

  #after(ms: number, what: string, run: () => void): void {
    this.#timer?.cancel();
    this.#timer = this.ports.scope.after(ms, run, what);
  }
}
