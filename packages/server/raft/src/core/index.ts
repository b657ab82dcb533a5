/**
 * The pure Raft core. A driver needs only RaftCore.
 *
 * Rules is exported for simulators and tests. Its methods make the safety-critical decisions. To verify that the
 * checkers catch a bug, pass a subclass that breaks one rule to RaftCore (or as the second argument of `startRaft`).
 * Production code never does this, and no configuration enables it.
 *
 *   counting a minority                        majorityOf, or quorumMatchIndex
 *   committing by an old term's entry          canCommit
 *   voting twice in a term, or for any log     grantsVote (node.voteFor asserts: respond to the message instead)
 *   ignoring the pre-vote's term check         grantsPreVote
 *   applying a snapshot backwards              takesSnapshot
 *   a membership change without a quorum       quorumMatchIndex; admitsChange for the known single-server bug
 *   a read that no majority has confirmed      confirmsRead
 * To inject acknowledgements of unsynced data, give the driver a faulty store.
 */
export { EMPTY_STATE } from './node-state.js';
export type { CoreOptions, RecoveredState } from './node-state.js';
export {
  changed,
  decodeConfiguration,
  encodeConfiguration,
  isMembershipChange,
  isPlainText,
  isSame,
  memberOf,
  NO_MEMBERS,
} from './configuration.js';
export type { ChangeRejection } from './configuration.js';
export type { TransferRejection } from './leader.js';
export { entryBytes } from './raft-log.js';
export type { RaftLog } from './raft-log.js';
export { RaftCore } from './raft-core.js';
export type { CoreStatus } from './raft-core.js';
export { Rules } from './rules.js';
export type { Elector } from './rules.js';
export * from './types.js';
export { majorityOf } from './voters.js';
export type { Voters } from './voters.js';
