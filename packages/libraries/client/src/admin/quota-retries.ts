/**
 * Retries topic changes that controller_mutation_rate rejected (KIP-599) after the server's throttle time, as Kafka's
 * admin client does. Items of the same request that succeeded are not resent.
 */
import { sleep } from '@barnabas/common';
import { ERRORS } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { Environment } from '@barnabas/rpc';
import { countdown } from '../cluster/backoff.js';

interface CallResult<R> {
  readonly results: readonly R[];
  readonly throttleTimeMs?: number | undefined;
}

export interface QuotaRetryOptions {
  readonly environment: Environment;
  /** The total for all attempts. */
  readonly timeoutMs: number;
  readonly retryOnQuotaViolation?: boolean | undefined;
}

/** The minimum wait, also used if the server gives no throttle time. */
const MIN_WAIT_MS = 100;

/** Results are in the order of `wanted`. Items still throttled at the timeout keep their THROTTLING_QUOTA_EXCEEDED. */
export async function withQuotaRetries<W, R extends { readonly error?: v1.Error | undefined }>(
  wanted: readonly W[],
  send: (wanted: W[], timeoutMs: number) => Promise<CallResult<R>>,
  { environment, timeoutMs, retryOnQuotaViolation = true }: QuotaRetryOptions,
): Promise<readonly R[]> {
  const remainingMs = countdown(environment.clock, timeoutMs);
  const results: R[] = [];
  let open = wanted.map((nullable, index) => ({ one: nullable, index }));
  for (;;) {
    const response = await send(
      open.map(({ one }) => one),
      remainingMs(),
    );
    for (const [index, result] of response.results.entries()) results[open[index]?.index ?? index] = result;
    open = open.filter(({ index }) => results[index]?.error?.code === ERRORS.THROTTLING_QUOTA_EXCEEDED.code);
    const waitMs = Math.max(MIN_WAIT_MS, response.throttleTimeMs ?? 0);
    if (!retryOnQuotaViolation || open.length === 0 || waitMs >= remainingMs()) return results;
    await sleep(environment.timers, waitMs);
  }
}
