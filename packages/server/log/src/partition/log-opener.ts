/** Opens the logs of one directory: reads a log and its checkpoint, and carries out the outcome of decide-recovery.ts. */
import { ConcurrencyLimit, DISPOSABLE, formatPartition, partitionDataId, TurnGate } from '@barnabas/common';
import { levelStoreFactory, StoreError } from '@barnabas/store';
import { truncatedTo } from '../checkpoints/cleaner-checkpoint.js';
import type { CheckpointedLog } from '../checkpoints/state-checkpointer.js';
import type { LogConfig } from '../api/log-config.js';
import { requestedBelow } from '../storage/log-destruction.js';
import { LogState } from '../state/log-state.js';
import { CorruptEntry } from '../storage/stored-batches.js';
import { verifyFirstBatch } from '../storage/stored-ranges.js';
import { failedStorage, lostEnd } from '../storage/storage-errors.js';
import type { DirectoryStorage } from '../storage/directory-storage.js';
import { PartitionStorage } from '../storage/partition-storage.js';
import { StoredPartitionLog } from './stored-partition-log.js';
import type { LogEnvironment } from './log-parts.js';
import { excludeRejectedObjects, fillGapsFromTier, recoverFromTier } from './recover-from-tier.js';
import type { TierInspector } from './tier-inspector.js';
import type { LogSummary } from '../api/partition-log.js';
import type { LossReport } from '../api/repair.js';
import { decodeKey } from '../format/keys.js';
import type { OpenLogOptions } from '../api/manager-options.js';
import type { LogId, TopicPartition } from '../api/topic-partition.js';
import { decideRecovery } from '../recovery/decide-recovery.js';
import type { RecoveryFacts } from '../recovery/decide-recovery.js';
import { isDiskLost, repairOf, summaryOf } from '../recovery/log-losses.js';
import type { Expected } from '../recovery/log-losses.js';
import { recover, verifyLastSegment } from '../recovery/recovery.js';
import type { Recovered } from '../recovery/recovery.js';
import { repairLog } from '../recovery/repair-log.js';
import type { RepairOptions } from '../recovery/repair-log.js';
import { hasDamageFrom, scanLog } from '../recovery/scan-log.js';
import type { LogScan, ScanOptions } from '../recovery/scan-log.js';
import {
  decodeStateCheckpoint,
  encodeStateCheckpoint,
  resumeState,
  sealedOffsetOf,
} from '../recovery/state-checkpoint.js';
import { offlineError, storageError, warnOfRepairs } from '../recovery/report-recovery.js';
import { clipped, findTruncatedInState, findTruncatedInStorage } from '../recovery/truncated-batches.js';

export interface Opening {
  readonly partition: TopicPartition;
  readonly config: LogConfig;
  readonly options: OpenLogOptions;
  readonly storage: PartitionStorage;
  readonly environment: LogEnvironment;
}

/** Each recovery holds a few MiB of batches in memory. */
const MAX_CONCURRENT_RECOVERIES = 8;
/** Resuming takes a few small file operations, and new logs share the sync of their directory. */
const MAX_CONCURRENT_RESUMES = 64;

export class LogOpener {
  readonly #recoveries = new ConcurrencyLimit(MAX_CONCURRENT_RECOVERIES);
  readonly #resumes = new ConcurrencyLimit(MAX_CONCURRENT_RESUMES);
  /** The logs whose latest outcome is 'journal-lost'. */
  readonly #incomplete = new Set<string>();
  /** The logs that were found to end at their seal, and that this process has not tried to open. */
  readonly unchangedLogs = new Set<string>();
  /** An empty log loads without I/O, so thousands that have queued up would otherwise load in one turn. */
  #loads: TurnGate | undefined;

  constructor(
    private readonly directory: DirectoryStorage,
    private readonly onLoss: (loss: LossReport) => void,
  ) {}

