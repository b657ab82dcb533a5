/**
 * A producer's batch, from its first record to its outcome. It adds the records' promises, buffer.memory and
 * transactions to the state of every batch (batch-state.ts).
 *
 * This is a hot path: per-record code allocates nothing but array slots.
 */
import { assert } from '@barnabas/common';
import { BatchBuilder, decodeRecords, MARKER_BATCH, markerRecord, NO_PRODUCER } from '@barnabas/protocol';
import type { BarnabasError, BatchBuilderOptions, ProducerState, Record as BatchRecord } from '@barnabas/protocol';
import { BatchState } from './batch-state.js';
import type { BatchTerms } from './batch-state.js';
import type { BufferMemory } from './buffer-memory.js';
import { isFailure } from '../dispatch/outbound.js';
import type { AppendResult, OutboundBatch, WireCondition } from '../dispatch/outbound.js';
import type { ProducerRecord, RecordMetadata } from '../records/records.js';
import { traceparentIn } from '../observability/tracing.js';

/**
 * The resolve function of a record's promise; passing it a rejected promise rejects the record. The reject function is
 * not kept, because two functions for each of several hundred thousand pending records would dominate garbage
 * collection.
 */
export type Resolve = (metadata: RecordMetadata | Promise<never>) => void;

/** Takes the place of a record's resolve function if nobody awaits its outcome. */
const UNAWAITED: Resolve = (settled) => void Promise.resolve(settled).catch(() => {});

/** Waits until a number of batches are settled. */
export interface FlushToken {
  remaining: number;
  readonly done: () => void;
}

export interface ProducerBatchParts extends BatchTerms {
  readonly topic: string;
  readonly partition: number;
  readonly builder: BatchBuilderOptions;
  readonly memory: BufferMemory;
  /** The size to which the batch may grow after `extend`. */
  readonly extendedBytes: number;
  /** Whether to keep the original records for interceptors. */
  readonly keepsSources: boolean;
  /** Called once, after the records' promises are settled. */
  readonly onSettled: (batch: ProducerBatch, outcome: AppendResult | BarnabasError) => void;
  /** Called for each withdrawn record that is left out of the batch. `source` is set only with `keepsSources`. */
  readonly onLeftOut: (source: ProducerRecord | undefined, error: BarnabasError) => void;
}

export class ProducerBatch extends BatchState implements OutboundBatch {
  readonly #parts: ProducerBatchParts;
  #buffer: Buffer | undefined;
  /** The bytes of buffer.memory that the batch holds. */
  #heldBytes: number;
  readonly #resolves: Resolve[] = [];
  readonly #timestamps: number[] = [];
  readonly #sources: ProducerRecord[] = [];
  /** The reason for the latest withdrawal. */
  #withdrawal: BarnabasError | undefined;
  isExtended = false;
  /** The batch is a whole transaction. It is sent without the transactional flag, so appending it commits it. */
  isDirect = false;
  /** The batch holds no records, only the marker that commits the earlier batches. */
  isMarker = false;
  condition: WireCondition | undefined;
  readonly flushTokens: FlushToken[] = [];

