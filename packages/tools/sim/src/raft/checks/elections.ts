/**
 * Checks elections, using the nodes' messages and status.
 *
 *   one-leader   a term has one leader
 *   votes        a node casts one vote per term, even across crashes
 *   terms        the term in a node's messages never decreases, even across crashes
 *   pre-vote     a node becomes a candidate for a term only after a majority grants it pre-votes for that term, and
 *                a node that is at or past that term grants none
 */
import type { PeerMessage } from '@barnabas/raft';
import { Violation } from '../../kernel/violation.js';

type Vote = Extract<PeerMessage, { type: 'vote' }>;
type Addressed = Pick<Vote, 'from' | 'fromDirectory' | 'to' | 'toDirectory'>;
type PreVoteResponse = Extract<PeerMessage, { type: 'preVoteResponse' }>;

export class ElectionChecks {
  readonly #leaders = new Map<number, number>();
  /** By `voter in term`. */
  readonly #votes = new Map<string, string>();
  readonly #terms = new Map<string, number>();
  /** The nodes that granted a pre-vote, by `candidate in term`. */
  readonly #preVotes = new Map<string, Set<string>>();

  /** `majorityOf`: the majority of the voters in the node's configuration at this moment. */
  constructor(private readonly majorityOf: (nodeId: number) => number) {}

  leads(nodeId: number, term: number): void {
    const other = this.#leaders.get(term) ?? nodeId;
    this.#leaders.set(term, other);
    if (other !== nodeId) throw new Violation('one-leader', 'a term has two leaders', { term, nodeId, other });
  }

  sent(message: PeerMessage): void {
    // A pre-vote carries a term that has not begun, and a snapshot transfer carries the term in which it started.
    if (message.type === 'snapshotChunk' || message.type === 'snapshotChunkResponse') return;
    if (message.type === 'preVote') return;
    if (message.type === 'announce' || message.type === 'announceResponse') return;
    if (message.type === 'preVoteResponse') {
      if (message.granted) this.#recordPreVote(message);
      return;
    }
    const { term } = message;
    const from = senderOf(message);
    const before = this.#terms.get(from) ?? 0;
    if (term < before)
      throw new Violation('terms', 'a node sent a message with an earlier term', { from, term, before });
    this.#terms.set(from, term);
    if (message.type === 'vote') {
      this.#checkCandidacy(message);
      this.#onVote(from, term, from);
    }
    if (message.type === 'voteResponse' && message.granted) this.#onVote(from, term, recipientOf(message));
  }

  #recordPreVote(message: PreVoteResponse): void {
    const { term } = message;
    const [from, to] = [senderOf(message), recipientOf(message)];
    const own = this.#terms.get(from) ?? 0;
    if (term <= own)
      throw new Violation('pre-vote', 'a node granted a pre-vote for a term that it has already reached', {
        from,
        term,
        own,
      });
    const key = `${to} in ${term}`;
    const existing = this.#preVotes.get(key);
    if (existing === undefined) this.#preVotes.set(key, new Set([to, from]));
    else existing.add(from);
  }

  #checkCandidacy(message: Vote): void {
    // After a leadership transfer, the node needs no pre-votes.
    if (message.force) return;
    const { term } = message;
    const from = senderOf(message);
    const asked = this.#preVotes.get(`${from} in ${term}`)?.size ?? 1;
    const majority = this.majorityOf(message.from);
    if (asked < majority) {
      throw new Violation('pre-vote', 'a node became a candidate without a majority of pre-votes', {
        from,
        term,
        asked,
        majority,
      });
    }
  }

  #onVote(voter: string, term: number, candidate: string): void {
    const other = this.#votes.get(`${voter} in ${term}`) ?? candidate;
    this.#votes.set(`${voter} in ${term}`, other);
    if (other !== candidate) throw new Violation('votes', 'a node has voted twice', { voter, term, candidate, other });
  }
}

/** A node that has lost its disk counts as a different node. */
const senderOf = ({ from, fromDirectory }: Addressed): string => `${from}@${fromDirectory}`;
const recipientOf = ({ to, toDirectory }: Addressed): string => `${to}@${toDirectory}`;
