/**
 * One TransactStream, which carries one transaction. Any ending other than a commit aborts the transaction.
 *
 * Messages are processed one at a time, and the stream is paused meanwhile, so that a client cannot exhaust the node's
 * memory.
 */
import { InvariantError } from '@barnabas/common';
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { MessageStream } from '@barnabas/rpc';
import type { ThinTransaction } from './thin-transaction.js';

export type TransactStream = MessageStream<v1.TransactRequest, v1.TransactResponse>;

export interface TransactSessionParts {
  readonly transaction: ThinTransaction;
  readonly onFault: (fault: InvariantError) => void;
  readonly onClosed: () => void;
}

export class TransactSession {
  readonly #stream: TransactStream;
  readonly #parts: TransactSessionParts;
  #queueTail: Promise<void> = Promise.resolve();
  #isEnded = false;

  constructor(stream: TransactStream, parts: TransactSessionParts) {
    this.#stream = stream;
    this.#parts = parts;
    stream.handle({
      onMessage: (message) => {
        stream.pause();
        this.#next(async () => {
          const ended = await parts.transaction.take(message);
          if (ended === undefined) stream.resume();
          else this.#respond(ended);
        });
      },
      onEnd: () =>
        this.#next(async () => {
          throw new BarnabasError(
            'INVALID_TXN_STATE',
            'The transaction was aborted because the stream ended without a commit',
          );
        }),
      onClose: () => this.stop(new BarnabasError('NETWORK_EXCEPTION', 'The client disconnected')),
    });
  }

  /** Aborts the open transaction. */
  stop(error: BarnabasError): void {
    if (!this.#isEnded) this.#end(error);
  }

  #respond(ended: v1.TransactResponse): void {
    this.#stream.write(ended);
    this.#end(undefined);
  }

  #end(error: BarnabasError | undefined): void {
    this.#isEnded = true;
    this.#stream.end(error);
    // A commit that is in progress continues.
    void this.#queueTail.then(async () => {
      await this.#parts.transaction.close();
      this.#parts.onClosed();
    });
  }

  #next(step: () => Promise<void>): void {
    this.#queueTail = this.#queueTail.then(async () => {
      if (this.#isEnded) return;
      try {
        await step();
      } catch (thrown) {
        if (thrown instanceof InvariantError) this.#parts.onFault(thrown);
        this.stop(toBarnabasError(thrown));
      }
    });
  }
}
