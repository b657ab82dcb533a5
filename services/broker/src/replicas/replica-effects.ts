/**
 * Executes the replica manager's effects, each within the turn that produced it. All decisions are made by the core.
 *
 * An append is accepted or rejected within its turn (TU1 in replica-driver.ts). Durability or a disk failure is reported
 * when the write completes, to the partition object that made the append: a replica that was removed and added again
 * has a different log.
 *
 * Effects for leaders and the controller are dropped until replication has started, at which point the core issues them
 * again. File operations are in replica-logs.ts.
 */
import { growingPauseMs, unreachable, InvariantError } from '@barnabas/common';
import type { Clock, Logger } from '@barnabas/common';
import { toBarnabasError } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { AppendResult, LogStatus } from '@barnabas/log';
import { positionOf, replicaErrors } from '../core/index.js';
import type { Follow, FollowSink, PendingProduce, ReplicaEffect, ReplicaEvent } from '../core/index.js';
import type { DiskSpaceMonitor } from '../disks/disk-space-monitor.js';
import type { AggregatingLogger } from './aggregating-logger.js';
import type { HungDisks } from '../disks/hung-disks.js';
import type { BrokerMetrics } from '../metrics/broker-metrics.js';
import type { ReplicaLogs } from './replica-logs.js';
import type { ReplicaPartition, ProduceToken } from '../core/replica-partition.js';
import type { ReplicaTimers } from './replica-timers.js';
import type { InboundBatches, ReplicationPort } from './replication-port.js';

/** Reports results to the core. */
interface ReplicaEventLoop {
  take(event: ReplicaEvent<ProduceToken>): void;
  /** Handles an event immediately, ahead of the queue. Used by a running effect to report its result. */
  handleNow(event: ReplicaEvent<ProduceToken>): void;
  fail(error: unknown): void;
}

export interface ReplicaEffectsOptions {
  readonly eventLoop: ReplicaEventLoop;
  readonly logs: ReplicaLogs;
  readonly timers: ReplicaTimers;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly aggregatedLog: AggregatingLogger;
  readonly diskSpace?: DiskSpaceMonitor | undefined;
  readonly hungDisks?: HungDisks | undefined;
  readonly metrics: BrokerMetrics;
  readonly onFailed: (partition: ReplicaPartition, error: BarnabasError) => void;
}

/** Backoff for a follower whose request was rejected. */
const FOLLOW_BACKOFF = { minMs: 20, maxMs: 1_000 };
/** Backoff for a follower whose disk is full. It keeps retrying so that it learns of deletions. */
const FULL_PAUSE_MS = 5_000;
/** Backoff for a follower whose disk is hung. */
const HUNG_PAUSE_MS = 2_000;
/** Backoff for reopening a partition whose disk was full. */
const REOPEN_BACKOFF = { minMs: 1_000, maxMs: 10_000 };
/** Backoff for reopening a failed log. */
const FAILED_REOPEN_BACKOFF = { minMs: 1_000, maxMs: 60_000 };

export class ReplicaEffects {
  #replication: ReplicationPort | undefined;

  constructor(private readonly options: ReplicaEffectsOptions) {}

  startReplication(replication: ReplicationPort): void {
    this.#replication = replication;
  }

  execute(effect: ReplicaEffect<ProduceToken>): void {
    const { logs, timers } = this.options;
    switch (effect.type) {
      case 'append':
        return this.#appendAsLeader(effect.partition, effect.produce, effect.leaderEpoch);
      case 'respond':
        return effect.token.answer(effect.outcome);
      case 'highWatermark':
        return this.#highWatermark(effect.partition);
      case 'wakeAt':
        return timers.wakeAt(effect.at);
      case 'openLog':
        return logs.open(effect.partition);
      case 'online':
        return logs.opened.online(effect.partition);
      case 'unavailable':
        return logs.opened.unavailable(effect.partition, effect.error);
      case 'closeLog':
        return logs.takeOffline(effect.partition);
      case 'deleteLog':
        return logs.delete(effect.partition, effect.isKept);
      case 'reportOffline':
        return this.#replication?.reportOffline(effect.partition, effect.leaderEpoch);
      case 'reviveLog':
        return this.#reopenFailed(effect.partition, effect.corrupt, effect.attempt);
      case 'reopenLater':
        return this.#reopenLater(effect.partition, effect.attempt);
      case 'position':
        return this.#position(effect.partition, effect.follow, effect.sink);
      case 'endFollow':
        return effect.sink.ended(effect.error);
      case 'proposeIsr':
        return this.#replication?.propose(effect.partition, effect.proposal, effect.again);
      case 'replicasMoved':
        return this.#replicasMoved(effect.partition);
      case 'isrChanged':
        return this.#isrChanged(effect.partition, effect.from);
      case 'attach':
        return this.#replication?.attach(effect.partition, effect.leader);
      case 'detach':
        return this.#replication?.detach(effect.partition, effect.leader);
      case 'ask':
        return this.#sendFollow(effect.partition, effect.handle);
      case 'truncateLog':
        return logs.truncate(effect.partition, effect.to, effect.leader);
      case 'recordLoss':
        return logs.recordLoss(effect.partition);
      case 'cutLog':
        return logs.cut(effect.partition, effect.cut);
      case 'restartLog':
        return logs.restart(effect.partition, effect.at, effect.leader, effect.source);
      case 'replicate':
        return this.#appendAsFollower(effect.partition, effect.handle, effect.batches as InboundBatches);
      case 'acknowledge':
        return this.#replication?.acknowledge(effect.partition, effect.handle);
      case 'followLogStart':
        return logs.followLogStart(effect.partition, effect.logStartOffset);
      case 'pause':
        return this.#pause(effect.partition, effect.handle, effect.attempt);
      default:
        unreachable(effect);
    }
  }

