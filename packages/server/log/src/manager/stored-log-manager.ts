/**
 * The open logs of one directory, and what they share: the tail cache, memory accounts and periodic checkpoints. It does
 * not decide which logs should exist: the broker compares storedLogs() with its metadata.
 */
import { deferred, DestructionRule, partitionDataId, ShrinkableMemory } from '@barnabas/common';
import type { Timer } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { levelStoreFactory } from '@barnabas/store';
import type { DiskSpace } from '@barnabas/store';
import { ProducerMemory } from '../state/producer-memory.js';
import type { Checkpoints } from '../checkpoints/checkpoints.js';
import { DeletedLogs } from '../copies/deleted-logs.js';
import type { LogConfig } from '../api/log-config.js';
import { parseDirectoryName } from '../format/directory-names.js';
import { DEFAULT_LOG_LIMITS } from '../api/log-limits.js';
import { logMetrics } from '../storage/log-metrics.js';
import type { LogMetrics } from '../storage/log-metrics.js';
import { LogOpener } from '../partition/log-opener.js';
import { TierInspector } from '../partition/tier-inspector.js';
import { DirectoryRepairs } from '../repair/directory-repairs.js';
import { StateCheckpointer } from '../checkpoints/state-checkpointer.js';
import { closedLog, rethrowFor } from '../storage/storage-errors.js';
import { isCorruption } from '../storage/stored-ranges.js';
import type { StoredPartitionLog } from '../partition/stored-partition-log.js';
import { TailCache } from '../read/tail-cache.js';
import type { LogSummary, PartitionLog } from '../api/partition-log.js';
import type {
  DeleteLogOptions,
  DescribedLog,
  LogDirectory,
  LogManagerOptions,
  LogManagerStats,
  OpenLogOptions,
  StoredLog,
} from '../api/manager-options.js';
import type { LogLimits } from '../api/log-limits.js';
import type { LogId, TopicPartition } from '../api/topic-partition.js';
import { DirectoryStorage } from '../storage/directory-storage.js';
import { PartitionStorage } from '../storage/partition-storage.js';
import { AbsentLogs } from './absent-logs.js';
import type { LogEnvironment } from '../partition/log-parts.js';

export async function openDirectory(options: LogManagerOptions): Promise<StoredLogManager> {
  // A full journal starts to flush before the manager exists.
  const created = deferred<StoredLogManager>();
  let manager: StoredLogManager | undefined = undefined;
  const files = await DirectoryStorage.open(options, {
    onFlushFailed: (location, error) => void created.promise.then((owner) => owner.flushFailed(location, error)),
    onChanged: (location) => manager?.states.changed(location),
    beforeReplay: async (location) => (await created.promise).flushUnopened(location),
    checkReplay: async (location) => (await created.promise).checkReplay(location),
    onLost: (location) => manager?.valuesLost(location),
    permitUnclaimed: async (names) => manager?.absent.permitUnclaimed(names),
  });
  manager = new StoredLogManager(options, files);
  created.resolve(manager);
  await manager.deleted.sweep();
  return manager;
}

/**
 * A segment's space is freed as a whole. If compaction keeps part of it, that part is copied first, and the copy must
 * fit in the 5% of the disk that brokers reserve.
 */
const MIN_SEGMENTS_PER_DISK = 40;
const MIN_SEGMENT_BYTES = 1024 * 1024;

/** State checkpoints follow a change within a tenth of the interval of the other checkpoints. */
const STATE_ROUNDS_PER_INTERVAL = 20;

/** An open log can move to another directory, which then handles its repairs. */
const repairsByDirectory = new WeakMap<DirectoryStorage, DirectoryRepairs>();

interface OpenLog {
  readonly log: StoredPartitionLog;
  readonly storage: PartitionStorage;
}

export class StoredLogManager {
  readonly directory: string;
  readonly checkpoints: Checkpoints;
  readonly rule: DestructionRule;
  readonly deleted: DeletedLogs;
  readonly states: StateCheckpointer;
  readonly repairs: DirectoryRepairs;
  readonly absent: AbsentLogs;
  /** By topic id and partition. A move hands an entry to another directory. */
  readonly openLogs = new Map<string, OpenLog>();
  readonly #limits: LogLimits;
  readonly #cache: TailCache;
  readonly #producerMemory: ProducerMemory;
  readonly #keyMemory: ShrinkableMemory;
  readonly #opener: LogOpener;
  readonly #tierInspector: TierInspector;
  readonly #metrics: LogMetrics;
  #checkpointTimer: Timer | undefined;
  #closed = false;
  /** Whether an offline log was closed or deleted since startup. It may have lost unsynced writes. */
  #hasFailed = false;

