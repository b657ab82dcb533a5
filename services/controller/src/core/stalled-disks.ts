/**
 * Tracks the stalled and hung disks that brokers report in heartbeats, and decides whether a replica on a hung disk can
 * be replaced. This state is not replicated: a new active controller rebuilds it from the next heartbeats.
 * Protocol: docs/protocols/hung-disks.md.
 */
import { partitionDataId } from '@barnabas/common';
import type { internal } from '@barnabas/protocol';
import type { BrokerStates } from './broker-states.js';
import type { PartitionAt } from './leader-election.js';

interface Report {
  readonly receivedAtMs: number;
  readonly disks: readonly internal.StalledDisk[];
  readonly disksByReplica: ReadonlyMap<string, internal.StalledDisk>;
}

export class StalledDisks {
  readonly #reports = new Map<number, Report>();

  /** Replaces the broker's previous report. */
  recordHeartbeat(brokerId: number, disks: readonly internal.StalledDisk[], nowMs: number): void {
    const disksByReplica = new Map<string, internal.StalledDisk>();
    for (const disk of disks) {
      for (const { topicId, partitions } of disk.topics) {
        for (const partition of partitions) disksByReplica.set(partitionDataId({ topicId, partition }), disk);
      }
    }
    this.#reports.set(brokerId, { receivedAtMs: nowMs, disks, disksByReplica });
  }

  /** Discards all reports, which are stale after a controller failover. */
  forget(): void {
    this.#reports.clear();
  }

  hungDisksOf(brokerId: number): readonly internal.StalledDisk[] {
    return this.#reports.get(brokerId)?.disks.filter(({ isHung }) => isHung) ?? [];
  }

  isHung(brokerId: number, replica: { readonly topicId: string; readonly partition: number }): boolean {
    return this.#reports.get(brokerId)?.disksByReplica.get(partitionDataId(replica))?.isHung === true;
  }

  /** Whether this in-sync replica is on a hung disk, and another one is known to be on a responsive disk. */
  mustLeaveIsr(brokerId: number, { topic, number, partition }: PartitionAt, brokers: BrokerStates): boolean {
    const report = this.#reports.get(brokerId);
    if (report === undefined || !partition.isr.includes(brokerId)) return false;
    const replica = partitionDataId({ topicId: topic.id, partition: number });
    const disk = report.disksByReplica.get(replica);
    if (disk?.isHung !== true) return false;
    // A broker that shares the stall has noticed it by then. Its earlier heartbeats prove nothing.
    const sinceMs = report.receivedAtMs - disk.stalledMs / 2;
    return partition.isr.some((id) => {
      const other = this.#reports.get(id);
      const isResponsive = other !== undefined && other.receivedAtMs >= sinceMs && !other.disksByReplica.has(replica);
      return isResponsive && brokers.serves(id) && !partition.offlineReplicas.includes(id);
    });
  }
}
