/**
 * The leader role: appends entries, advances the commit index, confirms reads, changes the membership, transfers
 * leadership, and checks that it still has a quorum. `flush` builds the messages to followers once before each Ready,
 * so all proposals of one event loop turn go out in one append.
 *
 * Legal transitions: to follower when a majority has been silent for an election timeout, or when a configuration that
 * excludes this node is committed.
 * Invariants:
 *   LE1  a leader only appends to its log
 *   LE2  it counts replicas only for entries of its own term (Raft paper, 5.4.2), and itself only once they are on disk
 *   LE3  it counts the voters of the current configuration, and itself only if it is one of them
 *   LE4  membership changes run one at a time, and only after an entry of its own term is committed
 * followers.ts builds the messages to followers.
 * Protocol: docs/protocols/raft.md, sections 3 to 7.
 */
import { changed, encodeConfiguration, memberOf } from './configuration.js';
import type { ChangeRejection } from './configuration.js';
import { Followers } from './followers.js';
import { senderOf } from './node-state.js';
import type { NodeState } from './node-state.js';
import type { Progress } from './progress.js';
import { ReadBarriers } from './read-barriers.js';
import type { Role, Transition } from './role.js';
import { Transfer } from './leadership-transfer.js';
import type { AppendResponse, EntryKind, MembershipChange, Message, NodeId, Ready } from './types.js';

const NO_COMMAND = new Uint8Array(0);

export type TransferRejection = Extract<ChangeRejection, 'notLeader' | 'busy' | 'unknown'> | 'itself' | 'noOtherVoter';

export class Leader implements Role {
  readonly name = 'leader';
  readonly followers: Followers;
  readonly #barriers = new ReadBarriers();
  #confirmed: Ready['reads'][number][] = [];
  #heartbeatElapsed = 0;
  #heartbeatDue = false;
  /** The index of the no-op that starts this leader's term. */
  #termStartIndex = 0;
  #transfer: Transfer | undefined;

  constructor(readonly node: NodeState) {
    this.followers = new Followers(node);
  }

  enter(): Transition {
    const { node } = this;
    node.leaderId = node.id;
    node.electionElapsed = 0;
    // Entries of earlier terms commit only together with an entry of this term, which the no-op provides. The
    // founder of a quorum records the voters in its place.
    const { founders } = node;
    this.#termStartIndex =
      founders === undefined
        ? this.#append('noop', NO_COMMAND)
        : this.#append('update', encodeConfiguration({ voters: founders.members, learners: [] }));
    this.followers.reconcile();
    return this.#advanceCommit();
  }

