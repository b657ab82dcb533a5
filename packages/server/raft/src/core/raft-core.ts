/**
 * One Raft node, with no disk, network or clock. Inputs arrive through tick, step, propose, read and advance, and ready
 * returns the work to do. This class owns the current role and the term rules common to all roles. Each role's behavior
 * is in its own file.
 *
 *            election timeout             majority would vote            majority has voted
 *   follower ------------> preCandidate --------------------> candidate -------------------> leader
 *      ^ ^                  |   ^ timeout: asks again          |   |                           |
 *      | +------------------+   +--- timeout ------------------+   |                           |
 *      +---- a majority rejects, a leader is heard, or a higher term -------------------------+
 *                                                    (leader: also when a majority is silent, or it was removed)
 * The target of a leadership transfer goes directly from follower to candidate.
 *
 * Invariants, checked after every call:
 *   RC1  the term and the commit index never decrease
 *   RC2  a leader has voted for itself in its term, and that vote is on its disk
 *   RC3  the log's invariants hold (raft-log.ts, RL1 to RL5)
 * Protocol: docs/protocols/raft.md.
 */
import { assert } from '@barnabas/common';
import { Candidate, PreCandidate } from './candidate.js';
import { isSame } from './configuration.js';
import type { ChangeRejection } from './configuration.js';
import { Follower } from './follower.js';
import { Leader } from './leader.js';
import type { TransferRejection } from './leader.js';
import { NodeState, senderOf } from './node-state.js';
import type { CoreOptions, RecoveredState } from './node-state.js';
import type { Transition } from './role.js';
import { Rules } from './rules.js';
import type {
  Configuration,
  Member,
  MembershipChange,
  Message,
  NodeId,
  Ready,
  ReplicaId,
  RoleName,
  SnapshotMark,
} from './types.js';
import { handlePreVoteRequest, handleVoteRequest } from './voting.js';

type AnyRole = Follower | PreCandidate | Candidate | Leader;

const LEGAL_TRANSITIONS: Readonly<Record<RoleName, readonly RoleName[]>> = {
  follower: ['follower', 'preCandidate', 'candidate'],
  preCandidate: ['follower', 'preCandidate', 'candidate'],
  candidate: ['follower', 'preCandidate', 'leader'],
  leader: ['follower'],
};

export interface CoreStatus {
  readonly role: RoleName;
  readonly term: number;
  readonly votedFor: NodeId | undefined;
  readonly leaderId: NodeId | undefined;
  readonly lastIndex: number;
  readonly stableIndex: number;
  readonly commitIndex: number;
  /** The last index returned in Ready as committed. */
  readonly takenIndex: number;
  readonly firstIndex: number;
  readonly snapshot: SnapshotMark;
  /** Leader only: the index of the first entry of its term. */
  readonly termStartIndex: number | undefined;
  /** The configuration in effect on this node, committed or not. */
  readonly configuration: Configuration;
  readonly configurationIndex: number;
  /** Leader only: the target of the leadership transfer in progress. */
  readonly transferringTo: NodeId | undefined;
}

export class RaftCore {
  readonly #node: NodeState;
  #role: AnyRole;
  #restore: SnapshotMark | undefined;
  #readsLost: number[] = [];
  #checkedTerm = 0;
  #checkedCommit = 0;

  constructor(options: CoreOptions, recovered: RecoveredState, rules = new Rules()) {
    const node = new NodeState(options, recovered, rules);
    this.#node = node;
    this.#role = new Follower(node);
    this.#follow(this.#role.enter());
    // A sole voter has no leader to wait for, so it campaigns immediately.
    if (node.isVoter && node.voters.ids.length === 1 && !node.trustsLeader) this.#become('preCandidate');
    this.#check();
  }

  /**
   * Advances the logical clock by one tick. `missedTicks` have also elapsed while the process was busy. They count toward
   * the next heartbeat, but toward no timeout, because the messages of that time may not have been read yet.
   */
  tick(missedTicks = 0): void {
    this.#follow(this.#role.tick(missedTicks));
    this.#check();
  }

  /** Processes an incoming message. */
  step(message: Message): void {
    const node = this.#node;
    if (message.to !== node.id || message.toDirectory !== node.directoryId) return;
    this.#step(message);
    this.#check();
  }

