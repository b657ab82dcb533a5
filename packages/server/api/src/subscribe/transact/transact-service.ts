/** Serves Transact and TransactStream on one node, and aborts the open transactions when the node stops. */
import type { InvariantError } from '@barnabas/common';
import type { ClusterRouter } from '@barnabas/client/internals';
import { requestScope } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { CallContext, Handlers } from '@barnabas/rpc';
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
  #rejection: BarnabasError | undefined;

  constructor(parts: TransactParts) {
    this.#parts = parts;
    this.#idle = new IdleProducers(parts.router.environment.timers);
  }

  readonly handlers: TransactHandlers = {
    transact: async (request, context) => {
      if (request.requestId === undefined) return this.#transact(request, context);
      // A retry waits for the attempt that is still running here. Otherwise the two would fence each other.
      const key = JSON.stringify([request.transactionalId, request.requestId]);
      const attempt = (): Promise<v1.TransactResponse> => this.#transact(request, context);
      const running = this.#inFlight.get(key)?.then(attempt, attempt) ?? attempt();
      this.#inFlight.set(key, running);
      try {
        return await running;
      } finally {
        if (this.#inFlight.get(key) === running) this.#inFlight.delete(key);
      }
    },
    transactStream: (stream, context) => {
      const session: TransactSession = new TransactSession(stream, {
        transaction: this.#begin(context),
        onFault: this.#parts.onFault,
        onClosed: () => this.#sessions.delete(session),
      });
      this.#sessions.add(session);
    },
  };

  /** Aborts open streams. Their clients retry at another node. */
  stop(error: BarnabasError): void {
    this.#rejection = error;
    for (const session of [...this.#sessions]) session.stop(error);
    this.#idle.close();
  }

  async #transact(request: v1.TransactRequest, context: CallContext): Promise<v1.TransactResponse> {
    for (;;) {
      // A new producer for a caller that has given up would fence that caller's next call.
      if (context.signal.aborted) throw new BarnabasError('REQUEST_TIMED_OUT', 'The caller cancelled the transaction.');
      const transaction = this.#begin(context, this.#idle);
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

  #begin({ caller }: CallContext, idle?: IdleProducers): ThinTransaction {
    if (this.#rejection !== undefined) throw this.#rejection;
    const { router } = this.#parts;
    return new ThinTransaction(router, idle, requestScope(caller.principal, router.view));
  }
}