  #highWatermark(partition: ReplicaPartition): void {
    const { opened } = this.options.logs;
    opened.get(partition)?.noteHighWatermark(partition.highWatermark);
    opened.highWatermarkMoved(partition);
    notifyFollowers(partition);
  }

  /** Reopens a failed log, moving it aside first if it is corrupt. No replica depends on its records by now. */
  #reopenFailed(partition: ReplicaPartition, corrupt: boolean, attempt: number): void {
    const { logs, timers, logger } = this.options;
    const { topic, partition: number, leader } = partition;
    const isImmediate = (attempt === 1 && corrupt) || partition.isLossAccepted;
    const pauseMs = isImmediate ? 0 : growingPauseMs(FAILED_REOPEN_BACKOFF, attempt);
    const message = corrupt ? 'Refetching a corrupt replica from its leader' : 'Reopening an offline replica';
    logger.warn(message, {
      action: 'no action is needed; if this recurs, replace the disk',
      topic,
      partition: number,
      leader,
      attempt,
      pauseMs,
    });
    timers.afterPause(pauseMs, () => {
      // The leader may have failed during the pause, and this log may then be the best one left.
      if (corrupt && partition.isLedElsewhere) logs.replace(partition);
      logs.open(partition);
    });
  }

  /** Waits for free space before retrying, because every failed attempt would be reported. */
  #reopenLater(partition: ReplicaPartition, attempt: number): void {
    const { timers, eventLoop, diskSpace } = this.options;
    timers.afterPause(growingPauseMs(REOPEN_BACKOFF, attempt), () => {
      if (partition.log.kind !== 'offline') return;
      if (diskSpace?.mayOpen(partition) === false) this.#reopenLater(partition, 1);
      else eventLoop.take({ type: 'reopen', partition });
    });
  }

  // --- appends ---

  #appendAsLeader(partition: ReplicaPartition, produce: PendingProduce<ProduceToken>, leaderEpoch: number): void {
    const { eventLoop, clock, metrics, onFailed } = this.options;
    const log = this.options.logs.opened.onlineLog(partition);
    const { token, ownsBuffer, origin, inTransaction, isOldestUnacknowledged, condition, budget } = produce;
    let result;
    try {
      const options = {
        leaderEpoch,
        now: clock.now(),
        ownsBuffer,
        origin,
        inTransaction,
        isOldestUnacknowledged,
        condition,
        budget,
      };
      result = log.appendAsLeader(produce.takeBatches() as Buffer, options);
    } catch (caught) {
      if (caught instanceof InvariantError) throw caught;
      const error = toBarnabasError(caught);
      eventLoop.handleNow({ type: 'refused', partition, produce, error });
      if (error.errorName === 'KAFKA_STORAGE_ERROR') onFailed(partition, error);
      return;
    }
    token.appended();
    const { baseOffset, lastOffset, logAppendTime: logAppendTimeMs, duplicate } = result;
    const endOffset = lastOffset + 1;
    eventLoop.handleNow({ type: 'appended', partition, produce, baseOffset, endOffset, logAppendTimeMs, duplicate });
    if (!duplicate) metrics.appended(partition.topic, endOffset - baseOffset, produce.sizeInBytes);
    // Replicate while the local sync is still running, so that acks=all costs the slower of two syncs, not their sum.
    // This is safe because a log that may have lost a suffix never continues in its leader epoch (replication.md, R7).
    notifyFollowers(partition);
    this.#awaitStable(partition, log, result, () => token.written());
  }

  /** Appends the leader's batches unchanged. */
  #appendAsFollower(partition: ReplicaPartition, handle: number, data: InboundBatches): void {
    const { eventLoop, logger, metrics, diskSpace, onFailed } = this.options;
    const log = this.options.logs.opened.onlineLog(partition);
    if (this.options.hungDisks?.isHung(partition) === true) {
      eventLoop.handleNow({ type: 'followEnded', partition, handle });
      return;
    }
    if (diskSpace?.writeError(partition, data.bytes.length) !== undefined) {
      this.#replication?.acknowledge(partition, handle, true);
      eventLoop.handleNow({ type: 'followEnded', partition, handle });
      return;
    }
    let result;
    try {
      // A follower changes nothing in the batches, and drops them from memory once they are written.
      const { expiredRequestsEndOffset } = data;
      result = log.appendAsFollower(data.bytes as Buffer, { ownsBuffer: true, expiredRequestsEndOffset });
    } catch (caught) {
      if (caught instanceof InvariantError) throw caught;
      const error = toBarnabasError(caught);
      if (error.errorName === 'KAFKA_STORAGE_ERROR') {
        onFailed(partition, error);
        return;
      }
      logger.warn("Failed to append the leader's batches to the follower's log", {
        action:
          "no action is needed, because the follower fetches them again; if this recurs, check the leader's network and disk",
        topic: partition.topic,
        partition: partition.partition,
        leader: partition.leader,
        error: error.message,
      });
      eventLoop.handleNow({ type: 'followEnded', partition, handle });
      return;
    }
    data.taken = true;
    eventLoop.handleNow({ type: 'replicated', partition, handle, endOffset: result.lastOffset + 1 });
    metrics.replicatedIn(data.bytes.length);
    this.#awaitStable(partition, log, result, () => data.release());
  }

  #awaitStable(partition: ReplicaPartition, log: LogStatus, append: AppendResult, release: () => void): void {
    const { eventLoop, hungDisks, onFailed } = this.options;
    const written = hungDisks?.releaseIfHung(partition, release) ?? release;
    // The handlers catch their own faults, because a `catch` would add a promise to every append.
    append.stable.then(
      () => {
        try {
          written();
          // One coalesced write makes many appends stable. The first of them reports on behalf of all.
          const endOffset = log.stableEndOffset;
          if (endOffset > partition.stableEndOffset) eventLoop.take({ type: 'stable', partition, endOffset });
        } catch (fault) {
          eventLoop.fail(fault);
        }
      },
      (error: unknown) => {
        try {
          written();
          onFailed(partition, toBarnabasError(error));
        } catch (fault) {
          eventLoop.fail(fault);
        }
      },
    );
  }

  // --- leader effects ---

  #replicasMoved(partition: ReplicaPartition): void {
    this.options.logs.opened.replicasMoved(partition);
    notifyFollowers(partition);
  }

  #position(partition: ReplicaPartition, follow: Follow, sink: FollowSink): void {
    const log = this.options.logs.opened.onlineLog(partition);
    const found = log.endOffsetForEpoch(follow.lastEpoch);
    const position = positionOf(partition, follow, found);
    if (position.kind !== 'agreed' && partition.isOutdatedBy(follow, found?.endOffset)) {
      return this.options.onFailed(partition, replicaErrors.outdatedLeader(partition, follow.brokerId));
    }
    sink.positioned(position);
  }

  #isrChanged(partition: ReplicaPartition, from: readonly number[]): void {
    const { metrics, aggregatedLog } = this.options;
    const { topic, isr } = partition;
    const left = from.filter((id) => !isr.includes(id));
    const joined = isr.filter((id) => !from.includes(id));
    metrics.isrChanged(joined.length > 0, left.length > 0);
    aggregatedLog.info('ISR changed', {
      topic,
      partition: partition.partition,
      leaderEpoch: partition.leaderEpoch,
      joined: joined.join(','),
      left: left.join(','),
      isr: isr.join(','),
    });
  }

  // --- follower effects ---

  #sendFollow(partition: ReplicaPartition, handle: number): void {
    const log = this.options.logs.opened.onlineLog(partition);
    const { latestEpoch: lastEpoch, tombstonesExpiredTo, tier, losses } = log;
    const openTransactionOffsets = log.openTransactions().map(({ firstOffset }) => firstOffset);
    const { leaderEpoch, partitionEpoch, logStartOffset, logEndOffset } = partition;
    const query = { leaderEpoch, partitionEpoch, lastEpoch, logStartOffset, logEndOffset, openTransactionOffsets };
    const hasRemoteStorage = tier?.canAdoptRemotePart === true;
    this.#replication?.sendFollow(partition, handle, { ...query, tombstonesExpiredTo, hasRemoteStorage, losses });
  }

  #pause(partition: ReplicaPartition, handle: number, attempt: number): void {
    const { timers, eventLoop, diskSpace, hungDisks } = this.options;
    const backoffMs = hungDisks?.isHung(partition) === true ? HUNG_PAUSE_MS : growingPauseMs(FOLLOW_BACKOFF, attempt);
    const pauseMs = diskSpace?.writeError(partition, 0) === undefined ? backoffMs : FULL_PAUSE_MS;
    timers.afterPause(pauseMs, () => eventLoop.take({ type: 'paused', partition, handle }));
  }
}

/** Notifies followers that the leader's log end, high watermark or log start has moved. */
function notifyFollowers({ leading }: ReplicaPartition): void {
  if (leading?.hasFollowers !== true) return;
  for (const { sink } of leading.followers()) sink?.moved();
}
