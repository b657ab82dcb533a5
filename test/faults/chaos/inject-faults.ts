/**
 * Executes a fault plan. Each fault starts at its scheduled time and is reverted after its duration. Faults that must
 * occur alone wait until the workload has recovered from the previous one. Logs and counts the faults.
 *
 * A run that falls behind its plan still injects every planned kind of fault once, however slow the machine is.
 *
 * Independent of the specific faults and workload.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { isMetInTime } from '../../support/until.js';
import type { PlannedFault } from './plan.js';
import type { RunningFault } from './faults.js';

export interface FaultRun<Kind extends string> {
  readonly plan: readonly PlannedFault<Kind>[];
  /** When the load started, and for how long faults are injected. */
  readonly startedMs: number;
  readonly totalMs: number;
  /** Multiplies the duration of each fault. Default: 1. */
  readonly timeScale?: number;
  /** The maximum time that a non-overlapping fault waits for recovery. */
  readonly recoveryTimeoutMs: number;
  /** Returns undefined if the fault currently has no target. */
  readonly begin: (fault: PlannedFault<Kind>) => Promise<RunningFault | undefined>;
  /** Called when a non-overlapping fault starts waiting. The result reports whether the load has resumed everywhere. */
  readonly watch: () => () => boolean;
  /** Other faults need not wait for this fault to end. */
  readonly isLongLived?: (kind: Kind) => boolean;
  /** A summary of the load, printed when a fault ends. */
  readonly figures: () => string;
  readonly onProblem: (text: string) => void;
}

const POLL_MS = 50;

/** Resolves with the count of each kind of fault, once the time is up and all faults are reverted. */
export async function injectFaults<Kind extends string>(faultRun: FaultRun<Kind>): Promise<ReadonlyMap<Kind, number>> {
  const { plan, startedMs, totalMs, timeScale = 1 } = faultRun;
  if (timeScale > 1)
    console.log(`The machine is busy: faults and timeouts last ${timeScale} times as long, at a lower rate.`);
  const counts = new Map<Kind, number>();
  const begun = new Set<Kind>();
  const running = new Set<Promise<void>>();
  const activeFaults = new Set<Promise<void>>();
  for (const fault of plan) {
    const isLate = (): boolean => performance.now() - startedMs > totalMs && begun.has(fault.kind);
    if (isLate()) continue;
    await sleepUntil(startedMs + fault.atMs);
    // On a slow machine, faults would arrive faster than the cluster recovers, and nothing would be written.
    // Non-overlapping faults therefore wait for recovery.
    if (!fault.overlaps) await waitForRecovery(faultRun, activeFaults);
    if (isLate()) continue;
    begun.add(fault.kind);
    const one = runFault(fault, faultRun, counts).catch((error: unknown) =>
      faultRun.onProblem(`${fault.kind} could not be brought about: ${String(error)}`),
    );
    for (const set of faultRun.isLongLived?.(fault.kind) === true ? [running] : [running, activeFaults]) {
      set.add(one);
      void one.then(() => set.delete(one));
    }
  }
  await sleepUntil(startedMs + totalMs);
  await Promise.all(running);
  if (plan.length > 0 && counts.size === 0) faultRun.onProblem('none of the planned faults was injected');
  return counts;
}

/** Waits until the faults have ended and the load has resumed everywhere, or until a timeout. */
async function waitForRecovery<Kind extends string>(
  faultRun: FaultRun<Kind>,
  activeFaults: ReadonlySet<unknown>,
): Promise<void> {
  const hasResumed = faultRun.watch();
  await isMetInTime(() => activeFaults.size === 0 && hasResumed(), {
    timeoutMs: faultRun.recoveryTimeoutMs,
    intervalMs: POLL_MS,
  });
}

async function runFault<Kind extends string>(
  fault: PlannedFault<Kind>,
  { begin, figures, startedMs, timeScale = 1 }: FaultRun<Kind>,
  counts: Map<Kind, number>,
): Promise<void> {
  const { kind, durationMs } = fault;
  const startMs = performance.now();
  const activeFault = await begin(fault);
  if (activeFault === undefined) {
    console.log(`${clock(startedMs)} ${kind}: skipped, because it has no target now`);
    return;
  }
  counts.set(kind, (counts.get(kind) ?? 0) + 1);
  console.log(`${clock(startedMs)} ${kind}: ${activeFault.victim}`);
  await sleep(durationMs * timeScale);
  await activeFault.undo();
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1);
  console.log(`${clock(startedMs)}   ${kind} is over after ${seconds} s; ${figures()}`);
}

/** The time since the load started. */
export function clock(startedMs: number): string {
  return `${((performance.now() - startedMs) / 1000).toFixed(1)} s`;
}

async function sleepUntil(ms: number): Promise<void> {
  const remainingMs = ms - performance.now();
  if (remainingMs > 0) await sleep(remainingMs);
}
