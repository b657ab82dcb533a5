/**
 * A batch of a producer's records, from its first record to its outcome: the builder while it is
 * open, the finished bytes once it is sealed, and the promises of its records.
 *
 * Hot: everything here that runs for each record allocates nothing beyond array slots.
 */
import { assert } from '@barnabas/common';
import {
  BatchBuilder,
  decodeRecords,
  MARKER_BATCH,
  markerRecord,
  NO_PRODUCER,
  setProducerState,
} from '@barnabas/protocol';
import type { BarnabasError, BatchBuilderOptions, ProducerState, Record as BatchRecord } from '@barnabas/protocol';
import type { BufferMemory } from './buffer-memory.js';
import { isFailure } from './dispatch/outbound.js';
import type { AppendResult, OutboundBatch, WireCondition } from './dispatch/outbound.js';
import type { ProducerRecord, RecordMetadata } from '../records.js';
import { traceparentIn } from '../tracing.js';
import { sequenceAfter } from './partition-sequences.js';

/**
 * The end of a record's promise; a rejected promise rejects it. Only this end is kept: two functions
 * for each of some hundred thousand records on their way are what the garbage collector would be
 * busy with most.
 */
export type Resolve = (metadata: RecordMetadata | Promise<never>) => void;

/** Waits until a number of batches are settled. */
export interface FlushToken {
  remaining: number;
  readonly done: () => void;
}

export interface ProducerBatchParts {
  readonly topic: string;
  readonly partition: number;
  readonly builder: BatchBuilderOptions;
  readonly memory: BufferMemory;
  /** What it may grow to after `extend`. */
  readonly extendedBytes: number;
  readonly isIdempotent: boolean;
  /** Keep records as the application gave them, for its interceptors. */
  readonly keepsSources: boolean;
  readonly createdMs: number;
  readonly deadlineMs: number;
  /** Called once, after the records' promises. */
  readonly onSettled: (batch: ProducerBatch, outcome: AppendResult | BarnabasError) => void;
}

type BatchState = ProducerState & { readonly isTransactional?: boolean; readonly isControl?: boolean };

const NOT_SEALED = Buffer.alloc(0);

export class ProducerBatch implements OutboundBatch {
  readonly #parts: ProducerBatchParts;
  #builder: BatchBuilder | undefined;
  #buffer: Buffer | undefined;
  /** Of buffer.memory. */
  #heldBytes: number;
  readonly #resolves: Resolve[] = [];
  readonly #timestamps: number[] = [];
  readonly #sources: ProducerRecord[] = [];
  #state: BatchState = NO_PRODUCER;
  bytes: Buffer = NOT_SEALED;
  attempts = 0;
  ordinal = 0;
  isUncertain = false;
  isSettled = false;
  /** Has waited for long enough (linger.ms), or must be sent without waiting: by a flush, for example. */
  isDue = false;
  isExtended = false;
  /** A whole transaction, which commits as it is appended: without the transactional flag. */
  isDirect = false;
  /** The marker that commits the batches before it, and no records. */
  isMarker = false;
  condition: WireCondition | undefined;
  readonly flushTokens: FlushToken[] = [];

