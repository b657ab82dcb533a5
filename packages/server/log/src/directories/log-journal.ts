/** Connects a log directory to its journal (store/src/layers/2-journal): sizes, the pool of databases, and log lines. */
import { assert } from '@barnabas/common';
import { findJournal, logStoreFactory, withJournal } from '@barnabas/store';
import type {
  FoundJournal,
  JournaledStores,
  JournalEnvironment,
  JournalReport,
  StoreFactory,
  ValueFileStores,
} from '@barnabas/store';
import { CHECKPOINTS } from './checkpoints.js';
import type { Checkpoints, Doubt } from './checkpoints.js';
import { parseDirectoryName } from './log-directory.js';
import { DEFAULT_LOG_LIMITS } from '../log-limits.js';
import { OpenStores } from './open-stores.js';
import { nameOf } from '../storage-errors.js';
import type { LogManagerOptions } from '../types.js';

export interface LogJournal {
  readonly stores: JournaledStores;
  /** The databases behind the journal that are open. */
  readonly databases: OpenStores;
}

/** Partition databases as offline tools read them, including the records that are only in the journal. */
export const offlineLogStores: StoreFactory = withJournal(logStoreFactory, CHECKPOINTS);

/** Its records need as much space again in their logs, and both must fit into the 5 % of the disk that brokers reserve. */
const MAX_JOURNAL_SHARE = 0.025;
/** The share of the memory budget for the journals of all directories. A recovery loads them whole. */
const MAX_BUDGET_SHARE = 0.5;
/** A disk that keeps failing is reported this often. */
const REPORT_INTERVAL_MS = 10_000;
const MAX_LOGGED_PARTITIONS = 20;

/** Returns undefined if each log syncs for itself. */
export function findJournalOf(
  directory: string,
  factory: ValueFileStores,
  { limits, memory, moreDirectories = [] }: LogManagerOptions,
): Promise<FoundJournal | undefined> {
  const { journalBytes, maxJournaledBytes, minJournaledWrites } = { ...DEFAULT_LOG_LIMITS, ...limits };
  const { totalBytes = Infinity } = factory.below.diskNow(directory) ?? {};
  const budgetBytes = ((memory?.limitBytes ?? Infinity) * MAX_BUDGET_SHARE) / (1 + moreDirectories.length);
  const maxGrownBytes = Math.floor(Math.min(totalBytes * MAX_JOURNAL_SHARE, budgetBytes));
  return findJournal(factory, directory, `${directory}/${CHECKPOINTS}`, {
    maxBytes: Math.min(journalBytes, maxGrownBytes),
    maxGrownBytes,
    maxPutBytes: maxJournaledBytes,
    minAppends: minJournaledWrites,
  });
}

/** Logs what is wrong with the journal, and marks the logs that it affects. */
async function recordLosses(
  report: JournalReport,
  checkpoints: Checkpoints,
  options: LogManagerOptions,
): Promise<void> {
  const { directory, logger, newDirectoryId } = options;
  const { isOutdated, isUnattributed, correctedBits, setAside } = report;
  const logsOf = (names: readonly string[]) => names.flatMap((name) => parseDirectoryName(name) ?? []);
  const suspects = logsOf(report.suspects);
  const doubts = suspects.map(({ topicId, partition }) => ({ topicId, partition, doubt: 'journal' as Doubt }));
  for (const { topicId, partition } of logsOf(report.interrupted)) {
    if ((await checkpoints.readDoubt(topicId, partition)) === undefined)
      doubts.push({ topicId, partition, doubt: 'gap' });
  }
  if (doubts.length > 0) await checkpoints.writeDoubts(doubts);
  if (isUnattributed && newDirectoryId !== undefined) await checkpoints.replaceDirectoryId(newDirectoryId);
  const facts = { directory, keptAs: setAside };
  const affected = { partitions: isUnattributed ? 'all' : suspects.slice(0, MAX_LOGGED_PARTITIONS).map(nameOf) };
  const outcome = 'these partitions catch up from their leaders, or stay offline if they have no other replica';
  if (report.damage.size > 0) {
    logger.error('The journal of a log directory is damaged; the latest records of some partitions may be missing', {
      ...facts,
      ...affected,
      damage: [...report.damage.values()].join('; '),
      action: `check the disk; ${outcome}`,
    });
  } else if (isOutdated && suspects.length > 0) {
    logger.error(
      'Cannot replay the journal of a log directory, because another program has opened the directory since',
      {
        ...facts,
        ...affected,
        action: `run "barnabas features upgrade" to prevent this; ${outcome}`,
      },
    );
  } else if (correctedBits > 0) {
    logger.warn('Corrected flipped bits in the journal of a log directory', {
      ...facts,
      correctedBits,
      action: 'check the disk; no records are lost',
    });
  } else if (setAside.length > 0) {
    const action =
      'none if the machine lost power, the process was killed or the disk was full; otherwise check the disk';
    logger.warn('Set aside an incomplete write of the journal', { ...facts, action });
  }
}

