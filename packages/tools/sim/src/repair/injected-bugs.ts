/** The injected bugs of the repair scenario. */
import type { ClusterBug } from '../cluster/injected-bugs/injected-bug.js';
import { wrapEachLog } from '../cluster/injected-bugs/log-bugs.js';
import { withOverrides } from '../kernel/overrides.js';

export const REPAIR_BUGS: readonly ClusterBug[] = [
  {
    name: 'scrub-only-the-end',
    description: "the scrubber verifies only a log's last batch",
    caughtBy: ['progress'],
    logs: (logs) =>
      wrapEachLog(logs, (log) =>
        withOverrides(log, { scrub: (offset) => log.scrub(Math.max(offset, log.stableEndOffset - 1)) }),
      ),
  },
];
