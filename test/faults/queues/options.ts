/** Settings of the group under test: short, so that a run sees many time-outs. */
export const QUEUE_OPTIONS = {
  deliveryCountLimit: 10,
  recordLockDurationMs: 5_000,
  retryBackoffMs: 50,
  retryBackoffMaxMs: 500,
} as const;
