/** Injected bugs in the journal's write path. The invariants are those of packages/core/store/src/layers/2-journal. */
import type { JournalFiles, KeyValueStore, Disk, ValueFile } from '@barnabas/store';
import { unsynced } from '../../disk/faulty-stores.js';
import { MAX_SEQUENCE, withSettledBelow } from '../../disk/journal-edits.js';
import { withFileOverrides } from '../../disk/mounted-value-files.js';
import { withOverrides } from '../../kernel/overrides.js';
import { LOSS_CHECKS } from './injected-bug.js';
import type { BrokerBug } from './injected-bug.js';

function withJournalFiles(files: Disk, change: (journal: JournalFiles) => Partial<JournalFiles>): Disk {
  return withOverrides(files, {
    journalFiles: (directory) => {
      const journal = files.journalFiles(directory);
      return withOverrides(journal, change(journal));
    },
  });
}

/** J1. */
export const acknowledgeBeforeJournalSync: BrokerBug = {
  name: 'acknowledge-before-journal-sync',
  description: 'a write to the journal is reported as synced, but reaches the disk only with the next one',
  caughtBy: LOSS_CHECKS,
  needs: ['powerLoss'],
  files: (files) =>
    withJournalFiles(files, (journal) => ({
      create: async (name) => {
        const file = await journal.create(name);
        let held = Buffer.alloc(0);
        const append = (bytes: Buffer): Promise<void> => {
          const previous = held;
          held = Buffer.from(bytes);
          return file.append(previous);
        };
        return { append, close: () => file.append(held).then(() => file.close()) };
      },
    })),
};

/** J3. */
export const replayOnlyLastJournalFile: BrokerBug = {
  name: 'replay-only-last-journal-file',
  description: 'recovery ignores all files of the journal but the newest',
  caughtBy: LOSS_CHECKS,
  needs: ['kill'],
  files: (files) =>
    withJournalFiles(files, (journal) => ({
      read: async (name) => {
        const newest = (await journal.list()).filter((item) => /^\d+$/.test(item)).at(-1);
        return name === newest ? journal.read(name) : Buffer.alloc(0);
      },
    })),
};

/** JS1. */
export const settleBeforeSync: BrokerBug = {
  name: 'settle-before-sync',
  description: 'the journal releases batches that a flush has written but not synced',
  caughtBy: LOSS_CHECKS,
  needs: ['powerLoss'],
  files: (files) =>
    withOverrides(files, {
      open: async (location, options): Promise<KeyValueStore> => {
        const store = await files.open(location, options);
        // Only flushes and direct appends ask for this kind of sync.
        const loose = unsynced(store, () => true);
        return withOverrides(store, { write: (puts, how) => (how.sync === 'this' ? loose : store).write(puts, how) });
      },
    }),
};

/** J2. */
export const settleLaterPuts: BrokerBug = {
  name: 'settle-later-puts',
  description: 'sequences do not increase, so a settled record also cancels the batches that were journaled after it',
  caughtBy: LOSS_CHECKS,
  needs: ['kill'],
  files: (files) => withSettledBelow(files, MAX_SEQUENCE),
};

/** The position of a frame's kind in a value file, and the kind of an append. */
const [FRAME_KIND_AT, WRITE_FRAME] = [3, 1];

/** JS1, for a database that stays closed. Only such a flush appends to a file that it has not created. */
export const settleBeforeSyncOfClosed: BrokerBug = {
  name: 'settle-before-sync-of-closed',
  description:
    'the journal releases batches that a flush has appended to the value file of a closed database, but not synced',
  caughtBy: LOSS_CHECKS,
  needs: ['powerLoss'],
  files: (files) =>
    withOverrides(files, {
      valueFiles: (location) => {
        const real = files.valueFiles(location);
        const open = async (name: string): Promise<ValueFile> => {
          const file = await real.open(name);
          return withOverrides(file, {
            write: (bytes, position, { sync }) =>
              file.write(bytes, position, { sync: sync && bytes[0]?.[FRAME_KIND_AT] !== WRITE_FRAME }),
          });
        };
        return withFileOverrides(real, { open });
      },
    }),
};

/** JS3. */
export const appendBeforePendingPuts: BrokerBug = {
  name: 'append-before-pending-puts',
  description: 'a large append goes directly to the database while earlier batches are still only in the journal',
  caughtBy: LOSS_CHECKS,
  needs: ['frequentCheckpoints'],
  journaled: (stores, { disk }) =>
    withOverrides(stores, {
      open: async (location, options): Promise<KeyValueStore> => {
        const store = await stores.open(location, options);
        return withOverrides(store, {
          write: (puts, how) => {
            const database = how.appends === true && puts.length > 2 ? disk.files.store(location) : undefined;
            return database?.write(puts, { sync: true }) ?? store.write(puts, how);
          },
        });
      },
    }),
};
