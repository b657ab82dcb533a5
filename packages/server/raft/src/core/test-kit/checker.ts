/**
 * Checks Raft's safety properties, which must hold despite any loss, delay or crash. The checker sees all nodes and
 * their disks. Each check throws an InvariantError that names the violated rule.
 *
 *   election safety        a term has one leader; a node votes once per term, even across crashes
 *   leader completeness    a new leader has every committed entry
 *   commit by own term     a leader's commit index advances only to an entry of its own term
 *   durability             when a leader commits an entry, it is on the disks of a majority of the voters
 *                          in the configuration used to commit it
 *   one at a time          consecutive configurations differ by at most one member
 *   only voters campaign   a node requests votes only if it is a voter in its latest or previous configuration
 *   log matching           index and term determine an entry's content and its predecessor
 *   state-machine safety   all nodes apply the same entries in the same order
 *   linearizable reads     a barrier's index is at least the commit index at the time of the request
 */
import { assert, present } from '@barnabas/common';
import { decodeConfiguration, isMembershipChange, isSame, majorityOf } from '../index.js';
import type { Configuration, Entry, Message, NodeId, PersistGroup, Ready } from '../index.js';
import { describeEntry } from './format.js';
import { holds } from './test-node.js';
import type { Disk, TestNode } from './test-node.js';

export class Checker {
  readonly #leaders = new Map<number, NodeId>();
  readonly #votes = new Map<string, NodeId>();
  /** The last term that a node has led since it started. */
  readonly #leaderCounts = new Map<NodeId, number>();
  readonly #entries = new Map<string, string>();
  /** Terms of committed entries, by index; index 0 is the beginning. */
  readonly #committed: number[] = [0];
  readonly #applied: string[] = [];
  readonly #commitSeen = new Map<NodeId, number>();
  readonly #reads = new Map<number, number>();
  readonly #lostDisks = new Map<string, Disk>();

  constructor(readonly nodes: readonly TestNode[]) {}

  /** The highest index known to be committed. */
  get committedIndex(): number {
    return this.#committed.length - 1;
  }

  restarted(node: TestNode): void {
    this.#commitSeen.delete(node.id);
    this.#leaderCounts.delete(node.id);
  }

  /** Records the permanent loss of a disk. Its earlier acknowledgements may still be counted. */
  lost(node: TestNode): void {
    const { member } = node;
    this.#lostDisks.set(member.directoryId, node.replaceDisk());
    this.restarted(node);
  }

  readRequested(readId: number): void {
    this.#reads.set(readId, this.committedIndex);
  }

  /** Checks a node's outgoing messages. */
  sent(node: TestNode, messages: readonly Message[]): void {
    for (const message of messages) {
      if (message.type === 'voteResponse' && message.granted) this.#onVote(message, message.to);
      else if (message.type === 'preVote' || message.type === 'vote') this.#checkCampaign(node);
    }
  }

  /** A node's vote for itself, which it stores and does not send. */
  stored(node: TestNode, group: PersistGroup): void {
    const { hardState } = group;
    if (hardState?.votedFor !== node.id) return;
    this.#onVote({ from: node.id, fromDirectory: node.member.directoryId, term: hardState.term }, node.id);
  }

  ready(node: TestNode, ready: Ready): void {
    for (const entry of ready.persist?.entries ?? []) this.#match(node, entry);
    for (const { id, index } of ready.reads) {
      const least = present(this.#reads.get(id), 'a requested read');
      assert(index >= least, 'a read barrier is linearizable', { id, index, least });
    }
    this.#checkApplied(node);
  }

  /** Called after every event. */
  check(node: TestNode): void {
    if (!node.running) return;
    const { role, term } = node.core.status;
    if (role === 'leader') {
      this.#onLeaderElected(node, term);
      this.#leaderCounts.set(node.id, term);
    }
    // This includes a leader that has just committed its own removal and stepped down.
    this.#checkCommit(node, this.#leaderCounts.get(node.id) === term);
  }

  #onVote(
    { from, fromDirectory, term }: { readonly from: NodeId; readonly fromDirectory: string; readonly term: number },
    candidate: NodeId,
  ): void {
    const key = `${fromDirectory} in ${term}`;
    const other = this.#votes.get(key) ?? candidate;
    assert(other === candidate, 'a node must vote at most once per term', { voter: from, term, candidate, other });
    this.#votes.set(key, candidate);
  }

