/**
 * The records that leaders appended and acknowledged, and everything that permits their loss.
 *
 *   acknowledged        a leader has appended the record at the offset that its producer was given
 *   offset-reuse        an offset of a partition is acknowledged for one record only. As in Kafka, a lagging
 *                       replica that is elected uncleanly continues at its own end, within the loss that was named
 *   epoch-reuse         only one broker appends to a partition in a leader epoch
 *   producer-id-reuse   a producer id belongs to one producer
 */
import type { ElectionLoss } from '@barnabas/client';
import { partitionDataId } from '@barnabas/common';
import type { TopicPartition } from '@barnabas/log';
import { TRANSACTION_STATE_TOPIC, splitBatches } from '@barnabas/protocol';
import type { TransactionAttempt } from '../cluster/clients/transactional-writer.js';
import { Violation } from '../kernel/violation.js';
import { recordKey, tagsOf } from './census.js';

export interface Append extends TopicPartition {
  readonly brokerId: number;
  readonly leaderEpoch: number;
  readonly offset: number;
}

export interface LedgerRecord extends Append {
  readonly key: string;
  readonly tag: string;
  /** The key by which it is compacted. */
  readonly messageKey: string | undefined;
  readonly batchOffset: number;
  readonly producerId: number;
  readonly isMarker: boolean;
  /** A retry has appended it at the same offset again, so a copy may be the uncommitted first attempt. */
  readonly isRetry: boolean;
  /** A disk fault has removed its last copy. */
  isDestroyed: boolean;
  /** A compaction was entitled to remove it. */
  isCompacted: boolean;
}

export class Ledger {
  /** By `recordKey`. */
  readonly appended = new Map<string, LedgerRecord>();
  /** By `recordKey`: the brokers from which a disk fault has removed the record, until they have it again. */
  readonly damagedOn = new Map<string, readonly number[]>();
  /** By tag. */
  readonly transactions = new Map<string, TransactionAttempt>();
  /** For each transaction, the keys of the records that its coordinator appended while it was running. */
  readonly #stateKeys = new Map<TransactionAttempt, string[]>();
  readonly #acknowledged: LedgerRecord[] = [];
  readonly #lastValues = new Set<LedgerRecord>();
  readonly #latestOffsets = new Map<string, number>();
  readonly #owners = new Map<string, string>();
  readonly #deletions: ((record: LedgerRecord) => boolean)[] = [];
  readonly #namedLosses: ((record: LedgerRecord) => boolean)[] = [];
  readonly #reusable: ((record: LedgerRecord) => boolean)[] = [];

  onAppended(append: Append, batches: Buffer): void {
    let { offset } = append;
    for (const { header, bytes } of splitBatches(batches)) {
      const batchOffset = offset;
      const { producerId, isControl: isMarker } = header;
      for (const { tag, messageKey } of tagsOf(bytes, append.topic)) {
        const key = recordKey(tag, offset);
        this.#latestOffsets.set(tag, offset);
        this.appended.set(key, {
          ...append,
          offset: offset++,
          key,
          tag,
          messageKey,
          batchOffset,
          producerId,
          isMarker,
          isCompacted: false,
          isRetry: this.appended.has(key),
          isDestroyed: false,
        });
        if (append.topic === TRANSACTION_STATE_TOPIC) this.#onTransactionState(key);
        if (tag.includes('/'))
          this.#claim('producer-id-reuse', `producer id ${producerId}`, tag.slice(0, tag.indexOf('/')));
      }
    }
    this.#claim('epoch-reuse', `epoch ${append.leaderEpoch} of ${describe(append)}`, `broker ${append.brokerId}`);
  }

