/** The records that the cluster has committed, as the ground truth model reports them. */
import { decodeRecords, isRequestProducer, readBatchHeader } from '@barnabas/protocol';
import type { PartitionTruth } from '../cluster/truth/partition-truth.js';
import type { ShadowBatch } from '../cluster/truth/replica-log.js';
import type { Results } from '../life/checks.js';
import { ACCOUNTS, INVOICES, ORDERS } from './plan.js';

/** The key of a control record ends with its type. */
const COMMIT = 1;

export class CommittedRecords {
  /** The producer ids under which requests were written. */
  readonly requestProducers = new Set<number>();
  /** How often each value is visible to a READ_COMMITTED consumer, by topic. */
  readonly #counts = new Map([ORDERS, INVOICES, ACCOUNTS].map((topic) => [topic, new Map<string, number>()]));
  /** The values of open transactions, by partition and producer id. */
  readonly #open = new Map<string, string[]>();

  counts(topic: string): Results {
    return this.#counts.get(topic) ?? new Map();
  }

  take({ topic, name }: PartitionTruth, { bytes }: ShadowBatch): void {
    const counts = this.#counts.get(topic);
    if (counts === undefined) return;
    const { producerId, isControl, isTransactional } = readBatchHeader(bytes);
    const records = decodeRecords(bytes);
    const transaction = `${name}/${producerId}`;
    const open = this.#open.get(transaction) ?? [];
    let visible = records.map(({ value }) => String(value));
    if (isRequestProducer(producerId)) this.requestProducers.add(producerId);
    if (isControl) {
      visible = records[0]?.key?.at(-1) === COMMIT ? open : [];
      this.#open.delete(transaction);
    } else if (isTransactional) {
      this.#open.set(transaction, [...open, ...visible]);
      return;
    }
    for (const value of visible) counts.set(value, (counts.get(value) ?? 0) + 1);
  }
}

/** The result in which each of the values occurs once. */
export function once(values: Iterable<string>): Results {
  return new Map(Array.from(values, (value) => [value, 1]));
}
