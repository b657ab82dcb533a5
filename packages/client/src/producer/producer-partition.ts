/**
 * One partition as a producer sees it: the open batch, full ones that wait, and what to do when its
 * leader refuses one. The sender behind it keeps the order; partition-sequences.ts keeps the numbers.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { ErrorName, ProducerState } from '@barnabas/protocol';
import { LastingRefusals, perhapsAppended } from './dispatch/outbound.js';
import type { AppendResult, BatchSize, OutboundBatch } from './dispatch/outbound.js';
import { PartitionSender } from './dispatch/partition-sender.js';
import type { BatchFeed, Verdict } from './dispatch/partition-sender.js';
import { MAX_IN_FLIGHT_WITH_IDEMPOTENCE } from '../options/producer-options.js';
import { partitionName } from '../records.js';
import { PartitionSequences } from './partition-sequences.js';
import type { ProducerBatch } from './producer-batch.js';
import type { ProducerIdSource } from './producer-ids.js';

/** A batch that takes records until it is sealed. */
export interface BuiltBatch<B> extends OutboundBatch {
  /** Monotonic. */
  readonly createdMs: number;
  /** Has waited for long enough (linger.ms), or must be sent without waiting: by a flush, for example. */
  readonly isDue: boolean;
  /** Makes the bytes. */
  seal(state?: ProducerState): void;
  /** Gives the sealed batch another place in another epoch. The caller knows that it is in no log. */
  renumber(state: ProducerState): void;
  /** Sealed batches with some of the records each under the same numbers, which settle these in its place. */
  split(): readonly B[];
}

export interface ProducerPartitionParts<B> {
  readonly topic: string;
  readonly partition: number;
  /** Undefined for a producer that is not idempotent. */
  readonly ids: ProducerIdSource | undefined;
  readonly retries: number;
  /** Clients wait for the outcome at a node: they hear soon that a disk is full or replicas are missing, and decide for themselves. */
  readonly tellsOfDisks?: boolean;
  /** A batch's records have gone into two others. */
  readonly onSplit: (batch: B, halves: readonly B[]) => void;
}

const RETRY = { kind: 'retry' } as const;
const OF_SIZE: ReadonlySet<ErrorName> = new Set(['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE']);
/** What a leader refuses a batch with although some of its records may be right. */
const OF_SOME_RECORDS: ReadonlySet<ErrorName> = new Set([...OF_SIZE, 'INVALID_RECORD', 'INVALID_TIMESTAMP']);
/** The leader has the batch but no longer knows where. */
const APPENDED_SOMEWHERE: AppendResult = { baseOffset: -1, logAppendTimeMs: -1, logStartOffset: -1 };

export class ProducerPartition<B extends BuiltBatch<B> = ProducerBatch> implements BatchFeed<B> {
  /** Its sender. Programs know it by this name. */
  readonly lane: PartitionSender<B>;
  /** The batch that takes records now. */
  open: B | undefined;
  readonly #parts: ProducerPartitionParts<B>;
  readonly #full: B[] = [];
  readonly #sequences: PartitionSequences | undefined;
  readonly #lastingRefusals = new LastingRefusals();
  /** The leader has refused a batch for its size: none grows beyond batch.size any more. */
  #isSizeRefused = false;

  constructor(parts: ProducerPartitionParts<B>) {
    const { topic, partition, ids } = parts;
    this.#parts = parts;
    this.#sequences = ids === undefined ? undefined : new PartitionSequences(ids);
    const maxBatches = ids === undefined ? Number.POSITIVE_INFINITY : MAX_IN_FLIGHT_WITH_IDEMPOTENCE;
    this.lane = new PartitionSender(topic, partition, this, maxBatches);
  }

  get partition(): number {
    return this.#parts.partition;
  }

  /** Batches that wait to be sent for the first time. */
  get queueLength(): number {
    return this.#full.length + (this.open === undefined ? 0 : 1);
  }

  /** When the batch that waits the longest to be sent took its first record; undefined if none is due. */
  get waitingSinceMs(): number | undefined {
    return this.#due?.createdMs;
  }

  /** The open batch takes no more. */
  closeOpen(): void {
    if (this.open === undefined) return;
    this.#full.push(this.open);
    this.open = undefined;
  }

  /** Sends a batch behind all that there is. */
  add(batch: B): void {
    this.closeOpen();
    this.#full.push(batch);
  }

