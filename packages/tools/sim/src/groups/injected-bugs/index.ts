/** All injected bugs of the groups scenario. */
import * as assignorBugs from './assignor-bugs.js';
import { respondAfterLosingLeadership, respondBeforeCommitted, loadPartOfTheLog } from './log-bugs.js';
import * as memberBugs from './member-bugs.js';
import type { GroupBug } from './injected-bug.js';
import * as shardBugs from './shard-bugs.js';

export const GROUP_BUGS: readonly GroupBug[] = [
  ...[respondBeforeCommitted, loadPartOfTheLog, respondAfterLosingLeadership],
  ...Object.values(shardBugs),
  ...Object.values(assignorBugs),
  ...Object.values(memberBugs),
];
