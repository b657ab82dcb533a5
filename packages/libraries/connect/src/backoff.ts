/** The retry backoff shared by workers, tasks and connectors. */
import { Backoff } from '@barnabas/common';

export { growingPauseMs } from '@barnabas/common';
export type { Backoff };

/** Creates an exponential backoff. Delays start at no less than half of `firstMs` and double up to `mostMs`. */
export const newBackoff = (firstMs: number, mostMs = 60_000): Backoff =>
  new Backoff({ minMs: Math.min(firstMs, mostMs), maxMs: mostMs }, { float: Math.random });
