/** The time of a run of retention or compaction. */
import type { Clock } from '@barnabas/common';

export interface CleanupTime {
  /** The node's time. It closes segments and schedules work, but does not permit deletion. */
  readonly now: number;
  /** The clock by which data expires. Use it through `expiryTime`. If absent, `now` is trusted. */
  readonly expiry?: Pick<Clock, 'expiryNow'>;
}

/** The time by which data expires if it is kept for `lifetimeMs` in all. */
export function expiryTime({ now, expiry }: CleanupTime, lifetimeMs: number): number {
  return Math.min(now, expiry?.expiryNow?.(lifetimeMs) ?? now);
}
