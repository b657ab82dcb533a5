/** What the operator has set, as the shard of groups takes it. */
import { groupPace } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import type { BrokerConfig } from '../config.js';
import { DEFAULT_GROUP_SETTINGS } from './core/index.js';
import type { Assignor, GroupSettings, StreamsSettings } from './core/index.js';

const MINUTE_MS = 60_000;

type StreamsKey =
  | 'streams.session.timeout.ms'
  | 'streams.heartbeat.interval.ms'
  | 'streams.initial.rebalance.delay.ms'
  | 'streams.num.standby.replicas';

/** What is set for one streams group counts first. */
function streamsSettings(config: BrokerConfig, { configs }: MetadataImage, groupId: string): StreamsSettings {
  const set = configs.of({ type: 'group', name: groupId });
  const valueOf = (key: StreamsKey): number => Number(set.get(key) ?? config[`group.${key}`]);
  const sessionTimeoutMs = valueOf('streams.session.timeout.ms');
  return {
    sessionTimeoutMs,
    // Members must be heard in time, also where the session alone was set.
    heartbeatIntervalMs: Math.min(valueOf('streams.heartbeat.interval.ms'), Math.floor(sessionTimeoutMs / 3)),
    maxSize: config['group.streams.max.size'],
    initialRebalanceDelayMs: valueOf('streams.initial.rebalance.delay.ms'),
    standbyReplicas: valueOf('streams.num.standby.replicas'),
    taskOffsetIntervalMs: config['group.streams.task.offset.interval.ms'],
    acceptableRecoveryLag: config['group.streams.acceptable.recovery.lag'],
  };
}

/** `assignors`: those that group.consumer.assignors names. */
export function groupSettingsOf(
  config: BrokerConfig,
  assignors: readonly Assignor[],
  image: () => MetadataImage,
): GroupSettings {
  const usual = {
    sessionTimeoutMs: config['group.consumer.session.timeout.ms'],
    heartbeatIntervalMs: config['group.consumer.heartbeat.interval.ms'],
  };
  return {
    ...usual,
    paceOf: (groupId) => groupPace(image(), groupId, usual, config),
    maxSize: config['group.consumer.max.size'],
    assignors,
    offsetsRetentionMs: config['offsets.retention.minutes'] * MINUTE_MS,
    offsetsRetentionCheckIntervalMs: config['offsets.retention.check.interval.ms'],
    offsetMetadataMaxBytes: config['offset.metadata.max.bytes'],
    initialRebalanceDelayMs: config['group.initial.rebalance.delay.ms'],
    minSessionTimeoutMs: config['group.min.session.timeout.ms'],
    maxSessionTimeoutMs: config['group.max.session.timeout.ms'],
    maxRebalanceTimeoutMs: DEFAULT_GROUP_SETTINGS.maxRebalanceTimeoutMs,
    streamsOf: (groupId) => streamsSettings(config, image(), groupId),
  };
}
