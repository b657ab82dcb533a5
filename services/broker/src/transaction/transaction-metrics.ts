/** Transaction coordinator metrics, named in Prometheus style. */
import type { Counter, Metrics } from '@barnabas/common';
import { internal } from '@barnabas/protocol';
import type { TransactionRecord } from './core/index.js';

export class TransactionMetrics {
  readonly #endedCounter: Counter;

  constructor(private readonly metrics: Metrics) {
    this.#endedCounter = metrics.counter({
      name: 'barnabas_transactions_ended_total',
      help: 'Transactions committed or aborted by this coordinator, by outcome.',
      labels: ['outcome'],
    });
  }

  wrote(records: readonly TransactionRecord[]): void {
    for (const { value } of records) {
      if (value?.state === internal.TransactionState.PREPARE_COMMIT) this.#endedCounter.add(1, { outcome: 'commit' });
      if (value?.state === internal.TransactionState.PREPARE_ABORT) this.#endedCounter.add(1, { outcome: 'abort' });
    }
  }

  sample(read: { readonly ids: () => number; readonly ending: () => number; readonly loading: () => number }): void {
    const { metrics } = this;
    metrics.sampled(
      { name: 'barnabas_transactional_ids', help: 'Transactional ids coordinated by this broker.' },
      read.ids,
    );
    metrics.sampled(
      {
        name: 'barnabas_transactions_ending',
        help: 'Committing or aborting transactions whose markers are still being written.',
      },
      read.ending,
    );
    metrics.sampled(
      {
        name: 'barnabas_transaction_partitions_loading',
        help: 'Partitions of __transaction_state that are being loaded.',
      },
      read.loading,
    );
  }
}
