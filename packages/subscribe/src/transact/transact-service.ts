/** Serves Transact and TransactStream on one node, and aborts the open transactions when the node stops. */
import type { InvariantError } from '@barnabas/common';
import type { ClusterRouter } from '@barnabas/client/internals';
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { Handlers } from '@barnabas/rpc';
import { IdleProducers } from './idle-producers.js';
import { ThinTransaction } from './thin-transaction.js';
import { TransactSession } from './transact-session.js';

export interface TransactParts {
  readonly router: ClusterRouter;
  readonly onFault: (fault: InvariantError) => void;
}

export type TransactHandlers = Pick<Handlers<typeof v1.TransactionServiceDefinition>, 'transact' | 'transactStream'>;

export class TransactService {
  readonly #parts: TransactParts;
  readonly #sessions = new Set<TransactSession>();
  readonly #idle: IdleProducers;
  /** Unary calls in flight, by request id and transactional id. */
  readonly #inFlight = new Map<string, Promise<v1.TransactResponse>>();
  /** The error for new calls, once the node stops. */
  #refusal: BarnabasError | undefined;

  constructor(parts: TransactParts) {
    this.#parts = parts;
    this.#idle = new IdleProducers(parts.router.environment.timers);
  }

  readonly handlers: TransactHandlers = {
    transact: async (request, { signal }) => {
      if (request.requestId === undefined) return this.#transact(request, signal);
      // A retry waits for the attempt that is still running here. Otherwise the two would fence each other.
      const key = JSON.stringify([request.transactionalId, request.requestId]);
      const attempt = (): Promise<v1.TransactResponse> => this.#transact(request, signal);
      const running = this.#inFlight.get(key)?.then(attempt, attempt) ?? attempt();
      this.#inFlight.set(key, running);
      try {
        return await running;
      } finally {
        if (this.#inFlight.get(key) === running) this.#inFlight.delete(key);
      }
    },
    transactStream: (stream) => {
      const session: TransactSession = new TransactSession(stream, {
        transaction: this.#begin(),
        onFault: this.#parts.onFault,
        onClosed: () => this.#sessions.delete(session),
      });
      this.#sessions.add(session);
    },
  };

  /** Aborts open streams. Their clients retry at another node. */
  stop(error: BarnabasError): void {
    this.#refusal = error;
    for (const session of [...this.#sessions]) session.stop(error);
    this.#idle.close();
  }

  async #transact(request: v1.TransactRequest, signal: AbortSignal): Promise<v1.TransactResponse> {
    for (;;) {
      // A new producer for a caller that has given up would fence that caller's next call.
      if (signal.aborted) throw new BarnabasError('REQUEST_TIMED_OUT', 'The caller cancelled the transaction.');
      const transaction = this.#begin(this.#idle);
      try {
        const ended = await transaction.take({ ...request, commit: true });
        return ended ?? { committed: false, preparedState: '' };
      } catch (error) {
        // The second attempt uses a new producer, so there is no third.
        if (!transaction.wasReplaced(error)) throw error;
      } finally {
        await transaction.close();
      }
    }
  }

  #begin(idle?: IdleProducers): ThinTransaction {
    if (this.#refusal !== undefined) throw this.#refusal;
    return new ThinTransaction(this.#parts.router, idle);
  }
}
