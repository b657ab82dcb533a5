/**
 * Checks that an idempotent producer's records are stored in the order produced and without gaps. (A producer that
 * abandons a batch continues with a new producer id.) Gaps are allowed after records are lost, which can happen in a
 * topic that is not synced.
 */
import { Violation } from '../../kernel/violation.js';
import { nameOf } from '../batches.js';
import type { RecordTag } from '../batches.js';
import type { History } from '../history.js';
import type { PartitionHistory } from '../partition-history.js';

export class ProducerOrderCheck {
  readonly #last = new Map<number, number>();

  constructor(private readonly history: History) {}

  /** Records of one partition, in the order of their offsets. */
  take(partition: PartitionHistory, offset: number, tag: RecordTag): void {
    if (this.history.session(tag.session)?.isIdempotent !== true) return;
    const last = this.#last.get(tag.session);
    this.#last.set(tag.session, tag.number);
    if (last === undefined || tag.number === last + 1) return;
    if (partition.isCorrupt || (partition.hasLost && tag.number > last)) return;
    throw new Violation('order', 'a producer’s records are out of order or have a gap', {
      partition: partition.topicPartition,
      offset,
      after: last,
      record: nameOf(tag),
    });
  }
}
