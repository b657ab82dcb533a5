/** Connects a log directory to its journal (packages/store/src/journal): sizes, the pool of databases, and log lines. */
import { assert } from '@barnabas/common';
import { findJournal, logStoreFactory, withJournal } from '@barnabas/store';
import type { FoundJournal, JournaledStores, StoreFactory } from '@barnabas/store';
import { CHECKPOINTS } from './checkpoints.js';
import { DEFAULT_LOG_LIMITS } from './log-limits.js';
import { OpenStores } from './open-stores.js';
import type { LogManagerOptions } from './types.js';

export interface LogJournal {
  readonly stores: JournaledStores;
  /** The databases behind the journal that are open. */
  readonly databases: OpenStores;
}

/** Partition databases as offline tools read them, including the records that are only in the journal. */
export const offlineLogStores: StoreFactory = withJournal(logStoreFactory, CHECKPOINTS);

/** Its records need as much space again in their logs, and both must fit into the 5 % of the disk that brokers reserve. */
const MAX_JOURNAL_SHARE = 0.025;
/** A disk that keeps failing is reported this often. */
const REPORT_INTERVAL_MS = 10_000;

/** Returns undefined if each log syncs for itself. */
export async function findJournalOf(
  directory: string,
  factory: StoreFactory,
  { limits, logger }: LogManagerOptions,
): Promise<FoundJournal | undefined> {
  const { journalBytes, maxJournaledBytes, minJournaledWrites } = { ...DEFAULT_LOG_LIMITS, ...limits };
  const { totalBytes = Infinity } = factory.diskNow?.(directory) ?? {};
  const journal = await findJournal(factory, directory, `${directory}/${CHECKPOINTS}`, {
    maxBytes: Math.min(journalBytes, Math.floor(totalBytes * MAX_JOURNAL_SHARE)),
    maxPutBytes: maxJournaledBytes,
    minAppends: minJournaledWrites,
  });
  if (journal?.damage !== undefined) {
    logger.error('The journal of a log directory is damaged; the latest records of its logs may be missing', {
      directory,
      damage: journal.damage,
      action:
        'check the disk; replicas are reconciled with their leaders, and partitions with no other replica stay offline',
    });
  }
  if (journal?.isOutdated === true) {
    logger.warn('Ignoring the journal of a log directory, because it is older than the logs', {
      directory,
      action: 'none; an earlier release has used the directory since the journal was written',
    });
  }
  return journal;
}

export async function beginJournal(
  journal: FoundJournal,
  options: LogManagerOptions,
  onFlushFailed: (location: string, error: unknown) => void,
): Promise<LogJournal> {
  const { directory, logger, clock, mayUseValueFiles = () => true } = options;
  const { maxOpenDatabases } = { ...DEFAULT_LOG_LIMITS, ...options.limits };
  const pools: OpenStores[] = [];
  let reportedAtMs = -Infinity;
  const stores = await journal.begin({
    createPool: (factory) => {
      const pool = openStoresOf(factory, options, maxOpenDatabases);
      pools.push(pool);
      return pool;
    },
    // Every release that reads value files also replays the journal.
    isAllowed: mayUseValueFiles,
    onFlushFailed,
    onJournalFailed: (error) => {
      if (clock.monotonic() - reportedAtMs < REPORT_INTERVAL_MS) return;
      reportedAtMs = clock.monotonic();
      logger.error('Failed to write or remove a journal file', {
        directory,
        error,
        action: 'check the disk; no records are lost, but writes are slower while each log syncs separately',
      });
    },
  });
  const [databases] = pools;
  assert(databases !== undefined, 'the journal must have created its database pool');
  return { stores, databases };
}

export function openStoresOf(
  factory: Pick<StoreFactory, 'open'>,
  { clock, timers, logger, limits }: LogManagerOptions,
  maxOpen: number,
): OpenStores {
  const { idleCloseMs, writeBufferBytes, totalWriteBufferBytes } = { ...DEFAULT_LOG_LIMITS, ...limits };
  const onCloseError = (location: string, error: unknown): void =>
    logger.error('Failed to close a partition database', {
      location,
      error,
      action: 'check the disk; the log is recovered when it is next used',
    });
  return new OpenStores({
    factory,
    clock,
    timers,
    maxOpen,
    idleCloseMs,
    writeBufferBytes,
    totalWriteBufferBytes,
    onCloseError,
  });
}
