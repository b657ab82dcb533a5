/** Converts the SDK's errors to a single error type that indicates whether the request is retriable. */
import { retryAfterMs } from '@barnabas/common/retry-after';

export class S3Error extends Error {
  override readonly name = 'S3Error';
  constructor(
    message: string,
    /** Whether the error is retriable. */
    readonly isRetriable: boolean,
    /** The delay that the store asked for with Retry-After. */
    readonly delayMs = 0,
    options?: { readonly cause: unknown },
  ) {
    super(message, options);
  }

  /** @deprecated Use `isRetriable`. */
  get mayPass(): boolean {
    return this.isRetriable;
  }
}

/** Retriable whatever their HTTP status. The SDK corrects its clock and renews expired credentials for the next attempt. */
const RETRIABLE_CODES = new Set([
  ...['InternalError', 'SlowDown', 'ServiceUnavailable', 'RequestTimeout', 'OperationAborted', 'IncompleteBody'],
  ...['BadDigest', 'RequestTimeTooSkewed', 'ExpiredToken', 'NoSuchUpload', 'KMS.ThrottlingException'],
]);

interface SdkError extends Error {
  readonly $metadata?: { readonly httpStatusCode?: number };
  readonly $response?: { readonly statusCode?: number; readonly headers?: Readonly<Record<string, string>> };
}

export interface ErrorResponse {
  /** Undefined if no response arrived. */
  readonly status: number | undefined;
  readonly code: string;
  readonly headers: Readonly<Record<string, string | undefined>>;
}

export function responseOf(error: unknown): ErrorResponse {
  const { $metadata, $response, name = '' } = (error ?? {}) as Partial<SdkError>;
  return { status: $metadata?.httpStatusCode ?? $response?.statusCode, code: name, headers: $response?.headers ?? {} };
}

/** The first line of the message, with its cause: fetch reports the reason of a network error only there. */
export function reasonOf(error: unknown): string {
  const { message = String(error), cause } = (error ?? {}) as Partial<Error>;
  const line = message.split('\n', 1).join('').slice(0, 500);
  return cause ? `${line} (${reasonOf(cause)})` : line;
}

/** `request` is like `PUT s3://bucket/key`. */
export function toS3Error(request: string, error: unknown): S3Error {
  if (error instanceof S3Error)
    return new S3Error(`${request} failed: ${error.message}`, error.isRetriable, 0, { cause: error });
  const { status, code, headers } = responseOf(error);
  if (status === undefined) return new S3Error(`${request} failed: ${reasonOf(error)}`, true, 0, { cause: error });
  // A successful status with an error means that the body was damaged or cut short.
  const isRetriable = status >= 500 || status < 300 || status === 408 || status === 429 || RETRIABLE_CODES.has(code);
  const delayMs = retryAfterMs(headers['retry-after'] ?? null, Date.now());
  return new S3Error(`${request} failed with ${status} ${code}: ${reasonOf(error)}`, isRetriable, delayMs, {
    cause: error,
  });
}
