/**
 * Compares the records delivered to workers, and their acknowledgements, with the committed state. The violations:
 *
 *   redelivery    a record is delivered after its ACCEPT was confirmed, or ACCEPT was confirmed to two workers
 *   accepted      a confirmed acknowledgement is not persisted
 *   counts        a delivery count does not follow from the failed deliveries, or exceeds the limit
 *   order         a record is delivered before earlier records with the same key are finished
 *   early         a record is delivered before it is due, or before the backoff after a failed delivery has elapsed
 *   lost          at the end, a record is neither accepted, abandoned for a valid reason, rewritten to outlive
 *                 retention, nor deleted by retention while it waited
 *   dead-letters  an abandoned record is missing or altered in the dead letter topic, or another record is in it
 */
import { QUEUE_HEADERS } from '@barnabas/client';
import type { AcknowledgeType, QueueRecord } from '@barnabas/client';
import type { v1 } from '@barnabas/protocol';
import { Violation } from '../kernel/violation.js';
import { headerOf } from './committed-state.js';
import type { CommittedQueueState } from './committed-state.js';
import type { Dispatch } from './record-locks.js';
import { QUEUE } from './plan.js';
import type { QueueGroupPlan } from './plan.js';
import type { QueueRetention } from './retention.js';

interface Delivery extends Dispatch {
  /** The event number. */
  readonly at: number;
}

class RecordHistory {
  readonly given: Delivery[] = [];
  readonly requested = new Set<AcknowledgeType>();
  /** The event in which a worker's ACCEPT was confirmed. */
  acceptedAt = Infinity;
  /** The event in which a worker last received it. */
  receivedAt = -1;
}

export type DeliveredRecord = Pick<QueueRecord, 'partition' | 'offset' | 'deliveryCount'>;

export class QueueLedger {
  readonly #histories = new Map<string, RecordHistory>();

  constructor(
    private readonly committed: CommittedQueueState,
    private readonly retention: QueueRetention,
    private readonly now: () => number,
  ) {}

  dispatched(dispatch: Dispatch): void {
    this.#history(dispatch.groupId, dispatch).given.push({ ...dispatch, at: this.now() });
  }

  /** Whether retention has overtaken the record, and its last dispatch has reached no worker. */
  isUnsendable(dispatch: Dispatch): boolean {
    const { groupId, partition, offset } = dispatch;
    const { given, receivedAt } = this.#history(groupId, dispatch);
    return this.retention.hasOvertaken(groupId, partition, offset) && receivedAt < (given.at(-1)?.at ?? 0);
  }

