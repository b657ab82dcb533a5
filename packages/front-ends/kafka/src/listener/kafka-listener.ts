/**
 * A listener for Apache Kafka clients, which lets applications migrate one at a time. Requests are length-prefixed. As
 * on a Kafka broker, a connection processes one request at a time and sends responses in order. Only Produce requests
 * are pipelined.
 */
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { Timer } from '@barnabas/common';
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import { formatAddress, isLoopback } from '@barnabas/common/config';
import type { Address } from '@barnabas/common/config';
import { ConnectionServer } from '@barnabas/rpc';
import type { Environment, PeerFacts } from '@barnabas/rpc';
import type { LocalServer, PortAccess } from '@barnabas/api';
import { Frames, writeFrame } from './frames.js';
import { GroupMembers } from '../groups/group-members.js';
import { KafkaConnection } from './kafka-connection.js';
import type { PrincipalState } from './kafka-connection.js';
import { FixedEpochProducers } from '../transactions/fixed-epoch-producers.js';
import { SeenSequences } from '../transactions/moved-producers.js';
import { ShareMembers } from '../share-groups/share-members.js';
import type { ShareTiming } from '../share-groups/share-members.js';
import { ClusterView } from '../cluster/cluster-view.js';
import type { KafkaMetadata } from '../cluster/cluster-view.js';
import { KafkaTransactions } from '../transactions/transactions.js';

export interface KafkaListenerOptions {
  readonly listener: Address;
  /** The advertised address. Default: the listener's address. */
  readonly advertised: Address | undefined;
  readonly maxRequestBytes: number;
  /** Default: Kafka's. */
  readonly sharePace?: ShareTiming;
  readonly access: PortAccess;
  readonly environment: Environment;
}

/** The services with which a node handles client requests. */
export interface KafkaServices {
  /** The cluster-wide services. */
  readonly localServer: LocalServer;
  /** The services of the local broker, if there is one. */
  readonly ownServer?: LocalServer | undefined;
  readonly metadata: KafkaMetadata;
}

/** A header without a client id. */
const MIN_REQUEST_BYTES = 8;
/** The request size limit and the timeout for a client that has not authenticated. */
const FIRST_REQUEST_BYTES = 64 * 1024;
const AUTHENTICATION_TIMEOUT_MS = 30_000;
/**
 * How long a connection waits for a starting node before the client must retry, here or elsewhere. kafkajs treats a
 * connection whose first request timed out as healthy, and then fails permanently.
 */
const STARTUP_WAIT_MS = 2_000;
/** Kafka's connections.max.idle.ms. */
const IDLE_MS = 600_000;
/** The interval for checking connections for expired credentials. */
const EXPIRY_CHECK_MS = 5_000;
/** Kafka clients have up to five requests in flight. */
const MAX_IN_FLIGHT = 16;
/** The per-connection limit on in-flight request bytes, and on response bytes that the client has not read. */
const MAX_WAITING_BYTES = 32 * 1024 * 1024;
/** Beyond this many, a principal's next connection is treated as if it came from another gateway. */
const MAX_PRINCIPALS = 10_000;

export class KafkaListener {
  readonly #server: ConnectionServer;
  /** By principal, the least recently admitted first. */
  readonly #states = new Map<string, PrincipalState>();
  readonly #sequences = new SeenSequences();
  readonly #open = { count: 0, sessions: 0 };
  readonly #served = new Map<Socket, KafkaConnection>();
  #connections = 0;
  #services: KafkaServices | undefined;
  /** Connections that arrived before the node was serving. */
  readonly #early = new Map<Socket, { readonly peer: PeerFacts; readonly limit: Timer }>();
  #port = 0;
  #expiryCheck: Timer | undefined;

