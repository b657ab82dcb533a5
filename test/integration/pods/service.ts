/**
 * A local imitation of a Kubernetes Service, which forwards each connection to one endpoint. A removed
 * endpoint keeps receiving connections for a while, as in Kubernetes.
 */
import { once } from 'node:events';
import net from 'node:net';
import type { AddressInfo, Server, Socket } from 'node:net';

export class Service {
  /** host:port */
  readonly #endpoints: string[] = [];
  readonly #sockets = new Set<Socket>();
  readonly #server: Server;
  #next = 0;
  /** Connections that an endpoint has refused. */
  refused = 0;
  taken = 0;

  constructor() {
    this.#server = net.createServer((client) => this.#forward(client));
  }

  async listen(): Promise<string> {
    this.#server.listen(0, '127.0.0.1');
    await once(this.#server, 'listening');
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  add(endpoint: string): void {
    this.#endpoints.push(endpoint);
  }

  remove(endpoint: string): void {
    this.#endpoints.splice(this.#endpoints.indexOf(endpoint), 1);
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #forward(client: Socket): void {
    const endpoint = this.#endpoints[this.#next++ % this.#endpoints.length] ?? '';
    const [host, port] = endpoint.split(':');
    const server = net.connect({ host: host ?? '', port: Number(port) });
    for (const [socket, other] of [
      [client, server],
      [server, client],
    ] as const) {
      this.#sockets.add(socket);
      socket.once('close', () => {
        this.#sockets.delete(socket);
        other.destroy();
      });
    }
    client.on('error', () => undefined);
    server.on('error', (error: NodeJS.ErrnoException) => void (error.code === 'ECONNREFUSED' && this.refused++));
    server.once('connect', () => {
      this.taken++;
      client.pipe(server).pipe(client);
    });
  }
}
