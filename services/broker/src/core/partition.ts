/**
 * The local replica of a partition: its role, log offsets, high watermark and waiting produce entries. It does no I/O.
 * The control classes turn its state changes into effects.
 *
 * Log states:
 *   closed    not used since the broker started             -> opening
 *   opening   being opened, truncated or emptied; offsets are unknown and entries are queued
 *                                                           -> online, offline
 *   online    offsets are known                             -> opening (on a follower), offline
 *   offline   the log has failed, with a reason             -> opening, once no replica depends on it
 *   removed   the replica is no longer on this broker       (final; late events are dropped)
 *
 * Role: leader (leader-state.ts) or follower (follower-state.ts) in the assignment's leader epoch, or neither while the
 * partition has no leader.
 *
 * Invariants (checked after every event):
 *   P1  logStartOffset <= highWatermark <= stableEndOffset <= logEndOffset
 *   P2  the high watermark never decreases within a leader epoch, unless the log is truncated or emptied
 *   P3  a leader's ISR is a subset of the replicas and contains the leader
 *   P4  appends wait in offset order, and none waits for an offset that has already been reached
 *   P5  an entry gets exactly one response
 *   P6  entries wait only on a leader whose log is online or being opened
 *   P7, P9 are in isr.ts; P8 is enforced in advanceHighWatermark
 *   P10 a follower fetches only while its log is online
 *   P11 a partition either leads or follows in the leader epoch of its assignment, never both
 * Protocol: docs/protocols/produce.md, section 3; docs/protocols/replication.md.
 */
import { InvariantError, assert, isUnderReplicated, requiredIsrOf } from '@barnabas/common';
import type { BarnabasError } from '@barnabas/protocol';
import { AppendQueue } from './pending-produce.js';
import type { Assignment, LogCut, LostOffsets, ReplicaConfig } from './assignment.js';
import { Fifo } from './fifo.js';
import type { Follow, FollowSink } from './log-divergence.js';
import { FollowerState } from './follower-state.js';
import { LeaderState } from './leader-state.js';
import type { PendingProduce } from './pending-produce.js';
import * as replicaErrors from './errors.js';

export type LogState =
  | { readonly kind: 'closed' }
  | { readonly kind: 'opening' }
  | { readonly kind: 'online' }
  | {
      readonly kind: 'offline';
      readonly reason: string;
      /** Set if the log has lost records. */
      readonly lost?: LostOffsets | undefined;
      /** The next report asks the controller to elect this replica again. */
      readonly isRetry?: boolean;
    }
  | { readonly kind: 'removed' };

/** The offsets of a newly opened log. */
export interface OpenedLog {
  readonly logStartOffset: number;
  readonly logEndOffset: number;
  /** The checkpointed value, which is only a lower bound. */
  readonly highWatermark: number;
  /** Tracks undecided transactions. If absent, there are none. */
  readonly transactions?: { lastStableOffset(highWatermark: number): number } | undefined;
}

/** The effect of a new assignment on the replica's role. */
export interface RoleChange {
  /** The leader or its epoch has changed. */
  readonly isNewEpoch: boolean;
  /** Followers that have to send a new Follow. */
  readonly over: readonly FollowSink[];
}

const CLOSED: LogState = { kind: 'closed' };
const OPENING: LogState = { kind: 'opening' };
const ONLINE: LogState = { kind: 'online' };
const REMOVED: LogState = { kind: 'removed' };
const NO_SINKS: readonly FollowSink[] = [];

export class Partition<Token = unknown> {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  readonly appends = new AppendQueue<Token>();
  /** Entries that arrived before the log was open. */
  readonly waitingForLog = new Fifo<PendingProduce<Token>>();

  #assignment: Assignment;
  #log: LogState = CLOSED;
  #isLogFailed = false;
  /** Since opening, the log has neither caught up with a leader nor committed a record. It may be an older copy. */
  #isUnconfirmed = true;
  #matchedLeaderEpoch: number | undefined;
  #leading: LeaderState | undefined;
  #following: FollowerState | undefined;
  #logStartOffset = 0;
  #logEndOffset = 0;
  #stableEndOffset = 0;
  #highWatermark = 0;
  #transactions: OpenedLog['transactions'];
  /** The leader epoch in which `cut` was last applied to the log. */
  #cutInEpoch = -1;
  /** The leader epoch in which the log last recorded an unclean election. */
  #lossInEpoch = -1;
  /** The previous values, for checking P2. */
  #checkedEpoch = -1;
  #checkedHighWatermark = -1;

