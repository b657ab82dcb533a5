/** Injected bugs in the disk and in the code that writes to it. */
import { completionsLost, unsynced } from '../../disk/faulty-stores.js';
import { LOST_STATE_CHECKS } from './injected-bug.js';
import type { QuorumBug } from './injected-bug.js';

export const acknowledgeBeforeFsync: QuorumBug = {
  name: 'acknowledge-before-fsync',
  description: 'votes and entries are acknowledged before they are synced',
  caughtBy: [...LOST_STATE_CHECKS, 'read-barrier', 'linearizable'],
  needs: ['powerLoss'],
  // The disk has been formatted by the time that a node leads.
  store: (store, { counters }) => unsynced(store, () => counters.of('leaderships') > 0),
};

export const loseAWriteCompletion: QuorumBug = {
  name: 'lose-a-group',
  description: 'the completion of a write is occasionally lost',
  caughtBy: ['progress'],
  store: (store, { rng }) => completionsLost(store, rng, 100),
};
