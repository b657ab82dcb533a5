/**
 * The streams between this node and one peer replica (node id and directory id). Either side may have opened them.
 * There is normally one, but there can be more while the nodes disagree on which should dial, or while one is reachable
 * at two addresses. Messages are sent on the newest stream and received on all. grpc-transport.ts opens the streams.
 *
 * Invariant: nothing is written to a stream before the hello exchange or after the stream has closed.
 */
import type { Clock } from '@barnabas/common';
import type { internal } from '@barnabas/protocol';
import type { ReplicaId } from '../core/index.js';
import type { CarriedMessage, PeerMessage } from '../peer-message.js';
import { fromProto, toProto } from './wire.js';

/** This node's end of a stream, which either node may have opened. */
export interface LinkStream {
  write(message: internal.RaftMessage): void;
  cancel(): void;
  readonly bufferedBytes: number;
}

/** Above this limit messages are dropped: the peer is not reading, and Raft retries as needed. */
const MAX_BUFFERED_BYTES = 8 << 20;

/** A stream is considered dead if this node has been sending for this long without a response. */
const MAX_SILENCE_MS = 5_000;

/** A peer that opens more streams than this loses the oldest. */
const MAX_STREAMS = 4;

export class Link {
  /** Ordered from oldest to newest. */
  readonly #streams: LinkStream[] = [];
  /** The time of the first send on the newest stream since the last message was received. */
  #awaitingResponseSince: number | undefined;
  #sentAt = -Infinity;

  constructor(
    readonly self: ReplicaId,
    readonly peer: ReplicaId,
    readonly clock: Clock,
    readonly receive: (message: PeerMessage) => void,
  ) {}

  /** Whether the link has no streams. */
  get isEmpty(): boolean {
    return this.#streams.length === 0;
  }

  /** Starts using a new stream. */
  attach(stream: LinkStream): void {
    this.#streams.push(stream);
    this.#awaitingResponseSince = undefined;
    if (this.#streams.length > MAX_STREAMS) this.#streams.shift()?.cancel();
  }

  /** Removes a closed stream. */
  detach(stream: LinkStream): void {
    const index = this.#streams.indexOf(stream);
    if (index === -1) return;
    this.#streams.splice(index, 1);
    this.#awaitingResponseSince = undefined;
  }

  send(message: CarriedMessage): void {
    const stream = this.#streams.at(-1);
    if (stream === undefined || stream.bufferedBytes > MAX_BUFFERED_BYTES) return;
    const now = this.clock.monotonic();
    // Two followers exchange nothing between elections, and the last message of an election needs no response.
    if (now - this.#sentAt > MAX_SILENCE_MS) this.#awaitingResponseSince = undefined;
    this.#sentAt = now;
    this.#awaitingResponseSince ??= now;
    if (now - this.#awaitingResponseSince > MAX_SILENCE_MS) {
      // If the peer's machine has died, the connection can take minutes to detect it.
      this.detach(stream);
      stream.cancel();
      return;
    }
    stream.write(toProto(message));
  }

  onMessage(stream: LinkStream, received: internal.RaftMessage): void {
    if (!this.#streams.includes(stream)) return;
    this.#awaitingResponseSince = undefined;
    const message = fromProto(received, this.peer, this.self);
    if (message !== undefined) this.receive(message);
  }

  close(): void {
    for (const stream of this.#streams.splice(0)) stream.cancel();
  }
}