  #checkCampaign(node: TestNode): void {
    if (!node.running) return;
    const { configuration, configurationIndex, snapshot } = node.core.status;
    const before =
      configurationIndex > snapshot.index ? node.core.configurationAt(configurationIndex - 1) : configuration;
    const voters = [...configuration.voters, ...before.voters];
    assert(
      voters.some((voter) => isSame(voter, node.member)),
      'only voters campaign',
      { id: node.id, configuration: JSON.stringify(configuration) },
    );
  }

  #onLeaderElected(node: TestNode, term: number): void {
    const other = this.#leaders.get(term);
    assert(other === undefined || other === node.id, 'a term must have at most one leader', {
      term,
      id: node.id,
      other,
    });
    if (other !== undefined) return;
    this.#leaders.set(term, node.id);
    const { snapshot, firstIndex } = node.core.status;
    this.#committed.forEach((committedTerm, index) => {
      const holds = index < firstIndex ? index <= snapshot.index : node.core.termAt(index) === committedTerm;
      assert(holds, 'a new leader holds every committed entry', { term, id: node.id, index });
    });
  }

  #checkCommit(node: TestNode, leads: boolean): void {
    const { commitIndex, firstIndex } = node.core.status;
    const seen = this.#commitSeen.get(node.id) ?? 0;
    this.#commitSeen.set(node.id, commitIndex);
    if (leads && commitIndex > seen) {
      const isCurrentTerm = node.core.termAt(commitIndex) === node.core.status.term;
      assert(isCurrentTerm, 'a leader commits by an entry of its own term', { id: node.id, commitIndex });
    }
    for (let index = Math.max(seen + 1, firstIndex); index <= commitIndex; index++) {
      const term = present(node.core.termAt(index), 'term of a committed entry', { index });
      const known = this.#committed[index];
      if (known === undefined) {
        assert(index === this.#committed.length, 'entries are committed in order', { index });
        this.#committed.push(term);
        assert(leads, 'the leader commits first', { id: node.id, index });
      }
      assert(known === undefined || known === term, 'a committed entry is never replaced', {
        id: node.id,
        index,
        known,
        term,
      });
      if (leads) this.#checkDurable(node, index, term);
    }
  }

  #checkDurable(leader: TestNode, index: number, term: number): void {
    const { voters } = leader.core.status.configuration;
    const holders = voters.filter((voter) => {
      const lost = this.#lostDisks.get(voter.directoryId);
      if (lost !== undefined) return holds(lost, index, term);
      return this.nodes.some((node) => isSame(node.member, voter) && node.holdsOnDisk(index, term));
    }).length;
    const enough = holders >= majorityOf(voters.length);
    assert(enough, 'a committed entry is on the disks of a majority', { index, term, holders, voters: voters.length });
  }

  #match(node: TestNode, entry: Entry): void {
    const key = `${entry.index}/${entry.term}`;
    const value = `${describeEntry(entry)} after ${node.core.termAt(entry.index - 1)}`;
    const known = this.#entries.get(key) ?? value;
    assert(known === value, 'logs match', { id: node.id, known, value });
    this.#entries.set(key, value);
    if (isMembershipChange(entry.kind)) this.#checkChange(node, entry);
  }

  #checkChange(node: TestNode, entry: Entry): void {
    const { snapshot } = node.core.status;
    if (entry.index <= snapshot.index) return;
    const after = present(decodeConfiguration(entry.command), 'configuration');
    const before = node.core.configurationAt(entry.index - 1);
    const directoryIds = ({ voters }: Configuration): string[] => voters.map(({ directoryId }) => directoryId);
    const [old, now] = [directoryIds(before), directoryIds(after)];
    // A node that replicates the log from the start does not know the initial voters.
    if (old.length === 0) return;
    const difference = [...old.filter((name) => !now.includes(name)), ...now.filter((name) => !old.includes(name))];
    assert(difference.length <= 1, 'the voters change one at a time', {
      index: entry.index,
      old: old.join(),
      now: now.join(),
    });
  }

  #checkApplied(node: TestNode): void {
    // Check the newest entries, and any that no other node has applied yet.
    const from = Math.min(Math.max(0, node.applied.length - 50), this.#applied.length);
    for (let at = from; at < node.applied.length; at++) {
      const entry = present(node.applied[at], 'entry');
      assert(entry.index === at + 1, 'entries are applied in order', { id: node.id, index: entry.index, at });
      const value = describeEntry(entry);
      const known = this.#applied[at];
      if (known === undefined) this.#applied.push(value);
      else assert(known === value, 'all state machines apply the same entries', { id: node.id, known, value });
    }
  }
}
