/** Injected bugs that show only when work is suspended, or when memory is short. */
import type { Steps } from '@barnabas/common';
import { withOverrides } from '../../kernel/overrides.js';
import type { ClusterBug } from './injected-bug.js';

export const strandSuspendedJobs: ClusterBug = {
  name: 'strand-suspended-jobs',
  description: 'a job that waits for an earlier job of its owner is never resumed',
  caughtBy: ['progress'],
  needs: ['longSteps'],
  timers: ({ slicer }) => ({
    slicer: withOverrides(slicer, {
      run: <Result>(steps: Steps<Result>, owner?: object) => {
        let isWaiting = false;
        function* stranded(): Steps<Result> {
          if (isWaiting) yield new Promise<void>(() => {});
          return yield* steps;
        }
        const result = slicer.run(stranded(), owner);
        isWaiting = true;
        return result;
      },
    }),
  }),
};

export const chargeCancelledWaits: ClusterBug = {
  name: 'charge-cancelled-waits',
  description: 'a request that is cancelled while it waits for memory is granted it later, and never releases it',
  caughtBy: ['progress'],
  needs: ['memoryPressure'],
  memory: (budget) => {
    const open = budget.account.bind(budget);
    budget.account = (client) => {
      const account = open(client);
      const wait = account.wait.bind(account);
      account.wait = (use, bytes, onDone, options) => {
        let isCancelled = false;
        const waiting = wait(use, bytes, (isGranted) => isCancelled || onDone(isGranted), options);
        return waiting && { cancel: () => void (isCancelled = true) };
      };
      return account;
    };
  },
};
