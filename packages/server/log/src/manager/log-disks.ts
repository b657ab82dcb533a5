/**
 * Manages a broker's logs across several directories, one per disk (log.dirs). A new log is placed in the working, uncordoned
 * directory with the fewest logs, and stays there. Each directory has its own lock, checkpoints and share of the
 * limits.
 *
 * Owns the assignment of logs to directories, and the id by which controllers know the broker's disks. That id changes
 * if a directory that had logs is missing or empty, just as when a single disk is replaced. The controllers then no
 * longer rely on any data that this broker had.
 */
import {
  checkPermit,
  DestructionRule,
  formatPartition,
  MemoryBudget,
  partitionDataId,
  serverTimers,
} from '@barnabas/common';
import type { DiskMonitor, Timers } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { levelStoreFactory } from '@barnabas/store';
import type { DiskSpace } from '@barnabas/store';
import type { Checkpoints, DirectorySet } from '../checkpoints/checkpoints.js';
import { DiskIdentity } from '../checkpoints/disk-identity.js';
import type { LogConfig } from '../api/log-config.js';
import { DEFAULT_LOG_LIMITS } from '../api/log-limits.js';
import { endInterruptedMoves } from './interrupted-moves.js';
import type { LogCopy } from '../format/directory-names.js';
import { LogMoves } from './log-moves.js';
import { sampleLogs } from '../storage/log-metrics.js';
import { noSuchDirectory, rethrowFor } from '../storage/storage-errors.js';
import { openDirectory } from './stored-log-manager.js';
import type { StoredLogManager } from './stored-log-manager.js';
import type { LogSummary, PartitionLog } from '../api/partition-log.js';
import type {
  DeleteLogOptions,
  LogDirectory,
  LogManagerOptions,
  LogManagerStats,
  OpenLogOptions,
  StoredLog,
} from '../api/manager-options.js';
import type { LogManager } from './log-manager.js';
import type { LogLimits } from '../api/log-limits.js';
import type { LogId, TopicPartition } from '../api/topic-partition.js';

/** Four descriptors for LevelDB, and up to five for value files. */
const FILES_PER_DATABASE = 9;
/** The rest is left to connections. */
const OPEN_FILES_SHARE = 0.6;

const DISK_ERRORS: ReadonlySet<unknown> = new Set(['io', 'no-space', 'not-found', 'not-a-directory', 'locked']);

export interface OpenLogDisksOptions extends Omit<LogManagerOptions, 'timers' | 'memory'> {
  readonly timers: Timers;
  /** Without it, only `limits` apply. */
  readonly memory?: MemoryBudget | undefined;
}

/**
 * Opens the logs of a broker in `directory` and `moreDirectories`. Throws INCONSISTENT_CLUSTER_ID if one belongs to
 * another node, and KAFKA_STORAGE_ERROR if another process is using it or its disk fails.
 */
export async function openLogDisks(given: OpenLogDisksOptions): Promise<LogManager> {
  const timers = serverTimers(given.timers);
  const options = { ...given, timers, memory: given.memory ?? MemoryBudget.unlimited(timers) };
  const { directory, moreDirectories = [], newDirectoryId } = options;
  const directories = [directory, ...moreDirectories];
  const limits = shareOf(
    capToOpenFilesLimit({ ...DEFAULT_LOG_LIMITS, ...options.limits }, options),
    directories.length,
  );
  const opened: StoredLogManager[] = [];
  try {
    for (const [index, each] of directories.entries()) {
      // Each disk gets an id. The first gets the same id that a single disk would.
      const id = newDirectoryId === undefined || index === 0 ? newDirectoryId : `${newDirectoryId}-${index}`;
      const own = { ...options, directory: each, limits, ...(id === undefined ? {} : { newDirectoryId: id }) };
      opened.push(await openDirectory(own));
    }
    const disks = opened.map(({ checkpoints }) => checkpoints);
    const directoryId = await identify(disks, newDirectoryId);
    await endInterruptedMoves(opened, new DestructionRule(options));
    const managersByLog = await locateLogs(opened);
    const manager = new LogDisks(
      opened,
      managersByLog,
      await locateLostLogs(opened, managersByLog),
      directoryId,
      cleanShutdownEpochOf(disks),
      options,
    );
    sampleLogs(options.metrics, () => manager.stats());
    return manager;
  } catch (error) {
    await Promise.allSettled(opened.map((one) => one.close()));
    throw error;
  }
}

