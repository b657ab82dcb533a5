/**
 * The operations on the files of this broker's logs. Operations are serialized per replica, so that a log is
 * never opened while it is being deleted. Appends are in replica-effects.ts.
 *
 * The core decides what to do, and this class reports the results back.
 */
import { InvariantError } from '@barnabas/common';
import type { DestructionPermit, Logger, Timers } from '@barnabas/common';
import { destructionTarget, requestedBelow } from '@barnabas/log';
import type { CopySource, LogManager, LogSummary, PartitionLog } from '@barnabas/log';
import { toBarnabasError } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import { decideDroppedRecords } from '../core/index.js';
import type { LeaderLog, LogCut } from '../core/index.js';
import type { AggregatingLogger } from './aggregating-logger.js';
import type { ReplicaPartition } from '../core/replica-partition.js';
import type { StrayLogs } from '../disks/stray-logs.js';
import type { TopicConfigs } from '../metadata/topic-configs.js';
import { OnlineLogs } from './online-logs.js';

const LOG_START_RETRY_MS = 1_000;

export interface ReplicaLogsOptions {
  readonly logs: LogManager;
  readonly configs: TopicConfigs;
  readonly logger: Logger;
  readonly timers: Timers;
  readonly aggregatedLog: AggregatingLogger;
  readonly strays: StrayLogs;
  /** The log has been opened, truncated or emptied: its offsets are known, and all of it is stable. */
  readonly onOpened: (partition: ReplicaPartition, log: PartitionLog) => void;
  /** Records below this offset have been deleted. */
  readonly onLogStart: (partition: ReplicaPartition, logStartOffset: number) => void;
  readonly onFailed: (partition: ReplicaPartition, error: BarnabasError) => void;
  readonly onFault: (fault: Error) => void;
}

export class ReplicaLogs {
  readonly opened = new OnlineLogs();
  /** The latest file operation of each replica, which the next operation waits for. */
  readonly #fileWork = new Map<string, Promise<void>>();

  constructor(private readonly options: ReplicaLogsOptions) {}

