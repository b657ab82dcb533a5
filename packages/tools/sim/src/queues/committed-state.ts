/**
 * The externally observed committed state: the queue's records, its dead letter topic, and each record's state in
 * __share_group_state. The pages are decoded here, independently of the coordinator's code.
 *
 *   counts   each failed delivery increments the stored count, and none is lost
 */
import { decodeShareRecord } from '@barnabas/broker/parts';
import { QUEUE_HEADERS } from '@barnabas/client';
import { SHARE_GROUP_STATE_TOPIC, consumedRecords } from '@barnabas/protocol';
import type { internal, v1 } from '@barnabas/protocol';
import type { PartitionTruth } from '../cluster/truth/partition-truth.js';
import type { ShadowBatch } from '../cluster/truth/replica-log.js';
import { Violation } from '../kernel/violation.js';
import { DEAD_LETTERS, QUEUE, REPLIES } from './plan.js';

/** A record's state from event `since`: its number of failed deliveries, and the time before which it is not due. */
export interface DeliveryState {
  readonly since: number;
  readonly deliveries: number;
  readonly dueMs: number;
  readonly isDead: boolean;
}

const PAGE_RECORDS = 256;
/** The coordinator adds it to the offset of a redriven record whose original is unfinished. */
export const SUBSTITUTE_OFFSETS = 2 ** 52;
const NEVER: DeliveryState = { since: 0, deliveries: 0, dueMs: 0, isDead: false };

/** One group's progress in one partition. */
class Progress {
  startOffset = 0;
  readonly finished = new Set<number>();
  readonly tries = new Map<number, DeliveryState[]>();
  /** For each unfinished redriven record, the offset of its dead letter. */
  readonly redriven = new Map<number, number>();

  isFinished(offset: number): boolean {
    return offset < this.startOffset || this.finished.has(offset);
  }
}

export class CommittedQueueState {
  /** By partition and offset. */
  readonly records = new Map<number, v1.ConsumedRecord[]>();
  readonly deadLetters: v1.ConsumedRecord[] = [];
  readonly replies: v1.ConsumedRecord[] = [];
  readonly #progress = new Map<string, Progress>();

  constructor(
    private readonly now: () => number,
    /** A group also has a position in its dead letter topic, which is ignored. */
    private readonly queueTopicId: () => string | undefined,
    /** A redrive restarts a record's delivery counts, so they can be followed only in runs without redrives. */
    private readonly followsCounts = true,
  ) {}

  take({ topic, partition }: PartitionTruth, { bytes, baseOffset }: ShadowBatch): void {
    const all = [...consumedRecords({ topic, partition, from: 0, until: Infinity }, bytes, { checkCrcs: false })];
    // The bytes are as the leader received them, before offsets were assigned.
    const records = all
      .flatMap((chunk) => chunk.records)
      .map((item, index) => ({ ...item, offset: baseOffset + index }));
    if (topic === DEAD_LETTERS) this.deadLetters.push(...records);
    else if (topic === QUEUE) this.records.set(partition, [...(this.records.get(partition) ?? []), ...records]);
    else if (topic === REPLIES) this.replies.push(...records);
    else if (topic === SHARE_GROUP_STATE_TOPIC) for (const record of records) this.#takeState(record);
  }

  isDone(groupId: string, partition: number, offset: number): boolean {
    const progress = this.#progressOf(groupId, partition);
    return progress.isFinished(offset) || this.deliveryStates(groupId, partition, offset).at(-1)?.isDead === true;
  }

  isFinished(groupId: string, partition: number, offset: number): boolean {
    return this.#progressOf(groupId, partition).isFinished(offset);
  }

  /** In order. */
  deliveryStates(groupId: string, partition: number, offset: number): readonly DeliveryState[] {
    return this.#progressOf(groupId, partition).tries.get(offset) ?? [this.#initialState(partition, offset)];
  }

  /** The unfinished records that were redriven from this dead letter, as GROUP/PARTITION/OFFSET. */
  redrivenFrom(groupId: string, letterOffset: number): string[] {
    return [...this.#progress]
      .filter(([key]) => key.startsWith(`${groupId}/`))
      .flatMap(([key, { redriven }]) =>
        [...redriven].flatMap(([offset, letter]) =>
          letter === letterOffset ? `${key}/${offset % SUBSTITUTE_OFFSETS}` : [],
        ),
      );
  }

  /** A record that was rewritten to outlive retention keeps its delivery count. */
  #initialState(partition: number, offset: number): DeliveryState {
    const count = headerOf(this.records.get(partition)?.[offset], QUEUE_HEADERS.deliveryCount);
    return { ...NEVER, deliveries: Number(count ?? 0) };
  }

  #progressOf(groupId: string, partition: number): Progress {
    const key = `${groupId}/${partition}`;
    const progress = this.#progress.get(key) ?? new Progress();
    this.#progress.set(key, progress);
    return progress;
  }

  #takeState({ key, value }: v1.ConsumedRecord): void {
    if (key === undefined) return;
    const record = decodeShareRecord({ key, value: value ?? null });
    if (record.type === 'group' || record.topicId !== this.queueTopicId()) return;
    const progress = this.#progressOf(record.groupId, record.partition);
    if (record.type === 'redriven') {
      if (record.value === undefined) progress.redriven.delete(record.offset);
      else progress.redriven.set(record.offset, record.value.letterOffset);
    } else if (record.value === undefined) return;
    else if (record.type === 'partition') progress.startOffset = record.value.startOffset;
    else this.#takePage(progress, record, record.page * PAGE_RECORDS, record.value);
  }

  #takePage(
    progress: Progress,
    { groupId, partition }: { readonly groupId: string; readonly partition: number },
    base: number,
    { finished, tries }: internal.SharePageValue,
  ): void {
    for (let index = 0; index < finished.length * 8; index++) {
      if ((((finished[index >> 3] ?? 0) >> (index & 7)) & 1) === 1) progress.finished.add(base + index);
    }
    if (!this.followsCounts) return;
    const named = new Map(tries.map((entry) => [base + entry.index, entry]));
    for (const [offset, existing] of progress.tries) {
      if (offset < base || offset >= base + PAGE_RECORDS || named.has(offset) || progress.isFinished(offset)) continue;
      throw new Violation('counts', 'a record’s delivery count was lost', {
        groupId,
        offset,
        known: existing.length,
      });
    }
    for (const [offset, { deliveries, dueMs, deadReason }] of named) {
      const before = this.deliveryStates(groupId, partition, offset);
      const last = before.at(-1) ?? NEVER;
      if (deliveries === last.deliveries && last.isDead === (deadReason !== '')) continue;
      // A record that has expired is dead without having been delivered.
      const steps = deliveries - last.deliveries;
      if (steps !== 1 && !(steps === 0 && deadReason !== '')) {
        throw new Violation('counts', 'a failed delivery did not increment the count by one', {
          groupId,
          offset,
          deliveries,
          before: last.deliveries,
        });
      }
      progress.tries.set(offset, [...before, { since: this.now(), deliveries, dueMs, isDead: deadReason !== '' }]);
    }
  }
}

export function headerOf(record: v1.ConsumedRecord | undefined, name: string): string | undefined {
  const header = record?.headers.find(({ key }) => key === name);
  return header === undefined ? undefined : Buffer.from(header.value ?? []).toString();
}
