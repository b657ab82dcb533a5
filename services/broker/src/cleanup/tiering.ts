/**
 * Tiered storage. Every remote.log.manager.task.interval.ms, moves older segments of topics with remote.storage.enable
 * to remote storage. Leaders copy committed segments and delete expired objects. Every replica applies
 * local.retention.ms and local.retention.bytes to its own disk.
 *
 * After tiered storage is disabled, objects expire with retention, or immediately with remote.log.delete.on.disable.
 * The objects of a deleted topic are removed. @barnabas/log (tier/) decides what may be copied and dropped.
 */
import { DestructionRule } from '@barnabas/common';
import type { DestructionPermit, DestructionReason, Metrics, SetAsideDecision } from '@barnabas/common';
import { destructionTarget, requestedBelow } from '@barnabas/log';
import type { LogTier, RemoteStore, TopicPartition, MaintainableLog } from '@barnabas/log';
import type { ImageChanges } from '@barnabas/metadata';
import type { ReplicaPartition } from '../replicas/replica-driver.js';
import type { TopicConfigs } from '../metadata/topic-configs.js';
import type { CleanupLogs } from './cleanup-logs.js';
import { Pacer } from './pacer.js';
import { PartitionTask } from './partition-task.js';
import type { Job, Outcome, TaskEnvironment } from './partition-task.js';

type Remote = Pick<RemoteStore, 'segments' | 'deleteAll'>;

export interface TieringOptions extends TaskEnvironment {
  readonly nodeId: number;
  /** Undefined without remote.log.storage.location. */
  readonly remote: Remote | undefined;
  readonly logs: CleanupLogs;
  readonly configs: Pick<TopicConfigs, 'logConfig'>;
  readonly intervalMs: number;
  readonly maxBytesPerSecond: number;
  readonly metrics: Metrics;
}

/**
 * The tiering mode of a partition:
 *   copy      segments are copied, then removed from the local disk
 *   keep      nothing is copied; existing objects expire with retention
 *   give-up   records that are only in remote storage are deleted, and then all objects
 */
type Mode = 'copy' | 'keep' | 'give-up';

/** After copying this many bytes, a partition with a backlog yields to the others. */
const STEP_BYTES = 64 * 1024 * 1024;

export class Tiering {
  readonly task: PartitionTask;
  readonly #pacer: Pacer;
  /** The leader epoch in which the objects of a partition were listed. */
  readonly #epochs = new WeakMap<ReplicaPartition, number>();
  readonly #withoutObjects = new WeakSet<ReplicaPartition>();
  /** Deleted partitions whose objects are to be removed in the next run. */
  readonly #deleted = new Map<TopicPartition, DestructionPermit>();
  readonly #rule: DestructionRule;

  constructor(private readonly options: TieringOptions) {
    this.#rule = new DestructionRule(options);
    this.#pacer = new Pacer(options.maxBytesPerSecond, options);
    this.task = new PartitionTask({
      ...options,
      name: 'tiering',
      select: () => this.#select(),
      run: (partition, job) => this.#run(partition, job),
      failure: {
        message: 'Failed to move segments to remote storage',
        action: 'check remote storage; the copy is retried after remote.log.manager.task.interval.ms',
      },
    });
    if (options.remote === undefined) return;
    options.metrics.sampled(
      {
        name: 'barnabas_remote_copy_lag_bytes',
        help: 'Bytes of closed segments that this leader has not yet copied to remote storage (RemoteCopyLagBytes).',
      },
      () => this.#lagBytes(),
    );
  }

  /** Does not wait for requests to remote storage. */
  stop(): void {
    this.#pacer.stop();
    void this.task.stop();
  }

  /** Deletes objects only for records that delete a topic: a snapshot that lacks one may be damaged. */
  metadataChanged({ removedTopics, isSnapshot = false }: ImageChanges): void {
    if (this.options.remote === undefined) return;
    for (const { id: topicId, name: topic, partitions } of removedTopics.values()) {
      const reason: DestructionReason = isSnapshot
        ? { kind: 'unknown', detail: 'a metadata snapshot lacks the topic' }
        : { kind: 'requested', request: 'DeleteTopics', scope: { id: topicId } };
      partitions.forEach(({ replicas }, partition) => {
        if (!replicas.includes(this.options.nodeId)) return;
        const log = { topic, topicId, partition };
        const decision = this.#rule.decide(destructionTarget('tiered-objects', log), reason);
        if (decision.verdict === 'set-aside') return void this.#reportKept(log, decision);
        // Repeat the deletion in the next run, because an upload may be in flight.
        this.#deleted.set(log, decision);
        this.#removeObjects(log, decision);
      });
    }
  }

