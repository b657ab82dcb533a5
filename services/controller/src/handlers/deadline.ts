/** Computes a request's timeout: the value in the request, capped by the caller's deadline. */
import type { CallContext } from '@barnabas/rpc';

const DEFAULT_TIMEOUT_MS = 30_000;

/** `requestedMs` is 0 if the request has no timeout. */
export function timeoutOf(context: CallContext, requestedMs = 0): number {
  const requested = requestedMs > 0 ? requestedMs : DEFAULT_TIMEOUT_MS;
  return Math.min(requested, context.timeoutMs ?? requested);
}