class LogDisks implements LogManager {
  readonly directory: string;
  readonly identity: DiskIdentity;
  readonly rule: DestructionRule;
  readonly repairableDisks: LogManager['repairableDisks'];
  /** Logs that are being deleted and have not been opened again since. */
  readonly #leaving = new Set<string>();
  readonly #moves: LogMoves;
  /** Logs that are switching directories. Other operations on them wait. */
  readonly #changing = new Map<string, Promise<void>>();
  /** Directories that were chosen for logs which are not here yet. */
  readonly #chosen = new Map<string, StoredLogManager>();
  /** The number of logs per directory, cached because each heartbeat needs the emptiest for every unopened log. */
  readonly #counts = new Map<StoredLogManager, number>();

  constructor(
    private readonly disks: readonly StoredLogManager[],
    private readonly managersByLog: Map<string, StoredLogManager>,
    /** The directories that have a checkpoint of a log but not its files. Only there is the loss noticed. */
    private readonly managersOfLost: Map<string, StoredLogManager>,
    readonly directoryId: string | undefined,
    readonly cleanShutdownEpoch: number,
    private readonly options: Pick<LogManagerOptions, 'logger' | 'metrics' | 'isCordoned' | 'disks'>,
  ) {
    this.directory = disks.map(({ directory }) => directory).join(',');
    this.rule = new DestructionRule(options);
    this.repairableDisks = disks.map((disk) => disk.repairs);
    this.identity = new DiskIdentity(disks.map(({ checkpoints }) => checkpoints));
    for (const manager of managersByLog.values()) this.#count(manager, 1);
    this.#moves = new LogMoves({
      logger: options.logger,
      managerOf: (log) => (this.#leaving.has(idOf(log)) ? undefined : this.managersByLog.get(idOf(log))),
      handOver: async ({ log, from, to }, step) => {
        const id = idOf(log);
        if (this.#leaving.has(id) || this.managersByLog.get(id) !== from)
          throw new Error('The log was deleted during the move');
        const done = step().then(() => this.#setManager(id, to));
        this.#changing.set(
          id,
          done.catch(() => undefined),
        );
        await done.finally(() => this.#changing.delete(id));
      },
    });
  }

  openLog(partition: TopicPartition, config: LogConfig, options?: OpenLogOptions): Promise<PartitionLog> {
    const id = idOf(partition);
    const changing = this.#changing.get(id);
    if (changing !== undefined) return changing.then(() => this.openLog(partition, config, options));
    const known = this.managersByLog.get(id) ?? this.managersOfLost.get(id);
    const manager = known ?? this.#chosen.get(id) ?? this.#leastLoaded(this.disks);
    this.#setManager(id, manager);
    this.#chosen.delete(id);
    this.managersOfLost.delete(id);
    this.#leaving.delete(id);
    const open = (disk: StoredLogManager): Promise<PartitionLog> => disk.openLog(partition, config, options);
    return known === undefined ? this.#create(partition, manager, this.disks, open) : open(manager);
  }

  async inspectLog(partition: TopicPartition, config: LogConfig, leaderEpoch: number): Promise<LogSummary> {
    const id = idOf(partition);
    await this.#changing.get(id);
    const disk = this.managersByLog.get(id) ?? this.managersOfLost.get(id) ?? this.#leastLoaded(this.disks);
    return disk.inspectLog(partition, leaderEpoch, config.remoteStorageEnable === true);
  }

  /** A disk may have failed without anybody noticing, so a new log that it rejects goes to another one. */
  async #create(
    log: TopicPartition,
    disk: StoredLogManager,
    candidates: readonly StoredLogManager[],
    open: (disk: StoredLogManager) => Promise<PartitionLog>,
  ): Promise<PartitionLog> {
    try {
      return await open(disk);
    } catch (error) {
      const others = candidates.filter((other) => other !== disk);
      const isDiskError = error instanceof BarnabasError && DISK_ERRORS.has(error.facts?.['kind']);
      if (!isDiskError || others.length === 0 || this.#leaving.has(idOf(log))) throw error;
      const next = this.#leastLoaded(others);
      this.options.logger.warn('Failed to create a partition log; using another directory', {
        partition: formatPartition(log),
        directory: disk.directory,
        error,
        action: 'check the disk',
      });
      this.#setManager(idOf(log), next);
      return this.#create(log, next, others, open);
    }
  }

  log(topicId: string, partition: number): PartitionLog | undefined {
    return this.managersByLog.get(idOf({ topicId, partition }))?.log({ topicId, partition });
  }

  logs(): readonly PartitionLog[] {
    return this.disks.flatMap((disk) => disk.logs());
  }

  async closeLog(topicId: string, partition: number): Promise<void> {
    await this.#changing.get(idOf({ topicId, partition }));
    await this.managersByLog.get(idOf({ topicId, partition }))?.closeLog({ topicId, partition });
  }

  async deleteLog(topicId: string, partition: number, options: DeleteLogOptions): Promise<void> {
    const id = idOf({ topicId, partition });
    if ('permit' in options) checkPermit(options.permit, partitionDataId({ topicId, partition }), Infinity);
    if (this.#changing.has(id)) await this.#changing.get(id);
    // A stray log is restored in the directory where it is kept, so keep its assignment.
    if ('permit' in options) this.#leaving.add(id);
    await this.managersByLog.get(id)?.deleteLog({ topicId, partition }, options);
    if (this.#leaving.delete(id)) this.#setManager(id, undefined);
  }

  async copyAside(partition: TopicPartition, fromOffset?: number, keepMs?: number): Promise<string> {
    await this.#changing.get(idOf(partition));
    const disk = this.managersByLog.get(idOf(partition));
    if (disk === undefined) throw new BarnabasError('KAFKA_STORAGE_ERROR', `${formatPartition(partition)} is closed`);
    return disk.copyAside(partition, fromOffset, keepMs);
  }

  async storedLogs({ skipsHungDisks = false } = {}): Promise<readonly StoredLog[]> {
    const lists = this.disks.map((disk) =>
      skipsHungDisks ? this.#unlessHung(disk, () => disk.storedLogs()) : disk.storedLogs(),
    );
    return (await Promise.all(lists)).flatMap((logs) => logs ?? []);
  }

  removeCopiesOf(topicId: string): void {
    for (const disk of this.disks) disk.deleted.removeCopiesOf(topicId);
  }

  async suspectLogs(): Promise<ReadonlySet<string>> {
    // A disk that fails or hangs reports that itself, and must not hide the losses of the others.
    const doubted = await Promise.all(
      this.disks.map((disk) =>
        this.#unlessHung(disk, () => disk.checkpoints.readDoubtedLogIds()).catch(() => undefined),
      ),
    );
    return new Set([...this.managersOfLost.keys(), ...doubted.flatMap((ids = []) => [...ids])]);
  }

  async mayHaveLostFiles(partition: TopicPartition): Promise<boolean> {
    const id = idOf(partition);
    const only = this.disks.length === 1 ? this.disks[0] : undefined;
    const disk = this.managersByLog.get(id) ?? this.managersOfLost.get(id) ?? only;
    if (disk === undefined) return false;
    return (await this.#unlessHung(disk, () => disk.mayHaveLostFiles(partition)).catch(() => true)) ?? false;
  }

  keptCopies(): readonly LogCopy[] {
    return this.disks.flatMap((disk) => [...disk.deleted.setAside.kept.values()]);
  }

  releaseDamagedCopies(log: PartitionLog): void {
    for (const disk of this.disks) disk.deleted.releaseDamaged(log);
  }

  strays(): readonly string[] {
    return this.disks.flatMap((disk) => disk.deleted.strays());
  }

  describe(topicIds?: ReadonlySet<string>): Promise<readonly LogDirectory[]> {
    return Promise.all(
      this.disks.map(
        async (disk) =>
          (await this.#unlessHung(disk, () => disk.describeDirectory(topicIds))) ?? describeFromMemory(disk, topicIds),
      ),
    );
  }

  directoryOf(topicId: string, partition: number): string {
    const only = this.disks.length === 1 ? this.disks[0] : undefined;
    if (only !== undefined) return only.directory;
    const id = idOf({ topicId, partition });
    const known = this.managersByLog.get(id) ?? this.managersOfLost.get(id);
    return (known ?? this.#chosen.get(id) ?? this.#leastLoaded(this.disks)).directory;
  }

  diskNow(directory: string): DiskSpace | undefined {
    return this.disks.find((disk) => disk.directory === directory)?.diskNow(directory);
  }

  moveLog(partition: TopicPartition, directory: string): 'requested' | 'unchanged' {
    const to = this.disks.find((disk) => disk.directory === directory);
    if (to === undefined) throw noSuchDirectory(directory, this.directory);
    if (this.managersByLog.get(idOf(partition)) === to && this.#moves.isIdle) return 'unchanged';
    if (this.managersByLog.has(idOf(partition))) this.#moves.begin(partition, to);
    else this.#chosen.set(idOf(partition), to);
    return 'requested';
  }

  async checkpoint(log?: LogId): Promise<void> {
    const owner = log && this.disks.find((disk) => disk.log(log) !== undefined);
    const opened = log && owner?.log(log);
    if (owner && opened) await owner.checkpoint().catch(rethrowFor(opened));
    else await Promise.all(this.disks.map((disk) => disk.checkpoint()));
  }

  stats(): LogManagerStats {
    const all = this.disks.map((disk) => disk.stats());
    const sum = (read: (stats: LogManagerStats) => number): number =>
      all.reduce((total, stats) => total + read(stats), 0);
    return {
      logs: sum(({ logs }) => logs),
      openDatabases: sum(({ openDatabases }) => openDatabases),
      tailCacheBytes: sum(({ tailCacheBytes }) => tailCacheBytes),
      offlineLogs: sum(({ offlineLogs }) => offlineLogs),
      setAsideLogs: sum(({ setAsideLogs }) => setAsideLogs),
      failedDirectories: sum(({ failedDirectories }) => failedDirectories),
      strayLogs: sum(({ strayLogs }) => strayLogs),
    };
  }

  async close(options?: { readonly cleanShutdownEpoch?: number | undefined }): Promise<void> {
    await this.#moves.stop();
    const closed = await Promise.allSettled(this.disks.map((disk) => disk.close(options)));
    for (const outcome of closed) if (outcome.status === 'rejected') throw outcome.reason;
  }

  #monitorOf({ directory }: StoredLogManager): DiskMonitor | undefined {
    return this.options.disks?.find((monitor) => monitor.directory === directory);
  }

  #unlessHung<T>(disk: StoredLogManager, work: () => Promise<T>): Promise<T | undefined> {
    return this.#monitorOf(disk)?.unlessHung(work) ?? work();
  }

  #setManager(id: string, manager: StoredLogManager | undefined): void {
    this.#count(this.managersByLog.get(id), -1);
    this.#count(manager, 1);
    if (manager === undefined) this.managersByLog.delete(id);
    else this.managersByLog.set(id, manager);
  }

  #count(manager: StoredLogManager | undefined, change: number): void {
    if (manager !== undefined) this.#counts.set(manager, (this.#counts.get(manager) ?? 0) + change);
  }

  /** A log counts from its first open, so that logs created together are spread across the directories. */
  #leastLoaded(disks: readonly StoredLogManager[]): StoredLogManager {
    const working = disks.filter((disk) => disk.checkpoints.failure === undefined && !this.#monitorOf(disk)?.isHung);
    const open = working.filter(({ directory }) => this.options.isCordoned?.(directory) !== true);
    return ([open, working].find(({ length }) => length > 0) ?? disks).reduce((best, disk) =>
      (this.#counts.get(disk) ?? 0) < (this.#counts.get(best) ?? 0) ? disk : best,
    );
  }
}

/** Lists the open logs of a directory that cannot be read. */
function describeFromMemory(manager: StoredLogManager, topicIds: ReadonlySet<string> | undefined): LogDirectory {
  const logs = manager
    .logs()
    .filter(({ topicId }) => topicIds?.has(topicId) !== false)
    .map(({ topic, topicId, partition, tier, sizeInBytes }) => ({
      topic,
      topicId,
      partition,
      sizeInBytes: tier?.localSizeInBytes ?? sizeInBytes,
      isFutureLog: false,
    }));
  return { directory: manager.directory, disk: manager.diskNow(manager.directory), logs };
}

/** Finds the directory of each log, including stray logs. */
async function locateLogs(disks: readonly StoredLogManager[]): Promise<Map<string, StoredLogManager>> {
  const managersByLog = new Map<string, StoredLogManager>();
  for (const disk of disks) for (const stray of disk.deleted.strays()) managersByLog.set(stray, disk);
  const stored = new Map<string, readonly [StoredLogManager, StoredLog]>();
  for (const disk of disks) {
    for (const log of await disk.storedLogs()) {
      const id = idOf(log);
      const [otherDisk, other] = stored.get(id) ?? [];
      // A log whose creation failed on one disk can have left an empty directory there.
      if (otherDisk !== undefined && other !== undefined) {
        if (await disk.deleted.moveAsideIfEmpty(log)) continue;
        if (!(await otherDisk.deleted.moveAsideIfEmpty(other)))
          throw duplicateLogError(log, other.directory, log.directory);
      }
      stored.set(id, [disk, log]);
      managersByLog.set(id, disk);
    }
  }
  return managersByLog;
}

async function locateLostLogs(
  disks: readonly StoredLogManager[],
  found: ReadonlyMap<string, StoredLogManager>,
): Promise<Map<string, StoredLogManager>> {
  const lost = new Map<string, StoredLogManager>();
  if (disks.length === 1) return lost;
  for (const disk of disks) for (const id of await disk.knownLogIds()) if (!found.has(id)) lost.set(id, disk);
  return lost;
}

/** The id of the broker's set of disks. A directory that has always been the only one uses its own id. */
async function identify(disks: readonly Checkpoints[], newId: string | undefined): Promise<string | undefined> {
  const members = disks.flatMap(({ directoryId }) => (directoryId === undefined ? [] : [directoryId]));
  const sets = (await Promise.all(disks.map((disk) => disk.readSet()))).filter((set) => set !== undefined);
  const [set] = sets;
  if (set === undefined && disks.length === 1) return disks[0]?.directoryId;
  const isWhole = sets.every(({ id, members: all }) => id === set?.id && all.every((each) => members.includes(each)));
  const before = set?.id ?? disks.find(({ isNew }) => !isNew)?.directoryId ?? members[0];
  const id = isWhole ? before : newId;
  if (id === undefined) return undefined;
  const now: DirectorySet = { id, members };
  await Promise.all(disks.map((disk) => disk.writeSet(now)));
  return id;
}

/** Ignores newly created directories, which cannot have lost data. */
function cleanShutdownEpochOf(disks: readonly Checkpoints[]): number {
  const epochs = new Set(disks.filter(({ isNew }) => !isNew).map(({ cleanShutdownEpoch }) => cleanShutdownEpoch));
  const [epoch = -1] = epochs;
  return epochs.size === 1 ? epoch : -1;
}

/** Lowers the number of open databases to what the process's limit of open files allows. */
function capToOpenFilesLimit(limits: LogLimits, { factory = levelStoreFactory, logger }: LogManagerOptions): LogLimits {
  const openFilesLimit = factory.openFilesLimit() ?? Infinity;
  const maxOpenDatabases = Math.max(1, Math.floor((openFilesLimit * OPEN_FILES_SHARE) / FILES_PER_DATABASE));
  if (maxOpenDatabases >= limits.maxOpenDatabases) return limits;
  logger.warn('The open file limit allows fewer open partitions than barnabas.log.max.open.partitions', {
    openFilesLimit,
    maxOpenPartitions: maxOpenDatabases,
    action:
      'raise the limit (ulimit -n) if this broker has more active partitions; otherwise they are closed and reopened on demand',
  });
  return { ...limits, maxOpenDatabases };
}

function shareOf(limits: LogLimits, disks: number): LogLimits {
  const share = (value: number): number => Math.ceil(value / disks);
  return {
    ...limits,
    maxOpenDatabases: share(limits.maxOpenDatabases),
    tailCacheBytes: share(limits.tailCacheBytes),
    totalWriteBufferBytes: share(limits.totalWriteBufferBytes),
  };
}

function duplicateLogError(log: TopicPartition, one: string, other: string): BarnabasError {
  return new BarnabasError(
    'KAFKA_STORAGE_ERROR',
    `The log of ${formatPartition(log)} exists in both ${one} and ${other}. Both have records. Compare them with "barnabas log dump", and move the one that ends at the lower offset out of its log directory. Keep it until you have checked the partition.`,
    { topic: log.topic, partition: log.partition, directories: `${one},${other}` },
  );
}

const idOf = ({ topicId, partition }: LogId): string => `${topicId}/${partition}`;
