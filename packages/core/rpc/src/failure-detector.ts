/**
 * Drops the connections to a broker once the metadata says that it is fenced, replaced or removed. A machine that loses
 * power resets nothing, so this is what ends the calls that wait for it. Each caller then takes its ordinary path for a
 * broken connection. Nodes and clients use the same rule.
 * Protocol: docs/protocols/wire.md, section 7.
 */
import type { Timer, Timers } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { Connector } from './types.js';

/** A broker as the metadata describes it. */
export interface BrokerStatus {
  readonly id: number;
  /** The `host:port` at which this process calls the broker. */
  readonly address: string;
  readonly fenced: boolean;
  readonly inControlledShutdown: boolean;
  /** Absent if a node of an earlier release reported the broker. */
  readonly epoch?: number | undefined;
}

/** A controlled shutdown ends with fencing, after which the broker still completes the calls that it has accepted. */
const SHUTDOWN_GRACE_MS = 5_000;

const hasRestarted = (before: BrokerStatus, { epoch }: BrokerStatus): boolean =>
  epoch !== undefined && before.epoch !== undefined && epoch !== before.epoch;

export class FailureDetector {
  #brokers: ReadonlyMap<number, BrokerStatus> = new Map();
  readonly #shutdowns = new Map<number, Timer>();
  #isClosed = false;

  constructor(
    private readonly connector: Pick<Connector, 'channel'>,
    private readonly timers: Timers,
  ) {}

  /** Takes all registered brokers. `source` is the address that has just sent them, and so is alive. */
  update(brokers: Iterable<BrokerStatus>, source?: string): void {
    if (this.#isClosed) return;
    const previous = this.#brokers;
    this.#brokers = new Map([...brokers].map((broker) => [broker.id, broker]));
    for (const before of previous.values()) {
      const broker = this.#brokers.get(before.id);
      const isReplaced = broker === undefined || hasRestarted(before, broker) || broker.address !== before.address;
      if (isReplaced || !broker.fenced) this.#cancelGrace(before.id);
      if (isReplaced && before.address !== source) this.#disconnect(before, broker ? 'has restarted' : 'was removed');
    }
    for (const broker of this.#brokers.values()) {
      const before = previous.get(broker.id);
      if (!broker.fenced || before?.fenced === true || broker.address === source) continue;
      const disconnect = (): void => this.#disconnect(broker, 'is fenced');
      if (broker.inControlledShutdown) this.#shutdowns.set(broker.id, this.timers.after(SHUTDOWN_GRACE_MS, disconnect));
      else disconnect();
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const timer of this.#shutdowns.values()) timer.cancel();
  }

  #cancelGrace(id: number): void {
    this.#shutdowns.get(id)?.cancel();
    this.#shutdowns.delete(id);
  }

  #disconnect({ id, address }: BrokerStatus, state: string): void {
    const isInUse = (other: BrokerStatus): boolean => other.id !== id && other.address === address && !other.fenced;
    if (address === '' || [...this.#brokers.values()].some(isInUse)) return;
    const message = `Disconnected from broker ${id} at ${address}, which ${state}. The call may have taken effect. Retry it.`;
    this.connector.channel(address).disconnect?.(new BarnabasError('NETWORK_EXCEPTION', message));
  }
}
