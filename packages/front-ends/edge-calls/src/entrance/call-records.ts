/** Converts a call to its record, and a reply or an error to the call's response (docs/protocols/calls.md). */
import type { ConsumerRecord } from '@barnabas/client';
import { QUEUE_HEADERS } from '@barnabas/client';
import { METADATA_HEADER_PREFIX, REPLY_HEADERS, REQUEST_FAILURES, REQUEST_HEADERS } from '@barnabas/protocol';
import type { BarnabasError, ErrorName, v1 } from '@barnabas/protocol';
import type { MetadataEntries, RawResponse, StatusName } from '@barnabas/rpc';

export const IDEMPOTENCY_KEY = 'idempotency-key';

/** Credentials, by their usual names, and the headers that only Barnabas may set. */
const WITHHELD =
  /^(?:x-)?(?:barnabas|webhook-|ce-)|authorization|authentication|cookie|credential|passw(?:or)?d|secret|(?:api|access|private|subscription)[-_]?key|(?:^|[-_.])(?:auth|jwt|(?<!page[-_])token|assertion|session(?:[-_]?id)?)(?:$|[-_.])|^x-amzn-oidc-|^x-forwarded-client-cert$/;
const TRACE_HEADERS: ReadonlySet<string> = new Set(['traceparent', 'tracestate']);

export const textHeader = (key: string, text: string): v1.Header => ({ key, value: Buffer.from(text) });

/** Appends the caller's metadata, without its credentials. */
export function addMetadata(headers: v1.Header[], metadata: MetadataEntries): void {
  for (const [name, value] of metadata) {
    if (TRACE_HEADERS.has(name)) headers.push({ key: name, value });
    else if (!WITHHELD.test(name)) headers.push({ key: METADATA_HEADER_PREFIX + name, value });
  }
}

/** What a worker needs to reply to a call. */
export interface ReplyTerms {
  readonly correlationId: string;
  /** Absent if the call never expires. */
  readonly expiresAtMs?: number | undefined;
}

export function addReplyTerms(
  headers: v1.Header[],
  replyTopic: string,
  { correlationId, expiresAtMs }: ReplyTerms,
): void {
  headers.push(
    textHeader(REQUEST_HEADERS.replyTo, replyTopic),
    textHeader(REQUEST_HEADERS.correlationId, correlationId),
    textHeader(REQUEST_HEADERS.acceptsFailure, '1'),
  );
  if (expiresAtMs !== undefined) headers.push(textHeader(QUEUE_HEADERS.expiresAt, String(expiresAtMs)));
}

const ERROR_STATUSES: readonly StatusName[] = [
  ...(['CANCELLED', 'UNKNOWN', 'INVALID_ARGUMENT', 'DEADLINE_EXCEEDED', 'NOT_FOUND', 'ALREADY_EXISTS'] as const),
  ...(['PERMISSION_DENIED', 'RESOURCE_EXHAUSTED', 'FAILED_PRECONDITION', 'ABORTED', 'OUT_OF_RANGE'] as const),
  ...(['UNIMPLEMENTED', 'INTERNAL', 'UNAVAILABLE', 'DATA_LOSS', 'UNAUTHENTICATED'] as const),
];
const FAILURE_STATUSES: ReadonlyMap<string, StatusName> = new Map([
  ...ERROR_STATUSES.map((status) => [status, status] as const),
  [REQUEST_FAILURES.rejected, 'FAILED_PRECONDITION'],
  [REQUEST_FAILURES.deliveryLimit, 'UNAVAILABLE'],
  [REQUEST_FAILURES.expired, 'DEADLINE_EXCEEDED'],
]);

const headerOf = ({ headers }: ConsumerRecord, name: string): string | undefined =>
  headers.find(({ key }) => key === name)?.value?.toString();

/** The code of a call that has expired is that of its last attempt, if its worker gave one. */
export function hasExpired(reply: ConsumerRecord, { expiresAtMs = Infinity }: Partial<ReplyTerms> = {}): boolean {
  const code = headerOf(reply, REPLY_HEADERS.failureCode) ?? '';
  const isTransient = /^(?:DEADLINE_EXCEEDED|UNAVAILABLE|RESOURCE_EXHAUSTED|ABORTED|CANCELLED)$/.test(code);
  return code === REQUEST_FAILURES.expired || (isTransient && reply.timestamp >= expiresAtMs);
}

export function responseOf(reply: ConsumerRecord): RawResponse {
  const trailers: [string, Buffer][] = [];
  for (const { key, value } of reply.headers) {
    if (value !== null && key.startsWith(METADATA_HEADER_PREFIX))
      trailers.push([key.slice(METADATA_HEADER_PREFIX.length), Buffer.from(value)]);
  }
  const code = headerOf(reply, REPLY_HEADERS.failureCode);
  if (code === undefined)
    return { status: 'OK', message: reply.value ?? undefined, trailers: trailers.length > 0 ? trailers : undefined };
  const status = FAILURE_STATUSES.get(code) ?? 'UNKNOWN';
  if (status !== code) trailers.push(['barnabas-failure-code', Buffer.from(code)]);
  return { status, details: headerOf(reply, REPLY_HEADERS.failureMessage) ?? code, trailers };
}

/** The statuses that gRPC's conventions give these errors. Barnabas's own clients go by the error's name instead. */
const CONVENTIONAL: Partial<Record<ErrorName, StatusName>> = {
  MESSAGE_TOO_LARGE: 'RESOURCE_EXHAUSTED',
  RECORD_LIST_TOO_LARGE: 'RESOURCE_EXHAUSTED',
  THROTTLING_QUOTA_EXCEEDED: 'RESOURCE_EXHAUSTED',
  POLICY_VIOLATION: 'FAILED_PRECONDITION',
  INVALID_RECORD: 'FAILED_PRECONDITION',
  RESOURCE_NOT_FOUND: 'FAILED_PRECONDITION',
};

const TOO_LARGE_REMEDY =
  ". The call was not stored. Send a smaller request, or raise max.message.bytes of the service's topic and of its dead letter topic.";

/** A caller would take NOT_FOUND or ABORTED for the response of the service itself, so a transient error is UNAVAILABLE. */
export function responseOfError(error: BarnabasError): RawResponse {
  const status = CONVENTIONAL[error.errorName] ?? (error.retriable ? 'UNAVAILABLE' : error.status);
  const remedy = error.errorName === 'MESSAGE_TOO_LARGE' ? TOO_LARGE_REMEDY : '';
  return {
    status,
    details: remedy ? error.message.replace(/\.?$/, remedy) : error.message,
    trailers: [['barnabas-error-code', Buffer.from(error.errorName)]],
  };
}
