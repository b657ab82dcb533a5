/**
 * The follower role: stores the leader's entries, and starts an election when it hears from no leader. A non-voter
 * replicates in the same way but never campaigns.
 *
 * Legal transitions (voters only): to preCandidate when the election timeout expires; to candidate when the leader
 * transfers leadership to it.
 * Invariant: every entry that a follower acknowledges is on its disk and identical to the leader's.
 */
import { assert } from '@barnabas/common';
import { senderOf } from './node-state.js';
import type { NodeState } from './node-state.js';
import type { Role, Transition } from './role.js';
import type { Append, Heartbeat, InstallSnapshot, Message } from './types.js';

export class Follower implements Role {
  readonly name = 'follower';
  /** The highest index acknowledged to this term's leader by this process. */
  #acknowledged = 0;

  constructor(readonly node: NodeState) {}

  enter(): Transition {
    this.node.resetElectionTimer();
    return undefined;
  }

  tick(): Transition {
    const { node } = this;
    node.electionElapsed++;
    if (node.electionElapsed < node.electionTimeout) return undefined;
    if (node.canCampaign) return 'preCandidate';
    node.leaderId = undefined;
    node.resetElectionTimer();
    return undefined;
  }

  step(message: Message): Transition {
    if (message.type === 'append') {
      this.#onLeaderContact(message.from);
      this.#append(message);
    } else if (message.type === 'heartbeat') {
      this.#onLeaderContact(message.from);
      this.#heartbeat(message);
    } else if (message.type === 'installSnapshot') {
      this.#onLeaderContact(message.from);
      this.#installSnapshot(message);
    } else if (message.type === 'timeoutNow') {
      this.#onLeaderContact(message.from);
      // A node that does not consider itself a voter would campaign in vain.
      if (this.node.isVoter) return 'transferred';
    }
    // Any response that reaches a follower belongs to a request of its previous role and can be ignored.
    return undefined;
  }

  #onLeaderContact(leaderId: number): void {
    const { node } = this;
    assert(node.leaderId === undefined || node.leaderId === leaderId, 'a term must have at most one leader', {
      term: node.term,
      leaderId: node.leaderId,
      other: leaderId,
    });
    node.leaderId = leaderId;
    node.termsToSkip = 0;
    node.electionElapsed = 0;
  }

  #append(message: Append): void {
    const { log } = this.node;
    if (message.prevIndex < log.commitIndex) {
      // Committed entries match every leader's log, so this stale message carries nothing new.
      log.checkAgrees([{ index: message.prevIndex, term: message.prevTerm }, ...message.entries]);
      this.#acknowledge(message, log.commitIndex);
    } else if (log.termAt(message.prevIndex) !== message.prevTerm) {
      this.#reject(message);
    } else {
      const matchIndex = log.accept(message.prevIndex, message.entries);
      log.commitTo(Math.min(message.commitIndex, matchIndex));
      this.#acknowledge(message, matchIndex);
    }
  }

  /**
   * The leader names no index beyond what this node has acknowledged. But the disk may have been restored from an older
   * copy since, so the index is committed only if this log is known to match the leader's up to it.
   */
  #heartbeat(message: Heartbeat): void {
    const { log } = this.node;
    const matchIndex = log.lastTerm === message.term ? log.lastIndex : Math.max(this.#acknowledged, log.commitIndex);
    const lacksEntries = message.commitIndex > matchIndex;
    if (!lacksEntries) log.commitTo(message.commitIndex);
    const { round } = message;
    this.node.send(senderOf(message), { type: 'heartbeatResponse', round, ...(lacksEntries && { lacksEntries }) });
  }

  #installSnapshot(message: InstallSnapshot): void {
    const { log, persistence, rules } = this.node;
    const mark = message.snapshot;
    if (!rules.takesSnapshot(log, mark)) {
      this.#acknowledge(message, log.commitIndex);
      return;
    }
    if (log.holds(mark)) {
      // The log already contains the snapshot's entries, and any later ones must be kept.
      log.commitTo(mark.index);
    } else {
      log.restore(mark, message.configuration);
      persistence.snapshotAccepted(mark);
    }
    this.#acknowledge(message, mark.index);
  }

  #acknowledge(leader: Message, matchIndex: number): void {
    this.#acknowledged = Math.max(this.#acknowledged, matchIndex);
    this.node.send(senderOf(leader), { type: 'appendResponse', result: { ok: true, matchIndex } });
  }

  #reject(message: Append): void {
    // Hint at the last index where the logs could match. Local entries with a later term than the leader's at that
    // index cannot be in its log, so whole terms are skipped at once.
    const hint = this.node.log.lastIndexWithTermUpTo(message.prevIndex, message.prevTerm);
    this.node.send(senderOf(message), {
      type: 'appendResponse',
      result: { ok: false, prevIndex: message.prevIndex, hintIndex: hint.index, hintTerm: hint.term },
    });
  }
}
