/** What travels to leaders: a batch, where it came from, and what became of it. */
import { BarnabasError } from '@barnabas/protocol';
import type { ErrorName, v1 } from '@barnabas/protocol';

/** Where a batch was appended. */
export interface AppendResult {
  /** Offset of its first record; -1 with acks 0, or where the leader no longer remembers. */
  readonly baseOffset: number;
  /** The broker's time where the topic has LogAppendTime, else -1. */
  readonly logAppendTimeMs: number;
  /** First offset that the partition still has; -1 if unknown. */
  readonly logStartOffset: number;
}

/** The condition of an append, as the wire has it. */
export type WireCondition = Pick<v1.ConditionalAppend, 'expectedEndOffset' | 'keys'>;

/** What a sender needs to know of a batch before it takes it. */
export interface BatchSize {
  /** The bytes to send, or an upper bound of them. */
  readonly sizeInBytes: number;
  /** Carries producer id and sequence, so that a leader recognises it when it comes again. */
  readonly isIdempotent: boolean;
}

/** One or more record batches of one partition that are appended together. */
export interface OutboundBatch extends BatchSize {
  /** Records in it: offsets that it takes. */
  readonly recordCount: number;
  /** Final from the moment the sender got it, but for its producer state between two attempts. */
  readonly bytes: Buffer;
  /** Appended only if this holds; such a batch is an entry of its own. */
  readonly condition?: WireCondition | undefined;
  /** Trace context of the sender, where the send is traced. */
  readonly traceparent?: string | undefined;
  /** Monotonic time at which the batch fails with REQUEST_TIMED_OUT. */
  readonly deadlineMs: number;
  /** Times it has been sent. Kept by the sender. */
  attempts: number;
  /** Position in its partition's order, unique among what is open; parts of a batch stand at fractions. Kept by the sender. */
  ordinal: number;
  /** An attempt ended without a clear answer: it may be in the log. Kept by the sender. */
  isUncertain: boolean;
  /** The sender has its result. */
  readonly isSettled: boolean;
  /** Gives the sender its result; only the first call counts. */
  settle(outcome: AppendResult | BarnabasError): void;
}

/** Whether a batch that met this error may be in the log all the same. */
export function mayHaveBeenAppended(error: BarnabasError): boolean {
  return error.action === 'retry-if-idempotent' || error.action === 'report';
}

/** For a client that would take a clear refusal for a proof that its batch is nowhere. */
export function perhapsAppended(error: BarnabasError): BarnabasError {
  return new BarnabasError(
    'NETWORK_EXCEPTION',
    `a leader did not answer, and the batch may be in its log; the next one answered: ${error.message}`,
    error.facts,
    { cause: error },
  );
}

export function isFailure(outcome: AppendResult | BarnabasError): outcome is BarnabasError {
  return outcome instanceof BarnabasError;
}

/** Refusals that last until somebody does something: after so many in a row a client that waits is to hear of them. */
const PATIENCE: ReadonlyMap<ErrorName, number> = new Map([
  // Another leader is elected meanwhile, if there can be one.
  ['KAFKA_STORAGE_ERROR', 5],
  ['NOT_ENOUGH_REPLICAS', 3],
]);

/** Counts how often in a row the leader of a partition could not take records. */
export class LastingRefusals {
  #count = 0;

  /**
   * Whether the client is to be told now, instead of a further attempt. `isOldest`: of all that are open; the others were
   * refused with it, or will be. `isBehind`: the leader holds one before it, for want of replicas too.
   */
  isForClient({ errorName }: BarnabasError, isOldest: boolean, isBehind: boolean): boolean {
    const patience = PATIENCE.get(errorName);
    if (patience === undefined) return false;
    if (isOldest) this.#count += 1;
    return this.#count >= patience || (isBehind && errorName === 'NOT_ENOUGH_REPLICAS');
  }

  over(): void {
    this.#count = 0;
  }
}
