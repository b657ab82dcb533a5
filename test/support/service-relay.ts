/**
 * One address in front of gateways, like a Kubernetes Service, on which a machine can be lost. A lost machine resets
 * nothing: its connections stay open and fall silent.
 */
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import type { AddressInfo, Socket } from 'node:net';

export class ServiceRelay {
  /** The number of connections that were accepted, and of those that went to the lost machine. */
  accepted = 0;
  swallowed = 0;
  /** When the last connection was accepted, by `performance.now`. */
  acceptedAt = 0;
  /** How long a new connection waits before it is forwarded, as at an overloaded gateway. */
  acceptDelayMs = 0;
  readonly #server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => this.#accept(socket));
  readonly #sockets = new Set<Socket>();
  /** The destination of each socket whose bytes are forwarded. */
  readonly #routes = new Map<Socket, Socket>();
  #isListed = false;

  private constructor(private readonly targetPort: number) {}

  /** Forwards connections to the loopback address `target`. */
  static async start(target: string): Promise<ServiceRelay> {
    const relay = new ServiceRelay(Number(target.split(':').at(-1)));
    await once(relay.#server.listen(0, '127.0.0.1'), 'listening');
    return relay;
  }

  get address(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Silences the existing connections for good, and also new ones until `removeEndpoint` is called. */
  loseMachine(): void {
    for (const [from, to] of this.#routes) from.unpipe(to).resume();
    this.#routes.clear();
    this.#isListed = true;
  }

  /** Sends new connections to a live gateway again. */
  removeEndpoint(): void {
    this.#isListed = false;
  }

  /** Delays all bytes of the existing connections, as a busy gateway does, until the returned function is called. */
  stall(): () => void {
    const routes = [...this.#routes];
    for (const [from, to] of routes) from.unpipe(to);
    return () => routes.forEach(([from, to]) => from.pipe(to));
  }

  /** Limits each direction of the existing connections to this rate, for good. */
  throttle(bytesPerSecond: number): void {
    for (const [from, to] of this.#routes) {
      from.unpipe(to).on('data', (chunk: Buffer) => {
        to.write(chunk);
        from.pause();
        setTimeout(() => from.resume(), (chunk.length / bytesPerSecond) * 1000);
      });
      from.resume();
    }
  }

  async close(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    await new Promise((resolve) => this.#server.close(resolve));
  }

  #accept(client: Socket): void {
    this.accepted++;
    this.acceptedAt = performance.now();
    this.#track(client);
    if (this.#isListed) {
      this.swallowed++;
      client.resume();
      return;
    }
    if (this.acceptDelayMs === 0) return this.#forward(client);
    const timer = setTimeout(() => this.#forward(client), this.acceptDelayMs);
    client.once('close', () => clearTimeout(timer));
  }

  #forward(client: Socket): void {
    const server = connect({ host: '127.0.0.1', port: this.targetPort, allowHalfOpen: true, noDelay: true });
    this.#track(server);
    this.#routes.set(client, client.pipe(server)).set(server, server.pipe(client));
  }

  #track(socket: Socket): void {
    this.#sockets.add(socket);
    socket.on('error', () => this.#routes.get(socket)?.destroy());
    socket.once('close', () => {
      this.#sockets.delete(socket);
      this.#routes.delete(socket);
    });
  }
}
