/** Injected bugs that appear only with full or corrupt disks, clock steps, or record deletion by clients. */
import type { Timer } from '@barnabas/common';
import { requestedBelow } from '@barnabas/log';
import type { internal } from '@barnabas/protocol';
import { StoreError } from '@barnabas/store';
import { withOverrides } from '../../kernel/overrides.js';
import { DATA_LOSS_CHECKS, wrapEachLog } from './log-bugs.js';
import type { ClusterBug } from './injected-bug.js';

export const ignoreFullDisks: ClusterBug = {
  name: 'ignore-full-disks',
  description: 'a write that failed on a full disk counts as successful',
  caughtBy: [...DATA_LOSS_CHECKS, 'durable', 'fault'],
  needs: ['fullDisk', 'kill'],
  files: (files) =>
    withOverrides(files, {
      open: async (location, options) => {
        const store = await files.open(location, options);
        return withOverrides(store, {
          write: (operations, how) =>
            store.write(operations, how).catch((error: unknown) => {
              if (!(error instanceof StoreError && error.kind === 'no-space')) throw error;
            }),
        });
      },
    }),
};

export const forgetOfflineReports: ClusterBug = {
  name: 'forget-offline-reports',
  description: 'the controller ignores reports of corrupted replicas',
  caughtBy: ['progress'],
  needs: ['corruption'],
  onReceive: ({ method, isRequest, message }) => {
    // A replica is reported only if it cannot be repaired.
    if (method === 'ReadRange' && !isRequest) return { copy: undefined };
    if (method !== 'ReportOfflineReplicas' || !isRequest) return message;
    return { ...(message as internal.ReportOfflineReplicasRequest), replicas: [] };
  },
};

export const deleteTooMuch: ClusterBug = {
  name: 'delete-too-much',
  description: 'DeleteRecords deletes one record too many',
  caughtBy: ['log-start'],
  needs: ['deletedRecords'],
  logs: (logs) =>
    wrapEachLog(logs, (log) =>
      withOverrides(log, {
        deleteRecordsBefore: (offset) =>
          log.deleteRecordsBefore(
            Math.min(offset + 1, log.highWatermark),
            requestedBelow(log, 'DeleteRecords', offset + 1),
          ),
      }),
    ),
};

export const followersKeepDeletedRecords: ClusterBug = {
  name: 'followers-keep-deleted-records',
  description: 'followers ignore their leader’s log start offset',
  caughtBy: ['progress'],
  needs: ['deletedRecords'],
  logs: (logs) =>
    wrapEachLog(logs, (log) => {
      let follows = false;
      return withOverrides(log, {
        appendAsLeader: (batches, options) => {
          follows = false;
          return log.appendAsLeader(batches, options);
        },
        appendAsFollower: (batches, options) => {
          follows = true;
          return log.appendAsFollower(batches, options);
        },
        deleteRecordsBefore: async (offset, permit) => {
          if (!follows) await log.deleteRecordsBefore(offset, permit);
        },
      });
    }),
};

export const timersByTheWallClock: ClusterBug = {
  name: 'timers-by-the-wall-clock',
  description: 'timers use the wall clock, which may be set back',
  caughtBy: ['progress'],
  needs: ['clockStep'],
  timers: (timers, clock) => ({
    after: (delayMs, callback) => {
      const dueAt = clock.now() + delayMs;
      let timer: Timer;
      const wait = (ms: number): void => {
        timer = timers.after(ms, () => {
          const remainingMs = dueAt - clock.now();
          if (remainingMs > 1) wait(remainingMs);
          else callback();
        });
      };
      wait(delayMs);
      return { cancel: () => timer.cancel() };
    },
  }),
};
