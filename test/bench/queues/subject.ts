/** The system under test: a server with a queue whose confirmed messages survive any crash. */

/** Messages that a consumer may have and has not acknowledged. */
export const PREFETCH = 100;

export interface Subject {
  readonly name: string;
  /** A new queue, and a connection to send to it. */
  use(queue: string): Promise<QueueUse>;
  stop(): Promise<void>;
}

export interface QueueUse {
  /** Resolves when the message is safe. */
  send(body: Buffer): Promise<unknown>;
  /** One more consumer, with a connection of its own. Each message is acknowledged by itself when the handler returns. */
  consume(onMessage: (body: Buffer) => void): Promise<void>;
  close(): Promise<void>;
}
