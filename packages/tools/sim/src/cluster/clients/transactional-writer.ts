/** Commits and aborts transactions. They stay open long enough for brokers to leave meanwhile. */
import type { Producer } from '@barnabas/client';
import { BarnabasError } from '@barnabas/protocol';
import type { ClusterEnvironment } from '../environment.js';
import { ClientProcess } from './client-process.js';

/** The outcome is `unknown` from the request to commit until its success. */
export interface TransactionAttempt {
  outcome: 'open' | 'aborted' | 'unknown' | 'committed';
}

export interface TransactionalWork {
  readonly transactionalId: string;
  isReady(): boolean;
  /** Sends one record. */
  send(open: Pick<Producer, 'send'>, attempt: TransactionAttempt): Promise<unknown>;
}

class WorkFailed extends Error {}

/** Resolves when the run winds down. */
export async function writeTransactions(env: ClusterEnvironment, work: TransactionalWork): Promise<void> {
  const { rng, counters } = env;
  const { transactionalId } = work;
  const { client, scope } = new ClientProcess(env, transactionalId);
  const timeouts = { transactionTimeoutMs: 5000, requestTimeoutMs: 1500, deliveryTimeoutMs: 4000, maxBlockMs: 4000 };
  const options = { ...timeouts, transactionalId, allowAutoCreateTopics: false };
  let producer = client.producer(options);
  while (!env.isWindingDown) {
    await scope.delay(rng.between(1, 1000), 'idles');
    if (!work.isReady()) continue;
    const attempt: TransactionAttempt = { outcome: 'open' };
    try {
      await producer.transaction(async (open) => {
        for (let left = rng.between(1, 2); left > 0; left--) {
          await work.send(open, attempt);
          await scope.delay(rng.between(1, 1000), 'works');
        }
        if (rng.chance(0.4)) throw new WorkFailed();
        attempt.outcome = 'unknown';
      });
      attempt.outcome = 'committed';
      counters.count('transactions committed');
    } catch (error) {
      if (attempt.outcome === 'open') attempt.outcome = 'aborted';
      if (error instanceof WorkFailed) counters.count('transactions aborted');
      else if (!(error instanceof BarnabasError)) throw error;
      else if (error.errorName === 'PRODUCER_FENCED') producer = client.producer(options);
    }
  }
}
