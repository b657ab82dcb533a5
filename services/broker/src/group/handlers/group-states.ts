/** Maps Kafka's group state names to their wire values. */
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { GroupState } from '../core/index.js';

const STATES: Readonly<Record<GroupState, v1.GroupState>> = {
  Empty: v1.GroupState.EMPTY,
  Assigning: v1.GroupState.ASSIGNING,
  Reconciling: v1.GroupState.RECONCILING,
  Stable: v1.GroupState.STABLE,
  Dead: v1.GroupState.DEAD,
};

const BY_NUMBER = new Map(Object.entries(STATES).map(([state, number]) => [number, state as GroupState]));

export function stateToProto(state: GroupState): v1.GroupState {
  return STATES[state];
}

/** Throws INVALID_REQUEST. */
export function stateFromProto(state: v1.GroupState): GroupState {
  const match = BY_NUMBER.get(state);
  if (match !== undefined) return match;
  throw new BarnabasError('INVALID_REQUEST', `Unknown group state ${state}`);
}
