/**
 * Sends one partition's batches in the order in which they must be appended.
 *
 * Invariants:
 *   PL1  batches reach the log in the feed's order: after a failure, nothing is sent until all in-flight batches have
 *        completed, and they are then retried in order
 *   PL2  batches without a producer id and sequence are in flight in only one entry of one request, which is appended
 *        atomically; otherwise a later batch could be appended after an earlier one failed
 *   PL3  at most `maxBatches` span from the oldest open batch to the newest one sent, because a leader remembers only
 *        that many and would not detect a retry of an older one
 *   PL4  every batch taken from the feed is settled exactly once
 */
import { assert } from '@barnabas/common';
import { BarnabasError, isSequenceGap } from '@barnabas/protocol';
import { partitionName } from '../records/records.js';
import { isFailure, mayHaveBeenAppended } from './outbound.js';
import type { AppendResult, BatchSize, OutboundBatch } from './outbound.js';

/** How to handle a batch that a leader rejected. */
export type Verdict<B> =
  | { readonly kind: 'retry' }
  /** The batch failed permanently. */
  | { readonly kind: 'fail'; readonly error: BarnabasError }
  /** The batch is in the log despite the error. */
  | { readonly kind: 'accept'; readonly result: AppendResult }
  /** Send these batches instead. */
  | { readonly kind: 'replace'; readonly batches: readonly B[] };

/** Supplies a sender's batches and decides how to handle their errors. */
export interface BatchFeed<B extends OutboundBatch> {
  /** While true, nothing is sent, not even retries. The feed's owner calls ProduceDispatcher.ready when it clears. */
  readonly isBlocked: boolean;
  /** The batch that `next` would return now. */
  peek(): BatchSize | undefined;
  /** Removes and returns the next batch. */
  next(): B;
  /**
   * `isOldest` means that all earlier batches are settled, so the error concerns this batch alone. `isBehind` means
   * that an earlier batch is still in flight, and nothing is retried until it completes.
   */
  judge(batch: B, error: BarnabasError, isOldest: boolean, isBehind?: boolean): Verdict<B>;
  /** Called when a sent batch has failed and the leader has not confirmed the later ones. */
  failed(batch: B): void;
  accepted(batch: B): void;
  /** Called when nothing is in flight. The `resend` batches go next, and may be given new producer state now. */
  drained(resend: readonly B[]): void;
  /** Fails the expired batches that are still in the feed. Returns the next deadline. */
  expire(nowMs: number): number;
}

/** A request being assembled for one node. */
export interface RequestRoom {
  /** Whether a batch of this size fits. The first one always does. */
  fits(sizeInBytes: number): boolean;
  add(sender: PartitionSender, batch: OutboundBatch): void;
}

/** A retry fixes corruption in transit. After this many attempts, the batch is assumed to be corrupt at its source. */
const MAX_CORRUPT_ATTEMPTS = 3;

export class PartitionSender<B extends OutboundBatch = OutboundBatch> {
  readonly topic: string;
  readonly partition: number;
  readonly #feed: BatchFeed<B>;
  readonly #maxBatches: number;
  readonly #inFlight: B[] = [];
  readonly #resend: B[] = [];
  /**
   * The sent batches, in order, starting at the oldest open one. Responses may arrive out of order, even from two
   * leaders. Counting only in-flight batches would let any number of later batches pass an open one, whose retry would
   * then not be detected as a duplicate.
   */
  readonly #window: B[] = [];
  /** How often each batch was rejected as corrupt. */
  readonly #corruptionCounts = new WeakMap<B, number>();
  #plainInFlight = 0;
  #isMuted = false;
  #notBeforeMs = 0;
  #failures = 0;
  #nextOrdinal = 0;
  /**
   * Batches up to this ordinal are sent individually, because an entry containing one of them was rejected permanently.
   */
  #sendSinglyUpTo = -1;
  /** The leader that returned the last error. The backoff does not apply to a different leader. */
  #failedLeader = '';
  /** The error behind the last retry, which is the real cause of a later timeout. */
  private lastRefusal: BarnabasError | undefined;

  constructor(topic: string, partition: number, feed: BatchFeed<B>, maxBatches: number) {
    this.topic = topic;
    this.partition = partition;
    this.#feed = feed;
    this.#maxBatches = maxBatches;
  }

  /** Whether an earlier batch is still in flight. */
  private isBehind({ ordinal }: OutboundBatch): boolean {
    return this.#inFlight.some((other) => other.ordinal < ordinal);
  }

  /** No batch is in flight or ready to be sent. */
  get isIdle(): boolean {
    return this.#inFlight.length === 0 && this.#resend.length === 0 && this.#feed.peek() === undefined;
  }

  get batchesInFlight(): number {
    return this.#inFlight.length;
  }

  /** No new batch is sent until the oldest open one has completed (PL3). */
  get isFull(): boolean {
    return this.#window.length >= this.#maxBatches;
  }

  /** The batches to retry, in order. */
  get resend(): readonly B[] {
    return this.#resend;
  }