  /** `buffer` comes from `parts.memory`. Without it, the batch allocates its own memory. */
  constructor(parts: ProducerBatchParts, buffer?: Buffer) {
    super(parts);
    this.#parts = parts;
    this.#buffer = buffer;
    this.#heldBytes = buffer?.length ?? 0;
    const memory = buffer && { buffer, grow: (from: Buffer, neededBytes: number) => this.#grow(from, neededBytes) };
    this.builder = new BatchBuilder(Object.assign({}, parts.builder, memory));
  }

  get destination(): { readonly topic: string; readonly partition: number } {
    return this.#parts;
  }

  /** Whether appending this batch commits the transaction. */
  get commits(): boolean {
    return this.isDirect || this.isMarker;
  }

  /** Creates a marker that commits the producer's writes to the partition. */
  static marker(parts: Omit<ProducerBatchParts, 'builder' | 'keepsSources'>, timestamp: number): ProducerBatch {
    const marker = new ProducerBatch({ ...parts, builder: MARKER_BATCH, keepsSources: false });
    marker.isMarker = true;
    const record = markerRecord({ outcome: 'commit', coordinatorEpoch: -1, timestamp });
    // The caller that commits learns the outcome from `onSettled`.
    const isTaken = marker.tryAppend(record, undefined, UNAWAITED);
    assert(isTaken, 'a marker fits in its batch');
    return marker;
  }

  /** Appends the record, or returns false if the batch is full. Throws if the record is too large for any batch. */
  tryAppend(record: BatchRecord, source: ProducerRecord | undefined, resolve: Resolve): boolean {
    if (!this.tryAppendRecord(record)) return false;
    this.#resolves.push(resolve);
    this.#timestamps.push(record.timestamp);
    if (this.#parts.keepsSources && source !== undefined) this.#sources.push(source);
    return true;
  }

  /** Rejects the record with this resolve function, and marks it as withdrawn. Returns false if it is not here. */
  withdraw(resolve: Resolve, error: BarnabasError): boolean {
    const index = this.#resolves.indexOf(resolve);
    if (index === -1) return false;
    this.#resolves[index] = UNAWAITED;
    this.#withdrawal = error;
    resolve(Promise.reject(error));
    return true;
  }

  get withdrawal(): BarnabasError | undefined {
    return this.#withdrawal && this.#resolves.every((resolve) => resolve === UNAWAITED) ? this.#withdrawal : undefined;
  }

  /** Builds the batch again without its withdrawn records. */
  dropWithdrawn(): void {
    const error = this.#withdrawal;
    if (error === undefined || this.builder === undefined) return;
    const records = decodeRecords(this.builder.build());
    const [resolves, sources] = [this.#resolves.splice(0), this.#sources.splice(0)];
    this.#timestamps.length = 0;
    this.recordCount = 0;
    this.builder = new BatchBuilder(this.#parts.builder);
    this.extend();
    records.forEach((record, index) => {
      const resolve = resolves[index] as Resolve;
      if (resolve === UNAWAITED) this.#parts.onLeftOut(sources[index], error);
      else assert(this.tryAppend(record, sources[index], resolve), 'a part of a batch fits in a batch');
    });
  }

  /** Lets the batch grow beyond batch.size. */
  extend(): void {
    this.isExtended = true;
    this.builder?.extendTo(this.#parts.extendedBytes);
  }

  /** Encodes the batch. */
  override seal(state: ProducerState = NO_PRODUCER): void {
    if (this.isDirect) super.seal({ ...state, isTransactional: false });
    else super.seal(this.isMarker ? { ...state, isControl: true } : state);
  }

  /**
   * Splits the batch into two sealed halves, which keep the same sequence numbers and take over the records' promises.
   */
  split(): readonly [ProducerBatch, ProducerBatch] {
    // Unlike a single batch, two batches need a real transaction to be atomic.
    if (this.isDirect) this.state = { ...this.state, isTransactional: true };
    this.isDirect = false;
    const halves = [new ProducerBatch(this.#parts), new ProducerBatch(this.#parts)] as const;
    halves[0].#heldBytes = this.#heldBytes;
    for (const one of halves) one.extend();
    this.splitInto(halves, (half, record, index) =>
      half.tryAppend(record, this.#sources[index], this.#resolves[index] as Resolve),
    );
    return halves;
  }

  settle(outcome: AppendResult | BarnabasError): void {
    if (this.isSettled) return;
    this.isSettled = true;
    if (isFailure(outcome)) for (const resolve of this.#resolves) resolve(Promise.reject(outcome));
    else this.#resolveAll(outcome);
    this.#freeMemory(!isFailure(outcome) && this.attempts === 1);
    this.#parts.onSettled(this, outcome);
    this.#release();
  }

  /** Frees a batch that never received a record. */
  discard(): void {
    this.#freeMemory(true);
  }

  /** Retires a batch whose records have moved to other batches, which now settle them. */
  supersede(): void {
    this.isSettled = true;
    this.#release();
  }

  /** The original records; empty unless `keepsSources` is set. */
  get sources(): readonly ProducerRecord[] {
    return this.#sources;
  }

  /** The trace context of the first traced record. Original records are kept whenever there is a tracer. */
  get traceparent(): string | undefined {
    for (const { headers } of this.#sources) {
      const traceparent = traceparentIn(headers);
      if (traceparent !== undefined) return traceparent;
    }
    return undefined;
  }

  /** Returns the metadata of one record in an appended batch. */
  metadata(result: AppendResult, index: number): RecordMetadata {
    const { topic, partition } = this.#parts;
    const { baseOffset, logAppendTimeMs } = result;
    return {
      topic,
      partition,
      offset: baseOffset < 0 ? -1 : baseOffset + index,
      timestamp: logAppendTimeMs >= 0 ? logAppendTimeMs : (this.#timestamps[index] ?? -1),
    };
  }

  #resolveAll(result: AppendResult): void {
    const resolves = this.#resolves;
    for (let index = 0; index < resolves.length; index++) {
      (resolves[index] as Resolve)(this.metadata(result, index));
    }
  }

  #grow(from: Buffer, neededBytes: number): Buffer | undefined {
    const larger = this.#parts.memory.exchange(from, neededBytes);
    if (larger === undefined) return undefined;
    this.#buffer = larger;
    this.#heldBytes = larger.length;
    return larger;
  }

  /** `isRead` means that nothing can still read the buffer (BM2 of BufferMemory). */
  #freeMemory(isRead: boolean): void {
    this.#parts.memory.release(this.#heldBytes, isRead ? this.#buffer : undefined);
    if (isRead) this.dropBytes();
    this.#buffer = undefined;
    this.#heldBytes = 0;
  }

  /** Drops references, because an abandoned batch stays in its sender until its request completes. */
  #release(): void {
    this.#resolves.length = 0;
    this.#sources.length = 0;
  }
}
