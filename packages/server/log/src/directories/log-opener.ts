/**
 * Opens the logs of one directory: from a state checkpoint and the journal if possible, and otherwise by recovering the
 * database, after a repair if a loss was accepted. recovery/log-losses.ts decides whether the result may be used.
 */
import { ConcurrencyLimit } from '@barnabas/common';
import type { Clock, Logger } from '@barnabas/common';
import { StoreError } from '@barnabas/store';
import type { JournaledStores, StoreFactory } from '@barnabas/store';
import type { LogConfig } from '../log-config.js';
import { CorruptEntry } from '../read/stored-batches.js';
import type { Expected, LogLosses } from '../recovery/log-losses.js';
import { verifyLastSegment } from '../recovery/recovery.js';
import type { Recovered } from '../recovery/recovery.js';
import { repairLog } from '../recovery/repair-log.js';
import { summaryOf } from '../recovery/log-summary.js';
import { scanLog } from '../recovery/scan-log.js';
import type { LogScan, ScanOptions } from '../recovery/scan-log.js';
import { encodeStateCheckpoint, resumeState } from '../recovery/state-checkpoint.js';
import type { StateCheckpoint } from '../recovery/state-checkpoint.js';
import { corruptLog, failedStorage, nameOf } from '../storage-errors.js';
import { StoredPartitionLog } from '../stored-partition-log.js';
import type { LogEnvironment } from '../stored-partition-log.js';
import type { LogId, LogSummary, OpenLogOptions, TopicPartition } from '../types.js';
import type { Checkpoints } from './checkpoints.js';
import type { DeletedLogs } from './deleted-logs.js';
import { directoryName } from './log-directory.js';
import type { OpenStores } from './open-stores.js';
import type { CheckpointedLog } from './state-checkpointer.js';

export interface LogOpenerOptions {
  readonly directory: string;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly factory: Pick<StoreFactory, 'salvage' | 'openReadOnly'>;
  readonly checkpoints: Checkpoints;
  readonly stores: OpenStores;
  readonly losses: LogLosses;
  readonly deleted: Pick<DeletedLogs, 'restoreStray'>;
  /** The journaled stores, if logs may open without their databases. */
  readonly resumable: () => Pick<JournaledStores, 'resume'> | undefined;
  /** The first and last key of a database that only the journal has, if any. */
  readonly journalKeys: (location: string) => readonly Uint8Array[];
  /** Whether the log has a directory. */
  readonly isStored: (log: LogId) => Promise<boolean>;
  /** Durably checkpoints the log's offsets. */
  readonly persistOffsets: (log: StoredPartitionLog) => Promise<void>;
}

/** Each recovery holds a few MiB of batches in memory. */
const MAX_CONCURRENT_RECOVERIES = 8;
/** Resuming takes a few small file operations, and new logs share the sync of their directory. */
const MAX_CONCURRENT_RESUMES = 64;

export class LogOpener {
  readonly #recoveries = new ConcurrencyLimit(MAX_CONCURRENT_RECOVERIES);
  readonly #resumes = new ConcurrencyLimit(MAX_CONCURRENT_RESUMES);

  constructor(private readonly options: LogOpenerOptions) {}

