/**
 * The core of a group member: heartbeats and assignment (Member), per-partition progress (PartitionProgress), and
 * commits (MemberCommits). Shared by the consumer and by nodes that act on behalf of clients (@barnabas/api).
 */
export { MemberCommits } from './member-commits.js';
export type {
  CommitAsker,
  CommitErrors,
  Committable,
  PlannedCommit,
  SettledPosition,
} from './member-commits.js';
export { PartitionProgress } from './partition-progress.js';
export type { Position } from './partition-progress.js';
export type { GroupTopicPartition } from '../group-types.js';