  tick(missedTicks: number): Transition {
    const { node } = this;
    this.followers.tick();
    this.#heartbeatElapsed += 1 + missedTicks;
    if (this.#heartbeatElapsed >= node.options.heartbeatTicks) {
      this.#heartbeatElapsed = 0;
      this.#heartbeatDue = true;
    }
    if (this.#transfer?.tick(node.options.heartbeatTicks) === false) this.#transfer = undefined;
    if (++node.electionElapsed >= node.options.electionTicks) {
      node.electionElapsed = 0;
      if (!this.followers.checkQuorum()) return 'follower';
    }
    return undefined;
  }

  step(message: Message): Transition {
    const follower = this.followers.from(senderOf(message));
    if (follower === undefined) return undefined;
    if (message.type === 'appendResponse') {
      follower.active = true;
      return this.#onAppendResponse(follower, message.result);
    }
    if (message.type === 'heartbeatResponse') {
      follower.recordContact();
      follower.needsProbe = follower.matchIndex < this.node.log.lastIndex;
      follower.confirmedRound = Math.max(follower.confirmedRound, message.round);
      this.#confirmBarriers();
      if (message.lacksEntries === true) this.followers.reset(follower);
    }
    return undefined;
  }

  /** Appends one entry per command. Returns undefined during a leadership transfer. */
  propose(commands: readonly Uint8Array[]): { firstIndex: number; lastIndex: number } | undefined {
    if (this.#transfer !== undefined) return undefined;
    const firstIndex = this.node.log.lastIndex + 1;
    for (const command of commands) this.#append('command', command);
    return { firstIndex, lastIndex: this.node.log.lastIndex };
  }

  /** Appends a membership change, which takes effect immediately. Returns its index. */
  change(change: MembershipChange): number | ChangeRejection {
    const { log, rules } = this.node;
    if (this.#transfer !== undefined || !rules.admitsChange(log, this.#termStartIndex)) return 'busy';
    const next = changed(log.configuration, change);
    if (typeof next === 'string') return next;
    if (change.kind === 'promote' && this.followers.get(change.id)?.isCaughtUp !== true) return 'behind';
    const index = this.#append(change.kind === 'replace' ? 'remove' : change.kind, encodeConfiguration(next));
    this.followers.reconcile();
    return index;
  }

  /** Starts a leadership transfer to a voter, by default the most up-to-date one. */
  transfer(to: NodeId | undefined): NodeId | TransferRejection {
    const { node } = this;
    if (this.#transfer !== undefined) return 'busy';
    if (to === node.id) return 'itself';
    const target = to ?? this.#mostUpToDateVoter()?.id;
    if (target === undefined) return 'noOtherVoter';
    if (!node.voters.ids.includes(target)) return 'unknown';
    this.#transfer = new Transfer(target, node.options.electionTicks);
    return target;
  }

  /** The target of the leadership transfer in progress. */
  get transferringTo(): NodeId | undefined {
    return this.#transfer?.to;
  }

  addBarrier(id: number): void {
    this.#barriers.add(id);
  }

  takeConfirmed(): Ready['reads'] {
    const confirmedReads = this.#confirmed;
    this.#confirmed = [];
    return confirmedReads;
  }

  /** Called on stepping down. Returns the read barriers that can no longer be confirmed. */
  abandonBarriers(): number[] {
    return this.#barriers.abandon();
  }

  /** Called when more of the log has reached this node's disk. */
  stored(): Transition {
    return this.#advanceCommit();
  }

  matchIndexOf(id: NodeId): number {
    return id === this.node.id ? this.node.log.stableIndex : (this.followers.get(id)?.matchIndex ?? 0);
  }

  /** Whether an entry of this term is committed, and with it all entries of earlier terms. */
  get commitsOwnTerm(): boolean {
    return this.node.log.commitIndex >= this.#termStartIndex;
  }

  get termStartIndex(): number {
    return this.#termStartIndex;
  }

  flush(): void {
    const { node } = this;
    const begins = this.commitsOwnTerm && this.#barriers.isDue;
    if (begins) {
      this.#barriers.begin(node.log.commitIndex);
      this.#confirmBarriers();
    }
    if (begins || this.#heartbeatDue) this.followers.sendHeartbeats(this.#barriers.round);
    this.#heartbeatDue = false;
    this.followers.sendAppends();
    this.#advanceTransfer();
  }

  #append(kind: EntryKind, command: Uint8Array): number {
    const { log, term } = this.node;
    const index = log.lastIndex + 1;
    log.append({ index, term, kind, command });
    return index;
  }

  #onAppendResponse(follower: Progress, result: AppendResponse['result']): Transition {
    const { log, options } = this.node;
    if (result.ok) {
      follower.accepted(result.matchIndex, log, options.electionTicks);
      return this.#advanceCommit();
    }
    // The follower's log cannot match beyond the last local entry whose term is at most the hint's.
    const agree = log.lastIndexWithTermUpTo(result.hintIndex, result.hintTerm);
    follower.onRejected(result.prevIndex, agree.index);
    return undefined;
  }

  #advanceCommit(): Transition {
    const { log, voters, term, rules } = this.node;
    const index = rules.quorumMatchIndex(log, voters, (id) => this.matchIndexOf(id));
    if (index > log.commitIndex && rules.canCommit(log.termAt(index), term)) log.commitTo(index);
    return this.#isRemoved() ? this.#leave() : undefined;
  }

  /**
   * Whether a configuration that excludes this node is committed. Until then the node keeps leading without being a
   * voter (dissertation, 4.2.2).
   */
  #isRemoved(): boolean {
    const { node } = this;
    return !node.isVoter && node.log.commitIndex >= node.log.configurationIndex;
  }

  #leave(): Transition {
    // Before stepping down, send the commit index to everyone, and ask the voter with the longest log to campaign
    // without waiting for its election timeout.
    this.followers.sendAppends();
    const successor = this.#mostUpToDateVoter();
    if (successor !== undefined && successor.matchIndex === this.node.log.lastIndex) this.#sendTimeoutNow(successor);
    return 'follower';
  }

  #mostUpToDateVoter(): Progress | undefined {
    const { node } = this;
    const others = node.voters.others(node).flatMap(({ id }) => this.followers.get(id) ?? []);
    return others.sort((a, b) => b.matchIndex - a.matchIndex || a.id - b.id)[0];
  }

  #advanceTransfer(): void {
    const { node } = this;
    const transfer = this.#transfer;
    if (transfer === undefined || !transfer.isDue) return;
    const member = memberOf(node.log.configuration, transfer.to);
    const target = this.followers.get(transfer.to);
    if (member === undefined || target === undefined) {
      this.#transfer = undefined;
    } else if (target.matchIndex === node.log.lastIndex) {
      transfer.isDue = false;
      this.#sendTimeoutNow(target);
    }
  }

  #sendTimeoutNow(target: Progress): void {
    this.node.send(target.member, { type: 'timeoutNow' });
  }

  #confirmBarriers(): void {
    const confirmedRound = this.#confirmedRound();
    this.#confirmed.push(...this.#barriers.confirm((round) => this.node.rules.confirmsRead(round, confirmedRound)));
  }

  #confirmedRound(): number {
    const { node } = this;
    return node.voters.reachedByMajority((id) =>
      id === node.id ? this.#barriers.round : (this.followers.get(id)?.confirmedRound ?? 0),
    );
  }
}
