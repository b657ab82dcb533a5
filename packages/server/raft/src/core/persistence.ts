/**
 * Orders disk writes and outgoing messages. Enforces the rule behind all of Raft's guarantees: a message that promises
 * something is sent only after that state is on disk.
 *
 * Groups are written one at a time. Changes that arrive during a write accumulate in the next group (group commit). A
 * deferred message joins the first group that starts after it, so all state that the node held when it created the
 * message is in that group or an earlier one.
 *
 *   Immediate:  append, heartbeat, installSnapshot, timeoutNow (the sender's term and vote have been on disk
 *               since its election); pre-votes and their responses (they promise nothing).
 *   Deferred:   vote requests, votes, and all responses to a leader.
 *
 * A heartbeat response promises only the term, so it overtakes a write of entries. Otherwise a short stall of the
 * followers' disks would depose the leader.
 */
import { assert, unreachable } from '@barnabas/common';
import type { RaftLog } from './raft-log.js';
import type { HardState, Message, NodeId, PersistGroup, SnapshotMark } from './types.js';

export class Persistence {
  #now: Message[] = [];
  #waiting: Message[] = [];
  /** Messages in the in-flight group that this node sends to itself. */
  #selfMessagesInFlight: Message[] = [];
  #hardState: HardState | undefined;
  #snapshot: SnapshotMark | undefined;
  #inFlight: PersistGroup | undefined;

  constructor(
    readonly id: NodeId,
    readonly log: RaftLog,
  ) {}

  send(message: Message): void {
    switch (message.type) {
      case 'append':
      case 'heartbeat':
      case 'installSnapshot':
      case 'timeoutNow':
      case 'preVote':
      case 'preVoteResponse':
        this.#now.push(message);
        return;
      case 'vote':
      case 'voteResponse':
      case 'appendResponse':
        this.#waiting.push(message);
        return;
      case 'heartbeatResponse':
        (this.#isWritingOnlyEntries ? this.#now : this.#waiting).push(message);
        return;
      default:
        unreachable(message);
    }
  }

  get #isWritingOnlyEntries(): boolean {
    return this.#inFlight !== undefined && !this.snapshotPending && !this.isHardStatePending;
  }

  /** Whether the node's term or vote has yet to be persisted. */
  get isHardStatePending(): boolean {
    return this.#hardState !== undefined || this.#inFlight?.hardState !== undefined;
  }

  hardStateChanged(hardState: HardState): void {
    this.#hardState = hardState;
    // Drop unsent responses of earlier terms: no node has relied on them yet.
    this.#waiting = this.#waiting.filter((message) => message.term >= hardState.term);
  }

  /** Records that a snapshot replaces the log, which makes pending entries obsolete. */
  snapshotAccepted(mark: SnapshotMark): void {
    this.#snapshot = mark;
  }

  /** Whether an accepted snapshot has yet to be persisted. Later entries cannot be applied until it is. */
  get snapshotPending(): boolean {
    return this.#snapshot !== undefined || this.#inFlight?.snapshot !== undefined;
  }

  takeMessages(): Message[] {
    const messages = this.#now;
    this.#now = [];
    return messages;
  }

  /** Returns the next group, unless one is in flight or there is nothing to write or send. */
  next(): PersistGroup | undefined {
    if (this.#inFlight !== undefined) return undefined;
    const hasChanges = this.#hardState !== undefined || this.#snapshot !== undefined || this.#waiting.length > 0;
    if (!hasChanges && this.log.stableIndex === this.log.lastIndex) return undefined;
    this.#selfMessagesInFlight = this.#waiting.filter((message) => message.to === this.id);
    this.#inFlight = {
      snapshot: this.#snapshot,
      entries: this.log.takeUnstable(),
      hardState: this.#hardState,
      messages: this.#waiting.filter((message) => message.to !== this.id),
    };
    this.#waiting = [];
    this.#hardState = undefined;
    this.#snapshot = undefined;
    return this.#inFlight;
  }

  /** Called when the group is on disk. Returns the node's messages to itself and the snapshot that took effect. */
  stored(): { readonly own: readonly Message[]; readonly snapshot: SnapshotMark | undefined } {
    const group = this.#inFlight;
    assert(group !== undefined, 'a write group must be in flight');
    const own = this.#selfMessagesInFlight;
    this.#inFlight = undefined;
    this.#selfMessagesInFlight = [];
    this.log.stored();
    return { own, snapshot: group.snapshot };
  }
}