  /** The offset of a duplicate may be unknown, and is then that of its latest append. */
  onAcknowledged(tag: string, reportedOffset: number): void {
    const offset = reportedOffset >= 0 ? reportedOffset : (this.#latestOffsets.get(tag) ?? -1);
    const record = this.appended.get(recordKey(tag, offset));
    if (record === undefined) throw new Violation('acknowledged', 'no leader appended the record', { tag, offset });
    const rivals = this.#acknowledged.filter((one) => one.offset === offset && describe(one) === describe(record));
    this.#acknowledged.push(record);
    const [first, second] = [...rivals, record].filter((one) => !this.#reusable.some((covers) => covers(one)));
    if (second === undefined) return;
    const facts = { first: first?.key, second: second.key };
    throw new Violation('offset-reuse', `offset ${offset} of ${describe(record)} was assigned twice`, facts);
  }

  /** Call it before the request is sent, because a request that fails may still take effect. */
  onDeletionRequested(covers: (record: LedgerRecord) => boolean): void {
    this.#deletions.push(covers);
  }

  /** The loss applies to what the leaders up to `leaderEpoch` append, even after the election. */
  onUncleanElection(
    dataId: string,
    wasLagging: boolean,
    leaderEpoch: number,
    { lostOffsets, uncertainFromOffset }: ElectionLoss,
  ): void {
    const isNamed = (offset: number): boolean =>
      (uncertainFromOffset >= 0 && offset >= uncertainFromOffset) ||
      lostOffsets.some(({ fromOffset, toOffset }) => fromOffset <= offset && offset < toOffset);
    const covers = (record: LedgerRecord): boolean =>
      partitionDataId(record) === dataId && record.leaderEpoch <= leaderEpoch && isNamed(record.offset);
    this.onLossNamed(covers);
    if (wasLagging) this.#reusable.push(covers);
  }

  /** A replica that lacks the record counts as complete, and no node can know better. Other copies must be kept. */
  onUndetectableRollback(record: LedgerRecord): void {
    this.onLossNamed((other) => other === record);
    this.#reusable.push((other) => other === record);
  }

  /**
   * A broker compacts `records`, which are all that its log has below some committed offset. Only the last value of each
   * key must survive, but that even if its acknowledgement never arrived.
   */
  onCompaction(records: readonly LedgerRecord[]): void {
    for (const record of records) {
      const last = records.findLast(
        (one) => one.messageKey === record.messageKey && this.transactions.get(one.tag)?.outcome !== 'aborted',
      );
      if (record.isMarker || record !== last || !this.#isSurelyVisible(record)) record.isCompacted = true;
      else if (!this.#acknowledged.includes(record)) this.#lastValues.add(record);
    }
  }

  onLossNamed(covers: (record: LedgerRecord) => boolean): void {
    this.#namedLosses.push(covers);
  }

  /** The acknowledged records that must be on some disk. */
  kept(): LedgerRecord[] {
    return [...this.#acknowledged, ...this.#lastValues].filter(
      (record) => !record.isDestroyed && !record.isCompacted && !this.#deletions.some((is) => is(record)),
    );
  }

  /** The acknowledged records whose last copy a disk fault has removed. */
  destroyed(): LedgerRecord[] {
    return this.#acknowledged.filter(({ isDestroyed }) => isDestroyed);
  }

  /** The acknowledged records that consumers must be able to read. */
  readable(): LedgerRecord[] {
    return this.kept().filter((record) => !this.#isNamed(record));
  }

  /** Those that read_committed consumers must receive. */
  visible(): LedgerRecord[] {
    return this.readable().filter((record) => this.#isSurelyVisible(record));
  }

  hasLostTransactionState(): boolean {
    return [...this.appended.values()].some((one) => one.topic === TRANSACTION_STATE_TOPIC && this.#isNamed(one));
  }

  /** A committed transaction may be aborted in a partition if a named loss includes its marker or its own state. */
  #isSurelyVisible(record: LedgerRecord): boolean {
    const transaction = this.transactions.get(record.tag);
    if (transaction === undefined) return true;
    if (transaction.outcome !== 'committed') return false;
    const later = [...this.appended.values()].filter(
      (one) =>
        one.isMarker &&
        one.producerId === record.producerId &&
        describe(one) === describe(record) &&
        one.offset > record.offset,
    );
    const states = (this.#stateKeys.get(transaction) ?? []).flatMap((key) => this.appended.get(key) ?? []);
    return ![...later.slice(0, 1), ...states].some((one) => this.#isNamed(one));
  }

  /** There is one transactional producer, so only its latest transaction can be running. */
  #onTransactionState(key: string): void {
    const latest = [...this.transactions.values()].at(-1);
    if (latest?.outcome !== 'open' && latest?.outcome !== 'unknown') return;
    this.#stateKeys.set(latest, [...(this.#stateKeys.get(latest) ?? []), key]);
  }

  #isNamed(record: LedgerRecord): boolean {
    return this.#namedLosses.some((covers) => covers(record));
  }

  #claim(check: string, what: string, second: string): void {
    const first = this.#owners.get(what) ?? second;
    this.#owners.set(what, second);
    if (first !== second) throw new Violation(check, `${what} was assigned twice`, { first, second });
  }
}

/** The facts of a violation. */
export function describeRecord({
  key,
  topic,
  partition,
  brokerId,
  leaderEpoch,
}: LedgerRecord): Record<string, string | number> {
  return { key, topic, partition, brokerId, leaderEpoch };
}

function describe({ topic, partition, topicId }: TopicPartition): string {
  return `${topic}-${partition} (${topicId})`;
}