  open(partition: ReplicaPartition): void {
    const { logs, configs, onOpened } = this.options;
    this.#afterFileWork(partition, async () => {
      if (partition.log.kind !== 'opening') return;
      await this.#orFail(partition, async () => {
        const { mayRepairLog: acceptLoss, leaderEpoch } = partition;
        const isOutdated =
          partition.isKnownOutdated || (partition.isLossUnbounded && this.options.strays.isDisputed(partition));
        const options = { acceptLoss, isOutdated, leaderEpoch };
        const log = await logs.openLog(partition, configs.logConfig(partition.topic), options);
        this.opened.set(partition, log);
        onOpened(partition, log);
      });
    });
  }

  /** Describes the log, once pending file operations such as closing it have finished. */
  inspect(partition: ReplicaPartition): Promise<LogSummary> {
    const { logs, configs } = this.options;
    const inspect = async (): Promise<LogSummary> =>
      logs.inspectLog(partition, configs.logConfig(partition.topic), partition.leaderEpoch);
    return new Promise((resolve, reject) => this.#afterFileWork(partition, () => inspect().then(resolve, reject)));
  }

  /** Records that this replica was elected although other replicas may have committed records beyond its log end. */
  recordLoss(partition: ReplicaPartition): void {
    const { leaderEpoch } = partition;
    this.#modifyLog(partition, (log) => log.setLosses([...log.losses, { leaderEpoch, offset: log.logEndOffset }]));
  }

  truncate(partition: ReplicaPartition, to: number, leaderLog: LeaderLog): void {
    const { topic, partition: number, leader, leaderEpoch, logEndOffset } = partition;
    if (to < logEndOffset)
      this.options.aggregatedLog.info('Truncating follower log to the point where it diverges from the leader', {
        topic,
        partition: number,
        leader,
        leaderEpoch,
        from: logEndOffset,
        to,
      });
    this.#modifyLog(partition, async (log) => {
      // After an unclean election, compaction may have removed records in favor of later ones that are now truncated.
      const offset = to < Math.min(log.compactedTo, log.logEndOffset) ? Math.min(to, log.logStartOffset) : to;
      const permit = await this.#setAsideIfLastCopy(log, offset, leaderLog);
      await this.#lowerHighWatermark(log, offset);
      await log.truncateTo(offset, permit);
      // Last, so that an interrupted truncation is repeated.
      if (leaderLog.position.kind === 'afterLoss') await log.setLosses(leaderLog.position.loss.losses);
    });
  }

  /** Runs before a truncation. A crash would otherwise leave a log that ends below its checkpoint and counts as lost. */
  async #lowerHighWatermark(log: PartitionLog, offset: number): Promise<void> {
    if (offset >= log.highWatermark) return;
    log.noteHighWatermark(Math.max(offset, log.logStartOffset));
    await this.options.logs.checkpoint(log);
  }

  /** Sets aside and truncates, once, the records that a mirror's source does not have. */
  cut(partition: ReplicaPartition, { offset, endOffset = Infinity, leaderEpoch }: LogCut): void {
    const { logs } = this.options;
    this.#modifyLog(partition, async (log) => {
      // Appends of the previous leader epoch may be in flight, and an opened log counts as stable.
      await log.whenStable();
      if (log.latestEpoch >= leaderEpoch || log.logEndOffset <= offset) return;
      const decision = logs.rule.decide(
        destructionTarget('records', log, {
          startOffset: Math.max(offset, log.logStartOffset),
          endOffset: log.logEndOffset,
        }),
        { kind: 'unknown', detail: "the mirror's source does not have these records" },
      );
      const permit =
        decision.verdict === 'destroy'
          ? decision
          : logs.rule.reportSetAside(decision, await logs.copyAside(log, offset));
      await this.#lowerHighWatermark(log, offset);
      // Retention has passed the cut, but the source's records from there on must be copied. An empty log that
      // ends later than the truncated one has been continued since.
      const mustRestart = offset < log.logStartOffset && partition.isMirror && log.logEndOffset <= endOffset;
      if (mustRestart) await log.truncateFullyAndStartAt(offset, permit);
      else await log.truncateTo(Math.max(offset, log.logStartOffset), permit);
    });
  }

  /** Empties the log, which then starts at `startOffset`. */
  restart(partition: ReplicaPartition, startOffset: number, leaderLog: LeaderLog, source?: CopySource): void {
    const { topic, partition: number, leader, leaderEpoch, logStartOffset, logEndOffset } = partition;
    if (logEndOffset > logStartOffset) {
      this.options.logger.warn("Resetting follower log because it cannot be continued from the leader's log", {
        action:
          'no action is needed if the broker was down for longer than retention.ms, local.retention.ms or delete.retention.ms; otherwise check for unclean elections and lost disks',
        topic,
        partition: number,
        leader,
        leaderEpoch,
        held: `${logStartOffset} to ${logEndOffset}`,
        at: startOffset,
      });
    }
    this.#modifyLog(partition, async (log) => {
      const permit = await this.#setAsideIfLastCopy(log, log.logStartOffset, leaderLog);
      await log.truncateFullyAndStartAt(startOffset, permit, source);
      const { loss } = leaderLog.position;
      if (loss !== undefined) await log.setLosses(loss.losses);
    });
  }

  /** Runs before a follower drops its records from `offset` on. If it rejects, the replica goes offline unchanged. */
  async #setAsideIfLastCopy(log: PartitionLog, offset: number, leaderLog: LeaderLog): Promise<DestructionPermit> {
    const { logs, strays } = this.options;
    const { rule } = logs;
    const { decision, isPrecaution } = decideDroppedRecords(log, offset, leaderLog, strays.isDisputed(log));
    rule.record(decision);
    if (decision.verdict === 'destroy') return decision;
    const expiry = isPrecaution ? strays.expiry : undefined;
    const { target } = decision;
    try {
      return rule.reportSetAside(
        decision,
        await logs.copyAside(log, target.startOffset, expiry?.keepMs),
        expiry?.action,
      );
    } catch (error) {
      if (!isPrecaution || toBarnabasError(error).facts?.['kind'] !== 'no-space') throw error;
      // These records may be what fills the disk, in which case no retry could succeed.
      const fallback = rule.decide(target, { kind: 'never-committed', committedEndOffset: log.highWatermark });
      if (fallback.verdict !== 'destroy') throw error;
      this.options.logger.warn('Truncating records above the high watermark without a copy, because the disk is full', {
        action: "free disk space; the records were not committed, unless a leader's disk was restored from a snapshot",
        topic: log.topic,
        partition: log.partition,
        offsets: `${target.startOffset ?? 0} to ${log.logEndOffset - 1}`,
      });
      return fallback;
    }
  }

  /** Advances the log start offset. The log allows this while in use, so it is not queued as a file operation. */
  followLogStart(partition: ReplicaPartition, logStartOffset: number, isRetry = false): void {
    const { onLogStart, onFault, logger, timers } = this.options;
    const { topic, partition: number, leaderEpoch } = partition;
    const log = this.opened.get(partition);
    log?.deleteRecordsBefore(logStartOffset, requestedBelow(log, "the leader's log start offset", logStartOffset)).then(
      () => onLogStart(partition, log.logStartOffset),
      (error: unknown) => {
        if (error instanceof InvariantError) return onFault(error);
        // The core retries after a truncation or a reopening, but a failed checkpoint leaves the log online. The error
        // of a closed log has no cause.
        const { errorName, cause } = toBarnabasError(error);
        if (errorName !== 'KAFKA_STORAGE_ERROR' || cause === undefined || log.offline !== undefined) return;
        const action = 'check the disk; the broker retries, and DeleteRecords waits for it';
        if (!isRetry) logger.warn('Failed to store the log start offset', { topic, partition: number, error, action });
        timers.after(LOG_START_RETRY_MS, () => {
          const isCurrent = this.opened.get(partition) === log && partition.leaderEpoch === leaderEpoch;
          if (isCurrent && partition.log.kind === 'online') this.followLogStart(partition, logStartOffset, true);
        });
      },
    );
  }

  /** Closes a log that cannot be used. Its files stay until other replicas are known to have the records in them. */
  takeOffline(partition: ReplicaPartition): void {
    const { log } = partition;
    this.options.logger.error('Partition is offline', {
      action:
        partition.replicas.length > 1
          ? 'check its disk; the replica recovers automatically once other replicas have all its records, and other partitions are unaffected'
          : 'check its disk, and restart the broker once the disk is healthy; other partitions are unaffected',
      ...(log.kind === 'offline' && log.lost !== undefined
        ? {
            unlessReplaced: `restore the directory if you have a copy, then accept any remaining loss with "barnabas leader-election --type unclean --topic ${partition.topic} --partition ${partition.partition}"`,
          }
        : {}),
      topic: partition.topic,
      partition: partition.partition,
      reason: log.kind === 'offline' ? log.reason : log.kind,
    });
    this.#afterFileWork(partition, () => this.#forget(partition, (logs) => logs.closeLog));
  }

  /** With `keepFiles`, the files are moved aside and reused if the partition reappears. */
  delete(partition: ReplicaPartition, keepFiles: boolean): void {
    const log = this.opened.get(partition) ?? partition;
    const remove = this.options.strays.planRemoval(log, !keepFiles, keepFiles, partition.matchedLeaderEpoch);
    this.#afterFileWork(partition, () => this.#forget(partition, () => remove));
  }

  /** Moves a corrupt log aside, so that the replica can be copied from its leader. */
  replace(partition: ReplicaPartition): void {
    const { strays, logger } = this.options;
    const options = {
      isDamaged: true,
      reasonIfFull: strays.reasonToRefetch(partition),
      leader: partition.leader,
    } as const;
    const remove = (logs: LogManager): Promise<void> =>
      logs.deleteLog(partition.topicId, partition.partition, options).catch((thrown: unknown) => {
        const error = toBarnabasError(thrown);
        if (error.facts?.['kind'] !== 'no-space') throw thrown;
        const action = 'free disk space, or reassign the replica; the broker retries';
        logger.error('Cannot replace a damaged log', {
          topic: partition.topic,
          partition: partition.partition,
          error,
          action,
        });
      });
    this.#afterFileWork(partition, () => this.#forget(partition, (logs) => () => remove(logs)));
  }

  /** Resolves when the pending file operations have finished. */
  async settled(): Promise<void> {
    await Promise.all(this.#fileWork.values());
  }

  #modifyLog(partition: ReplicaPartition, modify: (log: PartitionLog) => Promise<void>): void {
    this.#afterFileWork(partition, async () => {
      const log = this.opened.get(partition);
      if (log === undefined || partition.log.kind !== 'opening') return;
      await this.#orFail(partition, async () => {
        await modify(log);
        this.options.onOpened(partition, log);
      });
    });
  }

  async #orFail(partition: ReplicaPartition, step: () => Promise<void>): Promise<void> {
    try {
      await step();
    } catch (error) {
      if (error instanceof InvariantError) this.options.onFault(error);
      else this.options.onFailed(partition, toBarnabasError(error));
    }
  }

  async #forget(
    partition: ReplicaPartition,
    modify: (logs: LogManager) => (topicId: string, partition: number) => Promise<void>,
  ): Promise<void> {
    this.opened.delete(partition);
    const { logs, logger } = this.options;
    try {
      await modify(logs).call(logs, partition.topicId, partition.partition);
    } catch (error) {
      logger.warn('Failed to close or remove the files of a partition', {
        action: 'check the disk; the files of a deleted topic are removed at the next start',
        topic: partition.topic,
        partition: partition.partition,
        error,
      });
    }
  }

  /** Serializes the file operations of one replica. */
  #afterFileWork(partition: ReplicaPartition, step: () => Promise<void>): void {
    const key = `${partition.topicId}-${partition.partition}`;
    const work: Promise<void> = (this.#fileWork.get(key) ?? Promise.resolve()).then(step).finally(() => {
      if (this.#fileWork.get(key) === work) this.#fileWork.delete(key);
    });
    this.#fileWork.set(key, work);
  }
}
