/**
 * One Fetch stream to one node. Tracks subscriptions by id, and the node's unused credit. It does not decide how much
 * credit to grant, or what to do when a subscription ends.
 *
 * Invariants:
 *   LFS1  each subscription is notified of its end exactly once, unless it was closed locally; nothing follows that
 *   LFS2  `outstanding` is the credit granted minus the bytes received for any subscription
 */
import { BarnabasError, errorFromProto, v1 } from '@barnabas/protocol';
import type { Caller, Channel, MessageStream } from '@barnabas/rpc';

/** Receives the events of one subscription on a `LeaderFetchStream`. */
export interface StreamSubscriber {
  /** Called for each response of the subscription. */
  onData(response: v1.FetchResponse): void;
  /** The subscription ended with this error. */
  onEnd(error: BarnabasError): void;
  /** The subscription ended because the given broker has a closer replica. */
  onNearer(brokerId: number): void;
}

/** The channel and callbacks of a stream to a leader. */
export interface LeaderFetchStreamParts {
  /** The channel on which the stream is opened. */
  readonly channel: Channel;
  /** The caller on whose behalf a node reads. */
  readonly onBehalfOf?: Caller | undefined;
  /** Data arrived for a subscription that has since been closed. */
  readonly onDropped: () => void;
  /** The stream has closed, and every subscriber has been notified. */
  readonly onClosed: (error: BarnabasError) => void;
}

/** One Fetch stream to one node, with its subscriptions and credit. */
export class LeaderFetchStream {
  /** The node's `host:port`. */
  readonly address: string;
  /** Whether a subscription has been parked, so that the credit may never be spent. */
  hasParked = false;
  readonly #parts: LeaderFetchStreamParts;
  readonly #stream: MessageStream<v1.FetchResponse, v1.FetchRequest>;
  readonly #subscribers = new Map<number, StreamSubscriber>();
  #nextId = 1;
  #outstanding = 0;
  #isClosed = false;

  /** Opens the stream on `parts.channel`. */
  constructor(parts: LeaderFetchStreamParts) {
    this.address = parts.channel.address;
    this.#parts = parts;
    this.#stream = parts.channel.client(v1.LogServiceDefinition).fetch({ onBehalfOf: parts.onBehalfOf });
    this.#stream.handle({
      onMessage: (message) => {
        this.#onMessage(message);
        for (const response of message.more?.responses ?? []) this.#onMessage(response);
      },
      onClose: (error) => this.#onClose(error ?? this.#streamEndedError()),
    });
  }

  /** Unused credit; negative after an overdraft. */
  get outstanding(): number {
    return this.#outstanding;
  }

  /** The number of open subscriptions. */
  get subscriptions(): number {
    return this.#subscribers.size;
  }

  /** Subscribes to a partition, and returns the subscription id. */
  subscribe(request: Omit<v1.FetchSubscribe, 'subscriptionId'>, subscriber: StreamSubscriber): number {
    const subscriptionId = this.#nextId++;
    this.#subscribers.set(subscriptionId, subscriber);
    this.#stream.write({ request: { $case: 'subscribe', subscribe: { ...request, subscriptionId } } });
    return subscriptionId;
  }

  /** The subscriber receives no further calls. */
  unsubscribe(subscriptionId: number): void {
    if (!this.#subscribers.delete(subscriptionId) || this.#isClosed) return;
    this.#stream.write({ request: { $case: 'unsubscribe', unsubscribe: { subscriptionId } } });
  }

  /** Allows the node to send this many more bytes. */
  grant(bytes: number): void {
    this.#outstanding += bytes;
    this.#stream.write({ request: { $case: 'credit', credit: { bytes, acceptsMore: true } } });
  }

  /** Sent as credit, because an older node would reject a new kind of request. */
  setReaders(subscriptionId: number, count: number): void {
    this.#stream.write({ request: { $case: 'credit', credit: { bytes: 0, readers: { subscriptionId, count } } } });
  }

  /** Cancels the stream without notifying subscribers. */
  cancel(): void {
    this.#subscribers.clear();
    this.#isClosed = true;
    this.#stream.cancel();
  }

  #onMessage(message: v1.FetchResponse): void {
    if (this.#isClosed) return;
    const { subscriptionId, ended } = message;
    this.#outstanding -= message.batches.length;
    const subscriber = this.#subscribers.get(subscriptionId);
    if (subscriber === undefined) {
      this.#parts.onDropped();
      return;
    }
    if (!ended) {
      subscriber.onData(message);
      return;
    }
    this.#subscribers.delete(subscriptionId);
    const { error, preferredReadReplica } = message;
    if (error === undefined && preferredReadReplica !== undefined) subscriber.onNearer(preferredReadReplica);
    else subscriber.onEnd(this.#reasonOf(message));
  }

  #reasonOf({ error: reason, diverging }: v1.FetchResponse): BarnabasError {
    if (reason === undefined) return this.#streamEndedError();
    const error = errorFromProto(reason);
    if (diverging === undefined) return error;
    const { leaderEpoch, endOffset } = diverging;
    return new BarnabasError(error.errorName, error.message, {
      divergingEpoch: leaderEpoch,
      divergingOffset: endOffset,
    });
  }

  #onClose(error: BarnabasError): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    const subscribers = [...this.#subscribers.values()];
    this.#subscribers.clear();
    for (const subscriber of subscribers) subscriber.onEnd(error);
    this.#parts.onClosed(error);
  }

  #streamEndedError(): BarnabasError {
    return new BarnabasError('NETWORK_EXCEPTION', `The fetch stream to ${this.address} ended`, {
      address: this.address,
    });
  }
}