  /** Built in `buffer`, which comes from `parts.memory`; without one in memory of its own. */
  constructor(parts: ProducerBatchParts, buffer?: Buffer) {
    this.#parts = parts;
    this.#buffer = buffer;
    this.#heldBytes = buffer?.length ?? 0;
    const memory = buffer && { buffer, grow: (from: Buffer, neededBytes: number) => this.#grow(from, neededBytes) };
    this.#builder = new BatchBuilder({ ...parts.builder, ...memory });
  }

  /** The leader commits the transaction with it. */
  get commits(): boolean {
    return this.isDirect || this.isMarker;
  }

  /** Commits what its producer has written to the partition. */
  static marker(parts: Omit<ProducerBatchParts, 'builder' | 'keepsSources'>, timestamp: number): ProducerBatch {
    const marker = new ProducerBatch({ ...parts, builder: MARKER_BATCH, keepsSources: false });
    marker.isMarker = true;
    const record = markerRecord({ outcome: 'commit', coordinatorEpoch: -1, timestamp });
    // The caller that commits learns the outcome from `onSettled`.
    const isTaken = marker.tryAppend(record, undefined, (settled) => void Promise.resolve(settled).catch(() => {}));
    assert(isTaken, 'a marker fits into its batch');
    return marker;
  }

  get isIdempotent(): boolean {
    return this.#parts.isIdempotent;
  }

  get createdMs(): number {
    return this.#parts.createdMs;
  }

  get deadlineMs(): number {
    return this.#parts.deadlineMs;
  }

  get recordCount(): number {
    return this.#timestamps.length;
  }

  get sizeInBytes(): number {
    return this.#builder?.sizeInBytes ?? this.bytes.length;
  }

  /** Takes the record, or returns false where the batch is full. Throws where it fits no batch. */
  tryAppend(record: BatchRecord, source: ProducerRecord | undefined, resolve: Resolve): boolean {
    if (this.#builder === undefined || !this.#builder.tryAppend(record)) return false;
    this.#resolves.push(resolve);
    this.#timestamps.push(record.timestamp);
    if (this.#parts.keepsSources && source !== undefined) this.#sources.push(source);
    return true;
  }

  /** It takes more than batch.size from now on. */
  extend(): void {
    this.isExtended = true;
    this.#builder?.extendTo(this.#parts.extendedBytes);
  }

  get isSealed(): boolean {
    return this.#builder === undefined;
  }

  /** Makes the bytes. */
  seal(given: ProducerState = NO_PRODUCER): void {
    assert(this.#builder !== undefined, 'a batch is sealed once');
    const state: BatchState = this.isDirect
      ? { ...given, isTransactional: false }
      : this.isMarker
        ? { ...given, isControl: true }
        : given;
    this.bytes = this.#builder.build(state);
    this.#builder = undefined;
    this.#state = state;
  }

  /** Gives the sealed batch another place in another epoch. The caller knows that it is in no log. */
  renumber(state: ProducerState): void {
    setProducerState(this.bytes, 0, state);
    this.#state = state;
    this.isUncertain = false;
  }

  /** Two sealed batches with half of the records each under the same numbers, which settle the records' promises in its place. */
  split(): readonly [ProducerBatch, ProducerBatch] {
    // Two batches need the transaction that one could do without.
    if (this.isDirect) this.#state = { ...this.#state, isTransactional: true };
    this.isDirect = false;
    const records = decodeRecords(this.bytes);
    const half = Math.ceil(records.length / 2);
    const halves = [new ProducerBatch(this.#parts), new ProducerBatch(this.#parts)] as const;
    halves[0].#heldBytes = this.#heldBytes;
    for (const one of halves) one.extend();
    records.forEach((record, index) => {
      const resolve = this.#resolves[index] as Resolve;
      const isTaken = halves[index < half ? 0 : 1].tryAppend(record, this.#sources[index], resolve);
      assert(isTaken, 'half of a batch fits into a batch');
    });
    halves[0].seal(this.#state);
    halves[1].seal(sequenceAfter(this.#state, half));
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

  /** No record got into it. */
  discard(): void {
    this.#freeMemory(true);
  }

  /** Its records have gone into others, which tell their senders. */
  supersede(): void {
    this.isSettled = true;
    this.#release();
  }

  /** The records as the application gave them; empty unless they are kept. */
  get sources(): readonly ProducerRecord[] {
    return this.#sources;
  }

  /** Of the first record that is traced; records are kept where there is a tracer. */
  get traceparent(): string | undefined {
    for (const { headers } of this.#sources) {
      const traceparent = traceparentIn(headers);
      if (traceparent !== undefined) return traceparent;
    }
    return undefined;
  }

  /** Metadata of one record of a batch that was appended. */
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

  /** `isRead`: nothing looks at the buffer any more (B2 of BufferMemory). */
  #freeMemory(isRead: boolean): void {
    this.#parts.memory.release(this.#heldBytes, isRead ? this.#buffer : undefined);
    if (isRead) this.bytes = NOT_SEALED;
    this.#buffer = undefined;
    this.#heldBytes = 0;
  }

  /** A batch that was given up stays in its sender until it comes back: without what it held. */
  #release(): void {
    this.#resolves.length = 0;
    this.#sources.length = 0;
  }
}
