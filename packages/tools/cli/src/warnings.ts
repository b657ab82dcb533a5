/** Prints client warnings for the user of a command: why no data is currently arriving, and what to do about it. */
import { lineLogger } from '@barnabas/client';
import { noMetrics } from '@barnabas/common';
import { systemClock, systemRandom, systemTimers } from '@barnabas/common/node';
import type { Environment } from '@barnabas/rpc';

export function warningEnvironment(note: (text: string) => void): Environment {
  return {
    clock: systemClock,
    timers: systemTimers,
    random: systemRandom,
    logger: lineLogger(note, () => systemClock.monotonic()),
    metrics: noMetrics,
  };
}
