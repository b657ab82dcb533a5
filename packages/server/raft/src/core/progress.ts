/**
 * The leader's replication state and flow control for one follower.
 *
 *   probe      the match point is unknown: one append is sent at a time
 *   replicate  the match point is known: appends are pipelined, within a window of messages and bytes
 *   snapshot   the follower needs compacted entries: nothing is sent until it has the snapshot
 *
 * Legal transitions: probe -> replicate (an append was accepted), replicate -> probe (an append was rejected), probe |
 * replicate -> snapshot, snapshot -> replicate (the snapshot is installed, or the follower is within the log again),
 * snapshot -> probe (the transfer failed).
 *
 * Invariants:
 *   PR1  matchIndex < nextIndex; matchIndex never decreases
 *   PR2  in-flight data exceeds the window by at most one append
 */
import { assert } from '@barnabas/common';
import type { Member, NodeId, SnapshotMark } from './types.js';

export interface Window {
  readonly messages: number;
  readonly bytes: number;
}

interface Inflight {
  readonly lastIndex: number;
  readonly bytes: number;
}

export type ProgressState =
  | { readonly kind: 'probe' /** An append is in flight: wait for its response or a heartbeat's. */; sent: boolean }
  | { readonly kind: 'replicate' /** Unacknowledged appends, in order. */; readonly inflight: Inflight[] }
  | { readonly kind: 'snapshot'; readonly mark: SnapshotMark };

/**
 * Decides when a learner can be promoted (dissertation, 4.2.1). The log is sent in rounds, each up to the last index at
 * the start of the round. If a round takes no longer than an election timeout, the learner would not delay commits for
 * longer than an election does.
 */
class CatchUp {
  #target: number;
  #ticks = 0;
  isDone = false;

  constructor(lastIndex: number) {
    this.#target = lastIndex;
  }

  tick(): void {
    this.#ticks++;
  }

  reached(matchIndex: number, lastIndex: number, electionTicks: number): void {
    if (matchIndex < this.#target) return;
    // If no entries arrived in the meantime, the next round is already complete.
    this.isDone = this.#ticks <= electionTicks || matchIndex >= lastIndex;
    this.#target = lastIndex;
    this.#ticks = 0;
  }
}

export class Progress {
  state: ProgressState = { kind: 'probe', sent: false };
  matchIndex = 0;
  /** Whether the follower has responded since the last quorum check. */
  active = false;
  /** The number of consecutive quorum checks without a response. */
  silentChecks = 0;
  /** The last commit index sent to the follower. */
  commitSent = 0;
  /** The last read barrier round in which the follower confirmed this leader. */
  confirmedRound = 0;
  /** The follower may have missed appends: send one, even an empty one, to find out. */
  needsProbe = false;
  #inflightBytes = 0;
  readonly #catchUp: CatchUp;

  constructor(
    public member: Member,
    public nextIndex: number,
  ) {
    this.#catchUp = new CatchUp(nextIndex - 1);
  }

  get id(): NodeId {
    return this.member.id;
  }

  /** Whether the follower could vote without delaying commits for long. */
  get isCaughtUp(): boolean {
    return this.#catchUp.isDone && this.state.kind === 'replicate';
  }

  /** Whether only heartbeats may be sent. */
  isPaused(window: Window): boolean {
    switch (this.state.kind) {
      case 'probe':
        return this.state.sent;
      case 'replicate':
        return this.state.inflight.length >= window.messages || this.#inflightBytes >= window.bytes;
      case 'snapshot':
        return true;
    }
  }

  tick(): void {
    this.#catchUp.tick();
  }

  /** Records that an append ending at lastIndex was sent. */
  sent(lastIndex: number, bytes: number): void {
    const { state } = this;
    if (state.kind === 'probe') {
      state.sent = true;
    } else if (state.kind === 'replicate' && lastIndex >= this.nextIndex) {
      this.nextIndex = lastIndex + 1;
      state.inflight.push({ lastIndex, bytes });
      this.#inflightBytes += bytes;
    }
  }

  /** Records that the follower has all entries up to matchIndex. */
  accepted(
    matchIndex: number,
    log: { readonly lastIndex: number; readonly firstIndex: number },
    electionTicks: number,
  ): void {
    this.matchIndex = Math.max(this.matchIndex, matchIndex);
    this.nextIndex = Math.max(this.nextIndex, this.matchIndex + 1);
    const { state } = this;
    if (state.kind === 'replicate') {
      while (state.inflight[0] !== undefined && state.inflight[0].lastIndex <= matchIndex) {
        this.#inflightBytes -= state.inflight.shift()?.bytes ?? 0;
      }
    } else if (state.kind === 'probe' || matchIndex >= state.mark.index || this.nextIndex >= log.firstIndex) {
      // A follower that is waiting for a snapshot may have caught up through a delayed append.
      this.nextIndex = this.matchIndex + 1;
      this.#enter({ kind: 'replicate', inflight: [] });
    }
    this.#catchUp.reached(this.matchIndex, log.lastIndex, electionTicks);
    this.#check();
  }

  /**
   * Records that the follower rejected an append after prevIndex and can match at `agreeIndex` at most. Returns false
   * if the rejection is stale.
   */
  onRejected(prevIndex: number, agreeIndex: number): boolean {
    const { state } = this;
    if (state.kind === 'snapshot') return false;
    if (state.kind === 'replicate') {
      if (prevIndex <= this.matchIndex) return false;
      this.nextIndex = this.matchIndex + 1;
    } else {
      if (prevIndex !== this.nextIndex - 1) return false;
      this.nextIndex = Math.max(Math.min(prevIndex, agreeIndex + 1), this.matchIndex + 1);
    }
    this.#enter({ kind: 'probe', sent: false });
    this.#check();
    return true;
  }

  /** Records a heartbeat response: the follower is reachable, even if earlier messages were lost. */
  recordContact(): void {
    this.active = true;
    if (this.state.kind === 'probe') this.state.sent = false;
  }

  awaitSnapshot(mark: SnapshotMark): void {
    this.#enter({ kind: 'snapshot', mark });
  }

  /** The snapshot transfer failed or got no response. Probe with an append after the next heartbeat. */
  snapshotEnded(): void {
    if (this.state.kind !== 'snapshot') return;
    this.nextIndex = this.matchIndex + 1;
    this.#enter({ kind: 'probe', sent: true });
  }

  #enter(state: ProgressState): void {
    this.state = state;
    this.#inflightBytes = 0;
  }

  #check(): void {
    assert(this.matchIndex < this.nextIndex, 'PR1 must hold', { match: this.matchIndex, next: this.nextIndex });
  }
}
