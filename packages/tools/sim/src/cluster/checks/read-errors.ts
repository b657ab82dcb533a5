/** read-error   a log goes offline after a disk read fails, so that another replica takes over */
import type { LogManager } from '@barnabas/log';
import { isDiskError } from '../../disk/disk-errors.js';
import { withOverrides } from '../../kernel/overrides.js';
import type { Simulation } from '../../kernel/simulation.js';
import { Violation } from '../../kernel/violation.js';
import { wrapEachLog } from '../injected-bugs/log-bugs.js';

export function checkingReadErrors(logs: LogManager, sim: Pick<Simulation, 'fail' | 'counters'>): LogManager {
  return wrapEachLog(logs, (log, { topic, partition }) =>
    withOverrides(log, {
      read: (request) =>
        log.read(request).catch((error: unknown) => {
          if (!isDiskError('read', error)) throw error;
          sim.counters.count('reads that failed');
          if (log.offline === undefined) {
            sim.fail(new Violation('read-error', 'a log stays online after a read error', { topic, partition }));
          }
          throw error;
        }),
    }),
  );
}
