/** Injected bugs in a broker's leader and follower logic. */
import { eachEpoch } from './per-epoch-injection.js';
import { DATA_LOSS_CHECKS } from './log-bugs.js';
import type { ClusterBug } from './injected-bug.js';

function redefine<T extends object, K extends keyof T>(target: T, key: K, get: () => T[K]): void {
  Object.defineProperty(target, key, { get, configurable: true });
}

export const ignorePendingAdmissions: ClusterBug = {
  name: 'ignore-pending-admissions',
  description: 'the high watermark ignores a replica whose ISR expansion is in flight (KIP-497)',
  caughtBy: DATA_LOSS_CHECKS,
  needs: ['unsteadyFollower', 'minIsr1'],
  replica: eachEpoch(({ isr }) => redefine(isr, 'maximal', () => isr.committed)),
};

export const countShrinksAtOnce: ClusterBug = {
  name: 'count-shrinks-at-once',
  description: 'the high watermark ignores a replica whose removal from the ISR is still in flight',
  caughtBy: [...DATA_LOSS_CHECKS, 'fault'],
  needs: ['unsteadyFollower', 'leaderWithoutFollowers', 'leaderWithoutControllers', 'minIsr1'],
  replica: eachEpoch(({ isr }) => {
    redefine(isr, 'maximal', () => isr.pending?.isr.map(({ brokerId }) => brokerId) ?? isr.committed);
  }),
};

export const admitTooEarly: ClusterBug = {
  name: 'admit-too-early',
  description: 'a follower is proposed for the ISR before it has caught up',
  caughtBy: DATA_LOSS_CHECKS,
  needs: ['unsteadyFollower', 'leaderWithoutFollowers', 'minIsr1'],
  replica: eachEpoch((leading) => {
    const { admission } = leading;
    leading.admission = (_, viewOf) => {
      const { epochStartOffset } = leading;
      if (epochStartOffset === undefined) return undefined;
      leading.epochStartOffset = 0;
      try {
        return admission.call(leading, { highWatermark: 0 }, viewOf);
      } finally {
        leading.epochStartOffset = epochStartOffset;
      }
    };
  }),
};

export const commitBelowMinIsr: ClusterBug = {
  name: 'commit-below-min-isr',
  description: 'the high watermark moves although the ISR is below its minimum (KIP-966)',
  caughtBy: DATA_LOSS_CHECKS,
  needs: ['leaderWithoutFollowers', 'isolation', 'kill', 'minIsr2'],
  replica: (replica) => {
    if (Object.hasOwn(replica, 'isUnderMinIsr')) return;
    redefine(replica, 'isUnderMinIsr', () => false);
    redefine(replica, 'eligibleLeaderReplicas', () => []);
  },
};

export const countTheLeaderAlone: ClusterBug = {
  name: 'count-the-leader-alone',
  description: 'the leader commits records without waiting for followers',
  caughtBy: DATA_LOSS_CHECKS,
  needs: ['kill'],
  replica: eachEpoch((leading) => {
    leading.lowestLogEnd = (own) => own;
  }),
};
