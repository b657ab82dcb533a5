/** A test environment with manually advanced virtual time, seeded randomness and no logging. */
import { noMetrics, SeededRandom, silentLogger, VirtualTime } from '@barnabas/common';
import type { Environment } from '@barnabas/rpc';

export interface TestEnvironment extends Environment {
  readonly time: VirtualTime;
}

export function testEnvironment(seed = 1): TestEnvironment {
  const time = new VirtualTime();
  return { time, clock: time, timers: time, random: new SeededRandom(seed), logger: silentLogger, metrics: noMetrics };
}

/** Runs pending work in this process until it is finished or waits for a timer. */
export async function settle(turns = 5): Promise<void> {
  for (let iteration = 0; iteration < turns; iteration++) await new Promise<void>((resolve) => setImmediate(resolve));
}

/**
 * Advances virtual time in steps until the promise settles, and returns its result. Fails after `limitMs` of virtual
 * time.
 */
export async function runUntil<T>(
  { time }: Omit<TestEnvironment, 'time'> & { readonly time: Pick<VirtualTime, 'advance'> },
  promise: Promise<T>,
  { stepMs = 10, limitMs = 600_000 }: { readonly stepMs?: number; readonly limitMs?: number } = {},
): Promise<T> {
  let isSettled = false;
  const watched = promise.finally(() => {
    isSettled = true;
  });
  watched.catch(() => undefined);
  for (let passed = 0; !isSettled && passed <= limitMs; passed += stepMs) {
    await settle(2);
    if (!isSettled) time.advance(stepMs);
  }
  if (!isSettled) throw new Error(`still waiting after ${limitMs} ms of virtual time`);
  return watched;
}
