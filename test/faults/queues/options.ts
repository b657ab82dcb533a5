import { TIME_SCALE } from '../../support/short-timeouts.js';

/** Settings of the group under test. Durations are short, so that a run has many timeouts. */
export const QUEUE_OPTIONS = {
  deliveryCountLimit: 10,
  recordLockDurationMs: 5_000 * TIME_SCALE,
  retryBackoffMs: 50,
  retryBackoffMaxMs: 500,
} as const;
