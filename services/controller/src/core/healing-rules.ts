/**
 * The settings and safety rules of self-healing. Each rule is a method, so that the simulator can replace it with a
 * faulty one and confirm that a check fails.
 */
import type { internal } from '@barnabas/protocol';
import type { PartitionAt, PartitionElections } from './leader-election.js';
import { beginReassignment } from './reassignment-control.js';

export interface HealingSettings {
  /** barnabas.healing.delay.ms. */
  readonly delayMs: number;
  /** barnabas.healing.max.moves. */
  readonly maxMoves: number;
  /** barnabas.healing.throttled.rate. */
  readonly bytesPerSecond: number;
  /** barnabas.healing.disk.usage.percentage, as a fraction. */
  readonly maxDiskUsage: number;
}

export const DEFAULT_HEALING: HealingSettings = {
  delayMs: 15 * 60_000,
  maxMoves: 4,
  bytesPerSecond: 50_000_000,
  maxDiskUsage: 0.85,
};

export class HealingRules {
  constructor(readonly settings: HealingSettings) {}

  /** How long no broker must have started or stopped. It bridges the pauses of a rolling restart. */
  settleMs(): number {
    return Math.min(this.settings.delayMs / 3, 5 * 60_000);
  }

  /** How long a broker must be down before its replicas move. */
  deadAfterMs(): number {
    return this.settings.delayMs;
  }

  /** How long a partition stays off a broker that it has left, unless a repair needs that broker. */
  returnAfterMs(): number {
    return 4 * this.settings.delayMs;
  }

  /** How long work on a log of this size may take before it is reported. All moves may share one broker's throttle. */
  stuckAfterMs(bytes: number): number {
    return 4 * this.settings.delayMs + (2_000 * bytes * this.maxMoves()) / this.bytesPerSecond();
  }

  /** So many missing brokers suggest a network or power failure, which copying would only make worse. */
  isMassFailure(dead: number, brokers: number): boolean {
    return dead > Math.max(1, Math.floor(brokers / 3));
  }

  mayMove(isManual: boolean): boolean {
    return !isManual;
  }

  maxMoves(): number {
    return this.settings.maxMoves;
  }

  bytesPerSecond(): number {
    return this.settings.bytesPerSecond;
  }

  /** The failure domains across which replicas are spread, the most important first. */
  domains<T>(machines: T, racks: T): readonly T[] {
    return [machines, racks];
  }

  /** A reassignment removes a replica only once all the new ones are in sync, so the ISR never shrinks. */
  start(
    elections: PartitionElections,
    partitionRef: PartitionAt,
    target: readonly number[],
  ): internal.MetadataRecord | undefined {
    return beginReassignment(elections, partitionRef, target);
  }
}
