/** Sends messages, coalescing those that are ready together into one packet, and waits if the client is not reading. */
import type { Socket } from 'node:net';
import type { ConnectionMemory } from '@barnabas/common/connection-memory';

const PACKET_BYTES = 32 * 1024;

export class Output {
  #parts: Buffer[] = [];
  #size = 0;
  #isScheduled = false;
  #drained: (() => void) | undefined;

  constructor(
    private readonly socket: Socket,
    private readonly memory: ConnectionMemory,
  ) {
    const release = (): void => {
      this.#drained?.();
      this.#drained = undefined;
    };
    socket.on('drain', release).on('close', release);
  }

  write(...messages: readonly Buffer[]): void {
    for (const message of messages) {
      this.#parts.push(message);
      this.#size += message.length;
    }
    if (this.#size >= PACKET_BYTES) this.flush();
    else if (!this.#isScheduled) {
      this.#isScheduled = true;
      setImmediate(() => {
        this.#isScheduled = false;
        this.flush();
      });
    }
  }

  flush(): void {
    if (this.#size === 0) return;
    const bytes = Buffer.concat(this.#parts);
    this.#parts = [];
    this.#size = 0;
    if (this.socket.writable) this.socket.write(bytes, this.memory.onWrite);
    this.memory.onWrite();
  }

  /** Returns undefined if the buffer has capacity. The promise also resolves when the connection closes. */
  drained(): Promise<void> | undefined {
    if (!this.socket.writableNeedDrain || this.socket.destroyed) return undefined;
    return new Promise((resolve) => (this.#drained = resolve));
  }

  /** Sends the last message and ends the connection. */
  end(message?: Buffer): void {
    if (message !== undefined) this.write(message);
    this.flush();
    this.socket.end();
  }
}
