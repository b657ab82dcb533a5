/**
 * The disk generations that brokers report in heartbeats, by which a broker recognizes an older copy of its disk.
 *
 * The latest is kept in memory. It is written to the metadata log with every change of the broker's state, and every
 * few minutes, so that another active controller knows a recent one. Each value was on the broker's disk at some time,
 * so a stale one can only miss a restore, never report a false one.
 */
import type { BrokerImage } from '@barnabas/metadata';

/** A broker advances its generation about every 5 seconds. */
const MAX_UNRECORDED_GENERATIONS = 60;

export class DiskGenerations {
  readonly #reported = new Map<number, { readonly epoch: number; readonly generation: number }>();

  recordHeartbeat(broker: BrokerImage, generation: number | undefined): void {
    if (generation === undefined || generation <= (this.of(broker) ?? 0)) return;
    this.#reported.set(broker.id, { epoch: broker.epoch, generation });
  }

  /** The highest known; undefined if the broker has never reported one. */
  of({ id, epoch, diskGeneration }: BrokerImage): number | undefined {
    const reported = this.#reported.get(id);
    return reported?.epoch === epoch ? Math.max(reported.generation, diskGeneration ?? 0) : diskGeneration;
  }

  isDueForRecord(broker: BrokerImage): boolean {
    return (this.of(broker) ?? 0) - (broker.diskGeneration ?? 0) >= MAX_UNRECORDED_GENERATIONS;
  }
}
