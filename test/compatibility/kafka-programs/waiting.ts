/** Waiting for what other programs do, with a limit. */
import { setTimeout as pause } from 'node:timers/promises';

const LIMIT_MS = 180_000;
const PAUSE_MS = 250;

/** Whether it came to hold within the limit. */
export async function comesTrue(holds: () => boolean | Promise<boolean>): Promise<boolean> {
  const end = performance.now() + LIMIT_MS;
  while (!(await holds())) {
    if (performance.now() > end) return false;
    await pause(PAUSE_MS);
  }
  return true;
}

export async function waitFor(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  if (!(await comesTrue(holds))) throw new Error(`${LIMIT_MS / 1_000} s have passed without ${what}`);
}
