/** An injected bug of the groups scenario. See cluster/plants/plant.ts. */
import type { GroupShard } from '@barnabas/broker/parts';
import type { MembershipOptions } from '@barnabas/client/internals';
import type { ClusterPlant, PlantSite } from '../../cluster/plants/plant.js';
import type { Trick } from '../plan.js';

export interface GroupPlant extends ClusterPlant {
  /** The member actions needed to trigger the bug. */
  readonly tricks?: readonly Trick[];
  /** Called once for each coordinator shard, after it is loaded. */
  shard?(shard: GroupShard, site: PlantSite): void;
  /** Alters a member's options. */
  membership?(options: MembershipOptions): MembershipOptions;
}

export const NO_GROUP_PLANT: GroupPlant = { name: 'none', says: 'nothing is planted', caughtBy: [] };
