/** Opens the connections to one target. Each goes to an address that the guard has just allowed, and never to a proxy. */
import { isIP } from 'node:net';
import type { Socket } from 'node:net';
import { checkServerIdentity } from 'node:tls';
import type { SecureContext } from 'node:tls';
import { messageOf } from '@barnabas/common';
import type { Timers } from '@barnabas/common';
import { connectTls } from '@barnabas/common/trust';
import { isForbidden } from './destination-guard.js';
import type { DestinationGuard } from './destination-guard.js';
import { connectionFailure } from './target.js';
import type { TargetResponse } from './target.js';
import type { TargetUrl } from './target-url.js';

export interface ConnectorParts {
  readonly guard: Pick<DestinationGuard, 'addressesOf'>;
  /** Starts a TCP connection to a numeric address. */
  readonly dial: (address: string, port: number) => Socket;
  /** The current certificates. */
  readonly tlsContext: () => SecureContext;
  readonly timers: Timers;
}

/** For each step: TCP, TLS and HTTP/2. */
const CONNECT_TIMEOUT_MS = 3_000;
const KEEPALIVE_MS = 30_000;

export const notConnected = (error: unknown): TargetResponse =>
  connectionFailure(isForbidden(error) ? 'forbidden' : 'unreachable', messageOf(error).trim());

export class TargetConnector {
  readonly #sockets = new Set<Socket>();
  /** Tried first, so that an address that does not respond delays only one connection. */
  #lastAddress = '';
  #isClosed = false;

  constructor(
    private readonly url: TargetUrl,
    private readonly parts: ConnectorParts,
  ) {}

  async connect(): Promise<Socket> {
    const addresses = await this.parts.guard.addressesOf(this.url);
    const rank = (address: string): number => (address === this.#lastAddress ? 0 : 1);
    let failure: Error | undefined;
    for (const address of addresses.toSorted((one, other) => rank(one) - rank(other))) {
      if (this.#isClosed) break;
      try {
        const socket = await this.#open(address);
        this.#lastAddress = address;
        return socket;
      } catch (error) {
        // A failed handshake says more than another address that refuses connections.
        if (failure === undefined || (error as NodeJS.ErrnoException).syscall !== 'connect') failure = error as Error;
      }
    }
    throw failure ?? new Error('Push delivery has stopped');
  }

  /** Waits for a step of the handshake. If it fails, the connection is destroyed. */
  ready(connection: NodeJS.EventEmitter & { destroy(): void }, event: string): Promise<void> {
    return new Promise((resolve, reject) => {
      let isReady = false;
      const fail = (error: Error): void => {
        if (isReady) return;
        timer.cancel();
        connection.destroy();
        reject(error);
      };
      const timer = this.parts.timers.after(CONNECT_TIMEOUT_MS, () =>
        fail(new Error(`Connecting timed out after ${CONNECT_TIMEOUT_MS} ms`)),
      );
      // This listener stays, so that a later error is never unhandled.
      connection.on('error', fail);
      connection.once('close', () => fail(new Error('The target closed the connection during the handshake')));
      connection.once(event, () => {
        isReady = true;
        timer.cancel();
        resolve();
      });
    });
  }

  close(): void {
    this.#isClosed = true;
    for (const socket of this.#sockets) socket.destroy();
  }

  async #open(address: string): Promise<Socket> {
    const { host, port, isTls, protocol } = this.url;
    const socket = this.#track(this.parts.dial(address, port));
    await this.ready(socket, 'connect');
    socket.setNoDelay(true).setKeepAlive(true, KEEPALIVE_MS);
    if (!isTls) return socket;
    const secure = connectTls({
      socket,
      secureContext: this.parts.tlsContext(),
      rejectUnauthorized: true,
      ALPNProtocols: [protocol === 'grpc' ? 'h2' : 'http/1.1'],
      ...(isIP(host) === 0 && { servername: host.replace(/\.$/, '') }),
      checkServerIdentity: (_name, certificate) => checkServerIdentity(host, certificate),
    });
    await this.ready(this.#track(secure), 'secureConnect');
    return secure;
  }

  #track(socket: Socket): Socket {
    this.#sockets.add(socket);
    return socket.once('close', () => this.#sockets.delete(socket));
  }
}