  /** Throws KAFKA_STORAGE_ERROR, and closes the storage, if the log is damaged or the disk fails. */
  async open(opening: Opening): Promise<StoredPartitionLog> {
    const { partition, options, storage } = opening;
    this.#incomplete.delete(partitionDataId(partition));
    this.unchangedLogs.delete(partitionDataId(partition));
    try {
      if (options.acceptLoss === true) await this.#recoveries.run(() => this.#repair(opening));
      else await this.checkPresent(partition);
      const [expected, resumed] = await this.#resumes.run(async () => {
        const known = await this.#expected(partition);
        return [known, options.acceptLoss === true ? undefined : await this.#resume(storage, known)] as const;
      });
      const limit = resumed === undefined ? this.#recoveries : this.#resumes;
      return await limit.run(() => this.#load(opening, expected, resumed));
    } catch (error) {
      await storage.close();
      throw storageError(partition, error);
    }
  }

  /**
   * Throws KAFKA_STORAGE_ERROR if the directory of a log's only replica is absent, and the journal has its latest records.
   * Replaying them would create a new directory, and they would be lost when the operator restores the original.
   */
  async checkPresent(log: TopicPartition): Promise<void> {
    const { journal, options, checkpoints } = this.directory;
    const location = this.directory.locationOf(log);
    const [firstKey] = journal.pendingKeyBounds(location);
    if (firstKey === undefined || !this.#isOnlyReplica(log) || options.wasTopicDeleted?.(log.topicId) === true) return;
    if ((await (options.factory ?? levelStoreFactory).fingerprintOf(location)) !== undefined) return;
    const { logStartOffset, localStartOffset, highWatermark } = await checkpoints.readLog(log);
    const [start, journaledFrom] = [
      Math.max(logStartOffset, localStartOffset),
      decodeKey(Buffer.from(firstKey))?.offset,
    ];
    if (highWatermark > 0 && journaledFrom !== undefined && journaledFrom > start)
      throw lostEnd(log, start, journaledFrom, 'its directory is missing, and the journal has only its later records');
  }

  #isOnlyReplica(log: LogId): boolean {
    return (this.directory.options.peers?.sourcesOf(log).length ?? 0) === 0;
  }

  /** Reads a closed log without repairing it. Throws KAFKA_STORAGE_ERROR if the disk fails. */
  async inspect(log: TopicPartition, leaderEpoch: number, tier?: TierInspector): Promise<LogSummary> {
    try {
      const expected = await this.#expected(log);
      const isStored = (await this.directory.find(log)) !== undefined;
      const options = repairOf(expected, { leaderEpoch }, isStored);
      const scan = await (isStored
        ? this.#recoveries.run(() => this.#scan(log, options))
        : scanLog(undefined, options));
      const journalKeys = this.directory.journal.pendingKeyBounds(this.directory.locationOf(log));
      const summary = summaryOf(expected, scan, journalKeys);
      return (await tier?.inspect({ log, scan, options, summary })) ?? summary;
    } catch (error) {
      throw error instanceof StoreError ? failedStorage(log, error) : error;
    }
  }

  /** See `LogManager.mayHaveLostFiles`. Reads only the checkpoint and the attributes of the files. */
  async mayHaveLostFiles(log: TopicPartition): Promise<boolean> {
    const { journal, options } = this.directory;
    const { doubt, state, highWatermark } = await this.#expected(log);
    if (doubt !== undefined) return true;
    const location = this.directory.locationOf(log);
    const fingerprint = (await (options.factory ?? levelStoreFactory).fingerprintOf(location)) ?? '';
    const isInJournal = journal.pendingKeyBounds(location).length > 0;
    if (fingerprint === state?.seal.fingerprint && !isInJournal) this.unchangedLogs.add(partitionDataId(log));
    if (state !== undefined) return fingerprint !== state.seal.fingerprint;
    // Where no log is sealed, this would open all of them at every startup.
    if (fingerprint !== '') return journal.maySeal;
    return highWatermark > 0 && !isInJournal;
  }