  /** Consecutive failures. */
  get failures(): number {
    return this.#failures;
  }

  /** When the backoff ends; in the past if there is none. */
  get notBeforeMs(): number {
    return this.#notBeforeMs;
  }

  /** Whether there is something to send, now or after the backoff. */
  get hasWork(): boolean {
    if (this.#isMuted || this.#feed.isBlocked) return false;
    const next = this.#peek();
    return next !== undefined && this.#canPipeline(next);
  }

  isPausing(nowMs: number, leader: string): boolean {
    return nowMs < this.#notBeforeMs && leader === this.#failedLeader;
  }

  /** Moves the batches that can be sent now into a request. */
  fill(room: RequestRoom): void {
    if (!this.hasWork) return;
    for (let next = this.#peek(); next !== undefined && room.fits(next.sizeInBytes); next = this.#peek()) {
      const batch = this.#take();
      room.add(this, batch);
      if (!batch.isIdempotent && batch.ordinal <= this.#sendSinglyUpTo) return;
    }
  }

  /**
   * Retries jointly rejected batches separately, to find the faulty one. Batches without sequences are sent one at a
   * time.
   */
  unpack(batches: readonly OutboundBatch[]): void {
    for (const batch of batches) {
      this.#sendSinglyUpTo = batch.ordinal;
      this.#removeInFlight(batch as B, this.#inFlight.indexOf(batch as B));
      this.#requeue(batch as B);
    }
    // Later batches will be rejected because of the sequence gap.
    this.#isMuted = this.#inFlight.length > 0;
    this.#onBatchReturned();
  }

  /** Reports the outcome of one of this sender's batches. `leader` identifies the responder. */
  settle(batch: OutboundBatch, outcome: AppendResult | BarnabasError, leader: string, pauseUntilMs: number): void {
    const index = this.#inFlight.indexOf(batch as B);
    assert(index !== -1, 'only an in-flight batch can be returned', { topic: this.topic, partition: this.partition });
    const own = this.#inFlight[index] as B;
    if (isFailure(outcome)) this.#onRejected(own, index, outcome, leader, pauseUntilMs);
    else this.#accepted(own, index, outcome);
    this.#onBatchReturned();
  }

  /** Fails the batches that are past their deadline. Returns the next deadline. */
  expire(nowMs: number): number {
    let next = this.#feed.expire(nowMs);
    // An in-flight batch stays tracked until it completes, because only then is the leader's state known.
    for (const batch of this.#inFlight) {
      if (batch.deadlineMs <= nowMs) batch.settle(this.#timedOut(batch));
      else next = Math.min(next, batch.deadlineMs);
    }
    for (const batch of [...this.#resend]) {
      if (batch.deadlineMs > nowMs) {
        next = Math.min(next, batch.deadlineMs);
        continue;
      }
      this.#resend.splice(this.#resend.indexOf(batch), 1);
      batch.settle(this.#timedOut(batch));
      this.#feed.failed(batch);
    }
    this.#trimWindow();
    if (this.#inFlight.length === 0) this.#feed.drained(this.#resend);
    return next;
  }

  /** Fails every batch taken from the feed. Late responses are ignored. */
  abort(error: BarnabasError): void {
    for (const batch of this.#inFlight) batch.settle(error);
    for (const batch of this.#resend.splice(0)) batch.settle(error);
  }

  /** The batch that would be sent next. */
  #peek(): BatchSize | undefined {
    if (this.#resend.length > 0) return this.#resend[0];
    return this.#window.length < this.#maxBatches ? this.#feed.peek() : undefined;
  }

  #onBatchReturned(): void {
    this.#trimWindow();
    if (this.#inFlight.length > 0) return;
    this.#isMuted = false;
    this.dropWithdrawn();
    this.#feed.drained(this.#resend);
  }

  /** Gives up the retries if nobody awaits any of them. Dropping only some would leave a gap that fails the others. */
  private dropWithdrawn(): void {
    if (this.#inFlight.length > 0 || this.#resend.length === 0) return;
    if (!this.#resend.every(({ withdrawal }) => withdrawal !== undefined)) return;
    for (const batch of this.#resend.splice(0)) {
      batch.settle(batch.withdrawal as BarnabasError);
      this.#feed.failed(batch);
    }
    this.#trimWindow();
    this.#feed.drained(this.#resend);
  }

  #canPipeline(next: BatchSize): boolean {
    return this.#inFlight.length === 0 || (next.isIdempotent && this.#plainInFlight === 0);
  }

  #take(): B {
    let batch = this.#resend.shift();
    if (batch === undefined) {
      batch = this.#feed.next();
      batch.ordinal = this.#nextOrdinal++;
      if (batch.isIdempotent) this.#window.push(batch);
    }
    batch.attempts++;
    if (!batch.isIdempotent) this.#plainInFlight++;
    this.#inFlight.push(batch);
    return batch;
  }

  #removeInFlight(batch: B, index: number): void {
    if (index === 0) this.#inFlight.shift();
    else this.#inFlight.splice(index, 1);
    if (!batch.isIdempotent) this.#plainInFlight--;
  }

  #accepted(batch: B, index: number, result: AppendResult): void {
    this.#removeInFlight(batch, index);
    this.#failures = 0;
    this.lastRefusal = undefined;
    this.#feed.accepted(batch);
    batch.settle(result);
  }

  #onRejected(batch: B, index: number, error: BarnabasError, leader: string, pauseUntilMs: number): void {
    const isOldest = this.#isOldest(batch);
    if (mayHaveBeenAppended(error)) batch.isUncertain = true;
    const isAbandoned = batch.isSettled;
    const verdict: Verdict<B> = this.#isDamagedForGood(batch, error)
      ? { kind: 'fail', error }
      : this.#feed.judge(batch, error, isOldest, this.isBehind(batch));
    if (verdict.kind === 'accept') {
      this.#accepted(batch, index, verdict.result);
      return;
    }
    this.#removeInFlight(batch, index);
    if (verdict.kind === 'fail' || isAbandoned) {
      batch.settle(verdict.kind === 'fail' ? verdict.error : error);
      this.#feed.failed(batch);
      // Later in-flight batches will be rejected because of the gap. Send nothing new until they complete.
      this.#isMuted = this.#inFlight.length > 0;
      return;
    }
    this.#isMuted = true;
    // A batch rejected because of a gap is retried with its predecessor, whose backoff applies.
    if (isOldest || !isSequenceGap(error)) {
      this.#failures++;
      this.lastRefusal = error;
      this.#notBeforeMs = verdict.kind === 'retry' ? pauseUntilMs : 0;
      this.#failedLeader = leader;
    }
    if (verdict.kind === 'retry') this.#requeue(batch);
    else this.#replace(batch, verdict.batches);
  }

  /** Counts rejections for corruption, and returns true at the limit. */
  #isDamagedForGood(batch: B, error: BarnabasError): boolean {
    if (error.action !== 'retry-briefly') return false;
    const damages = (this.#corruptionCounts.get(batch) ?? 0) + 1;
    this.#corruptionCounts.set(batch, damages);
    return damages >= MAX_CORRUPT_ATTEMPTS;
  }

  #isOldest(batch: B): boolean {
    const isBefore = (other: B): boolean => other.ordinal < batch.ordinal;
    return !this.#inFlight.some(isBefore) && !this.#resend.some(isBefore);
  }

  #requeue(batch: B): void {
    const at = this.#resend.findIndex((other) => other.ordinal > batch.ordinal);
    this.#resend.splice(at === -1 ? this.#resend.length : at, 0, batch);
  }

  /**
   * Gives each part its own ordinal between the original batch and the next open one. Parts that shared an ordinal
   * could be reordered by a retry.
   */
  #replace(batch: B, parts: readonly B[]): void {
    const behind = [...this.#inFlight, ...this.#resend].map(({ ordinal }) => ordinal);
    const end = Math.min(this.#nextOrdinal, ...behind.filter((ordinal) => ordinal > batch.ordinal));
    parts.forEach((part, index) => {
      part.ordinal = batch.ordinal + ((end - batch.ordinal) * index) / parts.length;
      this.#requeue(part);
    });
    const at = this.#window.indexOf(batch);
    if (at !== -1) this.#window.splice(at, 1, ...parts);
  }

  #trimWindow(): void {
    for (let oldest = this.#window[0]; oldest !== undefined; oldest = this.#window[0]) {
      if (this.#inFlight.includes(oldest) || this.#resend.includes(oldest)) return;
      this.#window.shift();
    }
  }

  #timedOut(batch: B): BarnabasError {
    const outcome = batch.attempts === 0 ? 'It was not sent.' : 'It may or may not have been appended.';
    const last = this.lastRefusal;
    const reason = last === undefined ? '' : ` The last error was ${last.errorName}: ${last.message}`;
    return new BarnabasError(
      'REQUEST_TIMED_OUT',
      `A batch for ${partitionName(this.topic, this.partition)} was not acknowledged in time. ${outcome}${reason}`,
      { topic: this.topic, partition: this.partition, attempts: batch.attempts },
    );
  }
}

// These are functions, not public members, because applications may have their own senders that lack newer members.

/** Returns the error behind the last retry; undefined if a leader has accepted a batch since. */
export const lastRefusalOf = <B extends OutboundBatch>(sender: PartitionSender<B>): BarnabasError | undefined =>
  sender['lastRefusal'];

/** Whether an earlier batch is still in flight. */
export const isBehindOthers = <B extends OutboundBatch>(sender: PartitionSender<B>, batch: B): boolean =>
  sender['isBehind'](batch);

/** Call this after a record of a batch that the sender has taken was withdrawn. */
export const dropWithdrawnRetries = <B extends OutboundBatch>(sender: PartitionSender<B>): void =>
  sender['dropWithdrawn']();