  /** Throws KAFKA_STORAGE_ERROR if the log is damaged or the disk fails. */
  async open(
    partition: TopicPartition,
    config: LogConfig,
    options: OpenLogOptions,
    environment: LogEnvironment,
  ): Promise<StoredPartitionLog> {
    const { deleted, losses } = this.options;
    const location = this.#locationOf(partition);
    try {
      const { expected, resumed } = await this.#resumes.run(async () => {
        await deleted.restoreStray(partition, location);
        const found = await losses.expect(partition, config, options);
        const mayResume = options.acceptLoss !== true && found.doubt === undefined;
        const state = mayResume
          ? await this.#resume(location, found.state, found.checkpoint.logStartOffset)
          : undefined;
        return { expected: found, resumed: state };
      });
      const limit = resumed === undefined ? this.#recoveries : this.#resumes;
      return await limit.run(() => this.#load(expected, config, environment, resumed));
    } catch (error) {
      throw error instanceof StoreError ? failedStorage(partition, error) : error;
    }
  }

  /** Reads a closed log without repairing it. Throws KAFKA_STORAGE_ERROR if the disk fails. */
  async inspect(partition: TopicPartition, config: LogConfig, leaderEpoch: number): Promise<LogSummary> {
    const { losses, journalKeys } = this.options;
    const location = this.#locationOf(partition);
    try {
      const expected = await losses.read(partition, config, { leaderEpoch });
      const isStored = await this.options.isStored(partition);
      const options = losses.repairOf(expected, isStored);
      const scan = await (isStored
        ? this.#recoveries.run(() => this.#scan(location, options))
        : scanLog(undefined, options));
      return summaryOf(expected, scan, journalKeys(location));
    } catch (error) {
      throw error instanceof StoreError ? failedStorage(partition, error) : error;
    }
  }

  /** A database that does not open is read from a private copy, because salvaging it would hide its loss. */
  async #scan(location: string, options: ScanOptions): Promise<LogScan> {
    const { stores, factory } = this.options;
    try {
      return await stores.use(location, (store) => scanLog(store, options));
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
    } finally {
      await stores.close(location);
    }
    const copy = await factory.openReadOnly(location);
    return scanLog(copy, options).finally(() => copy.close());
  }

  /** Moves the journal's records of a log that is not open to its files. Returns its state, or undefined if it cannot. */
  async flushUnopened(log: LogId, location: string): Promise<CheckpointedLog | undefined> {
    const { checkpoints, losses, stores } = this.options;
    const { topicId, partition } = log;
    if ((await checkpoints.readDoubt(topicId, partition)) !== undefined) return undefined;
    const resumed = await this.#resume(location, await losses.readState(log), 0);
    await stores.close(location);
    if (resumed === undefined) return undefined;
    const { state, isReclaimed = false } = resumed;
    return { ...log, mayCheckpoint: true, encodeState: (seal) => encodeStateCheckpoint(seal, state, isReclaimed) };
  }

  /** Undefined if the database must be recovered. That also reports any disk failure that occurs here. */
  async #resume(
    location: string,
    checkpoint: StateCheckpoint | undefined,
    logStartOffset: number,
  ): Promise<Recovered | undefined> {
    const { resumable, stores, clock } = this.options;
    try {
      if ((await resumable()?.resume(location, checkpoint?.seal)) !== true) return undefined;
      return await stores.use(location, (store) =>
        resumeState(store, checkpoint, { logStartOffset, now: clock.now() }),
      );
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      await stores.close(location);
      return undefined;
    }
  }

  async #load(
    expected: Expected,
    config: LogConfig,
    environment: LogEnvironment,
    resumed: Recovered | undefined,
  ): Promise<StoredPartitionLog> {
    const { checkpoints, losses, stores, persistOffsets } = this.options;
    const { partition } = expected;
    const { acceptLoss = false } = expected.options;
    if (acceptLoss) await this.#repair(expected);
    const checkpoint = acceptLoss
      ? { ...expected.checkpoint, losses: await checkpoints.readLosses(partition) }
      : expected.checkpoint;
    let log: StoredPartitionLog | undefined;
    try {
      const cleaner = await checkpoints.readCleaner(partition.topicId, partition.partition);
      // Without a checkpoint it is not known which batches were deleted on purpose.
      if (resumed === undefined && !acceptLoss && checkpoint.highWatermark > 0) {
        const storedFrom = Math.max(checkpoint.logStartOffset, checkpoint.localStartOffset);
        await environment.store.use((store) => verifyLastSegment(store, storedFrom));
      }
      log = await StoredPartitionLog.open(partition, config, environment, checkpoint, cleaner, resumed);
      losses.verify(log, expected);
      if (acceptLoss) await persistOffsets(log);
      await losses.opened(expected);
      return log;
    } catch (cause) {
      await log?.abandon();
      // A database whose write has failed takes no more until it is reopened.
      await stores.close(this.#locationOf(partition));
      let error = cause instanceof StoreError ? failedStorage(partition, cause) : cause;
      if (cause instanceof CorruptEntry) error = corruptLog(partition, cause.offset, cause.message, cause);
      await losses.failed(expected, error);
      throw error;
    }
  }

  /** Fills the gaps in a log, so that the remaining records can be opened. */
  async #repair(expected: Expected): Promise<void> {
    const { stores, factory, losses, logger } = this.options;
    const { partition } = expected;
    const location = this.#locationOf(partition);
    try {
      await stores.close(location);
      const isStored = await this.options.isStored(partition);
      if (isStored) await factory.salvage(location);
      const options = losses.repairOf(expected, isStored);
      const lost = await stores.use(location, (store) =>
        repairLog(store, options, (offset) => losses.accept(expected, offset)),
      );
      logger.warn('Brought a partition log back online without its lost records', {
        partition: nameOf(partition),
        lost: lost.map(({ fromOffset, toOffset }) => `${fromOffset} to ${toOffset - 1}`).join(', ') || 'unknown',
        action: 'none; the loss was accepted',
      });
    } catch (error) {
      await stores.close(location);
      throw failedStorage(partition, error);
    }
  }

  #locationOf(partition: TopicPartition): string {
    return `${this.options.directory}/${directoryName(partition)}`;
  }
}
