/** The system under test: a server with a queue whose confirmed messages survive any crash. */

/** The maximum number of unacknowledged messages per consumer. */
export const PREFETCH = 100;

export interface Subject {
  readonly name: string;
  /** A new queue, and a connection to send to it. */
  use(queue: string): Promise<QueueUse>;
  stop(): Promise<void>;
}

export interface QueueUse {
  /** Resolves when the message is durable. */
  send(body: Buffer): Promise<unknown>;
  /** Adds a consumer with its own connection. Each message is acknowledged individually when the handler returns. */
  consume(onMessage: (body: Buffer) => void): Promise<void>;
  close(): Promise<void>;
}
