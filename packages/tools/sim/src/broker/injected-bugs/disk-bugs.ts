/** Injected bugs in the log's use of its disk, implemented by a misbehaving disk. */
import type { KeyValueStore, Disk } from '@barnabas/store';
import { isDiskError } from '../../disk/disk-errors.js';
import { completionsLost, entriesFirst, unsynced, unsyncedFiles } from '../../disk/faulty-stores.js';
import { MountedFactory } from '../../disk/mounted-factory.js';
import { withOverrides } from '../../kernel/overrides.js';
import type { BrokerBug } from './injected-bug.js';

/** Each store is wrapped as it is opened. */
function wrapEachStore(files: Disk, wrap: (store: KeyValueStore, location: string) => KeyValueStore): Disk {
  return withOverrides(files, {
    open: async (location, options) => wrap(await files.open(location, options), location),
  });
}

const isCheckpoints = (location: string): boolean => location.endsWith('/checkpoints');

export const acknowledgeBeforeSync: BrokerBug = {
  name: 'acknowledge-before-sync',
  description: 'batches are acknowledged once they are written, before they are synced',
  caughtBy: ['durable', 'watermark', 'produce-response', 'one-record-an-offset'],
  needs: ['powerLoss'],
  // A journal would preserve the data that the stores lose.
  limits: { journalBytes: 0 },
  files: (files) =>
    wrapEachStore(files, (store, location) => (isCheckpoints(location) ? store : unsynced(store, () => true))),
};

export const acknowledgeBeforeSyncOfFile: BrokerBug = {
  name: 'acknowledge-before-sync-of-file',
  description: 'batches in files are acknowledged once they are written, before they are synced',
  caughtBy: ['durable', 'watermark', 'produce-response', 'one-record-an-offset'],
  needs: ['powerLoss'],
  files: unsyncedFiles,
};

export const endFileBeforeEntries: BrokerBug = {
  name: 'end-file-before-entries',
  description: 'a value file’s end is written before the entries that point to it are synced',
  caughtBy: ['durable', 'watermark', 'produce-response', 'one-record-an-offset', 'dense', 'audit', 'fault'],
  needs: ['powerLoss'],
  files: (files) => wrapEachStore(files, (store, location) => (isCheckpoints(location) ? store : entriesFirst(store))),
};

export const retryFailedSyncs: BrokerBug = {
  name: 'retry-failed-syncs',
  description: 'a failed sync is repeated, and the second one is trusted',
  // A log with a hole cannot be reopened, which the progress check detects.
  caughtBy: ['durable', 'watermark', 'produce-response', 'one-record-an-offset', 'dense', 'progress'],
  needs: ['failedSync', 'powerLoss'],
  files: (files, { rng, disk }) => {
    if (!(files instanceof MountedFactory)) throw new Error('this bug needs the simulated disk itself');
    return wrapEachStore(files.withoutLatch(), (store, location) => {
      if (isCheckpoints(location)) return store;
      const retry = (error: unknown): Promise<void> => {
        if (!isDiskError('sync', error)) throw error;
        return store.sync();
      };
      return withOverrides(store, {
        write: (operations, options) => {
          // The few failed syncs of a run are rarely followed by a power loss before the database is reopened.
          if (options.sync !== false && rng.chance(0.2)) disk.failNextSync();
          return store.write(operations, options).catch(retry);
        },
        sync: () => store.sync().catch(retry),
      });
    });
  },
  // The journal and value files would take most of the syncs, and they do not retry them.
  limits: { journalBytes: 0, minValueFileBytes: Infinity },
};

export const forgetLogStart: BrokerBug = {
  name: 'forget-log-start',
  description: 'the log start checkpoint is not synced before DeleteRecords is acknowledged',
  caughtBy: ['log-start'],
  needs: ['powerLoss'],
  files: (files) =>
    wrapEachStore(files, (store, location) => (isCheckpoints(location) ? unsynced(store, () => true) : store)),
};

export const moveWithoutLastWrites: BrokerBug = {
  name: 'move-without-last-writes',
  description: 'a log that moves to another directory is not copied again after its last writes',
  // Consumers cannot get past the missing records, which the progress check detects.
  caughtBy: ['durable', 'watermark', 'produce-response', 'one-record-an-offset', 'dense', 'audit', 'progress'],
  needs: ['logMoves'],
  files: (files) => {
    let previous = '';
    return withOverrides(files, {
      copy: async (from, to, ...rest) => {
        const isRepeated = previous === to;
        previous = to;
        return isRepeated ? 0 : files.copy(from, to, ...rest);
      },
    });
  },
};

export const keepTornTail: BrokerBug = {
  name: 'keep-torn-tail',
  description: 'recovery detects a torn tail, but does not truncate it',
  caughtBy: ['progress', 'dense', 'durable', 'one-record-an-offset', 'audit', 'fault'],
  needs: ['powerLoss', 'relaxedTopic'],
  files: (files) =>
    wrapEachStore(files, (store) => {
      // Recovery ends with a sync.
      let recovered = false;
      return withOverrides(store, {
        write: async (operations, options) => {
          if (recovered || !operations.every(({ type }) => type === 'del')) await store.write(operations, options);
        },
        sync: () => {
          recovered = true;
          return store.sync();
        },
      });
    }),
};

export const loseAWrite: BrokerBug = {
  name: 'lose-a-write',
  description: 'the completion of a write is occasionally lost',
  caughtBy: ['progress'],
  files: (files, { rng }) => wrapEachStore(files, (store) => completionsLost(store, rng, 400)),
};