  constructor(
    readonly nodeId: number,
    assignment: Assignment,
    now: number,
  ) {
    this.topic = assignment.topic;
    this.topicId = assignment.topicId;
    this.partition = assignment.partition;
    this.#assignment = assignment;
    this.#takeRole(now);
  }

  get log(): LogState {
    return this.#log;
  }
  /** The log has failed and has not been open since, even if it is being opened again. */
  get isLogFailed(): boolean {
    return this.#isLogFailed;
  }
  /** For a removed replica: its last leader epoch, if its log was the leader's or a prefix of it in that epoch. */
  get matchedLeaderEpoch(): number | undefined {
    return this.#matchedLeaderEpoch;
  }
  get isLeader(): boolean {
    return this.#assignment.leader === this.nodeId;
  }
  get leader(): number {
    return this.#assignment.leader;
  }
  get leaderEpoch(): number {
    return this.#assignment.leaderEpoch;
  }
  get partitionEpoch(): number {
    return this.#assignment.partitionEpoch;
  }
  /** The committed ISR. */
  get isr(): readonly number[] {
    return this.#assignment.isr;
  }
  get replicas(): readonly number[] {
    return this.#assignment.replicas;
  }
  get eligibleLeaderReplicas(): readonly number[] {
    return this.#assignment.eligibleLeaderReplicas;
  }
  /** Records permanently lost, according to the metadata log. No client is served until the loss is accepted. */
  get lost(): LostOffsets | undefined {
    return this.#assignment.lost?.isAccepted === false ? this.#assignment.lost : undefined;
  }
  /** This replica leads after an accepted data loss, and must confirm that to the controller. */
  get isLossAccepted(): boolean {
    return this.mayRepairLog || (this.isLeader && this.#assignment.isElectedOutOfSync === true);
  }
  /** This replica leads, and the damage to its own log is accepted. */
  get mayRepairLog(): boolean {
    return this.isLeader && this.#assignment.lost?.isAccepted === true;
  }
  /** The controller knows that other replicas have continued without this one. */
  get isKnownOutdated(): boolean {
    return this.#assignment.lost?.isOutdated === true;
  }
  /** This replica may have lost any of its records. */
  get isLossUnbounded(): boolean {
    const { lost } = this.#assignment;
    return lost !== undefined && (lost.fromOffset ?? 0) === 0 && lost.toOffset === undefined;
  }
  /** This replica was elected out of sync, which its log must record before it serves. */
  get mustRecordLoss(): boolean {
    return this.isLeader && this.#assignment.isElectedOutOfSync === true && this.#lossInEpoch < this.leaderEpoch;
  }
  /** Another broker leads, and its log is usable as far as the controller knows. */
  get isLedElsewhere(): boolean {
    return this.leader !== -1 && !this.isLeader && this.#assignment.isLeaderOffline !== true;
  }
  /** The partition accepts records only from its source cluster. */
  get isMirror(): boolean {
    return this.#assignment.isMirror === true;
  }
  get config(): ReplicaConfig {
    return this.#assignment.config;
  }
  get leading(): LeaderState | undefined {
    return this.#leading;
  }
  get following(): FollowerState | undefined {
    return this.#following;
  }
  get logStartOffset(): number {
    return this.#logStartOffset;
  }
  get logEndOffset(): number {
    return this.#logEndOffset;
  }
  /** End offset of the records that are durable on the local disk, as defined by flush.messages. */
  get stableEndOffset(): number {
    return this.#stableEndOffset;
  }
  get highWatermark(): number {
    return this.#highWatermark;
  }
  /** First offset of an undecided transaction, or else the high watermark. Moves only with the high watermark. */
  get lastStableOffset(): number {
    return this.#transactions?.lastStableOffset(this.#highWatermark) ?? this.#highWatermark;
  }
  /** The ISR size that acks=all requires: min.insync.replicas, capped at the replication factor. */
  get requiredIsr(): number {
    return requiredIsrOf(this.config['min.insync.replicas'], this.#assignment);
  }
  get isUnderReplicated(): boolean {
    return isUnderReplicated({ ...this.#assignment, isr: this.isr });
  }

  get isUnderMinIsr(): boolean {
    return this.isr.length < this.requiredIsr;
  }
  /** A new leader does not know yet how far its predecessor had committed (KIP-207). */
  get isHighWatermarkBehindEpoch(): boolean {
    return this.#highWatermark < (this.#leading?.epochStartOffset ?? 0);
  }

  /** Returns an error if this broker cannot serve the partition as its leader. */
  leaderError(leaderEpoch?: number): BarnabasError | undefined {
    if (this.#log.kind === 'removed') return replicaErrors.unknownPartition(this);
    if (this.leader === -1) return replicaErrors.noLeader(this);
    if (!this.isLeader) return replicaErrors.notLeader(this, this.leader, this.leaderEpoch);
    const error = this.epochError(leaderEpoch);
    if (error !== undefined) return error;
    if (this.#log.kind === 'offline') return replicaErrors.offline(this, this.#log.reason);
    return undefined;
  }

  /** Returns an error if this broker cannot serve reads, as either leader or follower. */
  readError(leaderEpoch?: number): BarnabasError | undefined {
    if (this.isLeader || this.#following === undefined) return this.leaderError(leaderEpoch);
    if (this.#log.kind === 'removed') return replicaErrors.unknownPartition(this);
    const error = this.epochError(leaderEpoch);
    if (error !== undefined) return error;
    if (this.#log.kind === 'offline') return replicaErrors.offline(this, this.#log.reason);
    return undefined;
  }

  /** The error for a request that names this leader epoch; undefined for the current epoch, or for none. */
  epochError(leaderEpoch: number | undefined): BarnabasError | undefined {
    if (leaderEpoch === undefined || leaderEpoch < 0 || leaderEpoch === this.leaderEpoch) return undefined;
    if (leaderEpoch < this.leaderEpoch) return replicaErrors.fencedLeaderEpoch(this, leaderEpoch);
    return replicaErrors.unknownLeaderEpoch(this, leaderEpoch, this.leaderEpoch);
  }

  /** Applies updated metadata for this replica. */
  assign(assignment: Assignment, now: number): RoleChange {
    const before = this.#assignment;
    assert(assignment.topicId === this.topicId, 'an assignment belongs to its replica', { topic: this.topic });
    if (assignment.partitionEpoch < before.partitionEpoch) {
      // The controller's response arrived ahead of the metadata log. Apply only the configuration, which has no epoch.
      this.#assignment = { ...before, config: assignment.config };
      return { isNewEpoch: false, over: NO_SINKS };
    }
    assert(assignment.leaderEpoch >= before.leaderEpoch, 'leader epochs never decrease', {
      topic: this.topic,
      partition: this.partition,
      from: before.leaderEpoch,
      to: assignment.leaderEpoch,
    });
    this.#assignment = assignment;
    if (assignment.leaderEpoch > before.leaderEpoch || assignment.leader !== before.leader) {
      const over = sinksOf(this.#leading);
      this.#takeRole(now);
      return { isNewEpoch: true, over };
    }
    const { replicas, isr, partitionEpoch } = assignment;
    if (this.#leading === undefined || partitionEpoch === before.partitionEpoch) {
      return { isNewEpoch: false, over: NO_SINKS };
    }
    return { isNewEpoch: false, over: this.#leading.commit(replicas, isr, partitionEpoch, now) };
  }

  /** The controller has committed the ISR that this leader proposed. */
  isrCommitted(
    committed: Pick<Assignment, 'isr' | 'eligibleLeaderReplicas' | 'partitionEpoch'>,
    now: number,
  ): readonly FollowSink[] {
    const { isr, eligibleLeaderReplicas, partitionEpoch } = committed;
    // A committed ISR implies that all of its members are usable.
    this.#assignment = {
      ...this.#assignment,
      isr,
      eligibleLeaderReplicas,
      partitionEpoch,
      lost: undefined,
      isElectedOutOfSync: false,
    };
    return this.#leading?.commit(this.replicas, isr, partitionEpoch, now) ?? NO_SINKS;
  }

  /** Marks the log as being opened or reopened. Its offsets are unknown until that completes. */
  opening(): void {
    assert(this.#log.kind !== 'opening' && this.#log.kind !== 'removed', 'a log is opened only once', {
      log: this.#log.kind,
    });
    this.#log = OPENING;
  }

  /**
   * The truncation that this leader may have to apply; only the log can tell whether it is needed. It is returned at
   * most once in a leader epoch, before any record of that epoch is appended.
   */
  takePendingCut(): LogCut | undefined {
    const { cut, leaderEpoch } = this.#assignment;
    if (!this.isLeader || this.#cutInEpoch >= leaderEpoch) return undefined;
    this.#cutInEpoch = leaderEpoch;
    return cut !== undefined && this.#logEndOffset > cut.offset ? cut : undefined;
  }

  markRecordingLoss(): void {
    this.opening();
    this.#lossInEpoch = this.leaderEpoch;
  }

  opened(log: OpenedLog): void {
    assert(this.#log.kind === 'opening', 'a log becomes open only from the opening state', { log: this.#log.kind });
    this.#log = ONLINE;
    this.#isLogFailed = false;
    this.#isUnconfirmed = true;
    this.#logStartOffset = log.logStartOffset;
    this.#logEndOffset = log.logEndOffset;
    this.#stableEndOffset = log.logEndOffset;
    this.#highWatermark = Math.min(Math.max(log.highWatermark, log.logStartOffset), log.logEndOffset);
    this.#checkedEpoch = -1;
    this.#transactions = log.transactions;
    if (this.#leading !== undefined) this.#leading.epochStartOffset = this.#logEndOffset;
  }

  failed(reason: string, lost?: LostOffsets): void {
    this.#log = { kind: 'offline', reason, lost };
    this.#isLogFailed = true;
    this.#cutInEpoch = -1;
    this.#lossInEpoch = -1;
  }

  markRetry(isRetry: boolean): void {
    if (this.#log.kind === 'offline' && isRetry !== (this.#log.isRetry ?? false)) this.#log = { ...this.#log, isRetry };
  }

  /**
   * Whether this leader must step down in favor of a follower instead of making it truncate. It must if its own log may
   * be an older copy, and the follower is electable and has a more recent log by Raft's comparison. Nothing was
   * committed in this epoch without that follower, so stepping down loses nothing.
   *
   * `epochEndOffset` is the end offset of this log's latest epoch that does not exceed the follower's last epoch.
   */
  isOutdatedBy({ brokerId, lastEpoch, logEndOffset }: Follow, epochEndOffset: number | undefined): boolean {
    const start = this.#leading?.epochStartOffset;
    // A mirror's truncation is intentional.
    if (!this.#isUnconfirmed || start === undefined || this.#assignment.cut !== undefined) return false;
    if (!this.isr.includes(brokerId) && !this.eligibleLeaderReplicas.includes(brokerId)) return false;
    if (lastEpoch < 0 || lastEpoch >= this.leaderEpoch) return false;
    return (epochEndOffset ?? this.#logStartOffset) >= start && logEndOffset > this.#logStartOffset;
  }

  removed(): readonly FollowSink[] {
    const hasMatched = this.isLeader ? this.#log.kind === 'online' : this.#following?.hasMatched === true;
    if (hasMatched) this.#matchedLeaderEpoch = this.leaderEpoch;
    this.#log = REMOVED;
    return sinksOf(this.#leading);
  }

  /** Called when the log becomes unreadable. Returns the sinks of the followers, whose subscriptions must end. */
  dropFollowers(): readonly FollowSink[] {
    const sinks = sinksOf(this.#leading);
    for (const follower of this.#leading?.followers() ?? []) follower.sink = undefined;
    return sinks;
  }

  appended(produce: PendingProduce<Token>): void {
    assert(produce.baseOffset === this.#logEndOffset, 'an append starts at the log end offset', {
      topic: this.topic,
      partition: this.partition,
      baseOffset: produce.baseOffset,
      logEndOffset: this.#logEndOffset,
    });
    this.#logEndOffset = produce.endOffset;
    this.appends.push(produce);
  }

  /** A leader's batches have been appended here. */
  replicated(endOffset: number): void {
    assert(endOffset >= this.#logEndOffset, 'an append never decreases the log end offset', {
      endOffset,
      from: this.#logEndOffset,
    });
    this.#logEndOffset = endOffset;
  }

  stable(endOffset: number): void {
    this.#stableEndOffset = Math.max(this.#stableEndOffset, endOffset);
  }

  logStartMoved(logStartOffset: number): void {
    assert(logStartOffset >= this.#logStartOffset, 'the log start offset never decreases', { to: logStartOffset });
    this.#logStartOffset = logStartOffset;
    // A follower advances its log start up to its stable end, even past the high watermark it last received.
    if (!this.isLeader && this.#highWatermark < logStartOffset) this.#highWatermark = logStartOffset;
  }

  /** Advances the high watermark as far as the replica's role allows. Returns true if it moved. */
  advanceHighWatermark(): boolean {
    if (this.#log.kind !== 'online') return false;
    const allowed = this.#allowedHighWatermark();
    if (this.#isUnconfirmed && this.#isConfirmedBy(allowed)) this.#isUnconfirmed = false;
    if (allowed <= this.#highWatermark) return false;
    this.#highWatermark = allowed;
    return true;
  }

  /** Runs after every event, so diagnostics are built only when a check fails. */
  checkInvariants(): void {
    const { kind } = this.#log;
    if (this.isLeader && !this.#isIsrValid())
      this.#broken('P3: the ISR is a subset of the replicas and contains the leader');
    if (this.appends.length > 0 && !(this.isLeader && kind === 'online')) {
      this.#broken('P6: appends wait only at an online leader');
    }
    if (this.waitingForLog.length > 0 && !(this.isLeader && kind === 'opening')) {
      this.#broken('P6: entries wait for a log only while it is opening');
    }
    if ((this.#leading !== undefined) !== this.isLeader || (this.isLeader && this.#following !== undefined)) {
      this.#broken("P11: a partition's role matches its assignment");
    }
    if (this.#following?.phase === 'fetching' && kind !== 'online') {
      this.#broken('P10: a follower fetches only while its log is online');
    }
    if (kind === 'online') this.#checkOffsets();
    this.#leading?.checkInvariants(this.replicas);
  }

  #isConfirmedBy(highWatermark: number): boolean {
    if (this.#leading !== undefined) return highWatermark > (this.#leading.epochStartOffset ?? Infinity);
    return this.#following?.phase === 'fetching' && this.#stableEndOffset >= this.#following.leaderHighWatermark;
  }

  #takeRole(now: number): void {
    const { leader, leaderEpoch, replicas, isr, partitionEpoch } = this.#assignment;
    this.#leading = undefined;
    this.#following = undefined;
    if (leader === this.nodeId) {
      const start = this.#log.kind === 'online' ? this.#logEndOffset : undefined;
      this.#leading = new LeaderState(this.nodeId, leaderEpoch, replicas, isr, partitionEpoch, now, start);
    } else if (leader !== -1) {
      this.#following = new FollowerState(leader, leaderEpoch);
    }
  }

  #allowedHighWatermark(): number {
    if (this.#leading !== undefined) {
      // Below min.insync.replicas, eligible leader replicas may lack the records that this leader would commit
      // (KIP-966). They are assumed to have every committed record, so hold the high watermark while any exist, even if
      // the minimum has changed since.
      const isHeld = this.isUnderMinIsr || this.eligibleLeaderReplicas.length > 0;
      return isHeld ? -1 : this.#leading.lowestLogEnd(this.#stableEndOffset);
    }
    return Math.min(this.#following?.leaderHighWatermark ?? -1, this.#stableEndOffset);
  }

  #isIsrValid(): boolean {
    const { isr, replicas } = this;
    for (let index = 0; index < isr.length; index++) if (!replicas.includes(isr[index] as number)) return false;
    return isr.includes(this.leader);
  }

  #checkOffsets(): void {
    const highWatermark = this.#highWatermark;
    const inOrder =
      this.#logStartOffset <= highWatermark &&
      highWatermark <= this.#stableEndOffset &&
      this.#stableEndOffset <= this.#logEndOffset;
    if (!inOrder) this.#broken('P1: log start <= high watermark <= stable end <= log end');
    const firstEndOffset = this.appends.firstEndOffset;
    if (firstEndOffset !== undefined && firstEndOffset <= highWatermark) {
      this.#broken('P4: no append waits for an offset that is already committed');
    }
    if (this.#checkedEpoch === this.leaderEpoch && highWatermark < this.#checkedHighWatermark) {
      this.#broken('P2: the high watermark never decreases within a leader epoch');
    }
    this.#checkedEpoch = this.leaderEpoch;
    this.#checkedHighWatermark = highWatermark;
  }

  #broken(invariant: string): never {
    throw new InvariantError(invariant, this.#facts());
  }

  #facts() {
    return {
      topic: this.topic,
      partition: this.partition,
      leader: this.leader,
      leaderEpoch: this.leaderEpoch,
      isr: this.isr.join(','),
      replicas: this.replicas.join(','),
      log: this.#log.kind,
      follows: this.#following?.phase,
      logStartOffset: this.#logStartOffset,
      highWatermark: this.#highWatermark,
      stableEndOffset: this.#stableEndOffset,
      logEndOffset: this.#logEndOffset,
    };
  }
}

function sinksOf(leading: LeaderState | undefined): readonly FollowSink[] {
  if (leading === undefined || !leading.hasFollowers) return NO_SINKS;
  return [...leading.followers()].flatMap(({ sink }) => (sink === undefined ? [] : [sink]));
}
