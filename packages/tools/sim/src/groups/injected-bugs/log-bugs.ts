/** Injected bugs in a coordinator's handling of its log, and of losing that log. */
import type { GroupCoordinatorOptions, GroupLog } from '@barnabas/broker/parts';
import { withOverrides } from '../../kernel/overrides.js';
import type { GroupBug } from './injected-bug.js';

/** The checks that detect incorrect responses. */
const WRONG_RESPONSE_CHECKS = ['heartbeat', 'committed', 'fetched', 'fenced-commit'];

function wrapLogs(options: GroupCoordinatorOptions, wrap: (log: GroupLog) => GroupLog): GroupCoordinatorOptions {
  return { ...options, openLog: async (partition) => wrap(await options.openLog(partition)) };
}

export const respondBeforeCommitted: GroupBug = {
  name: 'answer-before-committed',
  description: 'a coordinator responds after appending, without waiting for the high watermark',
  caughtBy: WRONG_RESPONSE_CHECKS,
  coordinator: (options) =>
    wrapLogs(options, (log) =>
      withOverrides(log, {
        get highWatermark() {
          return log.logEndOffset;
        },
      }),
    ),
};

/** The number of records at the end of its log that a coordinator fails to load. */
const FORGOTTEN_RECORDS = 5;

export const loadPartOfTheLog: GroupBug = {
  name: 'load-part-of-the-log',
  description: 'a new coordinator skips the last few records of its log',
  caughtBy: [...WRONG_RESPONSE_CHECKS, 'epochs', 'group-state', 'offsets-back', 'one-owner', 'fault'],
  needs: ['kill', 'restart'],
  coordinator: (options) =>
    wrapLogs(options, (log) => {
      let isLoading = true;
      return withOverrides(log, {
        get logEndOffset() {
          if (!isLoading) return log.logEndOffset;
          isLoading = false;
          return Math.max(log.logStartOffset, log.logEndOffset - FORGOTTEN_RECORDS);
        },
      });
    }),
};

export const respondAfterLosingLeadership: GroupBug = {
  name: 'answer-after-losing-the-lead',
  description: 'a coordinator that loses leadership acknowledges pending writes as committed',
  caughtBy: WRONG_RESPONSE_CHECKS,
  needs: ['leaderWithoutFollowers', 'isolation', 'leaderWithoutControllers'],
  coordinator: (options) =>
    wrapLogs(options, (log) => {
      let hasLost = false;
      return withOverrides(log, {
        get highWatermark() {
          return hasLost ? Number.MAX_SAFE_INTEGER : log.highWatermark;
        },
        listen: (listener) =>
          log.listen({
            onHighWatermark: () => listener.onHighWatermark(),
            onUnavailable: (error) => {
              hasLost = true;
              listener.onHighWatermark();
              listener.onUnavailable(error);
            },
          }),
      });
    }),
};
