/**
 * The repairs of one log directory. Decides whether a log is repaired as it opens, and serves other replicas from logs
 * in any state. Protocol: docs/protocols/repair.md
 */
import { ConcurrencyLimit, formatPartition, partitionDataId } from '@barnabas/common';
import { BarnabasError, readBatchHeader } from '@barnabas/protocol';
import { StoreError } from '@barnabas/store';
import { logOfDamagedCopy } from '../format/directory-names.js';
import { CorruptEntry } from '../storage/stored-batches.js';
import { decodeStateCheckpoint } from '../recovery/state-checkpoint.js';
import { corruptLog, failedStorage } from '../storage/storage-errors.js';
import type { DirectoryStorage } from '../storage/directory-storage.js';
import { PartitionStorage } from '../storage/partition-storage.js';
import type { OpenLogOptions } from '../api/manager-options.js';
import type { LogId, TopicPartition } from '../api/topic-partition.js';
import { historyOf, repairClosedLog } from './closed-repair.js';
import { isComplete } from './fit-copy.js';
import type { OnlineRepair } from './online-repair.js';
import { RangeFetcher } from './range-fetcher.js';
import { isCorruption, readIntactBatches } from '../storage/stored-ranges.js';
import type {
  LogOutline,
  LossReport,
  RangeCopy,
  RepairableDisk,
  RepairPeers,
  RepairRange,
  ScrubProgress,
} from '../api/repair.js';

const NO_PEERS: RepairPeers = {
  nodeId: -1,
  maySalvage: () => false,
  timeoutMs: 0,
  sourcesOf: () => [],
  isReplaceable: () => false,
  offsetsOf: async () => undefined,
  read: async () => undefined,
};
/** Damage that keeps returning is not one that reopening repairs, so the log is then copied as a whole. */
const MAX_REOPENS = 3;
const REOPEN_WINDOW_MS = 24 * 60 * 60 * 1000;
/** Each holds up to one step's batches in memory. */
const MAX_REMEMBERED_READS = 4;

export class DirectoryRepairs implements RepairableDisk {
  readonly directory: string;
  readonly fetcher: RangeFetcher;
  /** Logs that went offline in order to be repaired. */
  readonly #outlines = new Map<string, LogOutline>();
  readonly #reopenedAtMs = new Map<string, readonly number[]>();
  /** Logs whose state checkpoint may be older than their files. */
  readonly #used = new Set<string>();
  /** Logs that are being opened, with their storage while a repair waits for other replicas. */
  readonly #opening = new Map<string, 'busy' | PartitionStorage>();
  /** Reading a damaged database copies it to TMPDIR, which can take longer than the caller waits before it retries. */
  readonly #privateCopies = new ConcurrencyLimit(1);
  readonly #setAsideReads = new Map<string, Promise<readonly Buffer[]>>();
  readonly #unreported: LossReport[] = [];
  #onLoss = (loss: LossReport): void => void this.#unreported.push(loss);

  constructor(
    private readonly files: DirectoryStorage,
    /** Returns undefined if the log is not open, and throws if the directory is closed. */
    private readonly repairOf: (log: LogId) => OnlineRepair | undefined,
  ) {
    const { options } = files;
    this.directory = options.directory;
    this.fetcher = new RangeFetcher(options.peers ?? NO_PEERS, options);
  }

