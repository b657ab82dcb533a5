/** Injected bugs in reads. */
import { withOverrides } from '../../kernel/overrides.js';
import type { QuorumBug } from './injected-bug.js';

export const readWithoutLeaderCheck: QuorumBug = {
  name: 'read-without-proof',
  description: 'a node serves reads without confirming its leadership',
  caughtBy: ['read-barrier', 'linearizable'],
  needs: ['isolation', 'freeze'],
  node: (node) =>
    withOverrides(node, {
      readBarrier: () => Promise.resolve(node.status.appliedIndex),
    }),
};
