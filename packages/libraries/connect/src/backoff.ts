/** The retry backoff shared by workers, tasks and connectors. */
import { Backoff } from '@barnabas/common';
import type { Random } from '@barnabas/common';

export { growingPauseMs } from '@barnabas/common';
export type { Backoff };

/** Creates an exponential backoff. Delays start at no less than half of `firstMs` and double up to `maxMs`. */
export const newBackoff = (
  firstMs: number,
  maxMs = 60_000,
  random: Pick<Random, 'float'> = { float: Math.random },
): Backoff => new Backoff({ minMs: Math.min(firstMs, maxMs), maxMs }, random);
