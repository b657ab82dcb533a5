/** One TCP handshake, with the part of a socket that the gRPC transport's Dialer uses. */
import { EventEmitter } from 'node:events';
import type { Scope } from '../../kernel/scheduler.js';
import type { Host } from './host.js';
import type { Links } from './links.js';

/** Doubles with each retransmission, as in Linux. */
const SYN_TIMEOUT_MS = 1_000;

export class SimulatedSocket extends EventEmitter {
  destroyed = false;
  /** A server that accepts the connection sends its HTTP/2 settings at once. */
  bytesRead = 0;
  readonly #address: number;

  constructor(
    private readonly client: { readonly host: Host; readonly scope: Scope },
    readonly server: Host,
    private readonly links: Links,
  ) {
    super();
    this.#address = server.address;
    this.#sendSyn(0, SYN_TIMEOUT_MS);
  }

  destroy(error?: Error): void {
    if (this.destroyed) return;
    this.destroyed = true;
    if (error !== undefined) this.emit('error', error);
    this.emit('close');
  }

  #sendSyn(delayMs: number, timeoutMs: number): void {
    const { client, server, links } = this;
    const [from, to] = [client.host.name, server.name];
    const onRoundTrip = (): void => {
      if (this.destroyed) return;
      if (server.isOff || server.address !== this.#address || links.isCut(from, to) || links.isCut(to, from)) {
        this.#sendSyn(timeoutMs, 2 * timeoutMs);
      } else if (server.listener === undefined) this.destroy(new Error('connect ECONNREFUSED'));
      else {
        this.bytesRead = 1;
        this.emit('connect');
      }
    };
    client.scope.after(
      delayMs + links.delayMs(from, to, 'SYN') + links.delayMs(to, from, 'SYN'),
      onRoundTrip,
      'connects',
    );
  }
}