  /** An open log has damage that it cannot repair online. Returns whether its next opening will try. */
  requestReopen(log: LogId, outline: LogOutline | undefined): boolean {
    const [id, now] = [partitionDataId(log), this.files.options.clock.monotonic()];
    const recent = (this.#reopenedAtMs.get(id) ?? []).filter((atMs) => now - atMs < REOPEN_WINDOW_MS);
    if (recent.length >= MAX_REOPENS || this.fetcher.peers.sourcesOf(log).length === 0) return false;
    this.#reopenedAtMs.set(id, [...recent, now]);
    if (outline !== undefined) this.#outlines.set(id, outline);
    return true;
  }

  /** The log's files are being removed or replaced. */
  forget(log: LogId): void {
    for (const byLog of [this.#outlines, this.#reopenedAtMs]) byLog.delete(partitionDataId(log));
  }

  /** Runs `open`, and repairs the log first if that was requested, or afterwards if it finds damage. */
  async open<T>(log: TopicPartition, options: OpenLogOptions, open: () => Promise<T>): Promise<T> {
    const id = partitionDataId(log);
    const requested = this.#outlines.get(id);
    this.#outlines.delete(id);
    this.#opening.set(id, 'busy');
    try {
      if (requested !== undefined && (await this.#mayRepair(log, options))) await this.#repair(log, options, requested);
      return await open();
    } catch (error) {
      const isDamaged = error instanceof BarnabasError && isCorruption(error.cause);
      if (!isDamaged || requested !== undefined || !(await this.#mayRepair(log, options))) throw error;
      const outline = await this.#outlineAtShutdown(log);
      // The replica may have acknowledged records that nothing shows any more.
      if (outline === undefined && error.facts?.['isEndLost'] === true) throw error;
      await this.#repair(log, options, outline).catch((failure: unknown) => {
        // The first error also names the file and the end of the loss.
        const lostFrom = failure instanceof BarnabasError ? failure.facts?.['lostFrom'] : undefined;
        throw lostFrom !== undefined && lostFrom === error.facts?.['lostFrom'] ? error : failure;
      });
      return await open();
    } finally {
      this.#opening.delete(id);
      this.#used.add(id);
    }
  }

  async readIntact(log: TopicPartition, range: RepairRange): Promise<RangeCopy | undefined> {
    const read = async (): Promise<{ readonly copy: RangeCopy | undefined }> => {
      const copy = await this.#readLog(log, range);
      return { copy: copy !== undefined && copy.batches.length > 0 ? copy : await this.#readDamagedCopies(log, range) };
    };
    const monitor = this.files.options.disks?.find(({ directory }) => directory === this.directory);
    const result = await (monitor?.unlessHung(read) ?? read()).catch((error: unknown) => {
      throw error instanceof StoreError ? failedStorage(log, error) : error;
    });
    if (result !== undefined) return result.copy;
    throw new BarnabasError('KAFKA_STORAGE_ERROR', `The disk of ${this.directory} does not respond. Retry.`);
  }

  async expectedLogs(): Promise<readonly LogId[]> {
    const stored = (await this.files.storedLogs()).map(partitionDataId);
    return [...new Set([...stored, ...(await this.files.checkpoints.readLogIds())])].map((id) => {
      const at = id.lastIndexOf('/');
      return { topicId: id.slice(0, at), partition: Number(id.slice(at + 1)) };
    });
  }

  reportLoss(loss: LossReport): void {
    this.#onLoss(loss);
  }

  watchLosses(listener: (loss: LossReport) => void): void {
    this.#onLoss = listener;
    for (const loss of this.#unreported.splice(0)) listener(loss);
  }

  async readScrubProgress(): Promise<ScrubProgress | undefined> {
    return (await this.files.checkpoints.readScrubProgress()) as ScrubProgress | undefined;
  }

  writeScrubProgress(progress: ScrubProgress): Promise<void> {
    return this.files.checkpoints.writeScrubProgress(progress);
  }

  async #mayRepair(log: TopicPartition, { acceptLoss }: OpenLogOptions): Promise<boolean> {
    if (acceptLoss === true || this.fetcher.peers.sourcesOf(log).length === 0) return false;
    const { doubt } = await this.files.checkpoints.readLog(log);
    return doubt === undefined || doubt === 'gap';
  }

  async #outlineAtShutdown(log: LogId): Promise<LogOutline | undefined> {
    const { checkpoints } = this.files;
    const dataId = partitionDataId(log);
    if (checkpoints.cleanShutdownEpoch === -1 || checkpoints.isCrashed(dataId) || this.#used.has(dataId))
      return undefined;
    const state = decodeStateCheckpoint((await checkpoints.readLog(log)).state)?.state;
    // Closing a log ends its active segment.
    if (state === undefined || state.active.endOffset > state.active.baseOffset) return undefined;
    return {
      endOffset: state.active.baseOffset,
      appendedTo: state.active.baseOffset,
      epochs: state.epochs,
      segmentEnds: state.closed.map(({ endOffset }) => endOffset),
    };
  }

  async #repair(
    log: TopicPartition,
    { leaderEpoch = Infinity }: OpenLogOptions,
    outline: LogOutline | undefined,
  ): Promise<void> {
    const { checkpoints } = this.files;
    const id = partitionDataId(log);
    const storage = new PartitionStorage(this.files, log);
    try {
      const { logStartOffset, localStartOffset } = await checkpoints.readLog(log);
      await repairClosedLog({
        log,
        outline,
        checkpoints,
        scanOptions: { logStartOffset, localStartOffset, maxLeaderEpoch: leaderEpoch },
        storage,
        fetcher: this.fetcher,
        onReadable: () => this.#opening.set(id, storage),
      });
    } catch (error) {
      if (error instanceof CorruptEntry) throw corruptLog(log, error.offset, error.message, error);
      throw error instanceof StoreError ? failedStorage(log, error) : error;
    } finally {
      this.#opening.set(id, 'busy');
      await storage.close();
    }
  }

  async #readLog(log: TopicPartition, range: RepairRange): Promise<RangeCopy | undefined> {
    const [{ files }, id] = [this, partitionDataId(log)];
    const withHistory = async (batches: readonly Buffer[]): Promise<RangeCopy> => ({
      batches,
      isSetAside: false,
      ...historyOf(await files.checkpoints.readLog(log)),
    });
    const opening = this.#opening.get(id);
    if (opening === 'busy') throw beingOpened(log);
    if (opening !== undefined) return withHistory(await readIntactBatches(opening, range));
    const online = this.repairOf(log);
    if (online !== undefined) return online.readIntact(range);
    return files.runSerialized(log, async () => {
      if (this.repairOf(log) !== undefined) throw beingOpened(log);
      if ((await files.find(log)) === undefined) return undefined;
      const storage = new PartitionStorage(files, log);
      const batches = await readIntactBatches(storage, range)
        .finally(() => storage.close())
        .catch((error: unknown) =>
          isCorruption(error) ? this.#readCopy(log, files.locationOf(log), range) : Promise.reject(error),
        );
      if (batches.length === 0 && this.#outlines.has(id)) throw beingOpened(log);
      return withHistory(batches);
    });
  }

  /**
   * A replica that is being copied again may have set aside the only intact copy of a batch. The history of that copy
   * is not known, so it supplies only records that neither compaction nor an accepted loss has changed.
   */
  async #readDamagedCopies(log: TopicPartition, range: RepairRange): Promise<RangeCopy | undefined> {
    for (const name of (await this.files.names()).toReversed()) {
      const original = logOfDamagedCopy(name);
      if (original === undefined || partitionDataId(original) !== partitionDataId(log)) continue;
      const found = await this.#readSetAside(log, name, range);
      // The markers that replace lost ones have no timestamp.
      const end = found
        .map((batch) => readBatchHeader(batch))
        .findIndex((header) => !isComplete(header) || (header.isControl && header.maxTimestamp < 0));
      const batches = end === -1 ? found : found.slice(0, end);
      if (batches.length > 0) return { batches, isSetAside: true, compactedTo: 0, tombstonesExpiredTo: 0, losses: [] };
    }
    return undefined;
  }

  /** A copy that is set aside never changes, so a retry gets the result of the first request. */
  #readSetAside(log: TopicPartition, name: string, range: RepairRange): Promise<readonly Buffer[]> {
    const [reads, key] = [this.#setAsideReads, `${name}/${range.fromOffset}/${range.toOffset}`];
    const read = reads.get(key) ?? this.#readCopy(log, this.files.at(name), range);
    reads.set(key, read);
    read.catch(() => reads.delete(key));
    for (const oldest of [...reads.keys()].slice(0, -MAX_REMEMBERED_READS)) reads.delete(oldest);
    return read;
  }

  /** Leaves the files unchanged. */
  async #readCopy(log: TopicPartition, location: string, range: RepairRange): Promise<readonly Buffer[]> {
    try {
      const storage = new PartitionStorage(this.files, log, () => this.files.stores.openReadOnly(location));
      return await this.#privateCopies.run(() => readIntactBatches(storage, range).finally(() => storage.close()));
    } catch (error) {
      if (error instanceof StoreError && ['corrupt', 'not-found', 'wrong-key'].includes(error.kind)) return [];
      throw error;
    }
  }
}

function beingOpened(log: TopicPartition): BarnabasError {
  return new BarnabasError('KAFKA_STORAGE_ERROR', `${formatPartition(log)} is being opened on this broker. Retry.`);
}
