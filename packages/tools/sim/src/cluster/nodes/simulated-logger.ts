/** Writes the log lines of a simulated process to the trace. An unexpected error in the log counts as a failure. */
import { destructionDecisionIn } from '@barnabas/common';
import type { Logger } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { StoreError } from '@barnabas/store';
import type { Simulation } from '../../kernel/simulation.js';
import type { ClusterEnvironment } from '../environment.js';

type Facts = Readonly<Record<string, unknown>>;

export function simulatedLogger(
  sim: Simulation & Pick<ClusterEnvironment, 'onLog' | 'isExpectedError'>,
  name: string,
): Logger {
  const logAt = (level: string) => (message: string, facts?: Facts) => {
    const error = facts?.error;
    const reason = error instanceof Error ? ` (${error.message})` : '';
    sim.trace.note(`  ${name} ${level}: ${message}${reason}`);
    sim.onLog?.(name, message, facts);
    if (level === 'error') sim.counters.count(`error: ${message}`);
    if (sim.isExpectedError?.(error) === true) return;
    if (error instanceof Error && sim.applicationErrors.has(error)) return;
    if (error instanceof Error && !(error instanceof BarnabasError || error instanceof StoreError)) sim.fail(error);
  };
  const logger: Logger = {
    debug: (message, facts) => {
      const decision = destructionDecisionIn(message, facts);
      if (decision !== undefined) for (const check of sim.destructionChecks) sim.runCheck(() => check(decision, name));
    },
    info: logAt('info'),
    warn: logAt('warn'),
    error: logAt('error'),
    child: () => logger,
  };
  return logger;
}
