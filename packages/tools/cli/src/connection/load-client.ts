/** Loads the client package. It is a separate module so that commands that need no client do not pay the load time. */
import { BarnabasClient, lineLogger } from '@barnabas/client';
import { noMetrics } from '@barnabas/common';
import { systemClock, systemRandom, systemTimers } from '@barnabas/common/system';
import type { Environment } from '@barnabas/rpc';
import type { Connect } from '../context/command-context.js';

export const createClient: Connect = (options) => new BarnabasClient(options);

/** Prints client warnings for the user of a command: why no data is currently arriving, and what to do about it. */
export function warningEnvironment(note: (text: string) => void): Environment {
  const logger = lineLogger(note, () => systemClock.monotonic());
  return { clock: systemClock, timers: systemTimers, random: systemRandom, logger, metrics: noMetrics };
}
