/** All injected bugs of the cluster scenario. */
import * as diskBugs from './disk-bugs.js';
import * as faultBugs from './fault-bugs.js';
import * as electionBugs from './election-bugs.js';
import * as epochBugs from './epoch-bugs.js';
import {
  acknowledgeBeforeFsync,
  followerAcknowledgesOnAppend,
  ignoreSequences,
  truncateToHighWatermark,
} from './log-bugs.js';
import * as loadBugs from './load-bugs.js';
import * as messageBugs from './message-bugs.js';
import type { ClusterBug } from './injected-bug.js';
import * as replicaBugs from './replica-bugs.js';

export const CLUSTER_BUGS: readonly ClusterBug[] = [
  ...[acknowledgeBeforeFsync, followerAcknowledgesOnAppend, ignoreSequences, truncateToHighWatermark],
  ...Object.values(replicaBugs),
  ...Object.values(messageBugs),
  ...Object.values(epochBugs),
  ...Object.values(faultBugs),
  ...Object.values(diskBugs),
  ...Object.values(electionBugs),
  ...Object.values(loadBugs),
];
