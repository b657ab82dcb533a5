/**
 * The base class of all stream ends, for every transport. It calls the listener in a valid order, and an exception from
 * the listener ends the stream instead of the process.
 *
 * Invariants:
 *   STE1  `onClose` is called exactly once, after `handle` has returned, and nothing follows it
 *   STE2  after a server's `end`, or its own `cancel`, an end receives only `onClose`
 *   STE3  an exception thrown by a listener aborts the stream and is classified once
 */
import { assert } from '@barnabas/common';
import type { BarnabasError } from '@barnabas/protocol';
import type { MessageStream, StreamListener } from './types.js';

/** Converts an exception to a BarnabasError, and reports it if it is a fault or unexpected. */
export type Classify = (error: unknown) => BarnabasError;

export abstract class StreamEnd<In, Out> implements MessageStream<In, Out> {
  #listener: StreamListener<In> | undefined;
  #isFinished = false;
  /** Only `onClose` remains to be delivered. */
  #eventsSuppressed = false;
  /** Set if the stream ended before it had a listener. */
  #pendingClose: { readonly error: BarnabasError | undefined } | undefined;

  protected constructor(protected readonly classify: Classify) {}

  abstract readonly bufferedBytes: number;
  abstract write(message: Out): boolean;
  abstract end(error?: BarnabasError): void;
  abstract cancel(): void;
  abstract pause(): void;
  abstract resume(): void;
  /** Starts delivery, once the listener is set. */
  protected abstract begin(): void;
  /** Aborts the stream with `error` because this end cannot continue. `finish` follows. */
  protected abstract abortStream(error: BarnabasError): void;

  handle(listener: StreamListener<In>): void {
    assert(this.#listener === undefined, 'handle() must be called only once per stream');
    this.#listener = listener;
    const pendingClose = this.#pendingClose;
    if (pendingClose === undefined) this.begin();
    // Never call back inside `handle`, because its caller may not be ready.
    else queueMicrotask(() => this.#notifyClose(listener, pendingClose.error));
  }

  /** Nothing more is delivered. */
  protected get over(): boolean {
    return this.#isFinished;
  }

  /** For code that tracks open streams. */
  get isOver(): boolean {
    return this.#isFinished;
  }

  get handled(): boolean {
    return this.#listener !== undefined;
  }

  /** Suppresses all further events except `onClose`. */
  protected suppressEvents(): void {
    this.#eventsSuppressed = true;
  }

  protected get eventsSuppressed(): boolean {
    return this.#eventsSuppressed;
  }

  // `@barnabas/client/testing` exposes this type through `FakeCluster.network`, so the former names remain.

  /** @deprecated Use `abortStream`. */
  protected breakOff(error: BarnabasError): void {
    this.abortStream(error);
  }

  /** @deprecated Use `suppressEvents`. */
  protected mute(): void {
    this.suppressEvents();
  }

  /** @deprecated Use `eventsSuppressed`. */
  protected get muted(): boolean {
    return this.eventsSuppressed;
  }

  protected receive(message: In): void {
    if (this.#isFinished || this.#eventsSuppressed) return;
    try {
      this.#listener?.onMessage(message);
    } catch (error) {
      this.abortStream(this.classify(error));
    }
  }

  protected receiveEnd(): void {
    if (this.#isFinished || this.#eventsSuppressed) return;
    try {
      this.#listener?.onEnd?.();
    } catch (error) {
      this.abortStream(this.classify(error));
    }
  }

  protected receiveDrain(): void {
    if (this.#isFinished || this.#eventsSuppressed) return;
    try {
      this.#listener?.onDrain?.();
    } catch (error) {
      this.abortStream(this.classify(error));
    }
  }

  protected finish(error: BarnabasError | undefined): void {
    if (this.#isFinished) return;
    this.#isFinished = true;
    if (this.#listener === undefined) this.#pendingClose = { error };
    else this.#notifyClose(this.#listener, error);
  }

  #notifyClose(listener: StreamListener<In>, error: BarnabasError | undefined): void {
    try {
      listener.onClose(error);
    } catch (thrown) {
      this.classify(thrown);
    }
  }
}
