/** The record headers of requests, replies and the calls of registered services (docs/protocols/calls.md). */

/** The headers of a request. */
export const REQUEST_HEADERS = {
  /** The topic to which the reply is written. */
  replyTo: 'barnabas.reply.to',
  /** Copied to the reply, which its caller recognizes by it. */
  correlationId: 'barnabas.correlation.id',
  /** Present if the caller understands a reply that reports a failure. An earlier caller would take it for a result. */
  acceptsFailure: 'barnabas.reply.failures',
  /** On a call of a registered service: `package.Service/Method`. */
  method: 'barnabas.call.method',
  /** On a call of a registered service: the caller's principal. */
  principal: 'barnabas.call.principal',
  /** On a call of a registered service: the schema id, the request's type and the value's checksum. */
  schema: 'barnabas.call.schema',
  /** On a call with an `idempotency-key`: the id that all of its retries share. Deliveries carry it as their id. */
  callId: 'barnabas.call.id',
} as const;

/** The headers of a reply that reports a failure. */
export const REPLY_HEADERS = {
  /** Present only if the request failed: a gRPC status name, one of REQUEST_FAILURES, or the handler's own code. */
  failureCode: 'barnabas.failure.code',
  failureMessage: 'barnabas.failure.message',
} as const;

/** The codes with which the coordinator reports a request that became a dead letter, unless its worker gave one. */
export const REQUEST_FAILURES = {
  rejected: 'REJECTED',
  deliveryLimit: 'DELIVERY_LIMIT_REACHED',
  expired: 'EXPIRED',
} as const;

/** The codes with which the libraries report a failed request. */
export const LIBRARY_FAILURES = {
  /** The handler succeeded, but its result could not be sent. */
  replyNotSent: 'REPLY_NOT_SENT',
  /** The caller required a worker, and the request was not sent. */
  noWorker: 'NO_WORKER',
} as const;

/** Precedes the name of each entry of a call's gRPC metadata, and of a reply's trailers. Binary values stay binary. */
export const METADATA_HEADER_PREFIX = 'barnabas.metadata.';

/** The topic for the replies to a queue's requests. */
export const replyTopicOf = (topic: string): string => `${topic}.replies`;

/** The settings of a registered service's reply topic. Idempotency keys are looked up there, and have no schema ids. */
export const REPLY_TOPIC_CONFIGS = {
  'key.index.enable': 'true',
  'key.schema.validation': 'none',
  'value.schema.validation': 'none',
} as const;
