/** Retries a request as long as its error is retriable. */
import type { SinkTaskContext } from '@barnabas/connect';
import { newBackoff } from '@barnabas/connect/backoff';
import { wait } from './wait.js';

export interface RetryOptions {
  readonly retries: number;
  readonly backoffMs: number;
  readonly signal: AbortSignal;
  /** Whether to leave it at this failure, though tries are left. */
  readonly isEnough?: ((error: unknown) => boolean) | undefined;
  /** Told why a request is tried again, and nothing once it has been answered: a task's `retrying`. */
  readonly onRetry?: ((message?: string) => void) | undefined;
}

/** What a task's context has for requests. */
export type RetryContext = Pick<SinkTaskContext, 'signal' | 'retrying'>;

export const retrySignals = (context: RetryContext): Pick<RetryOptions, 'signal' | 'onRetry'> => ({
  signal: context.signal,
  onRetry: (message) => context.retrying?.(message),
});

/** An error that no further try will mend. */
export class FinalError extends Error {}

/** The server says when it is to be asked again. */
export class LaterError extends Error {
  constructor(
    message: string,
    readonly delayMs: number,
  ) {
    super(message);
  }
}

export async function retried<T>(action: () => Promise<T>, options: RetryOptions): Promise<T> {
  const { retries, backoffMs, signal, isEnough, onRetry } = options;
  const backoff = newBackoff(backoffMs);
  for (let attempt = 1; ; attempt++) {
    try {
      const result = await action();
      if (attempt > 1) onRetry?.();
      return result;
    } catch (error) {
      if (error instanceof FinalError || attempt > retries || signal.aborted || isEnough?.(error) === true) throw error;
      onRetry?.((error as Error).message);
      await wait(Math.max(backoff.next(), error instanceof LaterError ? error.delayMs : 0), signal);
    }
  }
}
