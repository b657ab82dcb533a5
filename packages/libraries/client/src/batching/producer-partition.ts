/**
 * A producer's state for one partition: the open batch, the queue of full batches, and the handling of rejected ones.
 * Its sender preserves the order, and partition-sequences.ts assigns sequence numbers.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { ErrorName, ProducerState } from '@barnabas/protocol';
import { PersistentErrors, possiblyAppended } from '../dispatch/outbound.js';
import type { AppendResult, BatchSize, OutboundBatch } from '../dispatch/outbound.js';
import { PartitionSender } from '../dispatch/partition-sender.js';
import type { BatchFeed, Verdict } from '../dispatch/partition-sender.js';
import { MAX_IN_FLIGHT_WITH_IDEMPOTENCE } from '../options/producer-options.js';
import { partitionName } from '../records/records.js';
import { PartitionSequences } from './partition-sequences.js';
import type { ProducerBatch } from './producer-batch.js';
import type { ProducerIdSource } from './producer-ids.js';

/** A batch that accepts records until it is sealed. */
export interface BuiltBatch<B> extends OutboundBatch {
  /** Monotonic time. */
  readonly createdMs: number;
  /** The batch has lingered for linger.ms, or must be sent immediately, for example because of a flush. */
  readonly isDue: boolean;
  /** Removes the records whose callers have given up. Called before the batch is numbered. */
  dropWithdrawn?(): void;
  /** Encodes the batch. */
  seal(state?: ProducerState): void;
  /** Gives the sealed batch a new sequence in a new epoch. The caller must know that it is in no log. */
  renumber(state: ProducerState): void;
  /** Splits the batch into sealed parts, which keep the same sequence numbers and take over settling the records. */
  split(): readonly B[];
}

export interface ProducerPartitionParts<B> {
  readonly topic: string;
  readonly partition: number;
  /** Undefined for a producer that is not idempotent. */
  readonly ids: ProducerIdSource | undefined;
  readonly retries: number;
  /**
   * For a node whose clients await the outcome: report a full disk or missing replicas early, and let the clients
   * decide.
   */
  readonly tellsOfDisks?: boolean;
  /** Called when a batch has been split in two. */
  readonly onSplit: (batch: B, halves: readonly B[]) => void;
}

const RETRY = { kind: 'retry' } as const;
const SIZE_ERRORS: ReadonlySet<ErrorName> = new Set(['MESSAGE_TOO_LARGE', 'RECORD_LIST_TOO_LARGE']);
/** Errors that reject a batch although some of its records may be valid. */
const RECORD_ERRORS: ReadonlySet<ErrorName> = new Set([...SIZE_ERRORS, 'INVALID_RECORD', 'INVALID_TIMESTAMP']);
/** The leader has the batch but no longer knows its offset. */
const APPENDED_AT_UNKNOWN_OFFSET: AppendResult = { baseOffset: -1, logAppendTimeMs: -1, logStartOffset: -1 };

/** A producer's open and queued batches for one partition. */
export class ProducerPartition<B extends BuiltBatch<B> = ProducerBatch> implements BatchFeed<B> {
  /** The partition's sender. The name is kept for compatibility. */
  readonly lane: PartitionSender<B>;
  /** The batch that currently accepts records. */
  open: B | undefined;
  readonly #parts: ProducerPartitionParts<B>;
  readonly #full: B[] = [];
  readonly #sequences: PartitionSequences | undefined;
  readonly #persistentErrors = new PersistentErrors();
  /** The leader rejected a batch as too large, so batches no longer grow beyond batch.size. */
  #isSizeRejected = false;

  /** Creates the state of a partition without batches. */
  constructor(parts: ProducerPartitionParts<B>) {
    const { topic, partition, ids } = parts;
    this.#parts = parts;
    this.#sequences = ids === undefined ? undefined : new PartitionSequences(ids);
    const maxBatches = ids === undefined ? Number.POSITIVE_INFINITY : MAX_IN_FLIGHT_WITH_IDEMPOTENCE;
    this.lane = new PartitionSender(topic, partition, this, maxBatches);
  }

  /** The partition number, starting at 0. */
  get partition(): number {
    return this.#parts.partition;
  }

  /** The number of batches waiting for their first attempt. */
  get queueLength(): number {
    return this.#full.length + (this.open === undefined ? 0 : 1);
  }

  /** The creation time of the oldest batch that is due; undefined if none is. */
  get waitingSinceMs(): number | undefined {
    return this.#due?.createdMs;
  }

  /** Closes the open batch to further records. */
  closeOpen(): void {
    if (this.open === undefined) return;
    this.#full.push(this.open);
    this.open = undefined;
  }

  /** Queues a batch after all existing ones. */
  add(batch: B): void {
    this.closeOpen();
    this.#full.push(batch);
  }

