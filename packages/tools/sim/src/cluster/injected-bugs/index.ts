/** All injected bugs of the cluster scenario. */
import * as inDisks from './disk-bugs.js';
import * as inFaults from './fault-bugs.js';
import * as inEpochs from './epoch-bugs.js';
import {
  acknowledgeBeforeFsync,
  followerAcknowledgesOnAppend,
  ignoreSequences,
  truncateToHighWatermark,
} from './log-bugs.js';
import * as inMessages from './message-bugs.js';
import type { ClusterBug } from './injected-bug.js';
import * as inReplicas from './replica-bugs.js';

export const CLUSTER_BUGS: readonly ClusterBug[] = [
  ...[acknowledgeBeforeFsync, followerAcknowledgesOnAppend, ignoreSequences, truncateToHighWatermark],
  ...Object.values(inReplicas),
  ...Object.values(inMessages),
  ...Object.values(inEpochs),
  ...Object.values(inFaults),
  ...Object.values(inDisks),
];
