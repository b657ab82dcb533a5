/**
 * Compacts the replicas of topics with cleanup.policy=compact: every log.cleaner.backoff.ms, the dirtiest first, and no
 * faster than log.cleaner.io.max.bytes.per.second. @barnabas/log decides what is due and does the work.
 */
import type { MemoryBudget } from '@barnabas/common';
import { BYTES_PER_KEY, KeyMap } from '@barnabas/log';
import type { CompactionInput, MaintainableLog } from '@barnabas/log';
import { supports } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import type { ReplicaPartition } from '../replicas/replica-driver.js';
import type { TopicConfigs } from '../metadata/topic-configs.js';
import type { CleanupLogs } from './cleanup-logs.js';
import { Pacer } from './pacer.js';
import { PartitionTask } from './partition-task.js';
import type { Job, Outcome, TaskEnvironment } from './partition-task.js';

export interface LogCleanerOptions extends TaskEnvironment {
  readonly logs: CleanupLogs;
  readonly configs: Pick<TopicConfigs, 'logConfig'>;
  readonly image: () => MetadataImage;
  readonly intervalMs: number;
  readonly maxBytesPerSecond: number;
  /** Size of the key map. A log with more keys takes several passes. */
  readonly maxMapBytes: number;
  readonly memory: MemoryBudget;
}

/** Map slots per offset, so that the map does not fill up even if every record has a distinct key. */
const MAP_SLACK = 1.5;
/** The share of maxMapBytes for a job that starts while a long one is still running. */
const SIDE_MAP_SHARE = 1 / 8;
/** The share of the budget's unpinned memory that a map may take, and the size that it may always have. */
const BUDGET_SHARE = 1 / 8;
const MIN_MAP_BYTES = 1024 * 1024;

export class LogCleaner {
  readonly task: PartitionTask;
  readonly #pacer: Pacer;

  constructor(private readonly options: LogCleanerOptions) {
    this.#pacer = new Pacer(options.maxBytesPerSecond, options);
    this.task = new PartitionTask({
      ...options,
      name: 'compaction',
      select: () => this.#select(),
      run: (partition, job) => this.#clean(partition, job),
      failure: {
        message: 'Failed to compact partition',
        action: 'check the disk; compaction is retried after log.cleaner.backoff.ms',
      },
    });
  }

  stop(): Promise<void> {
    this.#pacer.stop();
    return this.task.stop();
  }

  async #select(): Promise<readonly ReplicaPartition[]> {
    const { logs, configs } = this.options;
    const compacted = await logs.select(({ topic }) => configs.logConfig(topic).cleanupPolicy.includes('compact'));
    return compacted
      .map((one) => ({ one, ratio: logs.opened(one)?.compactionPlan(this.#inputOf(one))?.dirtyRatio ?? 0 }))
      .sort((a, b) => b.ratio - a.ratio)
      .map(({ one }) => one);
  }

  #inputOf(partition: ReplicaPartition): CompactionInput {
    return {
      now: this.options.clock.now(),
      expiry: this.options.clock,
      highWatermark: partition.lastStableOffset,
      followersEndOffset: () => followersEndOffset(partition),
      mayRemoveMarkers: supports(this.options.image(), 'markerCompaction'),
    };
  }

  async #clean(partition: ReplicaPartition, job: Job): Promise<Outcome> {
    const { logs, logger, memory } = this.options;
    const log = await logs.open(partition);
    if (log === undefined) return 'done';
    await log.closeSegmentIfDue(this.#inputOf(partition));
    const input = this.#inputOf(partition);
    const plan = log.compactionPlan(input);
    if (plan?.isDue === true) {
      const mapBytes = this.#mapBytes(plan.to - plan.from, job);
      const keys = new KeyMap(mapBytes);
      const holder = memory.holder('storage');
      holder.charge(mapBytes);
      const result = await log
        .compact({
          ...input,
          keys,
          pace: (bytes) => this.#pacer.take(bytes).then(job.progressed),
          isOver: () => this.task.isStopped,
        })
        .finally(() => holder.close());
      logger.debug('Compacted log', { topic: partition.topic, partition: partition.partition, ...result });
    }
    const blockedBy = this.#blockingReason(partition, log);
    return blockedBy === undefined ? 'done' : { blockedBy };
  }

  #mapBytes(offsets: number, { isAlone }: Job): number {
    const { maxMapBytes, memory } = this.options;
    const unpinnedBytes = memory.limitBytes - memory.pinnedBytes;
    const maxBytes = Math.min(
      isAlone ? maxMapBytes : maxMapBytes * SIDE_MAP_SHARE,
      Math.max(MIN_MAP_BYTES, unpinnedBytes * BUDGET_SHARE),
    );
    return Math.min(Math.floor(maxBytes), Math.ceil(offsets * MAP_SLACK) * BYTES_PER_KEY);
  }

  #blockingReason(partition: ReplicaPartition, log: MaintainableLog): string | undefined {
    const { highWatermark, lastStableOffset } = partition;
    const hanging = this.options.logs.hangingTransaction(partition);
    const wanted =
      hanging === undefined ? undefined : log.compactionPlan({ ...this.#inputOf(partition), highWatermark });
    if (wanted?.isDue === true && wanted.to > Math.max(wanted.from, lastStableOffset)) return hanging;
    const { tier, config } = log;
    const isAbandoned = config.remoteLogDeleteOnDisable === true && config.remoteStorageEnable !== true;
    if (tier?.isUsed !== true || isAbandoned) return undefined;
    return `records below offset ${tier.localStartOffset} exist only in tiered storage and cannot be compacted, so tombstones are retained too; to delete those records, set remote.storage.enable=false and remote.log.delete.on.disable=true`;
  }
}

/**
 * Tombstones and markers are retained for the followers that are currently fetching. A disconnected follower does not hold them
 * back, and copies the log again if it has missed one (docs/protocols/replication.md, R9).
 */
function followersEndOffset({ leading }: ReplicaPartition): number {
  let lowest = Infinity;
  for (const { sink, logEndOffset } of leading?.followers() ?? []) {
    if (sink !== undefined) lowest = Math.min(lowest, logEndOffset);
  }
  return lowest;
}
