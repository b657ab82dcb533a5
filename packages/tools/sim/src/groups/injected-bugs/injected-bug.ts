/** An injected bug of the groups scenario. See cluster/injected-bugs/injected-bug.ts. */
import type { GroupShard } from '@barnabas/broker/parts';
import type { MembershipOptions } from '@barnabas/client/internals';
import type { ClusterBug, BugContext } from '../../cluster/injected-bugs/injected-bug.js';
import type { MemberAction } from '../plan.js';

export interface GroupBug extends ClusterBug {
  /** The member actions needed to trigger the bug. */
  readonly actions?: readonly MemberAction[];
  /** Called once for each coordinator shard, after it is loaded. */
  shard?(shard: GroupShard, context: BugContext): void;
  /** Alters a member's options. */
  membership?(options: MembershipOptions): MembershipOptions;
}

export const NO_GROUP_BUG: GroupBug = { name: 'none', description: 'no bug is injected', caughtBy: [] };
