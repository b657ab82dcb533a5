/**
 * The tracing interface: spans with W3C trace contexts. When tracing is disabled, there is no tracer and no spans are
 * created.
 *
 * Spans are exported as OTLP JSON without the OpenTelemetry libraries, which track requests through Node.js async hooks
 * (slowing every promise) and patch libraries at load time. Here, the context is propagated in messages.
 */

/** Name of the header that carries a trace context, in gRPC metadata and in records. */
export const TRACEPARENT = 'traceparent';

/** The properties of a new span. */
export interface SpanOptions {
  /** The name of the operation. */
  readonly name: string;
  /** The OpenTelemetry span kind. */
  readonly kind: 'server' | 'producer' | 'consumer';
  /** The caller's `traceparent`; an invalid one counts as absent. */
  readonly parent?: string | undefined;
  /** The span's initial attributes. */
  readonly attributes?: Readonly<Record<string, string | number>>;
}

/** A traced operation in progress. */
export interface Span {
  /** The context to propagate to child spans. */
  readonly traceparent: string;
  /** Records a completed child span, between two readings of the monotonic clock. */
  part(name: string, fromMs: number, toMs: number): void;
  /** Ends the span. Call it once, with the error name if the operation failed. */
  end(error?: string): void;
}

/** Creates spans for distributed tracing. */
export interface Tracer {
  /** Starts a span, or returns undefined if the trace is not sampled. */
  begin(options: SpanOptions): Span | undefined;
}

export interface TraceContext {
  /** 32 hexadecimal digits. */
  readonly traceId: string;
  /** 16 hexadecimal digits. */
  readonly spanId: string;
  readonly isSampled: boolean;
}

const FORM = /^(?!ff)[0-9a-f]{2}-(?!0{32})([0-9a-f]{32})-(?!0{16})([0-9a-f]{16})-([0-9a-f]{2})(?=-|$)/;

/** Parses a W3C Trace Context header. Returns undefined if it is malformed. */
export function parseTraceparent(text: string): TraceContext | undefined {
  const [, traceId, spanId, flags] = FORM.exec(text) ?? [];
  if (traceId === undefined || spanId === undefined || flags === undefined) return undefined;
  return { traceId, spanId, isSampled: (Number.parseInt(flags, 16) & 1) === 1 };
}

export function formatTraceparent({ traceId, spanId, isSampled }: TraceContext): string {
  return `00-${traceId}-${spanId}-${isSampled ? '01' : '00'}`;
}
