/** The transactions that one node keeps for clients in any language; it ends them when it stops. */
import type { InvariantError } from '@barnabas/common';
import type { ClusterRouter } from '@barnabas/client/internals';
import type { BarnabasError, v1 } from '@barnabas/protocol';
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
  /** What new calls are refused with, once the node stops. */
  #refusal: BarnabasError | undefined;

  constructor(parts: TransactParts) {
    this.#parts = parts;
    this.#idle = new IdleProducers(parts.router.environment.timers);
  }

  readonly handlers: TransactHandlers = {
    transact: async (request) => {
      for (;;) {
        const transaction = this.#begin(this.#idle);
        try {
          const ended = await transaction.take({ ...request, commit: true });
          return ended ?? { committed: false, preparedState: '' };
        } catch (error) {
          // The producer of the second attempt is new.
          if (!transaction.wasReplaced(error)) throw error;
        } finally {
          await transaction.close();
        }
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

  /** Streams that are open are aborted: their clients begin again elsewhere. */
  stop(error: BarnabasError): void {
    this.#refusal = error;
    for (const session of [...this.#sessions]) session.stop(error);
    this.#idle.close();
  }

  #begin(idle?: IdleProducers): ThinTransaction {
    if (this.#refusal !== undefined) throw this.#refusal;
    return new ThinTransaction(this.#parts.router, idle);
  }
}
