/** Broker states in a metadata image, as used by leader election and replica placement. */
import type { BrokerImage, MetadataImage } from '@barnabas/metadata';
import { serves } from '@barnabas/metadata/placement';

export { serves };

/** Whether the broker is unfenced. One in controlled shutdown may keep its current roles but gets no new ones. */
export function isUp(broker: BrokerImage | undefined): boolean {
  return broker !== undefined && !broker.fenced;
}

/** The same predicates, precomputed for repeated lookups in one image. */
export interface BrokerStates {
  serves(broker: number): boolean;
  isUp(broker: number): boolean;
}

const statesByBrokers = new WeakMap<MetadataImage['brokers'], BrokerStates>();

export function brokerStatesOf({ brokers }: MetadataImage): BrokerStates {
  const known = statesByBrokers.get(brokers);
  if (known !== undefined) return known;
  const liveBrokers = [...brokers.values()].filter(isUp);
  const upIds = new Set(liveBrokers.map(({ id }) => id));
  const serving = new Set(liveBrokers.filter(serves).map(({ id }) => id));
  const states: BrokerStates = { serves: (id) => serving.has(id), isUp: (id) => upIds.has(id) };
  statesByBrokers.set(brokers, states);
  return states;
}