  /** Moves the journal's records of a log that is not open to its files. Returns its state, or undefined if it cannot. */
  async flushUnopened(log: TopicPartition): Promise<CheckpointedLog | undefined> {
    const expected = { ...(await this.#expected(log)), logStartOffset: 0 };
    const storage = new PartitionStorage(this.directory, log);
    const { state } = (await this.#resume(storage, expected).finally(() => storage.close())) ?? {};
    if (state === undefined) return undefined;
    const isReclaimed = expected.state?.isReclaimed ?? true;
    return { ...log, mayCheckpoint: true, encodeState: (seal) => encodeStateCheckpoint(seal, state, isReclaimed) };
  }

  /** Lets a log that only lacks its latest records open with the others. Returns false for any other log. */
  async continueIncomplete(log: LogId): Promise<boolean> {
    if (!this.#incomplete.delete(partitionDataId(log))) return false;
    const { checkpoints } = this.directory;
    await checkpoints.writeOffsets([{ ...log, ...(await checkpoints.readLog(log)), highWatermark: 0 }]);
    await checkpoints.update(log, { doubt: undefined });
    return true;
  }

  async #expected(log: LogId): Promise<Expected> {
    const checkpoint = await this.directory.checkpoints.readLog(log);
    return { ...checkpoint, state: decodeStateCheckpoint(checkpoint.state) };
  }

  /** Undefined if the database must be read. That also reports any disk failure that occurs here. */
  async #resume(storage: PartitionStorage, expected: Expected): Promise<Recovered | undefined> {
    const { doubt, state, logStartOffset, localStartOffset, truncated = [] } = expected;
    if (doubt !== undefined) return undefined;
    const now = this.directory.options.clock.now();
    const found = await storage.resume(state?.seal, () => resumeState(storage, state, { logStartOffset, now }));
    return found && findTruncatedInState(truncated, found.state, localStartOffset) === undefined ? found : undefined;
  }

  async #load(opening: Opening, expected: Expected, resumed: Recovered | undefined): Promise<StoredPartitionLog> {
    const { partition, config, options, storage, environment } = opening;
    const turn = (this.#loads ??= new TurnGate(environment.timers)).enter();
    if (turn !== undefined) await turn;
    const { checkpoints } = this.directory;
    const dataId = partitionDataId(partition);
    const startedMs = environment.clock.monotonic();
    const found = resumed ?? (await readDatabase(opening, expected));
    const [{ state }, { highWatermark, doubt }] = [found, expected];
    const facts: RecoveryFacts = {
      defect: found.defect?.kind,
      endOffset: state.logEndOffset,
      latestEpoch: state.epochs.latest,
      syncedTo: found.syncedTo,
      isResumed: resumed !== undefined,
      highWatermark,
      sealedOffset: sealedOffsetOf(expected.state),
      doubt,
      isSynced: config.flushMessages === 1 || checkpoints.syncedLogs.has(dataId),
      leaderEpoch: options.leaderEpoch ?? Infinity,
      isLossAccepted: options.acceptLoss === true,
    };
    const outcome = decideRecovery(facts);
    if (outcome !== 'torn-tail' && outcome !== 'resumed' && outcome !== 'intact') {
      if (outcome === 'journal-lost') this.#incomplete.add(dataId);
      if (outcome === 'journal-lost' || outcome === 'files-missing') await lowerCheckpoint(opening, expected, state);
      const isAfterCrash = checkpoints.cleanShutdownEpoch === -1 || checkpoints.isCrashed(dataId);
      const isEndUnknown = (outcome === 'damaged-end' || outcome === 'files-missing') && isAfterCrash;
      if (isEndUnknown && (doubt === undefined || doubt === 'gap')) await storage.checkpoint({ doubt: 'end' });
      throw offlineError(partition, outcome, facts, found);
    }
    if (outcome === 'torn-tail') await storage.truncate(state.logEndOffset, DISPOSABLE.unreadable);
    if (outcome !== 'resumed') await storage.sync();
    warnOfRepairs(environment.logger, partition, found, highWatermark);
    if (highWatermark > state.logEndOffset && !facts.isLossAccepted && this.#isOnlyReplica(partition)) {
      const lost = `offsets ${state.logEndOffset} to ${highWatermark - 1}`;
      this.onLoss({ ...partition, problem: `${formatPartition(partition)} has lost ${lost}, which were not synced` });
    }
    const checkpoint = await lowerCheckpoint(opening, expected, state);
    const offsets = {
      highWatermark: Math.min(highWatermark, state.logEndOffset),
      logStartOffset: state.logStartOffset,
    };
    if (facts.isLossAccepted) await storage.checkpoint({ offsets });
    const isReclaimed = outcome === 'resumed' && (expected.state?.isReclaimed ?? true);
    storage.truncated = expected.truncated ?? [];
    const log = new StoredPartitionLog(partition, config, environment, { ...checkpoint, state, isReclaimed });
    log.expireProducers(environment.clock.now());
    try {
      await log.openKeyIndex();
      if (expected.isUnverified === true) await storage.checkpoint({ isUnverified: false });
      if (doubt !== undefined) await storage.checkpoint({ doubt: undefined });
    } catch (error) {
      await log.abandon();
      throw error;
    }
    checkpoints.noteOpened(dataId);
    const isFromCheckpoint = outcome === 'resumed' && expected.state !== undefined;
    environment.logger.debug(
      isFromCheckpoint ? 'Resumed a partition log from its checkpoint' : 'Opened a partition log',
      {
        partition: formatPartition(partition),
        outcome,
        logStartOffset: state.logStartOffset,
        logEndOffset: state.logEndOffset,
        recoveredBatches: found.recoveredBatches,
        tookMs: Math.round(environment.clock.monotonic() - startedMs),
      },
    );
    return log;
  }

  /** Fills the gaps in a log, so that the remaining records can be opened. */
  async #repair({ partition, config, options, storage, environment }: Opening): Promise<void> {
    const { checkpoints } = this.directory;
    let expected = await this.#expected(partition);
    // Recovery has reported only the first damage, and there may be more at the end.
    const beforeLosingEnd = async (): Promise<void> => {
      const isAfterCrash = checkpoints.isCrashed(partitionDataId(partition));
      if (!isAfterCrash || (expected.doubt !== undefined && expected.doubt !== 'gap')) return;
      await checkpoints.update(partition, { doubt: 'end' });
      expected = { ...expected, doubt: 'end' };
    };
    const permit = requestedBelow(partition, 'an accepted loss', Infinity);
    const stored = await this.directory.find(partition);
    if (stored !== undefined) await storage.salvage({ permit, beforeLosingEnd });
    // The repair creates the directory. If it is then interrupted, the next attempt must still know that the disk was lost.
    else if (isDiskLost(expected, false)) await checkpoints.update(partition, { doubt: 'disk' });
    // The index may point to lost records.
    await storage.keyIndex.destroy();
    const repair = (): RepairOptions => repairOf(expected, options, stored !== undefined);
    const localStartOffset =
      config.remoteStorageEnable === true
        ? await recoverFromTier(partition, { ...environment, storage }, repair(), stored !== undefined)
        : expected.localStartOffset;
    let scan = await scanLog(storage, { ...repair(), localStartOffset });
    const firstGap = scan.gaps[0]?.fromOffset ?? Infinity;
    const accept = (offset: number): Promise<void> => {
      const loss = { leaderEpoch: options.leaderEpoch ?? 0, offset: Math.min(offset, firstGap) };
      return storage.checkpoint({ losses: [...expected.losses, loss] });
    };
    if (config.remoteStorageEnable === true && scan.gaps.length > 0) {
      await accept(firstGap);
      await fillGapsFromTier(partition, { ...environment, storage }, scan, permit);
      scan = await scanLog(storage, { ...repair(), localStartOffset });
    }
    if (config.remoteStorageEnable === true)
      scan = await excludeRejectedObjects(partition, environment, scan, options.leaderEpoch ?? 0);
    if (hasDamageFrom(scan, Math.max(scan.endOffset, repair().committedTo))) await beforeLosingEnd();
    const lost = await repairLog(storage, scan, { ...repair(), localStartOffset }, permit, accept);
    // The batches that fill a gap may have the epoch of a truncated run. Tiered offsets are not filled, and their runs
    // still identify replaced objects if the repair is repeated.
    if (expected.truncated !== undefined)
      await storage.checkpoint({ truncated: clipped(expected.truncated, 0, localStartOffset) });
    environment.logger.warn('Brought a partition log back online without its lost records', {
      partition: formatPartition(partition),
      lost: lost.map(({ fromOffset, toOffset }) => `${fromOffset} to ${toOffset - 1}`).join(', ') || 'unknown',
      action: 'none; the loss was accepted',
    });
  }

  /** A database that does not open is read from a private copy, because salvaging it would hide its loss. */
  async #scan(log: TopicPartition, options: ScanOptions): Promise<LogScan> {
    const { directory } = this;
    const scan = (storage: PartitionStorage): Promise<LogScan> =>
      scanLog(storage, options).finally(() => storage.close());
    return scan(new PartitionStorage(directory, log)).catch((error: unknown) => {
      if (!(error instanceof StoreError)) throw error;
      return scan(new PartitionStorage(directory, log, () => directory.stores.openReadOnly(directory.locationOf(log))));
    });
  }
}

