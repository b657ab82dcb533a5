/**
 * Tracks a batch of thin clients' records from its first record to its outcome. For each record, it stores the
 * RecordOutcomes that is waiting for it and the record's index there.
 */
import { BatchState } from '@barnabas/client/internals';
import type { AppendResult, BatchTerms, BuiltBatch } from '@barnabas/client/internals';
import { BarnabasError, BatchBuilder } from '@barnabas/protocol';
import type { CompressionType, Record as BatchRecord } from '@barnabas/protocol';
import type { BatchBuffers } from './batch-buffers.js';
import type { RecordOutcomes } from './record-outcomes.js';
import type { RecordRules } from './record-rules.js';
import type { StickyTopic } from './sticky-topics.js';

export interface RecordBatchParts extends BatchTerms {
  readonly partition: number;
  /** The topic's sticky partitioner, which counts this batch in its partition's queue length. */
  readonly sticky: StickyTopic;
  readonly compression: CompressionType;
  /** batch.size. */
  readonly maxBytes: number;
  readonly rules: RecordRules;
  readonly buffers: BatchBuffers;
  /**
   * Whether a successful response shows that the leader has copied the batch. With acks NONE, a broker in this process
   * may still be holding the buffer.
   */
  readonly isCopiedOnSuccess: boolean;
  /** Called once, before responses are sent for the requests whose records are in the batch. */
  readonly onSettled: (batch: RecordBatch, outcome: AppendResult | BarnabasError) => void;
}

export class RecordBatch extends BatchState implements BuiltBatch<RecordBatch> {
  readonly #parts: RecordBatchParts;
  #buffer: Buffer;
  #waiting: RecordOutcomes[] = [];
  readonly #indexes: number[] = [];
  /** The trace context of the first traced request. */
  traceparent: string | undefined;

  /** The buffer has an initial capacity of `expectedBytes`, and grows as needed. */
  constructor(parts: RecordBatchParts, expectedBytes: number) {
    super(parts);
    const { compression, maxBytes, rules, buffers } = parts;
    const { maxBatchBytes, limitName } = rules;
    const buffer = buffers.take(expectedBytes);
    const grow = (smaller: Buffer, neededBytes: number): Buffer => {
      this.#buffer = buffers.take(neededBytes);
      // The builder copies the contents before anything else can take the buffer.
      buffers.release(smaller);
      return this.#buffer;
    };
    this.#parts = parts;
    this.#buffer = buffer;
    this.builder = new BatchBuilder({ compression, maxBytes, maxBatchBytes, limitName, buffer, grow });
  }

  get partition(): number {
    return this.#parts.partition;
  }

  get sticky(): StickyTopic {
    return this.#parts.sticky;
  }

  /** Appends the record, or returns false if the batch is full. Throws if the record cannot fit in any batch. */
  tryAppend(record: BatchRecord, outcomes: RecordOutcomes, index: number): boolean {
    if (!this.tryAppendRecord(record)) return false;
    this.traceparent ??= outcomes.traceparent;
    this.#waiting.push(outcomes);
    this.#indexes.push(index);
    return true;
  }

  split(): readonly RecordBatch[] {
    const halves = [this.#half(), this.#half()] as const;
    this.splitInto(halves, (half, record, at) =>
      half.tryAppend(record, this.#waiting[at] as RecordOutcomes, this.#indexes[at] as number),
    );
    this.isSettled = true;
    this.#forget();
    return halves;
  }

  #half(): RecordBatch {
    return new RecordBatch(this.#parts, this.bytes.length);
  }

  settle(outcome: AppendResult | BarnabasError): void {
    if (this.isSettled) return;
    this.isSettled = true;
    const waiting = this.#waiting;
    const indexes = this.#indexes;
    this.#parts.onSettled(this, outcome);
    // After a failure or a retry, an abandoned request may still refer to the buffer.
    const isUnreferenced = !(outcome instanceof BarnabasError) && this.attempts === 1 && this.#parts.isCopiedOnSuccess;
    if (isUnreferenced) this.#parts.buffers.release(this.#buffer);
    for (let at = 0; at < waiting.length; at++) {
      const outcomes = waiting[at] as RecordOutcomes;
      const index = indexes[at] as number;
      if (outcome instanceof BarnabasError) outcomes.failed(index, outcome);
      else outcomes.appended(index, this.#parts.partition, outcome, at);
    }
    this.#forget();
  }

  /** Releases the waiting requests, because an abandoned batch stays in its sender until its request completes. */
  #forget(): void {
    this.#waiting = [];
  }
}
