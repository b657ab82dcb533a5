/**
 * One produce entry on its way through the broker: from its arrival to its one answer.
 *
 * It is answered exactly once (P5): by success once its acks are satisfied, by a refusal, or by its
 * deadline. After the append it stays in its partition's queue until it is committed, answered or
 * not, because the queue also says how many bytes each step of the high watermark makes readable.
 */
import { assert } from '@barnabas/common';
import type { Deadlined } from '@barnabas/common';
import type { AppendCondition, TransactionalProducer } from '@barnabas/log';
import type { BarnabasError } from '@barnabas/protocol';

/** What an answer promises: nothing, the leader's disk, every in-sync replica's disk. */
export type Acks = 'none' | 'leader' | 'all';

/** The answer to one entry. */
export type ProduceOutcome =
  | {
      readonly kind: 'appended';
      /** -1 with acks none: the producer does not wait to hear where the records went. */
      readonly baseOffset: number;
      /** -1 unless the topic has LogAppendTime. */
      readonly logAppendTimeMs: number;
      readonly logStartOffset: number;
    }
  | { readonly kind: 'refused'; readonly error: BarnabasError };

export type ProduceOrigin = 'client' | 'coordinator' | 'mirror';

export interface ProduceInput<Token> {
  /** Record batches, checked on arrival. */
  readonly batches: Uint8Array;
  /** Whether the log may keep the buffer of `batches` instead of copying it. */
  readonly handedOver: boolean;
  readonly acks: Acks;
  /** Monotonic milliseconds. */
  readonly deadline: number;
  /** Handed back with the answer. */
  readonly token: Token;
  /** Default 'client'. Only coordinators write markers of transactions. 'mirror': batches of the source, at their offsets. */
  readonly origin?: ProduceOrigin;
  /** The coordinator has said that the transaction of this producer is open and includes the partition. */
  readonly inTransaction?: TransactionalProducer;
  /** Judged by the log when it appends. */
  readonly condition?: AppendCondition | undefined;
}

/** Names the partition in messages. */
export interface PartitionName {
  readonly topic: string;
  readonly partition: number;
}

/** What an entry asks of its partition when its deadline has passed. */
export interface ProducedTo extends PartitionName {
  readonly isr: readonly number[];
  readonly requiredIsr: number;
  readonly isUnderMinIsr: boolean;
}

export class PendingProduce<Token> implements Deadlined {
  readonly acks: Acks;
  readonly deadline: number;
  readonly token: Token;
  readonly sizeInBytes: number;
  readonly handedOver: boolean;
  readonly origin: ProduceOrigin;
  readonly inTransaction: TransactionalProducer | undefined;
  readonly condition: AppendCondition | undefined;
  /** Exclusive; -1 before the append. */
  endOffset = -1;
  baseOffset = -1;
  logAppendTimeMs = -1;
  /** Why it was not appended; the answer once `endOffset` is committed. */
  conflict: BarnabasError | undefined;
  #batches: Uint8Array | undefined;
  #answered = false;

  constructor(
    readonly at: ProducedTo,
    input: ProduceInput<Token>,
  ) {
    this.acks = input.acks;
    this.deadline = input.deadline;
    this.token = input.token;
    this.sizeInBytes = input.batches.length;
    this.handedOver = input.handedOver;
    this.origin = input.origin ?? 'client';
    this.inTransaction = input.inTransaction;
    this.condition = input.condition;
    this.#batches = input.batches;
  }

  get answered(): boolean {
    return this.#answered;
  }

  /** Hands the batches over, once: afterwards this entry no longer keeps them in memory. */
  takeBatches(): Uint8Array {
    const batches = this.#batches;
    assert(batches !== undefined, 'the batches of an entry are taken once');
    this.#batches = undefined;
    return batches;
  }

  placed(baseOffset: number, endOffset: number, logAppendTimeMs: number): void {
    this.baseOffset = baseOffset;
    this.endOffset = endOffset;
    this.logAppendTimeMs = logAppendTimeMs;
  }

  conflicts(error: BarnabasError, endOffset: number): void {
    this.conflict = error;
    this.endOffset = endOffset;
  }

  markAnswered(): void {
    assert(!this.#answered, 'P5: an entry is answered once', { baseOffset: this.baseOffset });
    this.#answered = true;
    this.#batches = undefined;
  }
}
