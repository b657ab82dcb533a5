/** Types for the batches that are sent to leaders, and for their outcomes. */
import { BarnabasError } from '@barnabas/protocol';
import type { ErrorName, v1 } from '@barnabas/protocol';

/** The position at which a batch was appended. */
export interface AppendResult {
  /** The offset of the first record; -1 with acks 0, or if the leader no longer remembers it. */
  readonly baseOffset: number;
  /** The broker's time if the topic uses LogAppendTime, otherwise -1. */
  readonly logAppendTimeMs: number;
  /** The partition's log start offset; -1 if unknown. */
  readonly logStartOffset: number;
}

/** An append condition in wire form. */
export type WireCondition = Pick<v1.ConditionalAppend, 'expectedEndOffset' | 'keys'>;

/** The properties of a batch that a sender needs before taking it. */
export interface BatchSize {
  /** The number of bytes to send, or an upper bound. */
  readonly sizeInBytes: number;
  /** Whether it carries a producer id and sequence, which let a leader detect a retry. */
  readonly isIdempotent: boolean;
}

/** One or more record batches of one partition that are appended together. */
export interface OutboundBatch extends BatchSize {
  /** The number of records, and so of offsets that it occupies. */
  readonly recordCount: number;
  /** Immutable once the sender has it, except that the producer state may change between attempts. */
  readonly bytes: Buffer;
  /** The batch is appended only if this holds. A conditional batch is sent as a separate entry. */
  readonly condition?: WireCondition | undefined;
  /** The caller's trace context, if the send is traced. */
  readonly traceparent?: string | undefined;
  /** The topic's partition count, if the batch must be written only while that is current. */
  readonly partitionCount?: number | undefined;
  /** See ProduceEntry.is_oldest_unacknowledged. */
  readonly isOldestUnacknowledged?: boolean | undefined;
  /** The topic's id, if the batch must not reach a later topic of the same name. */
  readonly topicId?: string | undefined;
  /** Monotonic time at which the batch fails with REQUEST_TIMED_OUT. */
  readonly deadlineMs: number;
  /** The number of send attempts. Maintained by the sender. */
  attempts: number;
  /**
   * The position in the partition's order, unique among open batches; fractional for the parts of a split batch.
   * Maintained by the sender.
   */
  ordinal: number;
  /** An attempt had an unknown outcome, so the batch may be in the log. Maintained by the sender. */
  isUncertain: boolean;
  /** Set once the callers of all records have given up, so that the batch need not be retried. */
  readonly withdrawal?: BarnabasError | undefined;
  /** Whether the result has been delivered. */
  readonly isSettled: boolean;
  /** Delivers the result. Only the first call has an effect. */
  settle(outcome: AppendResult | BarnabasError): void;
}

/** Whether a batch may be in the log despite this error. */
export function mayHaveBeenAppended(error: BarnabasError): boolean {
  return error.action === 'retry-if-idempotent' || error.action === 'report';
}

/** Wraps a definite rejection, which a client would treat as proof that its batch is in no log. */
export function possiblyAppended(error: BarnabasError): BarnabasError {
  if (mayHaveBeenAppended(error)) return error;
  return new BarnabasError(
    'NETWORK_EXCEPTION',
    `The previous leader did not respond, so the batch may have been written. The new leader returned: ${error.message}`,
    error.facts,
    { cause: error },
  );
}

export function isFailure(outcome: AppendResult | BarnabasError): outcome is BarnabasError {
  return outcome instanceof BarnabasError;
}

/**
 * Errors that persist until an operator intervenes, each with the number of consecutive occurrences after which it is
 * reported to a waiting client.
 */
const MAX_CONSECUTIVE_ERRORS: ReadonlyMap<ErrorName, number> = new Map([
  // This leaves time to elect another leader, if one is available.
  ['KAFKA_STORAGE_ERROR', 5],
  ['NOT_ENOUGH_REPLICAS', 3],
]);

/** Counts the consecutive times that a partition's leader could not accept records. */
export class PersistentErrors {
  #count = 0;

  /**
   * Whether to report the error to the client instead of retrying. `isOldest` marks the oldest open batch; the others
   * were or will be rejected with it. `isBehind` means that the leader is holding an earlier batch, also for lack of
   * replicas.
   */
  isForClient({ errorName }: BarnabasError, isOldest: boolean, isBehind: boolean): boolean {
    const maxErrors = MAX_CONSECUTIVE_ERRORS.get(errorName);
    if (maxErrors === undefined) return false;
    if (isOldest) this.#count += 1;
    return this.#count >= maxErrors || (isBehind && errorName === 'NOT_ENOUGH_REPLICAS');
  }

  over(): void {
    this.#count = 0;
  }
}