export async function beginJournal(
  journal: FoundJournal,
  checkpoints: Checkpoints,
  options: LogManagerOptions,
  owner: Required<Pick<JournalEnvironment, 'onFlushFailed' | 'onChanged' | 'beforeReplay' | 'maySeal'>>,
): Promise<LogJournal> {
  const { directory, logger, clock, mayUseValueFiles = () => true, mayUseJournalLedger = () => true } = options;
  const { maxOpenDatabases } = { ...DEFAULT_LOG_LIMITS, ...options.limits };
  const pools: OpenStores[] = [];
  let reportedAtMs = -Infinity;
  const ledger = {
    entries: await checkpoints.readJournalLedger(),
    isAllowed: mayUseJournalLedger,
    write: checkpoints.writeJournalLedger.bind(checkpoints),
  };
  const environment: JournalEnvironment = {
    createPool: (factory, onClosed) => {
      const pool = openStoresOf(factory, options, maxOpenDatabases, onClosed);
      pools.push(pool);
      return pool;
    },
    // Every release that reads value files also replays the journal.
    isAllowed: mayUseValueFiles,
    ...owner,
    memory: options.memory,
    onJournalFailed: (error) => {
      if (clock.monotonic() - reportedAtMs < REPORT_INTERVAL_MS) return;
      reportedAtMs = clock.monotonic();
      logger.error('Failed to write or remove a journal file', {
        directory,
        error,
        action: 'check the disk; no records are lost, but writes are slower while each log syncs separately',
      });
    },
  };
  const stores = await journal.begin(environment, ledger, (report) => recordLosses(report, checkpoints, options));
  const [databases] = pools;
  assert(databases !== undefined, 'the journal must have created its database pool');
  return { stores, databases };
}

export function openStoresOf(
  factory: Pick<StoreFactory, 'open'>,
  { clock, timers, logger, limits, memory }: LogManagerOptions,
  maxOpen: number,
  onClosed?: (location: string) => void,
): OpenStores {
  const { eagerDatabases, idleCloseMs, writeBufferBytes, totalWriteBufferBytes } = { ...DEFAULT_LOG_LIMITS, ...limits };
  const onCloseError = (location: string, error: unknown): void =>
    logger.error('Failed to close a partition database', {
      location,
      error,
      action: 'check the disk; the log is recovered when it is next used',
    });
  const onSetAside = (path: string): void =>
    logger.warn('Set aside an incomplete write of a partition log', {
      path,
      action: 'none if the machine lost power, the process was killed or the disk was full; otherwise check the disk',
    });
  return new OpenStores({
    factory: { open: (location, options) => factory.open(location, { ...options, onSetAside }) },
    clock,
    timers,
    maxOpen,
    eagerDatabases,
    idleCloseMs,
    writeBufferBytes,
    totalWriteBufferBytes,
    // An unlimited pool holds journaled stores, whose databases are in the journal's pool.
    memory: maxOpen < Infinity ? memory : undefined,
    onClosed,
    onCloseError,
  });
}
