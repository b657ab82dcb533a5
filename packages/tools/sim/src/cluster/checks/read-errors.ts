/** read-error   a log goes offline after a disk read fails, so that another replica takes over */
import type { LogManager } from '@barnabas/log';
import { isDiskError } from '../../disk/disk-errors.js';
import { withOverrides } from '../../kernel/overrides.js';
import type { Stage } from '../../kernel/stage.js';
import { Violation } from '../../kernel/violation.js';
import { wrapEachLog } from '../plants/log-plants.js';

export function checkingReadErrors(logs: LogManager, stage: Pick<Stage, 'fail' | 'tally'>): LogManager {
  return wrapEachLog(logs, (log, { topic, partition }) =>
    withOverrides(log, {
      read: (request) =>
        log.read(request).catch((error: unknown) => {
          if (!isDiskError('read', error)) throw error;
          stage.tally.count('reads that failed');
          if (log.offline === undefined) {
            stage.fail(new Violation('read-error', 'a log stays online after a read error', { topic, partition }));
          }
          throw error;
        }),
    }),
  );
}
