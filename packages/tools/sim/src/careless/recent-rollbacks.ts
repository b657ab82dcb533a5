/**
 * Tracks the rollbacks that no node can detect, because the controller knows no later disk generation than that of the
 * copy (docs/protocols/replication.md, "Restored disks"). If such a broker leads before it has caught up, the fault has
 * lost the records that it lacks.
 */
import type { MetadataImage } from '@barnabas/metadata';
import type { LedgerRecord } from './ledger.js';

export class RecentRollbacks {
  #unregistered: LedgerRecord[] = [];
  #undetected: LedgerRecord[] = [];

  constructor(private readonly brokerId: number) {}

  onRolledBack(removed: readonly LedgerRecord[]): void {
    this.#unregistered.push(...removed);
  }

  /** An empty disk is always detected, so no earlier rollback excuses what it lacks. */
  onWiped(): void {
    this.#unregistered = [];
    this.#undetected = [];
  }

  onDetected(): void {
    this.#unregistered = [];
  }

  /** `generation` is the one that the broker found on its disk. */
  onRegistered(image: MetadataImage | undefined, generation: number): void {
    const removed = this.#unregistered.splice(0);
    if ((image?.brokers.get(this.brokerId)?.diskGeneration ?? 0) <= generation) this.#undetected.push(...removed);
  }

  /** Returns, once, the removed records of the partitions that the broker now leads. */
  takeLed({ topics }: MetadataImage): readonly LedgerRecord[] {
    const led = this.#undetected.filter(({ topicId, partition }) => {
      const state = topics.partition(topicId, partition);
      return state?.leader === this.brokerId && !state.offlineReplicas.includes(this.brokerId);
    });
    this.#undetected = this.#undetected.filter((record) => !led.includes(record));
    return led;
  }
}
