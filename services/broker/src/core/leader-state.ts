/**
 * The leader's state for one partition in one leader epoch: the ISR and each follower's progress. Each epoch gets a new
 * state, so reports from earlier epochs never count (R3).
 *
 * Does not own: log offsets and the high watermark (partition.ts), or effects (leader-control.ts).
 * Protocol: docs/protocols/replication.md, section 4.
 */
import { assert } from '@barnabas/common';
import type { Follow, FollowSink } from './log-divergence.js';
import { InSyncSet } from './isr.js';
import type { IsrProposal, ProposedMember } from './isr.js';

/** The part of a broker's metadata that the leader needs. */
export interface BrokerView {
  readonly epoch: number;
  /** The broker is neither fenced nor shutting down. */
  readonly serves: boolean;
}

/** An offset that has not been reported. */
const UNKNOWN = -1;

/** A follower's state, as reported to this leader in this epoch. */
export class FollowerReplica {
  /** The follower's broker epoch, or -1 before its first request. */
  brokerEpoch = -1;
  /** The follower's current stream. */
  sink: FollowSink | undefined;
  /** The acknowledged stable end offset, or -1 if there has been no acknowledgement since the last Follow. */
  logEndOffset = UNKNOWN;
  logStartOffset = UNKNOWN;
  /** The follower's disk was full at its last report. */
  isFull = false;
  /** When the follower was last fully caught up, in monotonic milliseconds. */
  caughtUpAt: number;
  /** The minimum partition epoch that a Follow request must carry (race 9). */
  notBefore = -1;
  /** An earlier sample of the leader's log end offset, and the time of that sample. */
  #sampledEnd = Infinity;
  #sampledAt = 0;

  constructor(
    readonly brokerId: number,
    now: number,
  ) {
    this.caughtUpAt = now;
  }

  follows(follow: Follow, sink: FollowSink): void {
    this.brokerEpoch = follow.brokerEpoch;
    this.sink = sink;
    // The follower's log may have been replaced.
    this.logEndOffset = UNKNOWN;
    this.logStartOffset = UNKNOWN;
    this.isFull = false;
    this.#sampledEnd = Infinity;
  }

