/** Injected bugs in starting without a database. See journaled-store.ts of @barnabas/store and state-checkpoint.ts of @barnabas/log. */
import { withProvenLastWrite } from '../../disk/journal-edits.js';
import { withStates } from '../../disk/state-edits.js';
import { withOverrides } from '../../kernel/overrides.js';
import type { BrokerBug } from './injected-bug.js';
import { LOSS_CHECKS } from './injected-bug.js';

/** SE1. */
export const sealDuringWrite: BrokerBug = {
  name: 'seal-during-write',
  description: "a seal's fingerprint includes a write that the checkpointed state lacks",
  caughtBy: LOSS_CHECKS,
  needs: ['frequentCheckpoints', 'kill'],
  files: (files) =>
    withStates(files, (current, previous = current) => ({
      ...previous,
      seal: { ...previous.seal, fingerprint: current.seal.fingerprint },
    })),
};

/** SE2. */
export const resumeChangedFiles: BrokerBug = {
  name: 'resume-changed-files',
  description: 'a log resumes from its checkpoint although its files have changed since',
  caughtBy: LOSS_CHECKS,
  needs: ['frequentCheckpoints', 'kill'],
  files: (files) =>
    withOverrides(files, { fingerprintOf: async (location) => (await files.fingerprintOf(location)) && 'unchanged' }),
};

/** SE3. */
export const resumeUnsyncedJournal: BrokerBug = {
  name: 'resume-unsynced-journal',
  description: "a log resumes with the journal's last write, which may be only in the page cache",
  caughtBy: LOSS_CHECKS,
  needs: ['frequentCheckpoints', 'kill', 'failedSync', 'powerLoss'],
  files: withProvenLastWrite,
};

/** SC1. */
export const resumeAcrossGap: BrokerBug = {
  name: 'resume-across-gap',
  description: 'a log resumes without the entries between its seal and its checkpointed state',
  caughtBy: LOSS_CHECKS,
  needs: ['frequentCheckpoints', 'kill'],
  files: (files) =>
    withStates(files, (checkpoint) => {
      const nextKey = `${checkpoint.state.active.endOffset.toString(16).padStart(16, '0')}00`;
      const { seal } = checkpoint;
      return nextKey > seal.lt ? { ...checkpoint, seal: { ...seal, lt: nextKey } } : checkpoint;
    }),
};

/** SC2. */
export const checkpointWithoutProducers: BrokerBug = {
  name: 'checkpoint-without-producers',
  description: "the checkpoint of a log's state omits its producers, so a retry after a restart is stored twice",
  caughtBy: ['no-duplicates', 'order', 'produce-response'],
  needs: ['frequentCheckpoints', 'restart', 'kill'],
  files: (files) =>
    withStates(files, (checkpoint) => ({ ...checkpoint, state: { ...checkpoint.state, producers: [] } })),
};
