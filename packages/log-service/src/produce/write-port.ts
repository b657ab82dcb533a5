/**
 * The interface through which the produce handler writes. A broker implements it with its replicas, and a gateway by
 * routing to the leaders. This package's gRPC handlers use it, and other protocols can too.
 */
import type { BarnabasError, v1 } from '@barnabas/protocol';
import type { Caller } from '@barnabas/rpc';

export interface WritePort {
  /**
   * A way in for one call or one stream: what it is given for one partition is appended in that order.
   * Costs little.
   */
  writer(caller: Caller): Writer;
}

/**
 * Both methods take the entry in within the call, and answer through the receipt, now or later. They throw a
 * BarnabasError for an entry that they do not take.
 */
export interface Writer {
  /** Finished record batches of one partition, appended whole or not at all. */
  appendBatches(entry: v1.ProduceEntry, batches: Buffer, terms: WriteTerms, receipt: Receipt): void;
  /** Records that are still to be batched; at least one. */
  appendRecords(entry: v1.ProduceEntry, records: readonly v1.Record[], terms: WriteTerms, receipt: Receipt): void;
}

/** What holds for all entries of a request, but for conditions. */
export interface WriteTerms {
  /** ALL, LEADER or NONE. */
  readonly acks: v1.Acks;
  /** Of the transaction that the batches belong to; empty for none. */
  readonly transactionalId: string;
  /** See ProduceRequest. */
  readonly registersPartitions?: boolean | undefined;
  /** Monotonic milliseconds at which an entry without its acks fails with REQUEST_TIMED_OUT. */
  readonly deadlineMs: number;
  /** The log may keep and change the buffer of the batches: no other code holds it, and it is mostly batches. */
  readonly isHandedOver: boolean;
  /** The entry is appended only if this holds. Its records stand together, in one partition. */
  readonly condition?: WriteCondition;
  /** For whom it is written, where that is traced. */
  readonly traceparent?: string | undefined;
}

export type WriteCondition = Pick<v1.ConditionalAppend, 'expectedEndOffset' | 'keys'>;

export type WriteOutcome =
  | {
      readonly kind: 'appended';
      /** Of the first record; -1 with acks NONE. */
      readonly baseOffset: number;
      /** -1 unless the topic has LogAppendTime. */
      readonly logAppendTimeMs: number;
      /** -1 where it is not known. */
      readonly logStartOffset: number;
    }
  | { readonly kind: 'refused'; readonly error: BarnabasError };

/** Records of an entry that had one fate. */
export interface WrittenPart {
  readonly partition: number;
  readonly outcome: WriteOutcome;
  /** Indexes into the entry's records; empty for all of them. */
  readonly recordIndexes: readonly number[];
}

/** Is told what becomes of an entry. */
export interface Receipt {
  /** The bytes stay in memory whatever the answer is, until `written`. Without this call, until the answer. */
  appended(): void;
  written(): void;
  /** The entry's one answer. */
  answer(outcome: WriteOutcome): void;
  /** The one answer to an entry whose records had several fates. */
  answerParts(parts: readonly WrittenPart[]): void;
}
