/** The server end of a stream that inspects messages in both directions. */
import { BarnabasError } from '@barnabas/protocol';
import type { MessageStream, StreamListener } from '@barnabas/rpc';

/** Either method throws a BarnabasError to block a message, which ends the stream with that error. */
export interface StreamGuard {
  received(message: unknown): void;
  /** Returns the message to send instead. */
  sent(message: unknown): unknown;
}

export class GuardedStream implements MessageStream<unknown, unknown> {
  readonly ping?: () => Promise<void>;

  constructor(
    private readonly inner: MessageStream<unknown, unknown>,
    private readonly guard: StreamGuard,
  ) {
    const ping = inner.ping?.bind(inner);
    if (ping !== undefined) this.ping = ping;
  }

  get bufferedBytes(): number {
    return this.inner.bufferedBytes;
  }

  handle(listener: StreamListener<unknown>): void {
    this.inner.handle({
      onMessage: (message) => {
        // An exception ends the stream, as it does from any listener.
        this.guard.received(message);
        listener.onMessage(message);
      },
      onEnd: () => listener.onEnd?.(),
      onDrain: () => listener.onDrain?.(),
      onClose: (error) => listener.onClose(error),
    });
  }

  write(message: unknown): boolean {
    let sent: unknown;
    try {
      sent = this.guard.sent(message);
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      this.inner.end(error);
      return true;
    }
    return this.inner.write(sent);
  }

  end(error?: BarnabasError): void {
    this.inner.end(error);
  }

  cancel(): void {
    this.inner.cancel();
  }

  pause(): void {
    this.inner.pause();
  }

  resume(): void {
    this.inner.resume();
  }
}
