/** Decides when to retry a request to the API server, following the rules of client-go. */
import { sleepUnlessAborted } from '@barnabas/common/system';

/** An error response of the API server. */
export class KubernetesError extends Error {
  override readonly name = 'KubernetesError';
  constructor(
    /** HTTP status: 404 not found, 409 conflict, 410 gone, 422 invalid. */
    readonly status: number,
    message: string,
    /** From the header Retry-After. */
    readonly retryAfterMs?: number,
  ) {
    super(message);
  }
}

const MAX_RETRIES = 10;
const RESET_PAUSE_MS = 1_000;

/** Repeats a request after 429 or 5xx with Retry-After, and a GET also after its connection was reset. */
export async function withRetries<T>(
  method: string,
  attempt: () => Promise<T>,
  signal: AbortSignal = new AbortController().signal,
  wait = sleepUnlessAborted,
): Promise<T> {
  for (let retries = 0; ; retries++) {
    signal.throwIfAborted();
    try {
      return await attempt();
    } catch (error) {
      const pauseMs = retryPauseMs(method, error);
      if (pauseMs === undefined || retries === MAX_RETRIES) throw error;
      await wait(pauseMs, signal);
    }
  }
}

function retryPauseMs(method: string, error: unknown): number | undefined {
  if (error instanceof KubernetesError)
    return error.status === 429 || error.status >= 500 ? error.retryAfterMs : undefined;
  return method === 'GET' && (error as NodeJS.ErrnoException).code === 'ECONNRESET' ? RESET_PAUSE_MS : undefined;
}
