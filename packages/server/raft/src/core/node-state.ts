/**
 * The state that all roles share: id, term, vote, log, leader and election timer. Only RaftCore changes the term, and
 * only voting.ts and candidate.ts cast the vote.
 *
 * Invariants: the term never decreases; a node votes at most once per term and never changes its vote.
 */
import { assert } from '@barnabas/common';
import type { Random } from '@barnabas/common';
import { isSame, NO_MEMBERS } from './configuration.js';
import { Persistence } from './persistence.js';
import { RaftLog } from './raft-log.js';
import type { Rules } from './rules.js';
import type { Configuration, Entry, HardState, Member, Message, NodeId, ReplicaId, SnapshotMark } from './types.js';
import { Voters } from './voters.js';

export interface CoreOptions {
  readonly id: NodeId;
  readonly directoryId: string;
  /** A follower's election timeout is random in [electionTicks, 1.5 * electionTicks). */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  readonly maxAppendBytes: number;
  /** Limits on the unacknowledged appends in flight to one follower, by count and by bytes. */
  readonly maxInflightAppends: number;
  readonly maxInflightBytes: number;
  /** Bytes of already snapshotted log to keep in memory. */
  readonly keepBehindSnapshotBytes: number;
  /**
   * The terms that the first election after a restart skips, unless another node has been heard of as leader. If the
   * disk was rolled back, the next terms may have been used, and followers would take different entries for the same.
   */
  readonly skippedTerms?: number | undefined;
  readonly random: Random;
}

/** The state recovered from disk. A new disk has term 0, no vote, snapshot {0, 0} and no entries. */
export interface RecoveredState {
  readonly hardState: HardState;
  readonly snapshot: SnapshotMark;
  /** The configuration as of the snapshot or, on a new disk, the one it was formatted with. */
  readonly configuration: Configuration;
  /** The entries after the snapshot. */
  readonly entries: readonly Entry[];
}

export const EMPTY_STATE: RecoveredState = {
  hardState: { term: 0, votedFor: undefined },
  snapshot: { index: 0, term: 0 },
  configuration: NO_MEMBERS,
  entries: [],
};

type EnvelopeField = 'from' | 'fromDirectory' | 'to' | 'toDirectory' | 'term';
type WithoutEnvelope<M> = M extends Message ? Omit<M, EnvelopeField> & { readonly term?: number } : never;

export const senderOf = ({ from, fromDirectory }: Message): ReplicaId => ({ id: from, directoryId: fromDirectory });

export class NodeState implements ReplicaId {
  readonly id: NodeId;
  readonly directoryId: string;
  readonly log: RaftLog;
  readonly persistence: Persistence;
  leaderId: NodeId | undefined;
  /** Ticks since the node entered its role, heard from a leader or granted a vote. */
  electionElapsed = 0;
  /** The current randomized election timeout, in ticks. */
  electionTimeout = 0;
  /** See `CoreOptions.skippedTerms`. */
  termsToSkip: number;
  #term: number;
  #votedFor: NodeId | undefined;
  #voters: Voters;
  #votersOf: Configuration;
  #founders: Voters | undefined;

  constructor(
    readonly options: CoreOptions,
    recovered: RecoveredState,
    readonly rules: Rules,
  ) {
    this.id = options.id;
    this.directoryId = options.directoryId;
    assert(options.heartbeatTicks >= 1, 'the heartbeat interval must be at least one tick');
    assert(options.electionTicks > options.heartbeatTicks, 'the election timeout must exceed the heartbeat interval');
    this.log = new RaftLog(recovered.snapshot, recovered.entries, recovered.configuration);
    this.persistence = new Persistence(this.id, this.log);
    this.termsToSkip = this.log.lastIndex > 0 ? (options.skippedTerms ?? 0) : 0;
    this.#term = recovered.hardState.term;
    this.#votedFor = recovered.hardState.votedFor;
    this.#votersOf = this.log.configuration;
    this.#voters = this.#currentVoters();
    assert(this.log.lastTerm <= this.#term, 'no stored entry may have a later term than the stored term', {
      term: this.#term,
      lastTerm: this.log.lastTerm,
    });
  }

  get term(): number {
    return this.#term;
  }
  get votedFor(): NodeId | undefined {
    return this.#votedFor;
  }

  /** The voters of the founding election. Undefined once this node has a log, and if it may not found a quorum. */
  get founders(): Voters | undefined {
    return this.log.lastIndex === 0 ? this.#founders : undefined;
  }

  setFounders(members: readonly Member[]): void {
    this.#founders = new Voters(members, this.rules.foundingQuorumOf(members.length));
  }

  /** The voters of the current configuration, or of the founding election. */
  get voters(): Voters {
    if (this.founders !== undefined) return this.founders;
    if (this.#votersOf !== this.log.configuration) {
      this.#votersOf = this.log.configuration;
      this.#voters = this.#currentVoters();
    }
    return this.#voters;
  }

  /** Whether this replica is a voter according to its own log. */
  get isVoter(): boolean {
    return this.voters.has(this);
  }

  /**
   * Whether this node may campaign. A removed node may still be needed until its removal is committed (dissertation,
   * 4.2.2). For example, with two nodes, leader 1 appends "remove 1" and crashes. Node 2 lacks that entry and cannot
   * win node 1's vote. So node 1 campaigns, although its own vote does not count.
   */
  get canCampaign(): boolean {
    if (this.isVoter) return true;
    const { configurationIndex, commitIndex } = this.log;
    if (configurationIndex <= commitIndex) return false;
    return this.log.configurationAt(configurationIndex - 1).voters.some((voter) => isSame(voter, this));
  }

  /** Starts a higher term, either without a vote or with a vote for this node. */
  beginTerm(term: number, votedFor: NodeId | undefined): void {
    assert(term > this.#term, 'the term must increase', { term, current: this.#term });
    this.#term = term;
    this.#votedFor = votedFor;
    this.persistence.hardStateChanged({ term, votedFor });
  }

  voteFor(candidate: NodeId): void {
    if (this.#votedFor === candidate) return;
    assert(this.#votedFor === undefined, 'a node must vote at most once per term', { term: this.#term, candidate });
    this.#votedFor = candidate;
    this.persistence.hardStateChanged({ term: this.#term, votedFor: candidate });
  }

  /** Resets the election timer and picks a new random timeout. */
  resetElectionTimer(): void {
    this.electionElapsed = 0;
    const { electionTicks, random } = this.options;
    this.electionTimeout = electionTicks + random.below(Math.ceil(electionTicks / 2));
  }

  /** Shortens the current election timeout, so that a split vote is retried soon. */
  shortenElectionTimeout(): void {
    const { heartbeatTicks, electionTicks, random } = this.options;
    const earlyTimeout = this.electionElapsed + heartbeatTicks + random.below(Math.ceil(electionTicks / 4));
    this.electionTimeout = Math.min(this.electionTimeout, earlyTimeout);
  }

  /** Whether this node has heard from a leader recently. If so, it grants no vote that would depose that leader. */
  get trustsLeader(): boolean {
    return this.leaderId !== undefined && this.electionElapsed < this.options.electionTicks;
  }

  send(to: ReplicaId, message: WithoutEnvelope<Message>): void {
    const { id: from, directoryId: fromDirectory } = this;
    const envelope = { from, fromDirectory, to: to.id, toDirectory: to.directoryId };
    this.persistence.send({ term: this.#term, ...message, ...envelope } as Message);
  }

  #currentVoters(): Voters {
    const { voters } = this.log.configuration;
    return new Voters(voters, this.rules.majorityOf(voters.length));
  }
}
