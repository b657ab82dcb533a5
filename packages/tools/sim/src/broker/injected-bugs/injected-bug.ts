/**
 * An injected bug wraps real components so that they misbehave as they would with a real bug. Only the simulator can
 * enable one. Each exists to prove that a checker can fail.
 */
import type { ReplicaPartition } from '@barnabas/broker/parts';
import type { LogLimits, LogManager, PartitionLog, TopicPartition } from '@barnabas/log';
import type { Disk, StoreFactory } from '@barnabas/store';
import { withOverrides } from '../../kernel/overrides.js';
import type { RunRequirement } from '../plan.js';
import type { BrokerEnvironment } from '../environment.js';

/** The checks that can notice lost or misplaced records. */
export const LOSS_CHECKS = [
  'durable',
  'watermark',
  'produce-response',
  'one-record-an-offset',
  'dense',
  'audit',
  'fault',
  'progress',
];

export interface BrokerBug {
  readonly name: string;
  /** A one-sentence description of the bug. */
  readonly description: string;
  /** At least one of these checks must detect the bug. */
  readonly caughtBy: readonly string[];
  /** The conditions that a run needs in order to trigger the bug. */
  readonly needs?: readonly RunRequirement[];
  /** The broker's disk. */
  files?(files: Disk, env: BrokerEnvironment): Disk;
  /** The partitions' stores as their logs use them, above the journal. */
  journaled?(stores: StoreFactory, env: BrokerEnvironment): StoreFactory;
  /** Overrides the limits of the logs, to turn off what would hide the bug. */
  readonly limits?: Partial<LogLimits>;
  /** The broker's logs. */
  logs?(logs: LogManager, env: BrokerEnvironment): LogManager;
  /** Called for each partition of the replica manager after every event. */
  partition?(partition: ReplicaPartition, env: BrokerEnvironment): void;
}

/** Wraps each log when it is opened. */
export function wrapEachLog(
  logs: LogManager,
  wrap: (log: PartitionLog, at: TopicPartition) => PartitionLog,
): LogManager {
  const wrapped = new WeakMap<PartitionLog, PartitionLog>();
  return withOverrides(logs, {
    openLog: async (partition, config, options) => {
      const log = await logs.openLog(partition, config, options);
      const existing = wrapped.get(log) ?? wrap(log, partition);
      wrapped.set(log, existing);
      return existing;
    },
  });
}