  constructor(private readonly options: KafkaListenerOptions) {
    const { access, environment } = options;
    const { logger } = environment;
    this.#server = new ConnectionServer({
      tls: access.tls,
      gate: access.gate,
      maxConnections: access.maxConnections,
      logger,
      onConnection: (socket, peer) => {
        if (this.#services === undefined) this.#hold(socket, peer);
        else this.#serve(socket, peer, this.#services);
      },
    });
  }

  readonly #stateOf = (principal: string): PrincipalState => {
    const { environment, sharePace } = this.options;
    const state = this.#states.get(principal) ?? {
      members: new GroupMembers(environment.clock, environment.timers),
      shareMembers: new ShareMembers(environment.clock, sharePace),
      transactions: new KafkaTransactions(),
      fixedEpochProducers: new FixedEpochProducers(environment.clock),
    };
    this.#states.delete(principal);
    this.#states.set(principal, state);
    const [oldest] = this.#states.keys();
    if (this.#states.size > MAX_PRINCIPALS && oldest !== undefined) this.#states.delete(oldest);
    return state;
  };

  get port(): number {
    return this.#port;
  }

  /** Rejects with INVALID_CONFIG if the port cannot be bound. Clients that connect wait briefly for `serve`. */
  async listen(): Promise<void> {
    const { environment, access, listener, advertised } = this.options;
    const { logger } = environment;
    const address = formatAddress(listener);
    if (access.isOpen && !isLoopback(listener.host)) {
      logger.warn('kafka.listener does not require authentication: anyone who can reach it has full access', {
        action:
          'Require authentication, for example with SASL_SSL://host:port, or restrict the port to a trusted network',
        listener: address,
      });
    }
    if (advertised === undefined && isWildcard(listener.host)) {
      logger.warn(
        'Advertising to each Kafka client the local address of its connection, which is unreachable from behind a proxy or NAT',
        {
          action: 'Set kafka.advertised.listener',
          listener: address,
        },
      );
    }
    this.#port = await this.#server.listen(listener.host, listener.port);
  }

  serve(services: KafkaServices): void {
    this.#services = services;
    for (const [socket, { peer, limit }] of this.#early) {
      limit.cancel();
      if (!socket.destroyed) this.#server.guard.run(socket, () => this.#serve(socket, peer, services));
    }
    this.#early.clear();
  }

  close(): void {
    this.#expiryCheck?.cancel();
    for (const { limit } of this.#early.values()) limit.cancel();
    this.#server.close();
  }

  #hold(socket: Socket, peer: PeerFacts): void {
    const limit = this.options.environment.timers.after(STARTUP_WAIT_MS, () => {
      this.#early.delete(socket);
      // kafkajs tries its next address after a reset, but the same one after a close. TLS sockets cannot send a reset.
      if (socket.destroyed || socket instanceof TLSSocket) socket.destroy();
      else socket.resetAndDestroy();
    });
    this.#early.set(socket, { peer, limit });
  }

  /**
   * The address to advertise to this client. On a wildcard listener, it is the address to which the client connected.
   */
  #addressFor({ localAddress }: Socket): Address {
    const { listener, advertised } = this.options;
    if (advertised !== undefined) return advertised;
    const host = isWildcard(listener.host) ? (localAddress?.replace(/^::ffff:/, '') ?? listener.host) : listener.host;
    return { host, port: this.port };
  }

  /** Runs while there are connections. */
  #watch(): void {
    this.#expiryCheck ??= this.options.environment.timers.after(EXPIRY_CHECK_MS, () => {
      this.#expiryCheck = undefined;
      for (const [socket, { authentication }] of this.#served) if (authentication.hasExpired) socket.destroy();
      if (this.#served.size > 0) this.#watch();
    });
  }

  #serve(socket: Socket, peer: PeerFacts, { localServer, ownServer, metadata }: KafkaServices): void {
    const { access, maxRequestBytes, environment } = this.options;
    const { clock, timers, logger } = environment;
    const { address } = peer;
    const shared = { stateOf: this.#stateOf, sequences: this.#sequences, open: this.#open };
    const connection = new KafkaConnection({
      localServer,
      ownServer,
      access,
      peer,
      clock,
      timers,
      ...shared,
      cluster: new ClusterView(this.#addressFor(socket), metadata),
      number: ++this.#connections,
    });
    const { authentication } = connection;
    const login = timers.after(AUTHENTICATION_TIMEOUT_MS, () => {
      if (!authentication.isAuthenticated) socket.destroy();
    });
    this.#served.set(socket, connection);
    this.#watch();
    socket.setNoDelay(true);
    socket.setTimeout(access.maxIdleMs ?? IDLE_MS, () => socket.destroy());
    socket.once('close', () => {
      login.cancel();
      this.#served.delete(socket);
      connection.close();
    });
    const fail = (error: unknown) => {
      const knownError = toBarnabasError(error);
      if (!socket.destroyed && knownError !== error) this.#server.guard.report(socket, error);
      else if (!socket.destroyed) logger.info('Closed a Kafka client connection', { address, error: knownError });
      socket.destroy();
    };
    const frames = new Frames();
    let [responded, inFlight, bytesInFlight] = [Promise.resolve(), 0, 0];
    /** Whether all in-flight requests allow pipelining. */
    let isPipelining = true;
    const next = (): Buffer | undefined => {
      const length = frames.nextLength;
      const minBytes = authentication.expectsRawTokens ? 0 : MIN_REQUEST_BYTES;
      const maxBytes = authentication.isAuthenticated ? maxRequestBytes : FIRST_REQUEST_BYTES;
      if (length !== undefined && (length < minBytes || length > maxBytes)) {
        throw new BarnabasError(
          'INVALID_REQUEST',
          `Invalid request size of ${length} bytes; the maximum is ${maxBytes} bytes`,
        );
      }
      const frame = frames.peek();
      if (frame === undefined || inFlight === 0) return frame;
      const hasCapacity = inFlight < MAX_IN_FLIGHT && bytesInFlight + frame.length <= MAX_WAITING_BYTES;
      return hasCapacity && isPipelining && connection.canPipeline(frame) ? frame : undefined;
    };
    const take = (): void => {
      if (socket.destroyed || authentication.hasFailed) return;
      for (let frame = next(); frame !== undefined; frame = next()) {
        const { length } = frame;
        frames.drop();
        isPipelining = connection.canPipeline(frame);
        inFlight += 1;
        bytesInFlight += length;
        const response = connection.handle(frame);
        response.catch(() => undefined);
        responded = responded.then(async () => {
          const pieces = await response;
          inFlight -= 1;
          bytesInFlight -= length;
          const hasCapacity = pieces === undefined || writeFrame(socket, pieces);
          if (!hasCapacity && socket.writableLength > MAX_WAITING_BYTES) {
            await once(socket, 'drain');
          }
          if (authentication.hasFailed) {
            logger.info('Failed to authenticate a Kafka client', { address });
            socket.end().setTimeout(EXPIRY_CHECK_MS);
          }
          take();
        });
        responded.catch(fail);
      }
      // While a complete request is waiting to be processed, read no more.
      if (frames.peek() === undefined) socket.resume();
      else socket.pause();
    };
    socket.on('data', (data: Buffer) => {
      if (authentication.hasFailed) return;
      frames.add(data);
      try {
        take();
      } catch (error) {
        fail(error);
      }
    });
  }
}

const isWildcard = (host: string): boolean => host === '0.0.0.0' || host === '::';