  /** Appends one entry per command. Returns undefined if this node is not the leader or is transferring leadership. */
  propose(commands: readonly Uint8Array[]): { firstIndex: number; lastIndex: number; term: number } | undefined {
    if (!(this.#role instanceof Leader)) return undefined;
    const proposal = this.#role.propose(commands);
    this.#check();
    return proposal && { ...proposal, term: this.#node.term };
  }

  /** Names the disks of a new quorum's initial voters. This node campaigns among them while its log is empty. */
  setFounders(members: readonly Member[]): void {
    if (this.#node.log.lastIndex > 0) return;
    this.#node.setFounders(members);
    // Votes from a disk that has since been replaced must not count for its successor.
    if (this.#role.name !== 'follower') this.#follow('follower');
  }

  /** Appends a membership change, which takes effect immediately. */
  changeMembership(change: MembershipChange): { index: number; term: number } | ChangeRejection {
    if (!(this.#role instanceof Leader)) return 'notLeader';
    const index = this.#role.change(change);
    this.#check();
    return typeof index === 'string' ? index : { index, term: this.#node.term };
  }

  /**
   * Starts a leadership transfer to a voter, by default the most up-to-date one, and returns the target. `status` shows
   * whether the transfer is still in progress.
   */
  transferLeadership(to?: NodeId): NodeId | TransferRejection {
    if (!(this.#role instanceof Leader)) return 'notLeader';
    return this.#role.transfer(to);
  }

  /**
   * Registers a non-member that announced itself. Returns false if it will not receive the log, because this node is
   * not the leader or the id is taken.
   */
  observe(member: Member): boolean {
    return this.#role instanceof Leader && this.#role.followers.observe(member);
  }

  /** Requests a read barrier, which Ready later reports by id. Returns false if this node is not the leader. */
  read(id: number): boolean {
    if (!(this.#role instanceof Leader)) return false;
    this.#role.addBarrier(id);
    return true;
  }

  /** Returns the pending work. The caller must perform all of it, because it is returned only once. */
  ready(): Ready {
    const { persistence, log } = this.#node;
    if (this.#role instanceof Leader) this.#role.flush();
    const restore = this.#restore;
    this.#restore = undefined;
    const readsLost = this.#readsLost;
    this.#readsLost = [];
    const ready: Ready = {
      messages: persistence.takeMessages(),
      restore,
      committed: persistence.snapshotPending ? [] : log.takeCommitted(),
      persist: persistence.next(),
      reads: this.#role instanceof Leader ? this.#role.takeConfirmed() : [],
      readsLost,
    };
    this.#check();
    return ready;
  }

  /** Reports that the most recent persist group is on disk. */
  advance(): void {
    const { own, snapshot } = this.#node.persistence.stored();
    if (snapshot !== undefined) this.#restore = snapshot;
    for (const message of own) this.#step(message);
    if (this.#role instanceof Leader) this.#follow(this.#role.stored());
    this.#check();
  }

  /** Reports that a local snapshot is on disk, so the entries that it covers can be discarded. */
  compact(mark: SnapshotMark): void {
    this.#node.log.compact(mark, this.#node.options.keepBehindSnapshotBytes);
    this.#check();
  }

  /** Reports that the driver finished or abandoned a snapshot transfer. No effect if the follower has responded. */
  snapshotEnded(follower: NodeId): void {
    if (this.#role instanceof Leader) this.#role.followers.get(follower)?.snapshotEnded();
  }

  /** The index of the snapshot that this leader waits for a follower to install. */
  snapshotAwaitedBy(follower: NodeId): number | undefined {
    const state = this.#role instanceof Leader ? this.#role.followers.get(follower)?.state : undefined;
    return state?.kind === 'snapshot' ? state.mark.index : undefined;
  }

  /** A replica's match index, or undefined if this node is not the leader or does not replicate to it. */
  matchIndexOf(replica: ReplicaId): number | undefined {
    if (!(this.#role instanceof Leader)) return undefined;
    if (isSame(replica, this.#node)) return this.#node.log.stableIndex;
    return this.#role.followers.from(replica)?.matchIndex;
  }

  /** Whether a learner or observer could vote without delaying commits for long. */
  isCaughtUp(replica: ReplicaId): boolean {
    return this.#role instanceof Leader && this.#role.followers.from(replica)?.isCaughtUp === true;
  }

  /** Leader only: the followers that are not members. */
  get observers(): readonly Member[] {
    return this.#role instanceof Leader ? this.#role.followers.observers.map(({ member }) => member) : [];
  }

  /** The configuration at an index, which must not precede the snapshot. */
  configurationAt(index: number): Configuration {
    return this.#node.log.configurationAt(index);
  }

  /** The term of an entry that is still in memory. */
  termAt(index: number): number | undefined {
    return this.#node.log.termAt(index);
  }

  get status(): CoreStatus {
    const { log, term, votedFor, leaderId } = this.#node;
    return {
      role: this.#role.name,
      term,
      votedFor,
      leaderId,
      lastIndex: log.lastIndex,
      stableIndex: log.stableIndex,
      commitIndex: log.commitIndex,
      takenIndex: log.takenIndex,
      firstIndex: log.firstIndex,
      snapshot: log.snapshot,
      termStartIndex: this.#role instanceof Leader ? this.#role.termStartIndex : undefined,
      configuration: log.configuration,
      configurationIndex: log.configurationIndex,
      transferringTo: this.#role instanceof Leader ? this.#role.transferringTo : undefined,
    };
  }

  #step(message: Message): void {
    const node = this.#node;
    if (message.term < node.term) {
      this.#replyToStaleTerm(message);
      return;
    }
    if (message.term > node.term && !this.#admitLaterTerm(message)) return;
    if (message.type === 'vote') {
      handleVoteRequest(node, message);
    } else if (message.type === 'preVote') {
      handlePreVoteRequest(node, message);
    } else {
      if (isFromLeader(message)) this.#becomeFollowerOf(message.from);
      this.#follow(this.#role.step(message));
    }
  }

  /** Handles a message with a higher term. Returns false if the message must be ignored. */
  #admitLaterTerm(message: Message): boolean {
    // A node that is cut off from the leader must not depose a leader that the others can still hear.
    const isForced = message.type === 'vote' && message.force;
    const isVoteRequest = message.type === 'preVote' || message.type === 'vote';
    if (isVoteRequest && !isForced && this.#node.trustsLeader) return false;
    // A pre-vote refers to a term that has not started.
    if (message.type === 'preVote' || (message.type === 'preVoteResponse' && message.granted)) return true;
    this.#node.beginTerm(message.term, undefined);
    this.#node.leaderId = undefined;
    this.#become('follower');
    return true;
  }

  /** Handles a message with a lower term. Sends the current term to a sender that would not otherwise learn it. */
  #replyToStaleTerm(message: Message): void {
    const node = this.#node;
    if (isFromLeader(message)) {
      // If a follower returns with a higher term and does not respond, the leader keeps sending, the other nodes reject
      // the follower's pre-votes, and the follower waits forever.
      node.send(senderOf(message), { type: 'heartbeatResponse', round: 0 });
    } else if (message.type === 'preVote') {
      node.send(senderOf(message), { type: 'preVoteResponse', granted: false });
    } else if (message.type === 'vote') {
      node.send(senderOf(message), { type: 'voteResponse', granted: false });
    }
  }

  /** Accepts another node as the leader of the current term. */
  #becomeFollowerOf(leaderId: NodeId): void {
    assert(this.#role.name !== 'leader', 'a term must have at most one leader', {
      term: this.#node.term,
      other: leaderId,
    });
    if (this.#role.name !== 'follower') {
      this.#node.leaderId = leaderId;
      this.#become('follower');
    }
  }

  /** Performs the transition that a role requested. */
  #follow(transition: Transition): void {
    if (transition === undefined) return;
    if (transition === 'follower') this.#node.leaderId = undefined;
    if (transition === 'transferred') this.#become('candidate', true);
    else this.#become(transition);
  }

  #become(name: RoleName, byTransfer = false): void {
    const legal = LEGAL_TRANSITIONS[this.#role.name].includes(name);
    assert(legal, 'the role transition must be legal', { from: this.#role.name, to: name });
    if (this.#role instanceof Leader) {
      for (const { id } of this.#role.takeConfirmed()) this.#readsLost.push(id);
      this.#readsLost.push(...this.#role.abandonBarriers());
    }
    this.#role = this.#make(name, byTransfer);
    this.#follow(this.#role.enter());
  }

  #make(name: RoleName, byTransfer: boolean): AnyRole {
    switch (name) {
      case 'follower':
        return new Follower(this.#node);
      case 'preCandidate':
        return new PreCandidate(this.#node);
      case 'candidate':
        return new Candidate(this.#node, byTransfer);
      case 'leader':
        return new Leader(this.#node);
    }
  }

  #check(): void {
    const { log, term, votedFor, id } = this.#node;
    const facts = { term, commitIndex: log.commitIndex, before: this.#checkedTerm };
    assert(term >= this.#checkedTerm && log.commitIndex >= this.#checkedCommit, 'RC1 must hold', facts);
    assert(this.#role.name !== 'leader' || votedFor === id, 'RC2 must hold', facts);
    log.checkInvariants();
    this.#checkedTerm = term;
    this.#checkedCommit = log.commitIndex;
  }
}

function isFromLeader(message: Message): boolean {
  return ['append', 'heartbeat', 'installSnapshot', 'timeoutNow'].includes(message.type);
}
