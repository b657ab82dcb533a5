/**
 * The interface through which the produce handler writes. A broker implements it with its replicas, and a gateway by
 * routing to the leaders. This package's gRPC handlers use it, and other protocols can too.
 */
import type { Steps } from '@barnabas/common';
import type { BarnabasError, BatchBudget, v1 } from '@barnabas/protocol';
import type { Caller } from '@barnabas/rpc';

export interface WritePort {
  /** Returns a writer for one call or stream, which appends each partition's entries in order. Cheap to create. */
  writer(caller: Caller): Writer;
}

/**
 * Both methods accept the entry synchronously, and report the result through the receipt, immediately or later. They
 * throw a BarnabasError if they do not accept the entry.
 */
export interface Writer {
  /** Atomically appends complete record batches to one partition. */
  appendBatches(entry: v1.ProduceEntry, batches: Buffer, terms: WriteTerms, receipt: Receipt): void;
  /** Records that are still to be batched; at least one. */
  appendRecords(entry: v1.ProduceEntry, records: readonly v1.Record[], terms: WriteTerms, receipt: Receipt): void;
  /** Replaces both methods for an entry that may take long to accept. Returns undefined for any other entry. */
  appendInSteps?(
    entry: v1.ProduceEntry,
    data: Buffer | readonly v1.Record[],
    terms: WriteTerms,
    receipt: Receipt,
  ): Steps | undefined;
}

/** The settings of a write. All but the condition are shared by the entries of a request. */
export interface WriteTerms {
  /** ALL, LEADER or NONE. */
  readonly acks: v1.Acks;
  /** The id of the batches' transaction; empty if there is none. */
  readonly transactionalId: string;
  /** See ProduceEntry. */
  readonly isOldestUnacknowledged?: boolean | undefined;
  /** See ProduceRequest. */
  readonly registersPartitions?: boolean | undefined;
  /** The monotonic time at which an entry that is still unacknowledged fails with REQUEST_TIMED_OUT. */
  readonly deadlineMs: number;
  /** Call it after yielding. Throws if the client has given up, because a late write could overwrite its newer ones. */
  readonly checkNotOverdue?: () => void;
  /** The log may retain and modify the batches' buffer: no other code holds it, and it consists mostly of batches. */
  readonly isHandedOver: boolean;
  /** Shared by the entries of one request. By default, an entry has its own. */
  readonly budget?: BatchBudget | undefined;
  /** The entry is appended only if this holds. Its records are written contiguously to one partition. */
  readonly condition?: WriteCondition;
  /** The trace context of the write, if it is traced. */
  readonly traceparent?: string | undefined;
}

export type WriteCondition = Pick<v1.ConditionalAppend, 'expectedEndOffset' | 'keys'>;

export type WriteOutcome =
  | {
      readonly kind: 'appended';
      /** The offset of the first record; -1 with acks NONE. */
      readonly baseOffset: number;
      /** -1 unless the topic has LogAppendTime. */
      readonly logAppendTimeMs: number;
      /** -1 if unknown. */
      readonly logStartOffset: number;
    }
  | { readonly kind: 'refused'; readonly error: BarnabasError };

/** Records of an entry that share one outcome. */
export interface WrittenPart {
  readonly partition: number;
  readonly outcome: WriteOutcome;
  /** Indexes into the entry's records; empty for all of them. The response keeps the array, so do not change it. */
  readonly recordIndexes: readonly number[];
}

/** Receives the outcome of an entry. */
export interface Receipt {
  /** Keeps the bytes charged until `written`, whatever the result. Otherwise they are released with the result. */
  appended(): void;
  written(): void;
  /** Reports the entry's result. Called once. */
  answer(outcome: WriteOutcome): void;
  /** Replaces `answer` for an entry whose records had different outcomes. */
  respondToParts(parts: readonly WrittenPart[]): void;
}
