/**
 * The network of a simulated cluster, which implements the @barnabas/rpc transport in virtual time. Streams are
 * lossless and ordered until they break. A cut link holds messages until both sides consider the connection dead.
 *
 * Owns the hosts, connections and links. The nemesis chooses the faults.
 */
import { present } from '@barnabas/common';
import type { Logger, MemoryBudget } from '@barnabas/common';
import type { BarnabasError } from '@barnabas/protocol';
import type { ServiceRegistration } from '@barnabas/rpc';
import { callerDisconnected, cancelledByCaller, routesOf } from '@barnabas/rpc/transport';
import type { OutgoingCall, StreamEnd, Transport, TransportFinder } from '@barnabas/rpc/transport';
import type { Scope } from '../../kernel/scheduler.js';
import type { Simulation } from '../../kernel/simulation.js';
import type { Envelope } from './call.js';
import { Channel, NODE_LIMITS } from './channel.js';
import type { ChannelLimits } from './channel.js';
import { Connection } from './connection.js';
import type { ExitKind, Side } from './connection.js';
import { Host } from './host.js';
import { Links } from './links.js';
import type { LinkPlan } from './links.js';
import { SimulatedSocket } from './socket.js';

export interface NetworkPlan extends LinkPlan {
  /** The minimum and maximum time for a side to detect that its peer is unreachable. */
  readonly keepaliveMs: readonly [min: number, max: number];
  /** Whether clients connect and detect silence as the gRPC transport does (channel.ts). `keepaliveMs` is then for servers. */
  readonly hasGrpcTimeouts?: boolean;
  readonly fullAtBytes: number;
}

const RETRANSMISSION_MS = 200;

export class Network {
  readonly links: Links;
  /** The endpoints of each name that balances connections, as a Kubernetes Service does. Needs `hasGrpcTimeouts`. */
  readonly services = new Map<string, readonly Host[]>();
  readonly #hosts = new Map<string, Host>();
  #connections: Connection[] = [];

  constructor(
    private readonly sim: Simulation,
    private readonly plan: NetworkPlan,
    private readonly onReceive: (envelope: Envelope) => unknown,
  ) {
    this.links = new Links(sim.rng, plan);
  }

  host(name: string): Host {
    const host = this.#hosts.get(name) ?? new Host(name);
    this.#hosts.set(name, host);
    return host;
  }

  listen(
    host: Host,
    scope: Scope,
    services: readonly ServiceRegistration[],
    logger: Logger,
    memory: MemoryBudget,
  ): void {
    const routes = routesOf(services, { interceptors: [], logger, onFault: (fault) => this.sim.fail(fault) });
    host.listener = { scope, memory, routes: new Map(routes.map((route) => [route.name, route])) };
    host.isOff = false;
  }