  /** Records a delivery to a worker. */
  received({ groupId, options }: QueueGroupPlan, record: DeliveredRecord): void {
    const { partition, offset, deliveryCount } = record;
    const facts = { groupId, partition, offset, deliveryCount };
    const history = this.#history(groupId, record);
    history.receivedAt = this.now();
    const given = history.given.filter((item) => item.deliveryCount === deliveryCount);
    if (given.every(({ at }) => at > history.acceptedAt)) {
      throw new Violation('redelivery', 'an accepted record was delivered again', { ...facts, known: given.length });
    }
    if (deliveryCount > options.deliveryCountLimit) {
      throw new Violation('counts', 'a record is delivered more often than the group allows', facts);
    }
    const tries = this.committed.deliveryStates(groupId, partition, offset);
    const index = tries.findIndex(({ deliveries }) => deliveries === deliveryCount - 1);
    const [before, after] = [tries[index], tries[index + 1]];
    if (before === undefined || given.every(({ at }) => at > (after?.since ?? Infinity))) {
      throw new Violation('counts', 'a delivery count differs from the persisted count', {
        ...facts,
        written: tries.map(({ deliveries }) => deliveries).join(', '),
      });
    }
    const dueMs = Math.max(before.dueMs, timeIn(this.#recordAt(record), 'barnabas.deliver.at.ms'));
    if (given.every(({ wallMs }) => wallMs < dueMs)) {
      throw new Violation('early', 'a record was delivered before it was due', { ...facts, dueMs });
    }
    if (options.order === 'key') this.#checkOrder(groupId, record);
  }

  requested({ groupId }: QueueGroupPlan, record: DeliveredRecord, type: AcknowledgeType): void {
    this.#history(groupId, record).requested.add(type);
  }

  /** Records that a worker's acknowledgement was confirmed. */
  confirmed({ groupId }: QueueGroupPlan, record: DeliveredRecord, type: AcknowledgeType): void {
    const { partition, offset, deliveryCount } = record;
    const facts = { groupId, partition, offset, deliveryCount, type };
    const history = this.#history(groupId, record);
    if (type === 'ACCEPT') {
      if (history.acceptedAt < Infinity)
        throw new Violation('redelivery', 'two deliveries of a record are accepted', facts);
      history.acceptedAt = this.now();
    }
    const failed = this.committed.deliveryStates(groupId, partition, offset).at(-1)?.deliveries ?? 0;
    const isWritten =
      type === 'RENEW' ||
      this.committed.isFinished(groupId, partition, offset) ||
      (type === 'REJECT' && this.committed.isDone(groupId, partition, offset)) ||
      (type === 'RELEASE' && failed >= deliveryCount);
    if (!isWritten)
      throw new Violation('accepted', 'a confirmed acknowledgement was not persisted', { ...facts, failed });
  }

  /** Runs the final checks, once all work has finished. */
  verify(groups: readonly QueueGroupPlan[]): void {
    for (const [partition, records] of this.committed.records) {
      for (const record of records) for (const group of groups) this.#verifyOne(group, partition, record);
    }
  }

  #verifyOne({ groupId, options }: QueueGroupPlan, partition: number, record: v1.ConsumedRecord): void {
    const { offset } = record;
    const partitionOffset = { partition, offset };
    const { requested, given, acceptedAt } = this.#history(groupId, partitionOffset);
    const deliveries = Math.max(0, ...given.map(({ deliveryCount }) => deliveryCount));
    const facts = { groupId, partition, offset, deliveries };
    if ((headerOf(record, QUEUE_HEADERS.groupId) ?? groupId) !== groupId) {
      if (given.length > 0) throw new Violation('redelivery', "another group's rewritten record was delivered", facts);
      return;
    }
    const mayBeDead =
      requested.has('REJECT') ||
      deliveries >= options.deliveryCountLimit ||
      timeIn(record, 'barnabas.expires.at.ms') > 0;
    const deadLetters = this.committed.deadLetters.filter((deadLetter) =>
      isDeadLetterOf(deadLetter, groupId, partitionOffset),
    );
    if (deadLetters.length > 0) {
      if (!mayBeDead) throw new Violation('dead-letters', 'a record was dead-lettered without a reason', facts);
      if (acceptedAt < Infinity)
        throw new Violation('dead-letters', 'an accepted record was also dead-lettered', facts);
      const isWhole = deadLetters.every((deadLetter) => toText(deadLetter.value) === toText(record.value));
      if (!isWhole) {
        const values = {
          value: toText(record.value),
          deadLetters: deadLetters.map(({ value }) => toText(value)).join(),
        };
        throw new Violation('dead-letters', 'a dead letter differs from the original record', { ...facts, ...values });
      }
      return;
    }
    if (requested.has('ACCEPT') || this.retention.hasOvertaken(groupId, partition, offset)) return;
    // The copy is verified in its turn.
    const isCopy = (later: v1.ConsumedRecord): boolean =>
      later.offset > offset &&
      headerOf(later, QUEUE_HEADERS.groupId) === groupId &&
      toText(later.value) === toText(record.value);
    if (this.committed.records.get(partition)?.some(isCopy) === true) return;
    if (!mayBeDead) throw new Violation('lost', 'a record is finished although no worker accepted it', facts);
    if (options.deadLetterTopic !== '') throw new Violation('dead-letters', 'a dead letter is missing', facts);
  }

  /** Delayed records are delivered after the other records with the same key. */
  #checkOrder(groupId: string, { partition, offset }: DeliveredRecord): void {
    const records = this.committed.records.get(partition) ?? [];
    const record = this.#recordAt({ partition, offset });
    const key = toText(record?.key);
    if (record?.key === undefined || isDelayed(record)) return;
    for (const earlier of records) {
      if (earlier.offset >= offset) return;
      if (earlier.key === undefined || toText(earlier.key) !== key || isDelayed(earlier)) continue;
      if (this.committed.isDone(groupId, partition, earlier.offset)) continue;
      if (this.retention.hasOvertaken(groupId, partition, earlier.offset)) continue;
      throw new Violation('order', 'a record was delivered before an earlier record with the same key', {
        groupId,
        partition,
        offset,
        earlier: earlier.offset,
        key,
      });
    }
  }

  #recordAt({ partition, offset }: Pick<DeliveredRecord, 'partition' | 'offset'>): v1.ConsumedRecord | undefined {
    const records = this.committed.records.get(partition) ?? [];
    const foundRecord = records[offset];
    return foundRecord?.offset === offset ? foundRecord : records.find((record) => record.offset === offset);
  }

  #history(groupId: string, { partition, offset }: Pick<DeliveredRecord, 'partition' | 'offset'>): RecordHistory {
    const key = `${groupId}/${partition}/${offset}`;
    const history = this.#histories.get(key) ?? new RecordHistory();
    this.#histories.set(key, history);
    return history;
  }
}

function toText(bytes: Uint8Array | undefined): string {
  return bytes === undefined ? '' : Buffer.from(bytes).toString();
}

function timeIn(record: v1.ConsumedRecord | undefined, name: string): number {
  return Number(headerOf(record, name) ?? 0);
}

function isDelayed(record: v1.ConsumedRecord): boolean {
  return timeIn(record, 'barnabas.deliver.at.ms') > 0;
}

function isDeadLetterOf(
  deadLetter: v1.ConsumedRecord,
  groupId: string,
  { partition, offset }: Omit<DeliveredRecord, 'deliveryCount'>,
) {
  const origin = ['group', 'topic', 'partition', 'offset'].map((name) => headerOf(deadLetter, `__dlq.errors.${name}`));
  return origin.join('/') === `${groupId}/${QUEUE}/${partition}/${offset}`;
}
