/**
 * Manages a broker's logs in one directory.
 *
 * Owns the set of open logs, the lifecycle of their directories (creation, deletion and cleanup), the checkpoint
 * database that locks the directory, and the shared resources: the database pool and the tail cache. It does not decide
 * which logs should exist: the broker compares storedLogs() with its metadata.
 */
import { deferred, DestructionRule, ShrinkableMemory } from '@barnabas/common';
import type { DestructionDecision, Timer } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { levelStoreFactory, ValueFileStores } from '@barnabas/store';
import type { DiskSpace, StoreFactory } from '@barnabas/store';
import { ProducerMemory } from '../append/producer-memory.js';
import { Checkpoints } from './checkpoints.js';
import { DeletedLogs } from './deleted-logs.js';
import { DiskIdentity } from './disk-identity.js';
import type { LogConfig } from '../log-config.js';
import type { KeyIndexStore } from '../key-index/key-index.js';
import {
  damagedName,
  deletedName,
  directoryName,
  isUnfinishedCopy,
  keyIndexName,
  logOfDamagedCopy,
  logOfKeyIndex,
  parseDirectoryName,
  strayName,
} from './log-directory.js';
import { endInterruptedMoves, readStoredEnd } from './interrupted-moves.js';
import type { StoredEnd } from './interrupted-moves.js';
import { LogHome } from './log-location.js';
import { beginJournal, findJournalOf, openStoresOf } from './log-journal.js';
import type { LogJournal } from './log-journal.js';
import { DEFAULT_LOG_LIMITS } from '../log-limits.js';
import { LogLosses } from '../recovery/log-losses.js';
import { logMetrics, sampleLogs } from '../log-metrics.js';
import type { LogMetrics } from '../log-metrics.js';
import type { OpenStores } from './open-stores.js';
import { destructionTarget } from '../log-destruction.js';
import { LogOpener } from './log-opener.js';
import { SetAsideLogs } from './set-aside-logs.js';
import { StateCheckpointer } from './state-checkpointer.js';
import { failedStorage, nameOf, noSuchDirectory, moveInDoubt } from '../storage-errors.js';
import type { LogEnvironment, StoredPartitionLog } from '../stored-partition-log.js';
import { TailCache } from '../read/tail-cache.js';
import type {
  DeleteLogOptions,
  DescribedLog,
  LogDirectory,
  LogId,
  LogLimits,
  LogManager,
  LogManagerOptions,
  LogManagerStats,
  LogSummary,
  OpenLogOptions,
  PartitionLog,
  StoredLog,
  TopicPartition,
} from '../types.js';

/**
 * Opens a broker's log directory. Throws INCONSISTENT_CLUSTER_ID if it belongs to another node, and KAFKA_STORAGE_ERROR
 * if another process is using it or the disk fails.
 */
export async function openLogManager(options: LogManagerOptions): Promise<LogManager> {
  const manager = await openDirectory(options);
  await endInterruptedMoves([manager], new DestructionRule(options));
  return manager;
}

