import type { Follow } from '../core/index.js';
import { mayMissTombstones } from './restart-position.js';

test.each<[string, [compactedTo: number, expiredTo: number], [logEnd: number, expiredTo?: number], boolean]>([
  ['no tombstone has expired', [80, 0], [10, 0], false],
  ['the follower has every expired tombstone', [80, 50], [50, 0], false],
  ['a tombstone beyond its log end has expired', [80, 50], [49, 0], true],
  ['it is copying a log that was compacted that far', [80, 50], [10, 60], false],
  ['more tombstones have expired since its copy began', [80, 70], [10, 60], true],
  ['its copy began at a leader that was compacted further', [40, 0], [10, 60], true],
  ['it has just started again, at a leader with a partial copy', [120, 120], [0, 100], false],
  ['it runs an older release', [80, 50], [10], false],
])(
  'decides whether a follower may miss tombstones when %s',
  (_name, [compactedTo, expiredTo], [logEndOffset, tombstonesExpiredTo], isAtRisk) => {
    const leader = { logEndOffset: 100, compactedTo, tombstonesExpiredTo: expiredTo };
    expect(mayMissTombstones(leader, { logEndOffset, tombstonesExpiredTo } as Follow)).toBe(isAtRisk);
  },
);
