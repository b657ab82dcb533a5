/** The errors with which a queue handler chooses a record's fate, and the error that the caller of a request gets. */
import { BarnabasError } from '@barnabas/protocol';
import type { ConsumerRecord } from '../records/records.js';

const MAX_RETRY_DELAY_MS = 604_800_000;

/** Options of `RejectRecord`. */
export interface RejectOptions {
  /** If the record is a request and is not delivered again, its caller receives this code, such as `NOT_FOUND`. */
  readonly code?: string | undefined;
  /** The error's cause. */
  readonly cause?: unknown;
}

/** Options of `RetryRecord`. */
export interface RetryOptions extends RejectOptions {
  /** Redeliver after this delay. ms, at most 7 days. Default the group's backoff. */
  readonly delayMs?: number | undefined;
}

/** Throw this from a handler to reject a record that can never be processed, so that it is not redelivered. */
export class RejectRecord extends Error {
  /** The name of the error class. */
  override readonly name = 'RejectRecord';
  /** The code for the caller of a request. Default REJECTED. */
  readonly failureCode?: string | undefined;

  /** The message becomes the reason of the dead letter, and the message for the caller of a request. */
  constructor(message?: string, options?: RejectOptions) {
    super(message, options);
    this.failureCode = codeOf(options);
  }
}

/** Throw this from a handler to choose the delay of the retry. The delivery counts as an attempt. */
export class RetryRecord extends Error {
  /** The name of the error class. */
  override readonly name = 'RetryRecord';
  /** The code for the caller of a request, if this was the last attempt. Default DELIVERY_LIMIT_REACHED. */
  readonly failureCode: string | undefined;
  /** The delay before the redelivery, in milliseconds. */
  readonly delayMs: number | undefined;

  /** Throws INVALID_REQUEST if the delay is out of range. */
  constructor(message?: string, options?: RetryOptions) {
    super(message, options);
    this.failureCode = codeOf(options);
    this.delayMs = options?.delayMs;
    const invalid = invalidDetails({ retryDelayMs: this.delayMs });
    if (invalid !== undefined) throw invalid;
  }
}

/** A request has failed, and will not be delivered again. Act on `failureCode`; `errorName` is INVALID_RECORD_STATE. */
export class RequestFailedError extends BarnabasError {
  /** Creates an error. */
  constructor(
    queue: string,
    /** The handler's own code, or REJECTED, DELIVERY_LIMIT_REACHED, EXPIRED, REPLY_NOT_SENT or NO_WORKER. */
    readonly failureCode: string,
    /** The handler's message, or a description of the failure. */
    readonly failureMessage: string,
    /** The reply that reported the failure; undefined with NO_WORKER. */
    readonly reply?: ConsumerRecord,
  ) {
    super('INVALID_RECORD_STATE', `A request to queue ${queue} failed with ${failureCode}: ${failureMessage}`, {
      failureCode,
    });
  }
}

/** A numeric code, such as an HTTP status, must not turn a rejection into another error. */
function codeOf(options: { readonly code?: string | number | undefined } | undefined): string | undefined {
  return options?.code?.toString();
}

/** Returns the error for details of an acknowledgement that the coordinator would reject, if there is one. */
export function invalidDetails(details: {
  readonly retryDelayMs?: number | undefined;
  readonly failureCode?: unknown;
}): BarnabasError | undefined {
  const { retryDelayMs = 0, failureCode = '' } = details;
  if (typeof failureCode !== 'string') {
    return new BarnabasError('INVALID_REQUEST', `A failure code must be a string, not ${typeof failureCode}`);
  }
  if (retryDelayMs >= 0 && retryDelayMs <= MAX_RETRY_DELAY_MS) return undefined;
  return new BarnabasError(
    'INVALID_REQUEST',
    `A retry delay must be between 0 and ${MAX_RETRY_DELAY_MS} ms, not ${String(retryDelayMs)}`,
  );
}
