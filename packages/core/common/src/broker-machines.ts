/**
 * Determines which brokers share a machine, so that a partition's replicas can be placed on different machines. Pure.
 */

export interface BrokerPlace {
  readonly id: number;
  /** Empty if the broker has no rack. */
  readonly rack: string;
  /** barnabas.machine. Absent or empty if the broker has not reported it. */
  readonly machine?: string | undefined;
}

/**
 * Returns a key that is equal for brokers on the same machine. A machine belongs to one rack, so the same name in
 * different racks means different machines. A broker without a machine name is assumed to have a machine of its own.
 */
export function machineOf({ id, rack, machine = '' }: BrokerPlace): string {
  return machine === '' ? `broker ${id}` : `${rack}\n${machine}`;
}