  async #reportKept(log: TopicPartition, decision: SetAsideDecision): Promise<void> {
    const objects = await this.options.remote?.segments(log).catch(() => undefined);
    if (objects?.length !== 0) this.#rule.reportSetAside(decision, `the objects whose names contain ${log.topicId}`);
  }

  #removeObjects(log: TopicPartition, permit: DestructionPermit): void {
    this.options.remote?.deleteAll(log, permit).catch((error: unknown) => {
      this.#deleted.set(log, permit);
      this.options.logger.warn('Failed to remove the objects of a deleted topic from remote storage', {
        action: `check remote storage; removal is retried until the broker stops, after which you must delete the objects whose names contain ${log.topicId}`,
        topic: log.topic,
        partition: log.partition,
        error,
      });
    });
  }

  #modeOf({ topic }: ReplicaPartition): Mode {
    const config = this.options.configs.logConfig(topic);
    if (config.remoteStorageEnable !== true) return config.remoteLogDeleteOnDisable === true ? 'give-up' : 'keep';
    // A compacted topic can inherit remote.storage.enable from the broker's defaults.
    return config.remoteLogCopyDisable === true || config.cleanupPolicy.includes('compact') ? 'keep' : 'copy';
  }

  async #select(): Promise<readonly ReplicaPartition[]> {
    const { logs, remote } = this.options;
    const deleted = [...this.#deleted];
    this.#deleted.clear();
    for (const [log, permit] of deleted) this.#removeObjects(log, permit);
    const isCopied = (partition: ReplicaPartition): boolean => this.#modeOf(partition) === 'copy';
    const selected = await logs.select((partition) => {
      if (isCopied(partition)) return true;
      if (remote === undefined) return false;
      if (this.#modeOf(partition) === 'give-up') return true;
      return partition.isLeader && partition.logEndOffset > 0 && !this.#withoutObjects.has(partition);
    });
    return [...selected.filter(isCopied), ...selected.filter((partition) => !isCopied(partition))];
  }

  async #run(partition: ReplicaPartition, job: Job): Promise<Outcome> {
    const { logs, remote } = this.options;
    if (remote === undefined) {
      return { blockedBy: 'the topic has remote.storage.enable=true: set remote.log.storage.location on this broker' };
    }
    const log = await logs.open(partition);
    const tier = log?.tier;
    if (log === undefined || tier === undefined) return 'done';
    if (this.#epochs.get(partition) !== partition.leaderEpoch) tier.leadershipMoved();
    this.#epochs.set(partition, partition.leaderEpoch);
    const mode = this.#modeOf(partition);
    if (mode === 'copy') return this.#move(partition, tier, job);
    if (mode === 'give-up') await this.#disableTiering(partition, log, tier, remote);
    else if (partition.isLeader) await this.#expire(partition, tier, remote);
    return 'done';
  }

  async #move(partition: ReplicaPartition, tier: LogTier, job: Job): Promise<Outcome> {
    const { logs, clock, logger } = this.options;
    const { topic, isLeader, lastStableOffset: maxOffset } = partition;
    this.#withoutObjects.delete(partition);
    const throttle = (bytes: number): Promise<void> => this.#pacer.take(bytes).then(job.progressed);
    let copied = 0;
    try {
      if (isLeader) copied = await tier.copy({ maxOffset, maxBytes: STEP_BYTES, pace: throttle });
    } finally {
      // Run even if uploads fail: segments already in remote storage can still be removed locally, or expire.
      const dropped = await tier.applyLocalRetention({
        now: clock.now(),
        expiry: clock,
        highWatermark: partition.highWatermark,
      });
      if (dropped.droppedSegments > 0) {
        logger.debug('Deleted local segments that exceeded local retention', {
          topic,
          partition: partition.partition,
          ...dropped,
        });
      }
      if (isLeader) await tier.deleteExpired();
    }
    if (copied >= STEP_BYTES) return 'more';
    const blockedBy = logs.hangingTransaction(partition);
    return blockedBy !== undefined && isLeader && tier.uncopiedBytes > 0 ? { blockedBy } : 'done';
  }

  /** Any topic may have been tiered before this broker started, so each led partition is listed once. */
  async #expire(partition: ReplicaPartition, tier: LogTier, remote: Remote): Promise<void> {
    if (!tier.isUsed) {
      // The topic may never have been tiered, so a failure is not a stall. barnabas_remote_errors_total counts it.
      const objects = await remote.segments(partition).catch(() => undefined);
      if (objects?.length === 0) this.#withoutObjects.add(partition);
      if (objects === undefined || objects.length === 0) return;
    }
    await tier.deleteExpired();
  }

  /** Replicas keep different amounts of local data, so start the log at an offset that all of them have. */
  async #disableTiering(
    partition: ReplicaPartition,
    log: MaintainableLog,
    tier: LogTier,
    remote: Remote,
  ): Promise<void> {
    const followers = [...(partition.leading?.followers() ?? [])].map(({ logStartOffset }) => logStartOffset);
    const start = Math.max(tier.localStartOffset, Math.min(partition.highWatermark, Math.max(...followers)));
    if (start > log.logStartOffset) {
      await log.deleteRecordsBefore(start, requestedBelow(log, 'remote.log.delete.on.disable', start));
      this.options.logs.reportLogStart(partition, log);
    }
    if (!partition.isLeader || this.#withoutObjects.has(partition)) return;
    // The setting may have changed while the log start moved.
    const decision = this.#rule.decide(
      destructionTarget('tiered-objects', partition),
      this.#modeOf(partition) === 'give-up'
        ? { kind: 'requested', request: 'remote.log.delete.on.disable', scope: { id: partition.topicId } }
        : { kind: 'unknown', detail: 'remote.log.delete.on.disable no longer applies' },
    );
    if (decision.verdict !== 'destroy') return;
    await remote.deleteAll(partition, decision).finally(() => tier.leadershipMoved());
    this.#withoutObjects.add(partition);
  }

  #lagBytes(): number {
    const { logs } = this.options;
    let bytes = 0;
    for (const partition of logs.partitions()) {
      if (!partition.isLeader || this.#modeOf(partition) !== 'copy') continue;
      bytes += logs.opened(partition)?.tier?.uncopiedBytes ?? 0;
    }
    return bytes;
  }
}
