/**
 * A proxy network between the nodes of a local cluster. It can be cut or slowed for each pair of nodes and each
 * direction. Every node advertises a proxy address, and connections to it are forwarded to the node's real listener.
 *
 * `identifyCaller` names the connecting node. Bytes from node A to node B use the link (A, B), whichever node
 * opened the connection. A connection attempt across a cut link hangs until the link is restored, as its SYN would.
 */
import { createServer, connect } from 'node:net';
import type { AddressInfo, Server, Socket } from 'node:net';
import { Flow, Link } from './network-link.js';
import type { LinkTime } from './network-link.js';

export interface FaultyNetworkOptions extends LinkTime {
  /** The name of the node at the other end of an accepted connection. */
  readonly identifyCaller: (socket: Socket) => string;
}

interface Connection {
  readonly from: string;
  readonly to: string;
  readonly targetPort: number;
  readonly client: Socket;
  server: Socket | undefined;
  readonly flows: Flow[];
  isAbandoned: boolean;
}

export class FaultyNetwork {
  readonly #options: FaultyNetworkOptions;
  readonly #links = new Map<string, Link>();
  readonly #servers: Server[] = [];
  readonly #connections = new Set<Connection>();

  constructor(options: FaultyNetworkOptions) {
    this.#options = options;
  }

  /** Opens a proxy to a node that listens, now or later, on the local `targetPort`. Returns the port to advertise. */
  async open(node: string, targetPort: number): Promise<number> {
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) =>
      this.#accept(node, targetPort, socket),
    );
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      server.listen(0, '127.0.0.1', resolve);
    });
    this.#servers.push(server);
    return (server.address() as AddressInfo).port;
  }

  /** The link from one node to another. */
  link(from: string, to: string): Link {
    const name = `${from} > ${to}`;
    let link = this.#links.get(name);
    if (link === undefined) {
      link = new Link(this.#options);
      this.#links.set(name, link);
    }
    return link;
  }

  /** Completes the connection attempts that hung on links that are now restored. Call after restoring a link. */
  dialPending(): void {
    for (const connection of this.#connections) this.#dial(connection);
  }

  /** Resets every connection between the two nodes, like a middlebox that has lost its state. */
  reset(one: string, other: string): void {
    for (const { from, to, client, server } of [...this.#connections]) {
      if (!(from === one && to === other) && !(from === other && to === one)) continue;
      client.resetAndDestroy();
      server?.resetAndDestroy();
    }
  }

  /** Resets the callers of a node's local port. */
  resetCallers(targetPort: number): void {
    for (const connection of [...this.#connections]) {
      if (connection.targetPort === targetPort) connection.client.resetAndDestroy();
    }
  }

  /** The node's connections stay open, but never carry anything again, as if its machine had lost power and its address. */
  abandon(node: string): void {
    for (const connection of this.#connections) {
      if (connection.from !== node && connection.to !== node) continue;
      connection.isAbandoned = true;
      for (const flow of connection.flows) flow.stop();
    }
  }

  async close(): Promise<void> {
    for (const { client, server } of [...this.#connections]) {
      client.destroy();
      server?.destroy();
    }
    await Promise.all(this.#servers.map((server) => new Promise((resolve) => server.close(resolve))));
  }

  #accept(to: string, targetPort: number, client: Socket): void {
    client.on('error', () => {});
    const from = this.#options.identifyCaller(client);
    const connection: Connection = { from, to, targetPort, client, server: undefined, flows: [], isAbandoned: false };
    this.#connections.add(connection);
    client.once('close', () => this.#onClosed(connection));
    this.#dial(connection);
  }

  /** One of its sockets is closed. The other may still have bytes of a slow link to pass on. */
  #onClosed(connection: Connection): void {
    const { client, server } = connection;
    if (client.closed && server?.closed !== false) this.#connections.delete(connection);
  }

  /** Connects once both directions are open. */
  #dial(connection: Connection): void {
    const { from, to, targetPort: port, client } = connection;
    const [there, back] = [this.link(from, to), this.link(to, from)];
    if (connection.server !== undefined || connection.isAbandoned || client.destroyed || there.isCut || back.isCut)
      return;
    const server = connect({ host: '127.0.0.1', port, allowHalfOpen: true, noDelay: true });
    connection.server = server;
    server.on('error', () => {});
    server.once('close', () => {
      this.#onClosed(connection);
      // A stopped node refuses immediately. The flow has already propagated the close of an established connection.
      if (connection.flows.length === 0 && !connection.isAbandoned) client.resetAndDestroy();
    });
    server.once('connect', () => {
      if (connection.isAbandoned) return;
      connection.flows.push(
        new Flow(there, client, server, this.#options),
        new Flow(back, server, client, this.#options),
      );
    });
  }
}
