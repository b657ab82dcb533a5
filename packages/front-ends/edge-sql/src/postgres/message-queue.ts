/**
 * The ordered queue of a connection's incoming messages. Reading continues up to a limit while a statement runs, so
 * that a disconnect is detected immediately.
 */
import type { Socket } from 'node:net';
import { Frames } from './frames.js';
import type { Message } from './frames.js';

/** The maximum number of bytes queued after the message that is being handled. */
const MAX_WAITING_BYTES = 1024 * 1024;

export class Inbox {
  readonly #frames = new Frames();
  #wake: (() => void) | undefined;
  #isDone = false;
  readonly #onData = (data: Buffer): void => {
    this.#frames.add(data);
    if (this.#wake === undefined && this.#frames.size > MAX_WAITING_BYTES) this.socket.pause();
    this.#wake?.();
  };
  readonly #onEnd = (): void => {
    this.#isDone = true;
    this.#wake?.();
  };

  constructor(private readonly socket: Socket) {
    socket.on('data', this.#onData).on('end', this.#onEnd).on('close', this.#onEnd);
  }

  /** Returns undefined once the client has disconnected. Rejects for a malformed message. */
  async next(isFirst: boolean, maxBytes: number): Promise<Message | undefined> {
    for (;;) {
      const message = this.#frames.take(isFirst, maxBytes);
      if (message !== undefined) return message;
      if (this.#isDone) return undefined;
      this.socket.resume();
      await new Promise<void>((resolve) => (this.#wake = resolve));
      this.#wake = undefined;
    }
  }

  /**
   * Hands the connection over to another reader. Returns the number of buffered bytes, which that reader will not see.
   */
  leave(): number {
    this.socket.off('data', this.#onData).off('end', this.#onEnd).off('close', this.#onEnd).pause();
    return this.#frames.size;
  }
}