export async function openDirectory(options: LogManagerOptions): Promise<StoredLogManager> {
  const { directory, encrypt = (stores: StoreFactory) => stores } = options;
  const factory = new ValueFileStores(options.factory ?? levelStoreFactory, {
    isAllowed: options.mayUseValueFiles ?? (() => true),
    minWriteBytes: { ...DEFAULT_LOG_LIMITS, ...options.limits }.minValueFileBytes,
  });
  const journal = await findJournalOf(directory, factory, options);
  const encrypted = encrypt(factory, directory);
  const checkpoints = await Checkpoints.open(encrypted, directory, options, journal?.openLock.bind(journal));
  // A full journal starts to flush before the manager exists.
  const created = deferred<StoredLogManager>();
  let manager: StoredLogManager | undefined = undefined;
  const journaled =
    journal &&
    (await beginJournal(journal, checkpoints, options, {
      maySeal: options.mayUseStateCheckpoints ?? (() => true),
      onFlushFailed: (location, error) => void created.promise.then((owner) => owner.flushFailed(location, error)),
      onChanged: (location) => manager?.filesChanged(location),
      beforeReplay: async (location) => (await created.promise).flushUnopened(location),
    }));
  const stores = journaled === undefined ? encrypted : encrypt(journaled.stores, directory);
  const setAside = new SetAsideLogs({ directory, factory: encrypted, clock: options.clock });
  manager = new StoredLogManager(options, stores, checkpoints, journaled, setAside);
  created.resolve(manager);
  await manager.sweepDeleted();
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

export class StoredLogManager implements LogManager {
  readonly directory: string;
  readonly identity: DiskIdentity;
  readonly rule: DestructionRule;
  readonly #limits: LogLimits;
  readonly #stores: OpenStores;
  readonly #cache: TailCache;
  readonly #producerMemory: ProducerMemory | undefined;
  readonly #keyMemory: ShrinkableMemory;
  readonly #opener: LogOpener;
  /** Undefined without a journal. */
  readonly #states: StateCheckpointer | undefined;
  readonly #metrics: LogMetrics;
  readonly #deleted: DeletedLogs;
  readonly #losses: LogLosses;
  readonly #logs = new Map<string, StoredPartitionLog>();
  /** The directories of the open logs. */
  readonly #logHomes = new Map<string, LogHome<StoredLogManager>>();
  /** Logs that are being copied here from another directory. */
  readonly #arriving = new Set<string>();
  /** Logs that another directory may own after the next startup. Until then they are neither read nor written here. */
  readonly #undecided = new Set<string>();
  /** The pending open, close or delete of each log. Each operation waits for the previous one. */
  readonly #changing = new Map<string, Promise<unknown>>();
  /** The locations of the key index databases that exist or may exist. */
  readonly #keyIndexes = new Set<string>();
  #nextListing: Promise<ReadonlyMap<string, StoredLog>> | undefined;
  #checkpointTimer: Timer | undefined;
  #checkpointing: Promise<void> = Promise.resolve();
  #closed = false;
  /** Whether any log has gone offline since startup, and so may have lost unsynced writes. */
  #hasFailed = false;

  constructor(
    private readonly options: LogManagerOptions,
    private readonly factory: StoreFactory,
    readonly checkpoints: Checkpoints,
    private readonly journaled: LogJournal | undefined,
    private readonly setAside: SetAsideLogs,
  ) {
    this.directory = options.directory;
    this.rule = new DestructionRule(options);
    this.identity = new DiskIdentity([checkpoints]);
    const { totalBytes = Infinity } = this.diskNow(options.directory) ?? {};
    const maxSegmentBytes = Math.max(MIN_SEGMENT_BYTES, totalBytes / MIN_SEGMENTS_PER_DISK);
    this.#limits = { ...DEFAULT_LOG_LIMITS, maxSegmentBytes, ...options.limits };
    this.#losses = new LogLosses(checkpoints);
    this.#cache = new TailCache(this.#limits.tailCacheBytes, options.memory);
    this.#producerMemory = options.memory && new ProducerMemory(options.memory);
    this.#keyMemory = new ShrinkableMemory(options.memory, 'cache', () => {
      for (const log of this.#logs.values()) log.clearKeyCache();
      this.#keyMemory.set(0);
    });
    this.#metrics = logMetrics(options.metrics);
    // A journaled store holds no files. The journal's own pool limits the open databases.
    this.#stores = openStoresOf(factory, options, journaled === undefined ? this.#limits.maxOpenDatabases : Infinity);
    this.#deleted = new DeletedLogs({
      factory,
      clock: options.clock,
      timers: options.timers,
      logger: options.logger,
      rule: this.rule,
      runSerialized: (log, job) => this.#runSerialized(log, job),
      isStored: async ({ topicId, partition }) => (await this.#find(topicId, partition)) !== undefined,
      forgetCheckpoint: ({ topicId, partition }) => checkpoints.forget(topicId, partition),
    });
    const { directory, clock, timers, logger } = options;
    this.#states =
      journaled &&
      new StateCheckpointer({
        directory,
        clock,
        timers,
        logger,
        checkpoints,
        stores: journaled.stores,
        logAt: (location) => this.#logAt(location),
        quietMs: this.#limits.checkpointIntervalMs / STATE_ROUNDS_PER_INTERVAL,
      });
    this.#opener = new LogOpener({
      directory,
      clock,
      logger,
      factory,
      checkpoints,
      stores: this.#stores,
      losses: this.#losses,
      deleted: this.#deleted,
      resumable: () => (this.#usesStateCheckpoints ? journaled?.stores : undefined),
      isStored: async ({ topicId, partition }) => (await this.#find(topicId, partition)) !== undefined,
      journalKeys: (location) => journaled?.stores.pendingKeyBounds(location) ?? [],
      persistOffsets: (log) => this.#writeCheckpoints([log], true),
    });
    sampleLogs(options.metrics, () => this.stats());
    this.#scheduleCheckpoint();
  }

  openLog(partition: TopicPartition, config: LogConfig, options: OpenLogOptions = {}): Promise<PartitionLog> {
    return this.#runSerialized(partition, async () => {
      this.#checkOpen();
      const known = this.#logs.get(idOf(partition));
      if (known !== undefined) return known;
      if (this.isUndecided(partition)) throw moveInDoubt(partition);
      const home = new LogHome<StoredLogManager>(this);
      const log = await this.#opener.open(partition, config, options, this.#environmentOf(partition, home));
      this.#logs.set(idOf(partition), log);
      this.#logHomes.set(idOf(partition), home);
      const location = this.#location(directoryName(partition));
      if (this.journaled?.databases.isOpen(location) === true) this.filesChanged(location);
      return log;
    });
  }

  inspectLog(partition: TopicPartition, config: LogConfig, leaderEpoch: number): Promise<LogSummary> {
    return this.#runSerialized(partition, async () => {
      this.#checkOpen();
      if (this.isUndecided(partition)) throw moveInDoubt(partition);
      const log = this.#logs.get(idOf(partition));
      if (log?.offline !== undefined) throw log.offline;
      return log?.summary() ?? this.#opener.inspect(partition, config, leaderEpoch);
    });
  }

  /** Builds a log's environment, which routes each operation to the log's current directory. */
  #environmentOf(partition: TopicPartition, home: LogHome<StoredLogManager>): LogEnvironment {
    const { topicId, partition: number } = partition;
    const name = directoryName(partition);
    let located = { place: home.current, location: home.current.#location(name) };
    return {
      clock: this.options.clock,
      timers: this.options.timers,
      logger: this.options.logger,
      metrics: this.#metrics,
      rule: this.rule,
      limits: this.#limits,
      mayUseValueFiles: this.options.mayUseValueFiles ?? (() => true),
      store: {
        use: (work) =>
          home.use((owner) => {
            if (owner.isUndecided(partition)) return Promise.reject(moveInDoubt(partition));
            if (located.place !== owner) located = { place: owner, location: owner.#location(name) };
            return owner.#stores.use(located.location, work);
          }),
      },
      tail: this.#cache.newTail(),
      producerMemory: this.#producerMemory,
      keyIndex: {
        use: (work) => home.use((owner) => owner.#keyIndexOf(partition).use(work)),
        destroy: () => home.use((owner) => owner.#keyIndexOf(partition).destroy()),
      },
      persistLogStart: () => home.use((owner) => owner.#writeCheckpoints([owner.#requireLog(partition)], true)),
      persistCleaner: (checkpoint) => home.use((owner) => owner.checkpoints.writeCleaner(topicId, number, checkpoint)),
      persistLosses: (losses) => home.use((owner) => owner.checkpoints.writeLosses(partition, losses)),
      remote: this.options.remote,
      // Even without a journal: an earlier run may have had one.
      forgetState: () =>
        home.use(async (owner) => (this.#mayHaveStates ? owner.checkpoints.forgetState(partition) : undefined)),
      persistLocalStart: (offset) => home.use((owner) => owner.checkpoints.writeLocalStart(topicId, number, offset)),
      onOffline: (failed, error) => {
        home.current.#hasFailed = true;
        this.options.onOffline?.(failed, error);
      },
    };
  }

  log(topicId: string, partition: number): PartitionLog | undefined {
    return this.#logs.get(idOf({ topicId, partition }));
  }

  logs(): readonly PartitionLog[] {
    return [...this.#logs.values()];
  }

  closeLog(topicId: string, partition: number): Promise<void> {
    return this.#runSerialized({ topicId, partition }, () => this.#closeLog(topicId, partition));
  }

  deleteLog(topicId: string, partition: number, options: DeleteLogOptions = {}): Promise<void> {
    const { keepMs, isDamaged = false, keepsDamagedCopies = false } = options;
    return this.#runSerialized({ topicId, partition }, async () => {
      const log = this.#logs.get(idOf({ topicId, partition }));
      this.#forget({ topicId, partition });
      const [stored] = await Promise.all([this.#find(topicId, partition), log?.abandon()]);
      const target = log ?? stored;
      if (isDamaged && (await this.#losses.continueIncomplete({ topicId, partition }))) return;
      if (keepMs === undefined && !isDamaged && !keepsDamagedCopies)
        await this.destroyDamagedCopies({ topicId, partition });
      if (target === undefined) return keepMs === undefined ? this.#forgetMissing(topicId, partition) : undefined;
      const location = this.#location(directoryName(target));
      await this.#stores.close(location);
      await this.#keyIndexOf(target).destroy();
      if (isDamaged && stored !== undefined) await this.#keepJournaled(location);
      if (keepMs === undefined) await this.#discardJournaled(target, location);
      if (keepMs === undefined) await this.checkpoints.forget(topicId, partition);
      if (stored === undefined) return;
      if (isDamaged) return this.#moveAside(stored);
      const until = this.options.clock.now() + (keepMs ?? 0);
      const newLocation = this.#location(keepMs === undefined ? deletedName(target) : strayName(target, until));
      await this.factory.rename(stored.directory, newLocation).catch((error: unknown) => {
        throw failedStorage(target, error);
      });
      this.setAside.note(this.#nameAt(newLocation));
      if (keepMs === undefined) this.#deleted.destroyAfter(newLocation, log?.config.fileDeleteDelayMs ?? 0);
      else this.#deleted.addStray({ topicId, partition, location: newLocation, until }, options.laterReason);
    });
  }

  /** The checkpoint of a log whose directory is lost would keep it from being created again. */
  async #forgetMissing(topicId: string, partition: number): Promise<void> {
    if (!this.strays().includes(idOf({ topicId, partition }))) await this.checkpoints.forget(topicId, partition);
  }

  async #moveAside(log: StoredLog): Promise<void> {
    const location = this.#location(damagedName(log, this.options.clock.now()));
    await this.factory.rename(log.directory, location).catch((error: unknown) => {
      throw failedStorage(log, error);
    });
    this.#deleted.addDamaged(log, location);
    this.setAside.note(this.#nameAt(location));
    const detail = 'the log is damaged, so it cannot be compared with the copy that replaces it';
    const decision = this.rule.decide(destructionTarget('replica', log), { kind: 'unknown', detail });
    const action =
      'keep it until the partition is in sync and has the records that you expect; then it only takes space';
    if (decision.verdict === 'set-aside') this.rule.reportSetAside(decision, location, action);
  }

  copyAside(partition: TopicPartition, fromOffset = 0): Promise<string> {
    return this.#runSerialized(partition, () =>
      this.setAside.copy(this.#requireLog(partition), fromOffset).catch((error: unknown) => {
        throw failedStorage(partition, error);
      }),
    );
  }

  destroyDamagedCopies(log: LogId): Promise<void> {
    return this.#deleted.destroyDamaged(log);
  }

  /** Moves this directory's copy of a log aside if it has no entries, and returns whether it did. */
  async moveAsideIfEmpty(log: StoredLog): Promise<boolean> {
    if ((await this.checkpoints.read(log.topicId, log.partition)).highWatermark > 0) return false;
    const isEmpty = await this.#stores
      .use(log.directory, (store) => store.readChunk({ keysOnly: true, limit: 1, chunkBytes: 1 }))
      .then(
        ({ entries }) => entries.length === 0,
        () => false,
      );
    await this.#stores.close(log.directory);
    if (isEmpty) await this.#moveAside(log);
    return isEmpty;
  }

  /** The logs that the checkpoints or the journal know, even if their directories are lost. */
  async knownLogIds(): Promise<readonly string[]> {
    const journaled = (this.journaled?.stores.pendingStores() ?? []).flatMap((name) => parseDirectoryName(name) ?? []);
    return [...(await this.checkpoints.readLogIds()), ...journaled.map(idOf)];
  }

  /**
   * Moves the journal's records into a damaged log that is about to be set aside. If the database cannot take them even
   * after a salvage, they are left to the in-sync leader from which the replica is copied.
   */
  async #keepJournaled(location: string): Promise<void> {
    if ((this.journaled?.stores.pendingKeyBounds(location).length ?? 0) === 0) return;
    try {
      await this.factory.salvage(location);
      await this.#stores.use(location, (store) => store.sync()).finally(() => this.#stores.close(location));
    } catch (error) {
      this.options.logger.warn("Failed to add the journal's records to a damaged log before moving it aside", {
        location,
        error,
        action: "check the disk; the partition's leader has these records",
      });
    }
  }

  /** Discards a deleted log's journal records. Replaying them is unnecessary, and impossible if the log is corrupt. */
  async #discardJournaled(log: TopicPartition, location: string): Promise<void> {
    await this.journaled?.stores.discard(location).catch((error: unknown) => {
      throw failedStorage(log, error);
    });
  }

  /** Records could not be moved from the journal to this database. The journal keeps them. */
  flushFailed(location: string, error: unknown): void {
    this.options.logger.error('Failed to move records from the journal to a partition log', {
      location,
      error,
      action: 'check the disk; the journal keeps the records, and the broker retries',
    });
    this.#logAt(location)?.writeFailed(error);
  }

  /** The files of this database may have changed. */
  filesChanged(location: string): void {
    if (this.#usesStateCheckpoints) this.#states?.changed(location);
  }

  /** Flushes the journal's records of a log that has not been opened, without its database if possible. Never rejects. */
  async flushUnopened(location: string): Promise<void> {
    const log = this.#parse(location);
    if (log === undefined || !this.#usesStateCheckpoints) return;
    await this.#runSerialized(log, async () => {
      if (this.#logs.has(idOf(log))) return;
      const flushed = await this.#opener.flushUnopened(log, location);
      if (flushed !== undefined) await this.#states?.write(location, flushed);
      // The journal then replays whatever is left, and reports its failure.
    }).catch(() => undefined);
  }

  get #mayHaveStates(): boolean {
    return this.options.mayUseStateCheckpoints?.() ?? true;
  }

  get #usesStateCheckpoints(): boolean {
    return this.journaled !== undefined && this.#mayHaveStates;
  }

  #parse(location: string): TopicPartition | undefined {
    return parseDirectoryName(this.#nameAt(location));
  }

  #nameAt(location: string): string {
    return location.slice(this.directory.length + 1);
  }

  #logAt(location: string): StoredPartitionLog | undefined {
    const parsed = this.#parse(location);
    const log = parsed && this.#logs.get(idOf(parsed));
    // A deleted or stray copy has the same id.
    return log !== undefined && location === this.#location(directoryName(log)) ? log : undefined;
  }

  async storedLogs(): Promise<readonly StoredLog[]> {
    const found: StoredLog[] = [];
    for (const name of await this.factory.list(this.directory)) {
      const parsed = parseDirectoryName(name);
      if (parsed === undefined || parsed.isDeleted || parsed.strayUntil !== undefined) continue;
      const { topicId, partition } = parsed;
      if (this.#arriving.has(idOf(parsed))) continue;
      // The directory name may contain only a prefix of a long topic name.
      const topic = this.log(topicId, partition)?.topic ?? parsed.topic;
      found.push({ topic, topicId, partition, directory: this.#location(name) });
    }
    return found;
  }

  /** The stray logs in this directory, by topic id and partition. */
  strays(): readonly string[] {
    return this.#deleted.strays();
  }

  /** Lists this directory's logs and their disk usage, including logs that are being copied here. */
  async describeDirectory(topicIds?: ReadonlySet<string>): Promise<LogDirectory> {
    const { directory } = this;
    const logs: DescribedLog[] = [];
    const names = await this.factory.list(directory);
    for (const name of names) {
      const parsed = parseDirectoryName(name);
      if (parsed === undefined || parsed.isDeleted || parsed.strayUntil !== undefined) continue;
      const { topic, topicId, partition } = parsed;
      if (topicIds?.has(topicId) === false) continue;
      const databases = [name, keyIndexName(parsed)].filter((each) => names.includes(each));
      const sizes = await Promise.all(databases.map((each) => this.factory.sizeOf(this.#location(each))));
      const sizeInBytes = sizes.reduce((sum, size) => sum + size, 0);
      const open = this.log(topicId, partition);
      const isFutureLog = this.#arriving.has(idOf(parsed));
      logs.push({ topic: open?.topic ?? topic, topicId, partition, sizeInBytes, isFutureLog });
    }
    return { directory, disk: await this.factory.diskOf(directory), logs };
  }

  async describe(topicIds?: ReadonlySet<string>): Promise<readonly LogDirectory[]> {
    return [await this.describeDirectory(topicIds)];
  }

  directoryOf(): string {
    return this.directory;
  }

  diskNow(directory: string): DiskSpace | undefined {
    return (this.options.factory ?? levelStoreFactory).diskNow(directory);
  }

  moveLog(_partition: TopicPartition, directory: string): void {
    if (directory !== this.directory) throw noSuchDirectory(directory, this.directory);
  }

  // --- Moving a log to another directory. See log-moves.ts for the order of the steps. ---

  async beginIncomingMove({ topicId, partition }: TopicPartition): Promise<void> {
    this.#arriving.add(idOf({ topicId, partition }));
    await this.checkpoints.beginIncomingMove(topicId, partition);
  }

  /** Cancels a move to this directory. The log stays in its source directory. */
  async dropIncomingMove(log: TopicPartition, decision: DestructionDecision): Promise<void> {
    await this.removeCopy(log, decision);
    await this.checkpoints.endIncomingMove(log.topicId, log.partition);
    this.#arriving.delete(idOf(log));
  }

  /** Where this directory's copy of a closed log ends, or undefined if it cannot be read. */
  async endOf(log: StoredLog): Promise<StoredEnd | undefined> {
    const end = await this.#stores.use(log.directory, readStoredEnd).catch(() => undefined);
    await this.#stores.close(log.directory);
    return end;
  }

  /** Destroys this directory's unused copy of a log, or sets it aside. */
  async removeCopy(log: TopicPartition, decision: DestructionDecision): Promise<void> {
    if (decision.verdict === 'set-aside') {
      const location = await this.setAside.move(log, this.#location(directoryName(log)), this.factory);
      this.rule.reportSetAside(decision, location);
    }
    for (const name of [directoryName(log), keyIndexName(log)]) {
      this.#keyIndexes.delete(this.#location(name));
      await this.factory.destroy(this.#location(name));
    }
    await this.checkpoints.forget(log.topicId, log.partition);
  }

  /** Copies the parts of a log that the other directory lacks, and returns the number of bytes copied. */
  async copyTo(other: StoredLogManager, log: TopicPartition, signal: AbortSignal): Promise<number> {
    const names = [directoryName(log), keyIndexName(log)];
    const present = (await this.factory.list(this.directory)).filter((name) => names.includes(name));
    let copied = 0;
    for (const name of present) copied += await this.factory.copy(this.#location(name), other.#location(name), signal);
    return copied;
  }

  isUndecided(log: LogId): boolean {
    return this.#undecided.size > 0 && this.#undecided.has(idOf(log));
  }

  /** Copies the rest while reads and writes of the log wait. An open log stays open, in the other directory. */
  handOver(log: TopicPartition, other: StoredLogManager, signal: AbortSignal): Promise<void> {
    const id = idOf(log);
    return this.#runSerialized(log, async () => {
      const [open, home] = [this.#logs.get(id), this.#logHomes.get(id)];
      let failure: { readonly error: unknown } | undefined;
      const move = async (): Promise<StoredLogManager> => {
        try {
          await this.#stores.close(this.#location(directoryName(log)));
          await this.#stores.close(this.#location(keyIndexName(log)));
          await this.copyTo(other, log, signal);
          if (open !== undefined) await this.#writeCheckpoints([open], true);
        } catch (error) {
          // The log remains usable.
          failure = { error };
          return this;
        }
        try {
          await other.checkpoints.commitIncomingMove(log.topicId, log.partition, this.checkpoints);
        } catch (error) {
          // The write may have reached the disk despite the error.
          this.#undecided.add(id);
          throw error;
        }
        other.#arriving.delete(id);
        if (this.#keyIndexes.has(this.#location(keyIndexName(log)))) {
          other.#keyIndexes.add(other.#location(keyIndexName(log)));
        }
        if (open !== undefined) other.#logs.set(id, open);
        if (home !== undefined) other.#logHomes.set(id, home);
        this.#forget(log);
        return other;
      };
      if (open === undefined || home === undefined) await move();
      else await open.runExclusive(() => home.move(move));
      if (failure !== undefined) throw failure.error;
    });
  }

  checkpoint(): Promise<void> {
    return this.#writeCheckpoints(this.#logs.values(), false);
  }

  stats(): LogManagerStats {
    return {
      logs: this.#logs.size,
      openDatabases: (this.journaled?.databases ?? this.#stores).size,
      tailCacheBytes: this.#cache.bytes,
      offlineLogs: [...this.#logs.values()].filter((log) => log.offline !== undefined).length,
      setAsideLogs: this.setAside.count,
    };
  }

  get directoryId(): string | undefined {
    return this.checkpoints.directoryId;
  }

  get cleanShutdownEpoch(): number {
    return this.checkpoints.cleanShutdownEpoch;
  }

  async close({ cleanShutdownEpoch }: { readonly cleanShutdownEpoch?: number | undefined } = {}): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#checkpointTimer?.cancel();
    this.#deleted.close();
    this.#cache.close();
    this.#producerMemory?.close();
    this.#keyMemory.close();
    this.#states?.stop();
    await Promise.allSettled(this.#changing.values());
    const logs = [...this.#logs.values()];
    const results = await Promise.allSettled(logs.map((log) => log.close()));
    await this.#writeCheckpoints(logs, true);
    await this.#stores.closeAll();
    await this.journaled?.stores.close();
    // The journal may have opened further stores to flush them.
    await this.#stores.closeAll();
    await this.journaled?.databases.closeAll();
    const failed = results.find((result) => result.status === 'rejected');
    if (failed === undefined) await this.#states?.finish();
    if (failed === undefined && !this.#hasFailed && cleanShutdownEpoch !== undefined) {
      const relaxed = logs.filter(({ config }) => config.flushMessages !== 1).map(idOf);
      await this.checkpoints.recordCleanShutdown(cleanShutdownEpoch, [...this.checkpoints.syncedLogs, ...relaxed]);
    }
    await this.checkpoints.close();
    this.#logs.clear();
    this.#logHomes.clear();
    if (failed !== undefined) throw failed.reason;
  }

  /** Removes the files of logs deleted before the last shutdown, and schedules the removal of stray logs. */
  async sweepDeleted(): Promise<void> {
    const names = await this.factory.list(this.directory);
    for (const name of names) {
      const parsed = parseDirectoryName(name);
      const location = this.#location(name);
      const indexed = logOfKeyIndex(name);
      if (indexed !== undefined) {
        if (names.includes(indexed)) this.#keyIndexes.add(location);
        else await this.#deleted.destroy(location);
      }
      const original = logOfDamagedCopy(name);
      if (original !== undefined) this.#deleted.addDamaged(original, location);
      this.setAside.note(name);
      if (parsed?.isDeleted === true || isUnfinishedCopy(name)) await this.#deleted.destroy(location);
      if (parsed?.strayUntil !== undefined) this.#deleted.addStray({ ...parsed, location, until: parsed.strayUntil });
    }
  }

  async #closeLog(topicId: string, partition: number): Promise<void> {
    const log = this.#logs.get(idOf({ topicId, partition }));
    if (log === undefined) return;
    try {
      await log.close();
      await this.#writeCheckpoints([log], true);
    } finally {
      // Even after a disk error, the next openLog() must not return this closed log.
      this.#forget(log);
      await this.#stores.close(this.#location(directoryName(log)));
      await this.#stores.close(this.#location(keyIndexName(log)));
    }
  }

  #keyIndexOf(partition: TopicPartition): KeyIndexStore {
    const location = this.#location(keyIndexName(partition));
    const handle = this.#stores.handle(location);
    return {
      use: (work) => {
        this.#keyIndexes.add(location);
        return handle.use(work);
      },
      destroy: async () => {
        if (!this.#keyIndexes.delete(location)) return;
        try {
          await this.#stores.close(location);
          await this.factory.destroy(location);
        } catch (error) {
          this.#keyIndexes.add(location);
          throw error;
        }
      },
    };
  }

  #writeCheckpoints(logs: Iterable<StoredPartitionLog>, sync: boolean): Promise<void> {
    const entries = [...logs].map((log) => ({
      topicId: log.topicId,
      partition: log.partition,
      checkpoint: { highWatermark: log.highWatermark, logStartOffset: log.logStartOffset },
    }));
    // Serialize the writes, so that older offsets never overwrite newer ones.
    const writing = this.#checkpointing.then(() => this.checkpoints.write(entries, { sync }));
    this.#checkpointing = writing.catch(() => undefined);
    return writing;
  }

  /** Counting periodically keeps the append path free of accounting. */
  #recountMemory(): void {
    if (this.#producerMemory === undefined) return;
    const { isShort } = this.#producerMemory;
    let [producers, keyBytes] = [0, 0];
    for (const log of this.#logs.values()) {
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
          void this.journaled?.stores.maintain();
          void this.setAside.recount();
          this.#scheduleCheckpoint();
        });
    });
  }

  /**
   * Calls made together share one listing of the directory, which starts after all of them. Deleting a topic would
   * otherwise list the directory once for each partition.
   */
  async #find(topicId: string, partition: number): Promise<StoredLog | undefined> {
    this.#nextListing ??= Promise.resolve().then(async () => {
      this.#nextListing = undefined;
      return new Map((await this.storedLogs()).map((log) => [idOf(log), log]));
    });
    return (await this.#nextListing).get(idOf({ topicId, partition }));
  }

  async #runSerialized<T>(log: LogId, job: () => Promise<T>): Promise<T> {
    const id = idOf(log);
    const before = this.#changing.get(id) ?? Promise.resolve();
    const turn = before.then(job, job);
    this.#changing.set(id, turn);
    try {
      return await turn;
    } finally {
      if (this.#changing.get(id) === turn) this.#changing.delete(id);
    }
  }

  #forget(log: LogId): void {
    this.#logs.delete(idOf(log));
    this.#logHomes.delete(idOf(log));
  }

  #requireLog(partition: TopicPartition): StoredPartitionLog {
    const log = this.#logs.get(idOf(partition));
    if (log === undefined) throw new BarnabasError('KAFKA_STORAGE_ERROR', `${nameOf(partition)} is closed`);
    return log;
  }

  #checkOpen(): void {
    if (!this.#closed) return;
    throw new BarnabasError(
      'KAFKA_STORAGE_ERROR',
      `The logs in ${this.directory} are closed because the broker is shutting down`,
    );
  }

  #location(name: string): string {
    return `${this.directory}/${name}`;
  }
}

function idOf({ topicId, partition }: LogId): string {
  return `${topicId}/${partition}`;
}
