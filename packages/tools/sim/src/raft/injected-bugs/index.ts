/** All injected bugs of the Raft scenario. */
import * as onDisk from './disk-bugs.js';
import * as inElections from './election-bugs.js';
import * as inLogs from './log-bugs.js';
import * as inReads from './read-bugs.js';
import type { QuorumBug } from './injected-bug.js';

export const NO_QUORUM_BUG: QuorumBug = { name: 'none', description: 'no bug is injected', caughtBy: [] };

export const QUORUM_BUGS: readonly QuorumBug[] = [onDisk, inElections, inLogs, inReads].flatMap((bugs) =>
  Object.values(bugs),
);
