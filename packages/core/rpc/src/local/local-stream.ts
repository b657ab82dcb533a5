/**
 * A stream between two roles in one process. Each end has an inbox of messages, passed by reference.
 *
 * Invariants:
 *   LS1  an inbox is delivered in order, in later microtasks, and not while its reader is paused
 *   LS2  `write` returns false from `writeHighWaterBytes` on, and the writer gets a drain at half of that
 *   LS3  messages written before a graceful end are delivered before it
 */
import type { BarnabasError } from '@barnabas/protocol';
import type { Cancellation } from '../call-context.js';
import {
  abortedByServer,
  callerDisconnected,
  cancelledByCaller,
  sendBufferOverflow,
  tooLarge,
} from '../call-errors.js';
import type { Limits } from '../limits.js';
import type { ResponseMemory } from '../memory/response-memory.js';
import { StreamEnd } from '../stream-base.js';
import type { Classify } from '../stream-base.js';
import { estimateBytes } from './delivery-queue.js';
import type { DeliveryQueue } from './delivery-queue.js';

interface Envelope {
  readonly message: unknown;
  readonly bytes: number;
}

/** The close event that follows the last message. */
type Closing = { readonly kind: 'half' } | { readonly kind: 'whole'; readonly error: BarnabasError | undefined };

abstract class LocalEnd extends StreamEnd<unknown, unknown> {
  /** Charged for this end's inbox. */
  memory: ResponseMemory | undefined;
  #inbox: Envelope[] = [];
  #inboxBytes = 0;
  #closing: Closing | undefined;
  #paused = false;
  #isDraining = false;
  /** The peer's `write` returned false, and it is waiting for a drain. */
  #isDrainPending = false;
  #hasEnded = false;
  /** The inbox accepts no more messages. */
  #isInboxClosed = false;

  protected constructor(
    protected readonly deliveryQueue: DeliveryQueue,
    private readonly limits: Limits,
    classify: Classify,
  ) {
    super(classify);
  }

  protected abstract readonly peer: LocalEnd;

  get bufferedBytes(): number {
    return this.peer.#inboxBytes;
  }

