/**
 * Raft's safety-critical decisions as separate, side-effect-free methods, which the rest of the core calls. Production
 * always uses this class. The simulator passes RaftCore a subclass that breaks one rule, to verify that its checkers
 * catch the bug (RaftParts in start-raft.ts). There is no runtime switch.
 */
import type { RaftLog } from './raft-log.js';
import type { NodeId, PreVote, SnapshotMark, Vote } from './types.js';
import { majorityOf } from './voters.js';
import type { Voters } from './voters.js';

/** The state that a node consults to decide on a vote. */
export interface Elector {
  readonly term: number;
  readonly votedFor: NodeId | undefined;
  readonly leaderId: NodeId | undefined;
  readonly log: RaftLog;
}

export class Rules {
  /** The quorum size for a number of voters. Any two quorums overlap. */
  majorityOf(voters: number): number {
    return majorityOf(voters);
  }

  /**
   * The votes that found a quorum: all of them. The candidate's log is empty, so a node with a log rejects it. A
   * majority would let two replaced disks found a second quorum while the only copy of the first is unreachable.
   */
  foundingQuorumOf(founders: number): number {
    return founders;
  }

  /** One vote per term, for a log at least as up to date as this one (Raft paper, 5.2 and 5.4.1). */
  grantsVote(node: Elector, request: Vote): boolean {
    const free = node.votedFor === undefined && node.leaderId === undefined;
    const votedForCandidate = node.votedFor === request.from;
    return (votedForCandidate || free) && node.log.isUpToDate(request.lastIndex, request.lastTerm);
  }

  /** Whether the sender would get the vote in a term that has not started on this node (dissertation, 9.6). */
  grantsPreVote(node: Elector, request: PreVote): boolean {
    return request.term > node.term && node.log.isUpToDate(request.lastIndex, request.lastTerm);
  }

  /** The highest index that a quorum of voters has on disk. */
  quorumMatchIndex(_log: RaftLog, voters: Voters, matchIndexOf: (id: NodeId) => number): number {
    return voters.reachedByMajority(matchIndexOf);
  }

  /**
   * An entry of an earlier term can be overwritten even if a majority has it (paper, figure 8). It commits only through
   * a later entry of the leader's own term.
   */
  canCommit(entryTerm: number | undefined, ownTerm: number): boolean {
    return entryTerm === ownTerm;
  }

  /** A snapshot is accepted only if it is ahead of the commit index. */
  takesSnapshot(log: RaftLog, snapshot: SnapshotMark): boolean {
    return snapshot.index > log.commitIndex;
  }

  /**
   * Whether a leader may start a membership change. It may not while another change is uncommitted, because the
   * majorities might not overlap. It must also first commit an entry of its own term, or this can happen:
   *   1. Of four nodes, 1 leads term 1 and appends "add voter 5". Only 5 receives the entry.
   *   2. 2 wins term 2 with the votes of 2, 3 and 4, appends "remove 1", and commits it with 3 alone: two of
   *      the three remaining voters.
   *   3. 1 returns and wins term 3 with the votes of 1, 4 and 5, three of its five. It lacks the committed entry.
   * (Ongaro, "bug in single-server membership changes", 2015.) If 2 had first committed an entry of term 2, a majority
   * of the four would have that entry and would not vote for 1.
   */
  admitsChange(log: RaftLog, termStartIndex: number): boolean {
    return log.commitIndex >= termStartIndex && log.commitIndex >= log.configurationIndex;
  }

  /** Whether a majority responded to the heartbeats of `round`, and so still followed this leader at that time. */
  confirmsRead(round: number, confirmedRound: number): boolean {
    return round <= confirmedRound;
  }
}