  /**
   * A batch that has batch.size would only wait behind others. It may go on taking records: the few batches that can be
   * on their way at once carry more then, and the leader has fewer to write. Without sequences all that wait go together
   * in any case.
   */
  get mayExtend(): boolean {
    if (this.#sequences === undefined || this.#isSizeRefused) return false;
    return this.#full.length > 0 || this.lane.isFull;
  }

  /** There may be a producer id now. */
  idReady(): void {
    this.#sequences?.idReady(this.lane.resend);
  }

  /** Settles everything that has not been sent. */
  abort(error: BarnabasError): void {
    this.closeOpen();
    for (const batch of this.#full.splice(0)) batch.settle(error);
  }

  get isBlocked(): boolean {
    return this.#sequences?.isBlocked ?? false;
  }

  peek(): BatchSize | undefined {
    if (this.#sequences !== undefined && !this.#sequences.mayAssign) return undefined;
    return this.#due;
  }

  next(): B {
    // An open batch goes on taking records until this moment: the longer leaders are busy, the fuller it is.
    if (this.#full.length === 0) this.closeOpen();
    const batch = this.#full.shift() as B;
    batch.seal(this.#sequences?.assign(batch.recordCount));
    return batch;
  }

  judge(batch: B, error: BarnabasError, isOldest: boolean, isBehind = false): Verdict<B> {
    switch (error.errorName) {
      case 'DUPLICATE_SEQUENCE_NUMBER':
        return { kind: 'accept', result: APPENDED_SOMEWHERE };
      case 'OUT_OF_ORDER_SEQUENCE_NUMBER':
      case 'UNKNOWN_PRODUCER_ID':
      case 'INVALID_PRODUCER_EPOCH':
        return this.#judgeNumbers(batch, error, isOldest);
      default:
        if (OF_SOME_RECORDS.has(error.errorName)) return this.#judgeRecords(batch, error);
        if (this.#parts.tellsOfDisks === true && this.#lastingRefusals.isForClient(error, isOldest, isBehind)) {
          return { kind: 'fail', error: batch.isUncertain ? perhapsAppended(error) : error };
        }
        return error.retriable ? this.#retry(batch, error) : { kind: 'fail', error };
    }
  }

  failed(): void {
    this.#sequences?.failed();
  }

  accepted(): void {
    this.#lastingRefusals.over();
    this.#sequences?.accepted();
  }

  drained(resend: readonly B[]): void {
    this.#sequences?.drained(resend);
  }

  expire(nowMs: number): number {
    if (this.open !== undefined && this.open.deadlineMs <= nowMs) this.closeOpen();
    // All have the same time to live, so the first is the first to expire.
    for (let batch = this.#full[0]; batch !== undefined && batch.deadlineMs <= nowMs; batch = this.#full[0]) {
      this.#full.shift();
      batch.settle(this.#neverSent(batch));
    }
    return (this.#full[0] ?? this.open)?.deadlineMs ?? Number.POSITIVE_INFINITY;
  }

  /** What would be sent next if the sender took one now. */
  get #due(): B | undefined {
    return this.#full[0] ?? (this.open?.isDue === true ? this.open : undefined);
  }

  /**
   * KIP-360. A batch refused behind one that is still to be sent again: its refusal follows from the other's.
   * A batch refused as the oldest, with every attempt clearly refused, is in no log, so that no batch numbered
   * after it can be either, and all of them may be renumbered. A batch of which an attempt had no clear answer
   * is never renumbered, whatever a leader says: the leader speaks of its own log, and a leader that
   * has the batch may lead again (PS2). Such a batch fails, and its error says that it may have been written.
   */
  #judgeNumbers(batch: B, error: BarnabasError, isOldest: boolean): Verdict<B> {
    if (this.#sequences === undefined) return { kind: 'fail', error };
    if (!isOldest) return this.#retry(batch, error);
    if (this.#parts.ids?.isFixed === true) return { kind: 'fail', error };
    if (batch.isUncertain) return { kind: 'fail', error: this.#perhapsWritten(batch, error) };
    this.#sequences.restart(error.errorName === 'INVALID_PRODUCER_EPOCH' ? 'new-id' : 'next-epoch');
    return this.#retry(batch, error);
  }

  /** The topic allows less than this producer's batch.size, or one record breaks a rule: the others are sent without it. */
  #judgeRecords(batch: B, error: BarnabasError): Verdict<B> {
    this.#isSizeRefused ||= OF_SIZE.has(error.errorName);
    // What may be in the log already must not be split: its halves would not be recognised there.
    if (batch.recordCount === 1 || batch.isUncertain || batch.isSettled) return { kind: 'fail', error };
    const batches = batch.split();
    this.#parts.onSplit(batch, batches);
    return { kind: 'replace', batches };
  }

  #retry(batch: B, error: BarnabasError): Verdict<B> {
    return batch.attempts <= this.#parts.retries ? RETRY : { kind: 'fail', error };
  }

  #perhapsWritten({ recordCount }: B, { errorName, message, facts }: BarnabasError): BarnabasError {
    return new BarnabasError(
      errorName,
      `${message}. An earlier attempt had no clear answer, so that ${recordCount} records may have been written: look for them before you send them again`,
      { ...facts, records: recordCount },
    );
  }

  #neverSent(batch: B): BarnabasError {
    const { topic, partition } = this.#parts;
    return new BarnabasError(
      'REQUEST_TIMED_OUT',
      `${batch.recordCount} records for ${partitionName(topic, partition)} could not be sent in delivery.timeout.ms: no leader could be reached, or it was too busy`,
      { topic, partition, records: batch.recordCount },
    );
  }
}