  acknowledged(logEndOffset: number, logStartOffset: number, leaderLogEnd: number, now: number): void {
    this.logEndOffset = logEndOffset;
    this.logStartOffset = logStartOffset;
    if (logEndOffset >= leaderLogEnd) this.caughtUpAt = now;
    else if (logEndOffset >= this.#sampledEnd) this.caughtUpAt = Math.max(this.caughtUpAt, this.#sampledAt);
    else if (this.#sampledEnd !== Infinity) return;
    this.#sampledEnd = leaderLogEnd;
    this.#sampledAt = now;
  }

  /** A follower lags if it has not caught up for more than `maxLagMs`, or if it is behind and its disk is full. */
  lags(leaderLogEnd: number, now: number, maxLagMs: number): boolean {
    if (this.logEndOffset >= leaderLogEnd) this.caughtUpAt = now;
    else if (this.isFull) return true;
    return now - this.caughtUpAt > maxLagMs;
  }

  /** Discards the follower's reports. It must send a new Follow with at least this partition epoch. */
  forget(notBefore: number): FollowSink | undefined {
    const { sink } = this;
    this.notBefore = notBefore;
    this.sink = undefined;
    this.logEndOffset = UNKNOWN;
    this.logStartOffset = UNKNOWN;
    return sink;
  }
}

export class LeaderState {
  readonly isr: InSyncSet;
  readonly #followers = new Map<number, FollowerReplica>();

  constructor(
    private readonly nodeId: number,
    readonly leaderEpoch: number,
    replicas: readonly number[],
    isr: readonly number[],
    private committedEpoch: number,
    now: number,
    /** The log end when the epoch began; undefined until the log is open. */
    public epochStartOffset: number | undefined,
  ) {
    this.isr = new InSyncSet(isr, committedEpoch);
    for (const id of replicas) if (id !== nodeId) this.#followers.set(id, new FollowerReplica(id, now));
  }

  get partitionEpoch(): number {
    return this.committedEpoch;
  }

  follower(brokerId: number): FollowerReplica | undefined {
    return this.#followers.get(brokerId);
  }

  followers(): IterableIterator<FollowerReplica> {
    return this.#followers.values();
  }

  get hasFollowers(): boolean {
    return this.#followers.size > 0;
  }

  /** Applies the committed replicas and ISR. Returns the sinks of followers that must send a new Follow. */
  commit(replicas: readonly number[], isr: readonly number[], partitionEpoch: number, now: number): FollowSink[] {
    const jumped = partitionEpoch > this.committedEpoch + 1;
    const over: FollowSink[] = [];
    for (const [id, follower] of this.#followers) {
      if (replicas.includes(id)) {
        // In the skipped epochs the follower may have been removed and added again, with a different log than it
        // reported (race 9). That is impossible for an ISR member, since only this leader could readmit it.
        if (!jumped || isr.includes(id)) continue;
      } else {
        this.#followers.delete(id);
      }
      const sink = follower.forget(partitionEpoch);
      if (sink !== undefined) over.push(sink);
    }
    for (const id of replicas) {
      if (id === this.nodeId || this.#followers.has(id)) continue;
      const follower = new FollowerReplica(id, now);
      follower.notBefore = partitionEpoch;
      this.#followers.set(id, follower);
    }
    this.committedEpoch = partitionEpoch;
    this.isr.commit(isr, partitionEpoch);
    return over;
  }

  /** The lowest stable end offset in the maximal ISR, given the leader's own; -1 until all members have reported. */
  lowestLogEnd(leaderEndOffset: number): number {
    let lowest = leaderEndOffset;
    for (const id of this.isr.maximal) {
      if (id === this.nodeId) continue;
      lowest = Math.min(lowest, this.#followers.get(id)?.logEndOffset ?? UNKNOWN);
    }
    return lowest;
  }

  /** The lowest log start offset on serving brokers, given the leader's own; -1 until all of them have reported. */
  lowWatermark(leaderEndOffset: number, serves: (brokerId: number) => boolean): number {
    let lowest = leaderEndOffset;
    for (const { brokerId, logStartOffset } of this.#followers.values()) {
      if (serves(brokerId)) lowest = Math.min(lowest, logStartOffset);
    }
    return lowest;
  }

  /**
   * Admits all followers that may join the ISR now (R5); undefined if there are none, or if another
   * change is pending.
   */
  admission(
    state: { readonly highWatermark: number; readonly isLossAccepted?: boolean },
    viewOf: (brokerId: number) => BrokerView | undefined,
  ): IsrProposal | undefined {
    const { epochStartOffset, isr } = this;
    if (isr.pending !== undefined || epochStartOffset === undefined) return undefined;
    const bound = Math.max(state.highWatermark, epochStartOffset);
    const joining: number[] = [];
    for (const { brokerId, brokerEpoch, logEndOffset, sink, isFull } of this.#followers.values()) {
      if (sink === undefined || isFull || logEndOffset < bound || isr.committed.includes(brokerId)) continue;
      const view = viewOf(brokerId);
      if (view?.serves === true && view.epoch === brokerEpoch) joining.push(brokerId);
    }
    return joining.length === 0 && state.isLossAccepted !== true
      ? undefined
      : this.#proposal([...isr.committed, ...joining]);
  }

  /** Proposes removing the lagging members. Returns undefined if there are none or another change is pending. */
  removal(leaderLogEnd: number, now: number, maxLagMs: number): IsrProposal | undefined {
    const { isr } = this;
    const staying = isr.committed.filter(
      (id) => id === this.nodeId || this.#followers.get(id)?.lags(leaderLogEnd, now, maxLagMs) !== true,
    );
    if (isr.pending !== undefined || staying.length === isr.committed.length) return undefined;
    return this.#proposal(staying);
  }

  readonly memberOf = (brokerId: number): ProposedMember => ({
    brokerId,
    brokerEpoch: brokerId === this.nodeId ? -1 : (this.#followers.get(brokerId)?.brokerEpoch ?? -1),
  });

  checkInvariants(replicas: readonly number[]): void {
    const { maximal, committed } = this.isr;
    if (maximal === committed) return;
    assert(
      committed.every((id) => maximal.includes(id)) && maximal.every((id) => replicas.includes(id)),
      'P7: the maximal ISR contains the ISR and lies within the replicas',
      { maximal: maximal.join(','), committed: committed.join(','), replicas: replicas.join(',') },
    );
  }

  #proposal(isr: readonly number[]): IsrProposal {
    const { leaderEpoch, committedEpoch: partitionEpoch } = this;
    return { leaderEpoch, partitionEpoch, isr: isr.map(this.memberOf) };
  }
}
