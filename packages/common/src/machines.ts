/**
 * Determines which brokers share a machine, so that a partition's replicas can be placed on different machines. Pure.
 */

export interface BrokerPlace {
  readonly id: number;
  /** Empty if it has none. */
  readonly rack: string;
  /** barnabas.machine; absent or empty if the broker has not said. */
  readonly machine?: string | undefined;
}

/**
 * The same text for two brokers where they share a machine. A machine is in one rack, so equal names in different racks
 * are different machines. A broker that has not named its machine counts as alone on it.
 */
export function machineOf({ id, rack, machine = '' }: BrokerPlace): string {
  return machine === '' ? `broker ${id}` : `${rack}\n${machine}`;
}