  /** The transports from one process to all others, for its connector. */
  from(host: Host, scope: Scope, limits: ChannelLimits = NODE_LIMITS): TransportFinder {
    const transports = new Map<string, Transport>();
    return {
      find: (address) => {
        const transport = transports.get(address) ?? transportOf(this.#channel(host, scope, address, limits));
        transports.set(address, transport);
        return transport;
      },
    };
  }

  /** Called when a process has died. */
  died(host: Host, scope: Scope, death: ExitKind): void {
    if (host.listener?.scope === scope) host.listener = undefined;
    host.isOff = death === 'power';
    for (const connection of this.#connections) {
      if (connection.client.scope === scope) this.#onProcessDied(connection, 'client', death);
      if (connection.serverScope === scope) this.#onProcessDied(connection, 'server', death);
    }
    this.#pruneConnections();
  }

  cut(from: string, to: string): void {
    this.links.cut(from, to);
    for (const connection of this.#connections) {
      const names = [connection.client.host.name, connection.serverHost.name];
      if (names.includes(from) && names.includes(to)) this.#watchBoth(connection);
    }
  }

  join(): void {
    this.links.join();
  }

  /** Resets a random connection, although both processes and the network are healthy. */
  reset(): void {
    const usable = this.#connections.filter(({ isUsable }) => isUsable);
    if (usable.length > 0) this.#reset(this.sim.rng.pick(usable));
  }

  /** Like `reset`, for connections from `client` to `server`. */
  resetBetween(client: string, server: string): void {
    const matches = ({ client: { host }, serverHost }: Connection) =>
      host.name === client && serverHost.name === server;
    for (const connection of this.#connections.filter(matches)) this.#reset(connection);
  }

  /** Like `resetBetween`, but only the server notices, as behind a proxy that has lost the client. */
  resetAtServer(client: string, server: string): void {
    for (const connection of this.#connections)
      if (connection.client.host.name === client && connection.serverHost.name === server)
        connection.breakSide('server');
  }

  #reset(connection: Connection): void {
    connection.breakSide('client');
    connection.breakSide('server');
    this.#pruneConnections();
  }

  #channel(host: Host, scope: Scope, address: string, limits: ChannelLimits): Pick<Channel, 'open' | 'disconnect'> {
    const name = hostOf(address);
    if (this.plan.hasGrpcTimeouts === true) {
      const resolve = (name: string): Host => this.sim.rng.pick(this.services.get(name) ?? [this.host(name)]);
      return new Channel(address, limits, {
        scope,
        clock: this.sim.scheduler.clock(),
        lookup: (name) => `${name}#${this.host(name).address}`,
        dial: (address) => new SimulatedSocket({ host, scope }, resolve(hostOf(address)), this.links),
        newConnection: () => this.#connect(host, scope, this.host(name)),
        isSilent: (connection) => this.#isSilent(connection, 'client'),
      });
    }
    const serverHost = this.host(name);
    const current = (): Connection | undefined =>
      this.#connections.find((one) => one.client.scope === scope && one.serverHost === serverHost && one.isUsable);
    const connect = (): Connection => {
      const connection = this.#connect(host, scope, serverHost);
      connection.establish(serverHost);
      this.#watch(connection, 'client');
      return connection;
    };
    return {
      open: (call, request) => (current() ?? connect()).open(call, request).client,
      disconnect: (error) => current()?.breakSide('client', error),
    };
  }

  #connect(host: Host, scope: Scope, serverHost: Host): Connection {
    const { sim, links, onReceive, plan } = this;
    const pipe = { scheduler: sim.scheduler, rng: sim.rng, links, fullAtBytes: plan.fullAtBytes };
    const connection: Connection = new Connection(
      { host, scope },
      serverHost,
      {
        pipe,
        onReceive,
        counters: sim.counters,
        ping: plan.hasGrpcTimeouts === true ? (at) => this.#ping(connection, at) : undefined,
      },
      () => this.#watch(connection, 'client'),
    );
    this.#connections.push(connection);
    return connection;
  }

  async #ping(connection: Connection, server: Scope): Promise<void> {
    while (this.#isSilent(connection, 'server')) {
      if (connection.isBroken('server')) throw callerDisconnected();
      await server.delay(RETRANSMISSION_MS, 'retransmits a ping');
    }
  }

  #onProcessDied(connection: Connection, side: Side, death: ExitKind): void {
    connection.died(side, death);
    if (death === 'power') this.#watch(connection, side === 'client' ? 'server' : 'client');
  }

  #watchBoth(connection: Connection): void {
    this.#watch(connection, 'client');
    this.#watch(connection, 'server');
  }

  /** After the keepalive timeout, this side detects that its peer is unreachable, if that is still the case. */
  #watch(connection: Connection, side: Side): void {
    if (side === 'client' && this.plan.hasGrpcTimeouts === true) return;
    if (connection.isBroken(side) || !this.#isSilent(connection, side)) return;
    const { scheduler, rng } = this.sim;
    const [min, max] = this.plan.keepaliveMs;
    const name = side === 'client' ? connection.client.host.name : connection.serverHost.name;
    scheduler.after(rng.between(min, max), `${name} keepalive`, () => {
      if (!this.#isSilent(connection, side)) return;
      connection.breakSide(side);
      this.#pruneConnections();
    });
  }

  #isSilent(connection: Connection, side: Side): boolean {
    const { client, serverHost } = connection;
    const other: Side = side === 'client' ? 'server' : 'client';
    const target = client.host.name;
    const here = serverHost.name;
    const isOff = side === 'client' ? connection.isServerGone : client.host.isOff;
    return isOff || connection.isBroken(other) || this.links.isCut(target, here) || this.links.isCut(here, target);
  }

  #pruneConnections(): void {
    this.#connections = this.#connections.filter(({ isOver }) => !isOver);
  }
}

function transportOf(channel: Pick<Channel, 'open' | 'disconnect'>): Transport {
  const stream = (call: OutgoingCall, request: unknown): StreamEnd<unknown, unknown> => {
    if (call.signal?.aborted === true) throw cancelledByCaller();
    return channel.open(call, request);
  };
  return {
    stream,
    unary: (call, request) =>
      new Promise((resolve, reject) => {
        let response: unknown;
        stream(call, request).handle({
          onMessage: (message) => (response = message),
          onClose: (error) => (error === undefined ? resolve(present(response, 'a response')) : reject(error)),
        });
      }),
    disconnect: (error: BarnabasError) => channel.disconnect(error),
  };
}

function hostOf(address: string): string {
  return address.slice(0, address.lastIndexOf(':'));
}