  /**
   * Whether a batch may grow beyond batch.size because it would only wait behind others. The few in-flight batches then
   * carry more data, and the leader writes fewer. Without sequences this is unnecessary, because all waiting batches
   * are sent together.
   */
  get mayExtend(): boolean {
    if (this.#sequences === undefined || this.#isSizeRejected) return false;
    return this.#full.length > 0 || this.lane.isFull;
  }

  /** Called when a producer id may have become available. */
  idReady(): void {
    this.#sequences?.idReady(this.lane.resend);
  }

  /** Fails an unsent batch of the partition. */
  static failUnsent(partition: ProducerPartition, batch: ProducerBatch, error: BarnabasError): void {
    if (partition.open === batch) partition.open = undefined;
    else partition.#full.splice(partition.#full.indexOf(batch), 1);
    batch.settle(error);
  }

  /** Fails all unsent batches. */
  abort(error: BarnabasError): void {
    this.closeOpen();
    for (const batch of this.#full.splice(0)) batch.settle(error);
  }

  /** Whether sending, including retries, is suspended until the sequence numbers are resolved. */
  get isBlocked(): boolean {
    return this.#sequences?.isBlocked ?? false;
  }

  /** Returns the batch that is ready to be sent, if any, without removing it. */
  peek(): BatchSize | undefined {
    if (this.#sequences !== undefined && !this.#sequences.mayAssign) return undefined;
    return this.#due;
  }

  /** Removes, seals and returns the batch that `peek` reported. */
  next(): B {
    // The open batch accepts records until now, so batches get fuller while leaders are busy.
    if (this.#full.length === 0) this.closeOpen();
    const batch = this.#full.shift() as B;
    batch.dropWithdrawn?.();
    batch.seal(this.#sequences?.assign(batch.recordCount));
    return batch;
  }

  /** Decides how to handle a batch that the leader rejected. */
  judge(batch: B, error: BarnabasError, isOldest: boolean, isBehind = false): Verdict<B> {
    switch (error.errorName) {
      case 'DUPLICATE_SEQUENCE_NUMBER':
        return { kind: 'accept', result: APPENDED_AT_UNKNOWN_OFFSET };
      case 'OUT_OF_ORDER_SEQUENCE_NUMBER':
      case 'UNKNOWN_PRODUCER_ID':
      case 'INVALID_PRODUCER_EPOCH':
        return this.#handleSequenceError(batch, error, isOldest);
      default:
        if (RECORD_ERRORS.has(error.errorName)) return this.#handleRecordErrors(batch, error);
        if (this.#parts.tellsOfDisks === true && this.#persistentErrors.isForClient(error, isOldest, isBehind)) {
          return { kind: 'fail', error: batch.isUncertain ? possiblyAppended(error) : error };
        }
        return error.retriable ? this.#retry(batch, error) : { kind: 'fail', error };
    }
  }

  /** Records that a sent batch has failed. */
  failed(): void {
    this.#sequences?.failed();
  }

  /** Records that the leader has accepted a batch. */
  accepted(): void {
    this.#persistentErrors.over();
    this.#sequences?.accepted();
  }

  /** Called when nothing is in flight, so that the batches to resend can be renumbered. */
  drained(resend: readonly B[]): void {
    this.#sequences?.drained(resend);
  }

  /** Fails unsent batches whose deadline has passed, and returns the next deadline. */
  expire(nowMs: number): number {
    if (this.open !== undefined && this.open.deadlineMs <= nowMs) this.closeOpen();
    // All batches have the same timeout, so they expire in order.
    for (let batch = this.#full[0]; batch !== undefined && batch.deadlineMs <= nowMs; batch = this.#full[0]) {
      this.#full.shift();
      batch.settle(this.#neverSent(batch));
    }
    return (this.#full[0] ?? this.open)?.deadlineMs ?? Number.POSITIVE_INFINITY;
  }

  /** The batch that the sender would take next. */
  get #due(): B | undefined {
    return this.#full[0] ?? (this.open?.isDue === true ? this.open : undefined);
  }

  /**
   * Handles sequence errors (KIP-360). If an earlier batch still awaits a retry, this error is a consequence of that
   * one. If this is the oldest batch and every attempt was definitely rejected, neither it nor any later batch is in a
   * log, so all may be renumbered. A batch with an attempt of unknown outcome is never renumbered: a leader knows only
   * its own log, and one that has the batch may lead again (PS2). Such a batch fails with an error saying that it may
   * have been written.
   */
  #handleSequenceError(batch: B, error: BarnabasError, isOldest: boolean): Verdict<B> {
    if (this.#sequences === undefined) return { kind: 'fail', error };
    if (!isOldest) return this.#retry(batch, error);
    if (this.#parts.ids?.isFixed === true) return { kind: 'fail', error };
    if (batch.isUncertain) return { kind: 'fail', error: this.#possiblyWritten(batch, error) };
    this.#sequences.restart(error.errorName === 'INVALID_PRODUCER_EPOCH' ? 'new-id' : 'next-epoch');
    return this.#retry(batch, error);
  }

  /**
   * Splits a batch that exceeds the topic's size limit or has an invalid record, so that the valid records are still
   * sent.
   */
  #handleRecordErrors(batch: B, error: BarnabasError): Verdict<B> {
    this.#isSizeRejected ||= SIZE_ERRORS.has(error.errorName);
    // Never split a batch that may be in the log, because its halves would not be detected as duplicates.
    if (batch.recordCount === 1 || batch.isUncertain || batch.isSettled) return { kind: 'fail', error };
    const batches = batch.split();
    this.#parts.onSplit(batch, batches);
    return { kind: 'replace', batches };
  }

  #retry(batch: B, error: BarnabasError): Verdict<B> {
    return batch.attempts <= this.#parts.retries ? RETRY : { kind: 'fail', error };
  }

  #possiblyWritten({ recordCount }: B, { errorName, message, facts }: BarnabasError): BarnabasError {
    return new BarnabasError(
      errorName,
      `An earlier attempt had an unknown outcome, so ${recordCount} ${recordCount === 1 ? 'record' : 'records'} may have been written. Check the log before you resend. The last attempt failed with: ${message}`,
      { ...facts, records: recordCount },
    );
  }

  #neverSent(batch: B): BarnabasError {
    const { topic, partition } = this.#parts;
    return new BarnabasError(
      'REQUEST_TIMED_OUT',
      `Could not send ${batch.recordCount} ${batch.recordCount === 1 ? 'record' : 'records'} to ${partitionName(topic, partition)} within delivery.timeout.ms: the leader was unreachable or too busy`,
      { topic, partition, records: batch.recordCount },
    );
  }
}
