/**
 * Interrupts matches of regular expressions that hold the event loop. Only a script's timeout can do that. Interrupted
 * work runs no `catch` or `finally`, so it must not leave shared state half changed.
 */
import { readFileSync } from 'node:fs';
import { createContext, Script } from 'node:vm';

/** The time for which a match, or the matches of one attempt, may run before they are postponed. */
export const SHORT_MATCH_MS = 20;
const MAX_CPU_MS = 100;
export const CPU_LIMIT_REASON = `to match within ${MAX_CPU_MS} ms of CPU time. Use a simpler pattern or a shorter text.`;
export const BUDGET_REASON = `to match within ${MAX_CPU_MS} ms of CPU time, together with the other matches of its row or window. Use fewer or simpler patterns, or less text.`;

let watchdog: { readonly script: Script; readonly context: { work?: (() => unknown) | undefined } } | undefined;
let cpuClock: (() => number) | undefined;

/** Enables `withinCpuLimit` in this thread. A node does so, because its event loop serves all clients. */
export function limitMatchCpu(cpuMs: () => number = threadCpuMs): void {
  cpuClock = cpuMs;
}

export const hasCpuLimit = (): boolean => cpuClock !== undefined;

function threadCpuMs(): number {
  try {
    const nanoseconds = Number.parseInt(readFileSync('/proc/thread-self/schedstat', 'latin1'), 10);
    if (nanoseconds > 0) return nanoseconds / 1e6;
  } catch {
    // Only Linux has this file. Elsewhere, the other threads of the process count too.
  }
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

/** Returns undefined if the work was interrupted. In nested calls, only the outermost timeout applies. */
export function withinTimeout<Result>(work: () => Result, timeoutMs: number): { readonly result: Result } | undefined {
  watchdog ??= { script: new Script('work()'), context: createContext() };
  const { script, context } = watchdog;
  if (context.work !== undefined) return { result: work() };
  context.work = work;
  try {
    return { result: script.runInContext(context, { timeout: Math.ceil(timeoutMs) }) as Result };
  } catch (error) {
    if ((error as { readonly code?: unknown }).code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT') throw error;
    return undefined;
  } finally {
    context.work = undefined;
  }
}

/**
 * Returns undefined if the work needs more than about `limitMs`. Timeouts count wall time, so work that got too little
 * of the CPU starts again with a longer one.
 */
export function withinCpuLimit<Result>(
  work: () => Result,
  limitMs: number = MAX_CPU_MS,
): { readonly result: Result } | undefined {
  if (cpuClock === undefined) return { result: work() };
  // The first run is not measured, so that one long garbage collection cannot fail cheap work.
  let outcome = withinTimeout(work, SHORT_MATCH_MS);
  for (let timeoutMs = limitMs; outcome === undefined; ) {
    const startedMs = cpuClock();
    outcome = withinTimeout(work, timeoutMs);
    const share = (cpuClock() - startedMs) / limitMs;
    if (share >= 0.8) break;
    timeoutMs /= Math.max(share, 0.25);
  }
  return outcome;
}

/** The CPU limit, shared by the matches of one piece of synchronous work. */
export class MatchBudget {
  #elapsedMs = 0;
  #startedCpuMs: number | undefined;

  /** Adds the wall time of a match. */
  charge(elapsedMs: number): void {
    this.#elapsedMs += elapsedMs;
    if (this.#elapsedMs > SHORT_MATCH_MS) this.startMeasuring();
  }

  /** Earlier matches are free: reading the CPU time is costly, and one long garbage collection must not fail cheap work. */
  startMeasuring(): void {
    if (this.#startedCpuMs === undefined) [this.#startedCpuMs, this.#elapsedMs] = [cpuClock?.(), 0];
  }

  get isSpent(): boolean {
    return this.#elapsedMs >= MAX_CPU_MS && this.#usedMs() >= MAX_CPU_MS;
  }

  /** The limit for the next match. */
  get limitMs(): number {
    return Math.max(SHORT_MATCH_MS, MAX_CPU_MS - this.#usedMs());
  }

  /** Wall time includes waiting for the CPU, and CPU time includes the work between matches. */
  #usedMs(): number {
    if (cpuClock === undefined || this.#startedCpuMs === undefined) return 0;
    return Math.min(this.#elapsedMs, cpuClock() - this.#startedCpuMs);
  }
}
