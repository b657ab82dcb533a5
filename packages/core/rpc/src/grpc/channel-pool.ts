/**
 * Spreads the calls to one address over as many connections as their streams need. An HTTP/2 connection carries a
 * limited number of streams, and a call beyond the limit waits silently until another ends. The pool opens another
 * connection before one is full, so a call never waits for a slot held by long-lived streams.
 *
 * Streams fill the oldest connections first, so that newer ones become empty and are closed. Unary calls are not
 * counted: they are short, and the limit leaves capacity for them.
 */
import type { BarnabasError } from '@barnabas/protocol';
import type { ClientLimits } from '../limits.js';
import type { OutgoingCall } from '../outgoing-call.js';
import type { StreamEnd } from '../stream-base.js';
import type { ChannelTls } from '../tls/credentials.js';
import { GrpcChannel } from './channel.js';
import type { ClientTls } from './channel.js';

export class GrpcChannelPool {
  readonly #first: GrpcChannel;
  readonly #extraChannels: GrpcChannel[] = [];

  constructor(
    private readonly address: string,
    private readonly tls: ClientTls | ChannelTls | undefined,
    private readonly limits: ClientLimits,
  ) {
    this.#first = this.#connection();
  }

  close(): void {
    for (const channel of [this.#first, ...this.#extraChannels.splice(0)]) channel.close();
  }

  disconnect(error: BarnabasError): void {
    for (const channel of [this.#first, ...this.#extraChannels]) channel.disconnect(error);
  }

  unary(call: OutgoingCall, request: unknown): Promise<unknown> {
    return this.#first.unary(call, request);
  }

  /** `request` is absent for a bidirectional stream. Throws a BarnabasError if the call cannot start. */
  stream(call: OutgoingCall, request: unknown): StreamEnd<unknown, unknown> {
    return this.#withCapacity().stream(call, request);
  }

  #withCapacity(): GrpcChannel {
    const { maxStreamsPerConnection: limit } = this.limits;
    const existing = [this.#first, ...this.#extraChannels].find(({ openStreams }) => openStreams < limit);
    if (existing !== undefined) return existing;
    const channel = this.#connection();
    this.#extraChannels.push(channel);
    return channel;
  }

  /**
   * Keeps one spare connection while the first is more than half full, because a connection costs more than a stream.
   */
  #closeSpare(): void {
    const isFirstBusy = this.#first.openStreams > this.limits.maxStreamsPerConnection / 2;
    const empty = this.#extraChannels.filter(({ openStreams }) => openStreams === 0);
    for (const channel of isFirstBusy ? empty.slice(1) : empty) {
      this.#extraChannels.splice(this.#extraChannels.indexOf(channel), 1);
      channel.close();
    }
  }

  #connection(): GrpcChannel {
    return new GrpcChannel(this.address, this.tls, this.limits, () => this.#closeSpare());
  }
}
