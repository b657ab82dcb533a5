/** All injected bugs of the groups scenario. */
import * as ofAssignors from './assignor-bugs.js';
import { answerAfterLosingTheLead, answerBeforeCommitted, loadPartOfTheLog } from './log-bugs.js';
import * as ofMembers from './member-bugs.js';
import type { GroupBug } from './injected-bug.js';
import * as ofShards from './shard-bugs.js';

export const GROUP_BUGS: readonly GroupBug[] = [
  ...[answerBeforeCommitted, loadPartOfTheLog, answerAfterLosingTheLead],
  ...Object.values(ofShards),
  ...Object.values(ofAssignors),
  ...Object.values(ofMembers),
];
