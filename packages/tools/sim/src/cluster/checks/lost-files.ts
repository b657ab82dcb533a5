/** lost-files   a log reports lost files only if a fault has damaged or replaced its disk */
import type { LogManager } from '@barnabas/log';
import { withOverrides } from '../../kernel/overrides.js';
import type { Simulation } from '../../kernel/simulation.js';
import { Violation } from '../../kernel/violation.js';
import type { ClusterPlan } from '../plan.js';

export function checkingLostFiles(
  logs: LogManager,
  sim: Pick<Simulation, 'fail'> & { readonly plan: ClusterPlan },
): LogManager {
  if (sim.plan.faults.some((fault) => fault === 'corruption' || fault === 'olderDisk')) return logs;
  return withOverrides(logs, {
    openLog: (at, config, options) =>
      logs.openLog(at, config, options).catch((error: unknown) => {
        if (error instanceof Error && error.message.includes('were in its files')) {
          sim.fail(new Violation('lost-files', 'a log on an intact disk reports lost files', { error: error.message }));
        }
        throw error;
      }),
  });
}