  write(message: unknown): boolean {
    if (this.over || this.#hasEnded) return true;
    const bytes = estimateBytes(message);
    if (bytes > this.limits.maxMessageBytes) {
      this.abortStream(this.classify(tooLarge(bytes, this.limits.maxMessageBytes)));
      return true;
    }
    return this.peer.#accept({ message, bytes });
  }

  pause(): void {
    this.#paused = true;
  }

  resume(): void {
    this.#paused = false;
    this.#scheduleDrain();
  }

  protected begin(): void {
    this.#scheduleDrain();
  }

  /** Marks this end as finished writing. */
  protected markEnded(): boolean {
    const first = !this.#hasEnded;
    this.#hasEnded = true;
    return first && !this.over;
  }

  /** Queues a close event after this end's inbox. */
  protected announce(closing: Closing): void {
    this.#closing = closing;
    this.#scheduleDrain();
  }

  /** Stops accepting and delivering messages. */
  protected closeInbox(): void {
    this.suppressEvents();
    this.#isInboxClosed = true;
    this.#inbox = [];
    this.#inboxBytes = 0;
  }

  /** Closes this end immediately, discarding its inbox. */
  protected drop(error: BarnabasError): void {
    this.closeInbox();
    this.deliveryQueue.post(() => this.finish(error));
  }

  /** Called once all messages before the close event have been delivered. */
  protected abstract onClosing(closing: Closing): void;

  #accept(letter: Envelope): boolean {
    if (this.over || this.#isInboxClosed) return true;
    this.#inbox.push(letter);
    this.#inboxBytes += letter.bytes;
    this.#scheduleDrain();
    if (this.#inboxBytes > this.limits.maxBufferedBytes && this.#inbox.length > 1) {
      this.abortBoth(sendBufferOverflow(this.#inboxBytes, this.limits.maxBufferedBytes));
      return true;
    }
    if (this.#paused) this.memory?.setUnsent(this.#inboxBytes);
    this.#isDrainPending ||= this.#inboxBytes >= this.limits.writeHighWaterBytes;
    return !this.#isDrainPending;
  }

  /** Closes both ends immediately. */
  protected abortBoth(error: BarnabasError): void {
    this.drop(error);
    this.peer.drop(error);
  }

  #scheduleDrain(): void {
    if (this.#isDraining || this.#paused || this.#isInboxClosed || !this.handled) return;
    this.#isDraining = true;
    this.deliveryQueue.post(() => this.#drainInbox());
  }

  #drainInbox(): void {
    this.#isDraining = false;
    // Detach the inbox first, because a listener may pause, write or abort the stream.
    const envelopes = this.#inbox;
    this.#inbox = [];
    let delivered = 0;
    for (const letter of envelopes) {
      if (this.#paused || this.#isInboxClosed) break;
      delivered += 1;
      this.#inboxBytes -= letter.bytes;
      this.receive(letter.message);
    }
    if (this.#isInboxClosed) return;
    if (delivered < envelopes.length) this.#inbox = [...envelopes.slice(delivered), ...this.#inbox];
    this.memory?.setUnsent(this.#inboxBytes);
    this.#emitDrain();
    if (this.#paused) return;
    if (this.#inbox.length > 0) this.#scheduleDrain();
    else this.#close();
  }

  #emitDrain(): void {
    if (!this.#isDrainPending || this.#inboxBytes > this.limits.writeHighWaterBytes / 2) return;
    this.#isDrainPending = false;
    this.peer.receiveDrain();
  }

  #close(): void {
    const closing = this.#closing;
    this.#closing = undefined;
    if (closing !== undefined) this.onClosing(closing);
  }
}

class LocalClientEnd extends LocalEnd {
  peer!: LocalServerEnd;

  constructor(
    deliveryQueue: DeliveryQueue,
    limits: Limits,
    classify: Classify,
    private readonly onClosed: () => void,
  ) {
    super(deliveryQueue, limits, classify);
  }

  end(error?: BarnabasError): void {
    if (!this.markEnded()) return;
    if (error !== undefined) this.abortStream(error);
    else this.peer.halfClose();
  }

  cancel(): void {
    if (this.over) return;
    this.abortStream(cancelledByCaller());
  }

  abortStream(error: BarnabasError): void {
    if (this.over) return;
    this.drop(error);
    this.peer.onCallerLost(callerDisconnected());
  }

  /** Queues the server's status after the messages that it wrote. */
  close(error: BarnabasError | undefined): void {
    this.announce({ kind: 'whole', error });
  }

  abort(error: BarnabasError): void {
    if (this.over) return;
    this.drop(error);
    this.peer.onCallerLost(error);
  }

  protected onClosing(closing: Closing): void {
    if (closing.kind === 'half') return;
    if (closing.error === undefined) this.receiveEnd();
    this.finish(closing.error);
    this.peer.delivered(closing.error);
  }

  protected override finish(error: BarnabasError | undefined): void {
    if (this.over) return;
    super.finish(error);
    this.onClosed();
  }
}

class LocalServerEnd extends LocalEnd {
  peer!: LocalClientEnd;

  constructor(
    deliveryQueue: DeliveryQueue,
    limits: Limits,
    classify: Classify,
    private readonly cancellation: Cancellation,
  ) {
    super(deliveryQueue, limits, classify);
  }

  end(error?: BarnabasError): void {
    if (!this.markEnded()) return;
    this.closeInbox();
    this.peer.close(error);
  }

  cancel(): void {
    if (this.over) return;
    this.abortBoth(abortedByServer());
  }

  abortStream(error: BarnabasError): void {
    this.end(error);
  }

  halfClose(): void {
    this.announce({ kind: 'half' });
  }

  onCallerLost(error: BarnabasError): void {
    if (this.over) return;
    this.cancellation.abort(error);
    this.drop(error);
  }

  /** Called when the client has received everything, including the status. */
  delivered(error: BarnabasError | undefined): void {
    this.deliveryQueue.post(() => this.finish(error));
  }

  protected onClosing(_closing: Closing): void {
    this.receiveEnd();
  }

  protected override finish(error: BarnabasError | undefined): void {
    if (error !== undefined) this.cancellation.abort(error);
    super.finish(error);
  }
}

export interface LocalPair {
  readonly client: StreamEnd<unknown, unknown> & { memory: ResponseMemory | undefined };
  readonly server: StreamEnd<unknown, unknown>;
  /** Closes both ends immediately, because the deadline has passed or the serving role has stopped. */
  abort(error: BarnabasError): void;
}

export function localPair(
  deliveryQueue: DeliveryQueue,
  limits: Limits,
  classify: { readonly client: Classify; readonly server: Classify },
  cancellation: Cancellation,
  onOver: () => void,
): LocalPair {
  const client = new LocalClientEnd(deliveryQueue, limits, classify.client, onOver);
  const server = new LocalServerEnd(deliveryQueue, limits, classify.server, cancellation);
  client.peer = server;
  server.peer = client;
  return { client, server, abort: (error) => client.abort(error) };
}
