/** All injected bugs of the Raft scenario. */
import * as diskBugs from './disk-bugs.js';
import * as electionBugs from './election-bugs.js';
import * as logBugs from './log-bugs.js';
import * as readBugs from './read-bugs.js';
import type { QuorumBug } from './injected-bug.js';

export const NO_QUORUM_BUG: QuorumBug = { name: 'none', description: 'no bug is injected', caughtBy: [] };

export const QUORUM_BUGS: readonly QuorumBug[] = [diskBugs, electionBugs, logBugs, readBugs].flatMap((bugs) =>
  Object.values(bugs),
);
