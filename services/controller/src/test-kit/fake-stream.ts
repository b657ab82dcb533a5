/** The sending end of a server stream whose transport takes as many messages as a test allows. */
import type { BarnabasError } from '@barnabas/protocol';
import type { ResponseStream, StreamListener } from '@barnabas/rpc';

export class FakeStream<Out> implements ResponseStream<Out> {
  readonly written: Out[] = [];
  ended: { readonly error: BarnabasError | undefined } | undefined;
  #listener: StreamListener<never> | undefined;
  #capacity: number;

  constructor(capacity = Number.MAX_SAFE_INTEGER) {
    this.#capacity = capacity;
  }

  get bufferedBytes(): number {
    return 0;
  }

  handle(listener: StreamListener<never>): void {
    this.#listener = listener;
  }

  write(message: Out): boolean {
    this.written.push(message);
    this.#capacity--;
    return this.#capacity > 0;
  }

  end(error?: BarnabasError): void {
    this.ended ??= { error };
  }

  /** The transport takes `capacity` more messages. */
  drain(capacity: number): void {
    this.#capacity = capacity;
    this.#listener?.onDrain?.();
  }

  /** Simulates a disconnect by the peer. */
  close(): void {
    this.#listener?.onClose(undefined);
  }

  /** Returns the messages written since the previous call. */
  take(): Out[] {
    return this.written.splice(0);
  }

  cancel(): void {
    this.close();
  }

  pause(): void {}

  resume(): void {}
}
