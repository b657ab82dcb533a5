/** Broker configuration for groups. These are Kafka's keys in camel case, with Kafka's defaults. */
import { MINUTE_MS } from '@barnabas/common';
import type { Assignor } from './assignors/assignor.js';
import { rangeAssignor } from './assignors/range-assignor.js';
import { uniformAssignor } from './assignors/uniform-assignor.js';

export interface GroupSettings {
  /** group.consumer.session.timeout.ms: a member that sends no heartbeat for this long is removed. */
  readonly sessionTimeoutMs: number;
  /** group.consumer.heartbeat.interval.ms: how often members should send heartbeats. */
  readonly heartbeatIntervalMs: number;
  /** Returns the values with per-group overrides applied. If absent, there are no overrides. */
  readonly timeoutsOf?: (groupId: string) => Pick<GroupSettings, 'sessionTimeoutMs' | 'heartbeatIntervalMs'>;
  /** group.consumer.max.size: the maximum number of members in a group. */
  readonly maxSize: number;
  /** Larger groups combine rebalances (rebalances.ts). Tests lower it. */
  readonly maxSmallGroupSize?: number | undefined;
  /** group.consumer.assignors: the first is the default. */
  readonly assignors: readonly Assignor[];
  /** offsets.retention.minutes, in milliseconds. */
  readonly offsetsRetentionMs: number;
  /** offsets.retention.check.interval.ms. */
  readonly offsetsRetentionCheckIntervalMs: number;
  /** offset.metadata.max.bytes. */
  readonly offsetMetadataMaxBytes: number;
  /** group.initial.rebalance.delay.ms: how long the first member of a classic group waits for others. */
  readonly initialRebalanceDelayMs: number;
  /** group.min.session.timeout.ms: the shortest session timeout that a classic member may request. */
  readonly minSessionTimeoutMs: number;
  /** group.max.session.timeout.ms. */
  readonly maxSessionTimeoutMs: number;
  /** Longest rebalance timeout that a member may ask for (max.poll.interval.ms of its client). */
  readonly maxRebalanceTimeoutMs: number;
  /** Settings of a streams group: group.streams.*, overridden by the group's own streams.* keys. */
  readonly streamsOf: (groupId: string) => StreamsSettings;
}

export interface StreamsSettings {
  readonly sessionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
  readonly maxSize: number;
  /** How long the first member waits for others. */
  readonly initialRebalanceDelayMs: number;
  /** Number of standby copies of each task's state. */
  readonly standbyReplicas: number;
  /** How often members report their task offsets. */
  readonly taskOffsetIntervalMs: number;
  /** A member can take over a task if it has at most this many records of state left to restore. */
  readonly acceptableRecoveryLag: number;
}

/** A group's heartbeat interval and session timeout. */
export function timeoutsFor(
  settings: GroupSettings,
  groupId: string,
): ReturnType<NonNullable<GroupSettings['timeoutsOf']>> {
  return settings.timeoutsOf?.(groupId) ?? settings;
}

export const DEFAULT_STREAMS_SETTINGS: StreamsSettings = Object.freeze({
  sessionTimeoutMs: 45_000,
  heartbeatIntervalMs: 5_000,
  maxSize: 2 ** 31 - 1,
  initialRebalanceDelayMs: 3_000,
  standbyReplicas: 0,
  taskOffsetIntervalMs: 60_000,
  acceptableRecoveryLag: 10_000,
});

export const DEFAULT_GROUP_SETTINGS: GroupSettings = Object.freeze({
  sessionTimeoutMs: 45_000,
  heartbeatIntervalMs: 5_000,
  maxSize: 2 ** 31 - 1,
  assignors: Object.freeze([uniformAssignor, rangeAssignor]),
  offsetsRetentionMs: 10_080 * MINUTE_MS,
  offsetsRetentionCheckIntervalMs: 600_000,
  offsetMetadataMaxBytes: 4_096,
  initialRebalanceDelayMs: 3_000,
  minSessionTimeoutMs: 6_000,
  maxSessionTimeoutMs: 1_800_000,
  maxRebalanceTimeoutMs: 2 ** 31 - 1,
  streamsOf: () => DEFAULT_STREAMS_SETTINGS,
});
