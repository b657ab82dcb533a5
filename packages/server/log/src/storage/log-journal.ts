/** Connects a log directory to its journal (store/src/layers/2-journal): sizes, the pool of databases, and log lines. */
import { formatPartition } from '@barnabas/common';
import { findJournal, logStoreFactory, withJournal } from '@barnabas/store';
import type {
  FoundJournal,
  JournaledStores,
  JournalEnvironment,
  JournalReport,
  StoreFactory,
  ValueFileStores,
} from '@barnabas/store';
import { CHECKPOINTS } from '../checkpoints/checkpoints.js';
import type { Checkpoints } from '../checkpoints/checkpoints.js';
import { parseDirectoryName } from '../format/directory-names.js';
import { DEFAULT_LOG_LIMITS } from '../api/log-limits.js';
import type { LogManagerOptions } from '../api/manager-options.js';
import { reportFailedClose } from './store-handle.js';

/** Partition databases as offline tools read them, including the records that are only in the journal. */
export const offlineLogStores: StoreFactory = withJournal(logStoreFactory, CHECKPOINTS);

export type JournalOwner = Pick<JournalEnvironment, 'onFlushFailed' | 'onChanged' | 'beforeReplay' | 'checkReplay'> &
  Omit<JournalEnvironment['sharedFiles'], 'onFailed' | 'mayKeepUnclaimed'>;

/** Its records need as much space again in their logs, and both must fit into the 5 % of the disk that brokers reserve. */
const MAX_JOURNAL_SHARE = 0.025;
/** The share of the memory budget for the journals of all directories. A recovery loads them whole. */
const MAX_BUDGET_SHARE = 0.5;
/** A disk that keeps failing is reported this often. */
const REPORT_INTERVAL_MS = 10_000;
const MAX_LOGGED_PARTITIONS = 20;
const AFTER_TORN_WRITE =
  'none if the machine lost power, the process was killed or the disk was full; otherwise check the disk';

export function findJournalOf(
  directory: string,
  factory: ValueFileStores,
  { limits, memory, moreDirectories = [] }: LogManagerOptions,
): Promise<FoundJournal> {
  const { journalBytes, maxJournaledBytes, minJournaledWrites } = { ...DEFAULT_LOG_LIMITS, ...limits };
  const { totalBytes = Infinity } = factory.below.diskNow(directory) ?? {};
  const budgetBytes = (memory.limitBytes * MAX_BUDGET_SHARE) / (1 + moreDirectories.length);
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
  await Promise.all([
    ...suspects.map((log) => checkpoints.update(log, { doubt: 'journal' })),
    ...logsOf(report.interrupted).map(async (log) => {
      if ((await checkpoints.readLog(log)).doubt === undefined) await checkpoints.update(log, { doubt: 'gap' });
    }),
  ]);
  if (isUnattributed && newDirectoryId !== undefined) await checkpoints.replaceDirectoryId(newDirectoryId);
  const facts = { directory, keptAs: setAside };
  const affected = {
    partitions: isUnattributed ? 'all' : suspects.slice(0, MAX_LOGGED_PARTITIONS).map(formatPartition),
  };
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
    logger.warn('Set aside an incomplete write of the journal', { ...facts, action: AFTER_TORN_WRITE });
  }
}

export async function beginJournal(
  journal: FoundJournal,
  checkpoints: Checkpoints,
  options: LogManagerOptions,
  { onLost, permitUnclaimed, ...owner }: JournalOwner,
): Promise<JournaledStores> {
  const { directory, logger, clock, mayUseValueFiles = () => true, mayUseJournalLedger = () => true } = options;
  const limits = { ...DEFAULT_LOG_LIMITS, ...options.limits };
  const reporter = (message: string, action: string): ((error: unknown) => void) => {
    let reportedAtMs = -Infinity;
    return (error) => {
      if (clock.monotonic() - reportedAtMs < REPORT_INTERVAL_MS) return;
      reportedAtMs = clock.monotonic();
      logger.error(message, { directory, error, action });
    };
  };
  const ledger = {
    entries: await checkpoints.readJournalLedger(),
    isAllowed: mayUseJournalLedger,
    write: checkpoints.writeJournalLedger.bind(checkpoints),
  };
  const onCloseError = (location: string, error: unknown): void => reportFailedClose(logger, location, error);
  const environment: JournalEnvironment = {
    pool: { ...limits, maxOpen: limits.maxOpenDatabases, clock, timers: options.timers, onCloseError },
    onSetAside: (path) =>
      logger.warn('Set aside an incomplete write of a partition log', { path, action: AFTER_TORN_WRITE }),
    maySeal: options.mayUseStateCheckpoints ?? (() => true),
    // Every release that reads value files also replays the journal.
    isAllowed: mayUseValueFiles,
    ...owner,
    memory: options.memory,
    onJournalFailed: reporter(
      'Failed to write or remove a journal file',
      'check the disk; no records are lost, but writes are slower while each log syncs separately',
    ),
    sharedFiles: {
      onLost,
      permitUnclaimed,
      mayKeepUnclaimed: options.mayUseUnclaimedFiles ?? (() => true),
      onFailed: reporter(
        'Failed to move batches from the shared files of a log directory to their partitions',
        'check the disk, its free space and the permissions of its directories; the broker keeps the batches, and retries',
      ),
    },
  };
  return journal.begin(environment, ledger, (report) => recordLosses(report, checkpoints, options));
}
