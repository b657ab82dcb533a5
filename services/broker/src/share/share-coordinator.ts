/**
 * The broker's share group coordinator. It runs a shard (share/core) for each partition of __share_group_state that the
 * broker leads.
 */
import type { ClusterRouter } from '@barnabas/client/internals';
import { ReadAheadMemory } from '@barnabas/common';
import type { MemoryBudget } from '@barnabas/common';
import type { LogConfig } from '@barnabas/log';
import type { ServerEnvironment } from '@barnabas/rpc';
import type { CoordinatorLog } from '../coordinator/coordinator-log.js';
import { Coordinator } from '../coordinator/coordinator.js';
import type { CoordinatorOptions, ShardLocation } from '../coordinator/coordinator.js';
import { loadShard } from '../coordinator/shard-loader.js';
import { ShareShard } from './core/index.js';
import type { ShareDefaults, TopicRetention } from './core/index.js';
import type { SendRecord } from './dead-letters.js';
import type { ShareMetrics } from './share-metrics.js';
import { SHARE_RECORDS, ShareRunner } from './share-runner.js';
import type { ShareRunnerOptions } from './share-runner.js';
import { RereadMemory } from './reread-memory.js';

export interface ShareCoordinatorOptions extends CoordinatorOptions {
  readonly defaults: ShareDefaults;
  readonly router: ClusterRouter<ServerEnvironment>;
  readonly sendDeadLetter: SendRecord;
  readonly sendReply: SendRecord;
  readonly metrics: ShareMetrics;
  readonly memory: MemoryBudget;
  /** Returns a topic's retention settings, as known to this broker. */
  readonly logConfig: (topic: string) => Pick<LogConfig, 'cleanupPolicy' | 'retentionMs' | 'retentionBytes'>;
}

export class ShareCoordinator extends Coordinator<ShareRunner> {
  readonly #readAheadMemory: ReadAheadMemory;
  readonly #rereadMemory: ShareRunnerOptions['rereadMemory'];

  constructor(private readonly options: ShareCoordinatorOptions) {
    super(options, 'shareGroups');
    this.#readAheadMemory = new ReadAheadMemory(options.memory);
    this.#rereadMemory = {
      deliveries: new RereadMemory(options.memory, 'queue-deliveries'),
      deadLetters: new RereadMemory(options.memory, 'queue-dead-letters'),
    };
    options.metrics.sample({
      groups: () => this.sum(({ size }) => size),
      consumers: () => this.sum(({ consumers }) => consumers),
      loading: () => this.loadingCount,
    });
  }

  protected async load(log: CoordinatorLog, { isCancelled }: ShardLocation): Promise<ShareRunner | undefined> {
    const { defaults, clock, timers } = this.options;
    const retentionOf = (topicId: string): TopicRetention => this.#retentionOf(topicId);
    const shard = new ShareShard(defaults, () => this.sum(({ size }) => size), retentionOf);
    if (!(await loadShard(shard, { log, codec: SHARE_RECORDS, clock, timers, isCancelled }))) return undefined;
    return new ShareRunner({
      ...this.options,
      shard,
      log,
      retentionOf,
      readAheadMemory: this.#readAheadMemory,
      rereadMemory: this.#rereadMemory,
    });
  }

  #retentionOf(topicId: string): TopicRetention {
    const topic = this.options.image().topics.withId(topicId)?.name;
    if (topic === undefined) return { retentionMs: Infinity, isUncertain: false };
    const { cleanupPolicy, retentionMs, retentionBytes } = this.options.logConfig(topic);
    const hasDeletePolicy = cleanupPolicy.includes('delete');
    return {
      retentionMs: hasDeletePolicy && retentionMs !== -1 ? retentionMs : Infinity,
      isUncertain: cleanupPolicy.includes('compact') || (hasDeletePolicy && retentionBytes !== -1),
    };
  }
}