/** Returns all damage as a defect, and throws only if the disk fails. */
async function readDatabase(
  { partition, options, storage, environment }: Opening,
  expected: Expected,
): Promise<Recovered> {
  const { highWatermark, logStartOffset, localStartOffset, truncated = [] } = expected;
  try {
    if (options.acceptLoss !== true && expected.isUnverified === true)
      throw new CorruptEntry(logStartOffset, 'an unfinished repair may have brought truncated records back');
    // Without a checkpoint it is not known which batches were deleted on purpose.
    if (options.acceptLoss !== true && highWatermark > 0)
      await verifyLastSegment(storage, Math.max(logStartOffset, localStartOffset));
    if (options.acceptLoss !== true && highWatermark > 0 && expected.doubt !== undefined)
      await verifyFirstBatch(storage, Math.max(logStartOffset, localStartOffset));
    const tier = { log: partition, remote: environment.remote, localStartOffset };
    const found = await recover(storage, logStartOffset, environment.clock.now(), tier);
    // A checkpoint that no longer matches the files, as in a copied directory, still shows what had expired.
    if (expected.state !== undefined) found.state.restoreProducerAges(LogState.from(expected.state.state));
    const startOffset = Math.max(found.state.logStartOffset, localStartOffset);
    const returned =
      findTruncatedInState(truncated, found.state, startOffset) ??
      (await findTruncatedInStorage(truncated, storage, found.state, startOffset));
    if (returned === undefined) return found;
    throw lostEnd(partition, returned, undefined, 'damage has undone a truncation');
  } catch (cause) {
    const error = storageError(partition, cause);
    if (error.facts?.['corrupt'] !== true) throw error;
    const defect = { kind: error.facts['isEndLost'] === true ? 'unreadable-end' : 'unreadable', error } as const;
    return { state: LogState.at(0, undefined, []), defect, syncedTo: 0, damagedSegmentEnds: [], recoveredBatches: 0 };
  }
}

/** After a loss or an interrupted truncation, later appends must not be taken for compacted or tiered batches. */
async function lowerCheckpoint(
  { storage }: Opening,
  expected: Expected,
  { logEndOffset }: LogState,
): Promise<Expected> {
  const cleaner = truncatedTo(expected.cleaner, logEndOffset);
  const localStartOffset = Math.min(expected.localStartOffset, logEndOffset);
  if (cleaner !== expected.cleaner) await storage.checkpoint({ cleaner });
  if (localStartOffset !== expected.localStartOffset) await storage.checkpoint({ localStartOffset });
  return { ...expected, cleaner, localStartOffset };
}
