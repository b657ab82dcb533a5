/** intact-log   a log reports damage only if a fault can have caused it */
import type { LogManager } from '@barnabas/log';
import { BarnabasError } from '@barnabas/protocol';
import { withOverrides } from '../../kernel/overrides.js';
import type { Simulation } from '../../kernel/simulation.js';
import { Violation } from '../../kernel/violation.js';
import type { ClusterFault, ClusterPlan } from '../plan.js';

const DAMAGING_FAULTS: readonly ClusterFault[] = ['corruption', 'olderDisk'];

export function checkingIntactLogs(
  logs: LogManager,
  sim: Pick<Simulation, 'fail'> & { readonly plan: ClusterPlan },
): LogManager {
  const { faults } = sim.plan;
  if (faults.some((fault) => DAMAGING_FAULTS.includes(fault))) return logs;
  // Other faults can cost unsynced writes, but never what a state checkpoint has seen in the files.
  const isUnexplained = ({ facts, message }: BarnabasError): boolean =>
    facts?.['corrupt'] === true && (faults.length === 0 || message.includes('were in its files'));
  return withOverrides(logs, {
    openLog: (partition, config, options) =>
      logs.openLog(partition, config, options).catch((error: unknown) => {
        if (error instanceof BarnabasError && isUnexplained(error)) {
          sim.fail(new Violation('intact-log', 'a log on an intact disk reports damage', { error: error.message }));
        }
        throw error;
      }),
  });
}
