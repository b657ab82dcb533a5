/** The longest delay that is honored. A server that asks for more is assumed to be faulty. */
const MAX_DELAY_MS = 86_400_000;

/**
 * Converts a Retry-After header to milliseconds. It accepts seconds or any of the three HTTP date formats (RFC 9110,
 * 5.6.7).
 */
export function retryAfterMs(value: string | null, nowMs: number): number {
  if (value === null) return 0;
  const text = value.trim();
  const delayMs = /^\d+$/.test(text) ? Number(text) * 1000 : timeOf(text) - nowMs;
  return Number.isFinite(delayMs) ? Math.min(MAX_DELAY_MS, Math.max(0, delayMs)) : 0;
}

/** HTTP dates are in UTC, although the oldest format does not specify a zone. */
const timeOf = (text: string): number =>
  /^[a-z]/i.test(text) ? Date.parse(/GMT$/i.test(text) ? text : `${text} GMT`) : NaN;
