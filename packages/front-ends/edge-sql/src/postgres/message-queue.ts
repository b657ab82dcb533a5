/**
 * The ordered queue of a connection's incoming messages. Reading continues up to a limit while a statement runs, so
 * that a disconnect is detected immediately. A message's memory is reserved before it is read, until the
 * next one is requested.
 */
import type { Socket } from 'node:net';
import type { ConnectionMemory, RequestMemory } from '@barnabas/common/connection-memory';
import { outOfMemory } from './errors.js';
import { Frames } from './frames.js';
import type { Message } from './frames.js';

/** The maximum number of bytes queued after the message that is being handled. */
const MAX_WAITING_BYTES = 16 * 1024;
/** A message is also held as text, as statements and as their parsed form. */
const COPIES = 4;

export class Inbox {
  #frames = new Frames();
  #request: RequestMemory | undefined;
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

  constructor(
    private readonly socket: Socket,
    private readonly memory: ConnectionMemory,
  ) {
    socket.on('data', this.#onData).on('end', this.#onEnd).on('close', this.#onEnd);
  }

  /** Returns undefined once the client has disconnected. Rejects for a malformed message, or for lack of memory. */
  async next(isFirst: boolean, maxBytes: number): Promise<Message | undefined> {
    this.#request?.release();
    const request = this.memory.newRequest();
    this.#request = request;
    for (;;) {
      const message = this.#frames.take(isFirst, maxBytes);
      const { size, expectedBytes } = this.#frames;
      const reservation =
        message === undefined
          ? request.receiving(COPIES * expectedBytes, size)
          : request.received(COPIES * expectedBytes, expectedBytes + size);
      if (reservation !== true && !(await reservation)) throw outOfMemory(true);
      if (message !== undefined) return message;
      if (this.#frames.size > size) continue;
      if (this.#isDone) return undefined;
      this.socket.resume();
      await new Promise<void>((resolve) => (this.#wake = resolve));
      this.#wake = undefined;
    }
  }

  /** Releases the last message. Further input is discarded, so that a client that is still sending gets to its error. */
  close(): void {
    this.#request?.release();
    this.#frames = new Frames();
    if (this.socket.listeners('data').includes(this.#onData)) this.socket.off('data', this.#onData).resume();
  }

  /**
   * Hands the connection over to another reader. Returns the number of buffered bytes, which that reader will not see.
   */
  leave(): number {
    this.socket.off('data', this.#onData).off('end', this.#onEnd).off('close', this.#onEnd).pause();
    this.memory.close();
    return this.#frames.size;
  }
}