  constructor(
    private readonly options: LogManagerOptions,
    readonly files: DirectoryStorage,
  ) {
    this.directory = options.directory;
    this.rule = new DestructionRule(options);
    this.checkpoints = files.checkpoints;
    const { totalBytes = Infinity } = this.diskNow(options.directory) ?? {};
    const maxSegmentBytes = Math.max(MIN_SEGMENT_BYTES, totalBytes / MIN_SEGMENTS_PER_DISK);
    this.#limits = { ...DEFAULT_LOG_LIMITS, maxSegmentBytes, ...options.limits };
    this.#cache = new TailCache(this.#limits.tailCacheBytes, options.memory);
    this.#producerMemory = new ProducerMemory(options.memory);
    this.#keyMemory = new ShrinkableMemory(options.memory, 'cache', () => {
      for (const log of this.logs()) log.clearKeyCache();
      this.#keyMemory.set(0);
    });
    this.#metrics = logMetrics(options.metrics);
    this.deleted = new DeletedLogs(files, this.rule);
    this.states = new StateCheckpointer({
      ...options,
      checkpoints: files.checkpoints,
      stores: files.journal,
      logAt: (location) => this.#logAt(location),
      quietMs: this.#limits.checkpointIntervalMs / STATE_ROUNDS_PER_INTERVAL,
    });
    this.#tierInspector = new TierInspector(options);
    this.#opener = new LogOpener(files, (loss) => this.repairs.reportLoss(loss));
    this.absent = new AbsentLogs(files, this);
    this.repairs = new DirectoryRepairs(files, (id) => {
      this.#checkOpen();
      return this.log(id)?.repair;
    });
    repairsByDirectory.set(files, this.repairs);
    this.#scheduleCheckpoint();
  }

  openLog(partition: TopicPartition, config: LogConfig, options: OpenLogOptions = {}): Promise<PartitionLog> {
    const { files } = this;
    return files.runSerialized(partition, async () => {
      this.#checkOpen();
      const known = this.log(partition);
      if (known !== undefined) return known;
      files.checkOwned(partition);
      const location = files.locationOf(partition);
      await this.deleted.restoreStray(partition, location);
      const opened = await this.repairs.open(partition, options, async () => {
        const storage = new PartitionStorage(files, partition);
        const environment = this.#environment(partition, storage);
        return { storage, log: await this.#opener.open({ partition, config, options, storage, environment }) };
      });
      this.openLogs.set(partitionDataId(partition), opened);
      if (files.journal.pool.isOpen(location)) this.states.changed(location);
      return opened.log;
    });
  }

  inspectLog(partition: TopicPartition, leaderEpoch: number, isTiered = false): Promise<LogSummary> {
    return this.files.runSerialized(partition, async () => {
      this.#checkOpen();
      this.files.checkOwned(partition);
      const log = this.log(partition);
      if (log?.offline !== undefined) throw log.offline;
      return log?.summary() ?? this.#opener.inspect(partition, leaderEpoch, isTiered ? this.#tierInspector : undefined);
    });
  }

  mayHaveLostFiles(partition: TopicPartition): Promise<boolean> {
    return this.files.runSerialized(partition, async () => {
      this.#checkOpen();
      return this.log(partition) === undefined && this.#opener.mayHaveLostFiles(partition);
    });
  }

  #environment(id: LogId, storage: PartitionStorage): LogEnvironment {
    const repairs = (): DirectoryRepairs => repairsByDirectory.get(storage.directory) ?? this.repairs;
    const { clock, timers, logger, remote } = this.options;
    return {
      clock,
      timers,
      logger,
      remote,
      storage,
      keyIndex: storage.keyIndex,
      fetcher: () => repairs().fetcher,
      requestRepair: (outline) => repairs().requestReopen(id, outline),
      metrics: this.#metrics,
      rule: this.rule,
      limits: this.#limits,
      tail: this.#cache.newTail(),
      producerMemory: this.#producerMemory,
      mayUseValueFiles: this.options.mayUseValueFiles ?? (() => true),
      mayUseStateCheckpoints: this.options.mayUseStateCheckpoints ?? (() => true),
      onStateChanged: (log) => this.states.changed(this.files.locationOf(log)),
      onOffline: (log, error) => this.options.onOffline?.(log, error),
    };
  }

  log(id: LogId): StoredPartitionLog | undefined {
    return this.openLogs.get(partitionDataId(id))?.log;
  }

  logs(): readonly StoredPartitionLog[] {
    return [...this.openLogs.values()].map(({ log }) => log);
  }

  closeLog(id: LogId): Promise<void> {
    return this.files.runSerialized(id, async () => {
      const log = this.log(id);
      if (log === undefined) return;
      try {
        await log.close();
        await this.checkpoints.writeOffsets([log]);
      } finally {
        // Even after a disk error, the next openLog() must not return this closed log.
        this.#forget(log);
      }
    });
  }

  deleteLog(id: LogId, options: DeleteLogOptions): Promise<void> {
    return this.files.runSerialized(id, async () => {
      const log = this.log(id);
      if (log !== undefined) this.#forget(log);
      this.repairs.forget(id);
      const abandoned = log?.abandon();
      const stored = await this.files.find(id).finally(() => abandoned);
      if ('isDamaged' in options && (await this.#opener.continueIncomplete(id))) return;
      await this.deleted.delete(id, log, stored, options);
    });
  }

  copyAside(partition: TopicPartition, fromOffset = 0, keepMs?: number): Promise<string> {
    return this.files.runSerialized(partition, async () => {
      const log = this.log(partition);
      if (log === undefined) throw closedLog(partition);
      return this.deleted.copyAside(log, fromOffset, keepMs).catch(rethrowFor(partition));
    });
  }

  /** The logs that the checkpoints or the journal know, even if their directories are lost. */
  async knownLogIds(): Promise<readonly string[]> {
    const journaled = this.files.journal.pendingStores().flatMap((name) => parseDirectoryName(name) ?? []);
    return [...(await this.checkpoints.readLogIds()), ...journaled.map(partitionDataId)];
  }

  /** Records could not be moved from the journal to this database. The journal keeps them. */
  flushFailed(location: string, error: unknown): void {
    this.options.logger.error('Failed to move records from the journal to a partition log', {
      location,
      error,
      action: 'check the disk; the journal keeps the records, and the broker retries',
    });
    const [log, stored] = [this.#logAt(location), this.files.logAt(location)];
    if (log !== undefined) log.writeFailed(error);
    else if (stored !== undefined && isCorruption(error)) this.repairs.reportLoss(stored);
  }

  /** A shared file that has batches of this database is missing or unreadable. */
  valuesLost(location: string): void {
    const log = this.files.logAt(location);
    this.options.logger.error('A shared file with batches of a partition log is missing or unreadable', {
      location,
      action:
        log === undefined
          ? 'check the disk; this copy is not in use, and is verified if it is used again'
          : 'check the disk; the broker verifies the log and repairs it from other replicas, and "barnabas cluster health" reports any damage that remains',
    });
    if (log !== undefined) this.repairs.reportLoss(log);
  }

  /** See `LogOpener.checkPresent`. */
  async checkReplay(location: string): Promise<void> {
    const log = this.files.logAt(location);
    if (log !== undefined) await this.#opener.checkPresent(log);
  }

  /** Flushes the journal's records of a log that has not been opened, without its database if possible. Never rejects. */
  async flushUnopened(location: string): Promise<void> {
    const log = this.files.logAt(location);
    if (log === undefined || !this.files.journal.maySeal) return;
    await this.files
      .runSerialized(log, async () => {
        if (this.log(log) !== undefined) return;
        const flushed = await this.#opener.flushUnopened(log);
        if (flushed !== undefined) await this.states.write(location, flushed);
        // The journal then replays whatever is left, and reports its failure.
      })
      .catch(() => undefined);
  }

  async storedLogs(): Promise<readonly StoredLog[]> {
    // The directory name may contain only a prefix of a long topic name.
    return (await this.files.storedLogs()).map((log) => ({ ...log, topic: this.log(log)?.topic ?? log.topic }));
  }

  /** Lists this directory's logs and their disk usage, including logs that are being copied here. */
  async describeDirectory(topicIds?: ReadonlySet<string>): Promise<LogDirectory> {
    const { directory, files } = this;
    const logs: DescribedLog[] = [];
    for (const name of await files.names()) {
      const log = files.logAt(files.at(name));
      if (log === undefined || topicIds?.has(log.topicId) === false) continue;
      const { topic, topicId, partition } = this.log(log) ?? log;
      let sizeInBytes = await files.stores.sizeOf(log.directory);
      if (files.keyIndexes.has(files.keyIndexOf(log))) sizeInBytes += await files.stores.sizeOf(files.keyIndexOf(log));
      logs.push({ topic, topicId, partition, sizeInBytes, isFutureLog: files.arriving.has(partitionDataId(log)) });
    }
    return { directory, disk: await files.stores.diskOf(directory), logs };
  }

  diskNow(directory: string): DiskSpace | undefined {
    return (this.options.factory ?? levelStoreFactory).diskNow(directory);
  }

  checkpoint(): Promise<void> {
    return this.checkpoints.writeOffsets(this.logs(), { sync: false });
  }

  stats(): LogManagerStats {
    return {
      logs: this.openLogs.size,
      openDatabases: this.files.journal.pool.size,
      tailCacheBytes: this.#cache.bytes,
      offlineLogs: this.logs().filter((log) => log.offline !== undefined).length,
      setAsideLogs: this.deleted.setAside.kept.size,
      strayLogs: [...this.deleted.setAside.kept.values()].filter(({ kind }) => kind === 'stray').length,
      failedDirectories: this.checkpoints.failure === 'io' ? 1 : 0,
    };
  }

  async close({ cleanShutdownEpoch }: { readonly cleanShutdownEpoch?: number | undefined } = {}): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#checkpointTimer?.cancel();
    this.deleted.close();
    this.#cache.close();
    this.#producerMemory.close();
    this.#keyMemory.close();
    this.states.stop();
    await this.files.whenIdle();
    const logs = this.logs();
    const results = await Promise.allSettled(logs.map((log) => log.close()));
    try {
      await this.checkpoints.writeOffsets(logs);
    } finally {
      await this.files.journal.close();
    }
    const failed = results.find((result) => result.status === 'rejected');
    if (failed === undefined) await this.states.finish();
    for (const log of logs) this.#forget(log);
    if (failed === undefined && !this.#hasFailed && cleanShutdownEpoch !== undefined) {
      const relaxed = logs.filter(({ config }) => config.flushMessages !== 1).map(partitionDataId);
      const synced = [...this.checkpoints.syncedLogs, ...relaxed];
      await this.checkpoints.recordCleanShutdown(cleanShutdownEpoch, synced, this.#opener.unchangedLogs);
    }
    await this.checkpoints.close();
    if (failed !== undefined) throw failed.reason;
  }

  /** Counting periodically keeps the append path free of accounting. */
  #recountMemory(): void {
    const { isShort } = this.#producerMemory;
    let [producers, keyBytes] = [0, 0];
    for (const log of this.logs()) {
      if (isShort) log.expireProducers(this.options.clock.now());
      producers += log.producerCount;
      keyBytes += log.keyCacheBytes;
    }
    this.#producerMemory.recount(producers);
    this.#keyMemory.set(keyBytes);
  }

  #scheduleCheckpoint(): void {
    this.#checkpointTimer = this.options.timers.after(this.#limits.checkpointIntervalMs, () => {
      this.#recountMemory();
      this.checkpoint()
        .catch((error: unknown) =>
          this.options.logger.error('Failed to checkpoint high watermarks', {
            directory: this.directory,
            error,
            action:
              'check the disk; after a restart, consumers may have to wait until the high watermark is re-established',
          }),
        )
        .finally(() => {
          if (this.#closed) return;
          void this.files.journal.maintain();
          void this.deleted.setAside.recount();
          this.#scheduleCheckpoint();
        });
    });
  }

  #logAt(location: string): StoredPartitionLog | undefined {
    const stored = this.files.logAt(location);
    return stored && this.log(stored);
  }

  #forget(log: StoredPartitionLog): void {
    this.#hasFailed ||= log.offline !== undefined;
    this.openLogs.delete(partitionDataId(log));
  }

  #checkOpen(): void {
    if (!this.#closed) return;
    throw new BarnabasError(
      'KAFKA_STORAGE_ERROR',
      `The logs in ${this.directory} are closed because the broker is shutting down`,
    );
  }
}
