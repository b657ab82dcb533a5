/**
 * The two phases of an election. A pre-candidate asks whether it would be elected, which changes no node's term or
 * vote. A candidate starts a new term, votes for itself and requests votes.
 *
 * Legal transitions:
 *   preCandidate  to candidate when a majority would vote for it and its term is on disk; to follower when a majority
 *                 would not; to preCandidate again when the election timeout expires
 *   candidate     to leader when a majority has voted for it; to follower when a majority has rejected it;
 *                 to preCandidate when the election timeout expires
 * The voters are those of the node's latest configuration, committed or not. node-state.ts decides who may campaign.
 * Invariant: a vote counts only once it is on the voter's disk. This includes the candidate's own vote.
 */
import { senderOf } from './node-state.js';
import type { NodeState } from './node-state.js';
import type { Role, Transition } from './role.js';
import type { Message, NodeId } from './types.js';

export class PreCandidate implements Role {
  readonly name = 'preCandidate';
  readonly #votes = new Map<NodeId, boolean>();

  constructor(readonly node: NodeState) {}

  enter(): Transition {
    this.node.leaderId = undefined;
    this.node.resetElectionTimer();
    this.#votes.set(this.node.id, true);
    this.#requestVotes();
    return this.#result();
  }

  tick(): Transition {
    this.node.electionElapsed++;
    if (this.node.electionElapsed >= this.node.electionTimeout) return 'preCandidate';
    // Voters that still trusted the old leader did not respond, but their timeouts may have expired since. Retrying at
    // the heartbeat interval avoids waiting for a full election timeout.
    if (this.node.electionElapsed % this.node.options.heartbeatTicks === 0) this.#requestVotes();
    return this.#result();
  }

  step(message: Message): Transition {
    if (message.type !== 'preVoteResponse' || !this.node.voters.has(senderOf(message))) return undefined;
    if (message.granted && message.term !== this.node.term + 1) return undefined;
    this.#votes.set(message.from, message.granted);
    return this.#result();
  }

  #requestVotes(): void {
    const { node } = this;
    for (const voter of node.voters.others(node)) {
      if (this.#votes.has(voter.id)) continue;
      const { lastIndex, lastTerm } = node.log;
      node.send(voter, { type: 'preVote', term: node.term + 1, lastIndex, lastTerm });
    }
  }

  #result(): Transition {
    const outcome = this.node.voters.outcome(this.#votes);
    // A node with a hung disk cannot win. If it kept raising its term, its rejections would end the others' campaigns.
    if (outcome === 'won') return this.node.persistence.isHardStatePending ? undefined : 'candidate';
    return outcome === 'lost' ? 'follower' : undefined;
  }
}

export class Candidate implements Role {
  readonly name = 'candidate';
  readonly #votes = new Map<NodeId, boolean>();

  constructor(
    readonly node: NodeState,
    /** The previous term's leader requested this election. */
    readonly byTransfer: boolean,
  ) {}

  enter(): Transition {
    const { node } = this;
    node.leaderId = undefined;
    node.resetElectionTimer();
    node.beginTerm(node.term + 1 + node.termsToSkip, node.id);
    node.termsToSkip = 0;
    // Both the self-vote and the vote requests wait for the disk. A node that forgot its vote could vote again. The
    // requests advertise the end of the log: votes granted for entries that a crash then loses could elect this node,
    // restarted in the same term, although it lacks a committed entry.
    node.send(node, { type: 'voteResponse', granted: true });
    const { lastIndex, lastTerm } = node.log;
    for (const voter of node.voters.others(node)) {
      node.send(voter, { type: 'vote', lastIndex, lastTerm, force: this.byTransfer });
    }
    return undefined;
  }

  tick(): Transition {
    this.node.electionElapsed++;
    return this.node.electionElapsed >= this.node.electionTimeout ? 'preCandidate' : undefined;
  }

  step(message: Message): Transition {
    if (message.type !== 'voteResponse' || !this.node.voters.has(senderOf(message))) return undefined;
    this.#votes.set(message.from, message.granted);
    // A rejection means that another candidate also has votes, so the vote may be split. The first candidate to retry
    // wins. Waiting for a full timeout would leave the quorum leaderless for more than twice the timeout.
    if (!message.granted) this.node.shortenElectionTimeout();
    const outcome = this.node.voters.outcome(this.#votes);
    if (outcome === 'won') return 'leader';
    return outcome === 'lost' ? 'follower' : undefined;
  }
}
