/**
 * Tracks a leader's followers (voters, learners and observers) and sends messages to them. Observers are non-members
 * that have announced themselves. They receive the log, count toward no majority, and are dropped after a long silence.
 * A removed member continues as an observer, which is how it learns of its removal.
 *
 * Invariant: every member of the current configuration except this node has a Progress with that member's directory id.
 */
import { assert } from '@barnabas/common';
import { isSame, memberOf } from './configuration.js';
import type { NodeState } from './node-state.js';
import { Progress } from './progress.js';
import type { Window } from './progress.js';
import { entryBytes } from './raft-log.js';
import type { Member, NodeId, ReplicaId } from './types.js';

/** The number of quorum checks after which a silent observer is dropped. It rejoins by announcing itself. */
const EVICT_AFTER_CHECKS = 10;

export class Followers {
  readonly #all = new Map<NodeId, Progress>();
  readonly #window: Window;

  constructor(readonly node: NodeState) {
    const { maxInflightAppends: messages, maxInflightBytes: bytes } = node.options;
    this.#window = { messages, bytes };
    this.reconcile();
  }

  get(id: NodeId): Progress | undefined {
    return this.#all.get(id);
  }

  /** The follower that sent a message. The same node id with a different disk is a different follower. */
  from(sender: ReplicaId): Progress | undefined {
    const progress = this.#all.get(sender.id);
    return progress !== undefined && isSame(progress.member, sender) ? progress : undefined;
  }

  [Symbol.iterator](): IterableIterator<Progress> {
    return this.#all.values();
  }

  get observers(): Progress[] {
    return [...this.#all.values()].filter(({ member }) => !this.#isMember(member));
  }

  /** Updates the followers after a configuration change. */
  reconcile(): void {
    const { voters, learners } = this.node.log.configuration;
    for (const member of [...voters, ...learners]) if (!isSame(member, this.node)) this.#take(member);
  }

  /** Registers an observer. If a member has the same node id, the member takes precedence. */
  observe(member: Member): boolean {
    if (member.id === this.node.id || memberOf(this.node.log.configuration, member.id) !== undefined) return false;
    this.#take(member);
    return true;
  }

  /** Discards what is known about a follower's log. A snapshot transfer in progress finishes first. */
  reset({ member, state }: Progress): void {
    if (state.kind === 'snapshot') return;
    const progress = new Progress(member, this.node.log.lastIndex + 1);
    progress.active = true;
    this.#all.set(member.id, progress);
  }

  tick(): void {
    for (const progress of this.#all.values()) progress.tick();
  }

  /** Whether a majority of the voters has responded since the last check. */
  checkQuorum(): boolean {
    const { node } = this;
    const reachable = node.voters.ids.filter((id) =>
      id === node.id ? node.isVoter : this.#all.get(id)?.active === true,
    );
    for (const progress of this.#all.values()) {
      progress.silentChecks = progress.active ? 0 : progress.silentChecks + 1;
      progress.active = false;
    }
    for (const { id, silentChecks } of this.observers) if (silentChecks >= EVICT_AFTER_CHECKS) this.#all.delete(id);
    return reachable.length >= node.voters.majority;
  }

  sendHeartbeats(round: number): void {
    for (const follower of this.#all.values()) {
      // Cap the commit index at the follower's match index, because its log may diverge after that.
      const commitIndex = Math.min(follower.matchIndex, this.node.log.commitIndex);
      this.node.send(follower.member, { type: 'heartbeat', commitIndex, round });
    }
  }

  sendAppends(): void {
    for (const follower of this.#all.values()) this.#sendAppends(follower);
  }

  #isMember(replica: ReplicaId): boolean {
    const member = memberOf(this.node.log.configuration, replica.id);
    return member !== undefined && isSame(member, replica);
  }

  #take(member: Member): void {
    const known = this.from(member);
    if (known === undefined) this.#all.set(member.id, new Progress(member, this.node.log.lastIndex + 1));
    else known.member = member;
  }

  #sendAppends(follower: Progress): void {
    const { log } = this.node;
    const force = follower.needsProbe;
    follower.needsProbe = false;
    if (follower.state.kind !== 'replicate') {
      if (!follower.isPaused(this.#window)) this.#sendAppend(follower);
      return;
    }
    const { state } = follower;
    let sent = false;
    while (follower.state === state && follower.nextIndex <= log.lastIndex && !follower.isPaused(this.#window)) {
      this.#sendAppend(follower);
      sent = true;
    }
    const hasNewCommit = follower.commitSent < Math.min(log.commitIndex, follower.nextIndex - 1);
    if (!sent && (force || hasNewCommit)) this.#sendAppend(follower, 'empty');
  }

  /** Sends one append starting at nextIndex, or the snapshot if those entries have been compacted. */
  #sendAppend(follower: Progress, content: 'entries' | 'empty' = 'entries'): void {
    const { log, options } = this.node;
    const prevIndex = follower.nextIndex - 1;
    const prevTerm = log.termAt(prevIndex);
    if (prevTerm === undefined) {
      this.#sendSnapshot(follower);
      return;
    }
    const entries = content === 'empty' ? [] : log.slice(follower.nextIndex, options.maxAppendBytes);
    const commitIndex = log.commitIndex;
    const lastIndex = prevIndex + entries.length;
    this.node.send(follower.member, { type: 'append', prevIndex, prevTerm, entries, commitIndex });
    follower.commitSent = Math.min(commitIndex, lastIndex);
    follower.sent(
      lastIndex,
      entries.reduce((sum, entry) => sum + entryBytes(entry), 0),
    );
  }

  #sendSnapshot(follower: Progress): void {
    // Snapshots are large, so do not send one to an unresponsive follower.
    if (!follower.active) return;
    const { snapshot } = this.node.log;
    assert(snapshot.index > 0, 'a log whose prefix was removed must have a snapshot');
    follower.awaitSnapshot(snapshot);
    const configuration = this.node.log.configurationAt(snapshot.index);
    this.node.send(follower.member, { type: 'installSnapshot', snapshot, configuration });
  }
}
