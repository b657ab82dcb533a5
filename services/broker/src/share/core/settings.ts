/** Share group settings: the broker-wide defaults and limits, and the per-group values that consumers set. */
import { growingPauseMs } from '@barnabas/common';
import { isInternalTopic, requireSupport, topicNameProblem } from '@barnabas/metadata';
import type { FeatureLevels } from '@barnabas/metadata';
import { BarnabasError, checkFilter, v1 } from '@barnabas/protocol';

/** Kafka's keys, in camel case. */
export interface ShareDefaults {
  /** group.share.delivery.count.limit */
  readonly deliveryCountLimit: number;
  /** group.share.record.lock.duration.ms */
  readonly recordLockDurationMs: number;
  /** group.share.partition.max.record.locks */
  readonly maxRecordLocks: number;
  /** group.share.max.size */
  readonly maxSize: number;
  /** group.share.max.groups */
  readonly maxGroups: number;
  /** group.share.min.delivery.count.limit, and max */
  readonly deliveryCountLimits: Limits;
  /** group.share.min.record.lock.duration.ms, and max */
  readonly recordLockDurationLimits: Limits;
  /** group.share.min.partition.max.record.locks, and max */
  readonly maxRecordLocksLimits: Limits;
}

/** A topic's retention. */
export interface TopicRetention {
  /** retention.ms, or Infinity if there is no time-based retention. */
  readonly retentionMs: number;
  /** Records are also removed by size-based retention or compaction, at unpredictable times. */
  readonly isUncertain: boolean;
}

/** The inclusive range allowed for a group's setting. */
interface Limits {
  readonly min: number;
  readonly max: number;
}

const MAX_DELIVERY_COUNT_LIMIT = 10_000;
/** An upper bound on the durations that consumers may request, regardless of the configured limits. */
export const MAX_MS = 7 * 24 * 3_600_000;
const MIN_RECORDS_PER_SECOND = 0.001;

export const DEFAULT_SHARE_SETTINGS: ShareDefaults = Object.freeze({
  deliveryCountLimit: 5,
  recordLockDurationMs: 30_000,
  maxRecordLocks: 2_000,
  maxSize: 2_000,
  maxGroups: 2 ** 31 - 1,
  deliveryCountLimits: { min: 1, max: MAX_DELIVERY_COUNT_LIMIT },
  recordLockDurationLimits: { min: 1, max: 2 ** 31 - 1 },
  maxRecordLocksLimits: { min: 1, max: 2 ** 31 - 1 },
});

/** A group's effective settings, with all defaults applied. */
export interface ShareSettings {
  readonly deliveryCountLimit: number;
  readonly recordLockDurationMs: number;
  readonly retryBackoffMs: number;
  readonly retryBackoffMaxMs: number;
  /** Empty if there is none. */
  readonly deadLetterTopic: string;
  readonly ordersByKey: boolean;
  readonly start: ShareStartPoint;
  /** Also deliver records of open and aborted transactions. */
  readonly readsUncommitted: boolean;
  /** Maximum number of records that consumers may hold from one partition. */
  readonly maxRecordLocks: number;
  readonly isPaused: boolean;
  /** Infinity if there is no limit. */
  readonly maxRecordsPerSecond: number;
  readonly filter: v1.RecordFilter | undefined;
}

/** Where a group starts in the partitions of topics that it has not consumed before. */
type ShareStartPoint = 'earliest' | 'latest' | { readonly maxAgeMs: number };

const DEFAULT_RETRY_BACKOFF_MS = 1_000;
const DEFAULT_RETRY_BACKOFF_MAX_MS = 60_000;

/** Applies defaults and clamps to the limits, both consumers' values and values set before a limit existed. */
export function settingsOf(
  requestedSettings: v1.ShareGroupSettings | undefined,
  defaults: ShareDefaults,
): ShareSettings {
  const retryBackoffMs = requestedSettings?.retryBackoffMs ?? DEFAULT_RETRY_BACKOFF_MS;
  return {
    deliveryCountLimit: clamp(
      defaults.deliveryCountLimits,
      requestedSettings?.deliveryCountLimit || defaults.deliveryCountLimit,
    ),
    recordLockDurationMs: clamp(
      defaults.recordLockDurationLimits,
      requestedSettings?.recordLockDurationMs || defaults.recordLockDurationMs,
    ),
    retryBackoffMs,
    retryBackoffMaxMs: Math.max(retryBackoffMs, requestedSettings?.retryBackoffMaxMs || DEFAULT_RETRY_BACKOFF_MAX_MS),
    deadLetterTopic: requestedSettings?.deadLetterTopic ?? '',
    ordersByKey: requestedSettings?.order !== v1.ShareOrder.NONE,
    start: startOf(requestedSettings),
    readsUncommitted: requestedSettings?.isolationLevel === v1.IsolationLevel.READ_UNCOMMITTED,
    maxRecordLocks: clamp(
      defaults.maxRecordLocksLimits,
      requestedSettings?.partitionMaxRecordLocks || defaults.maxRecordLocks,
    ),
    isPaused: requestedSettings?.paused === true,
    maxRecordsPerSecond: requestedSettings?.maxRecordsPerSecond || Infinity,
    filter: withConditions(requestedSettings?.filter),
  };
}

function startOf(requestedSettings: v1.ShareGroupSettings | undefined): ShareStartPoint {
  switch (requestedSettings?.autoOffsetReset) {
    case v1.ShareOffsetReset.LATEST:
      return 'latest';
    case v1.ShareOffsetReset.BY_DURATION:
      return { maxAgeMs: requestedSettings.autoOffsetResetDurationMs ?? 0 };
    default:
      return 'earliest';
  }
}

function clamp({ min, max }: Limits, value: number): number {
  return Math.min(max, Math.max(min, value));
}

/** Merges the consumers' settings with the operator's, which take precedence. */
export function withConfig(
  requestedSettings: v1.ShareGroupSettings | undefined,
  config: v1.ShareGroupSettings | undefined,
): v1.ShareGroupSettings | undefined {
  if (requestedSettings === undefined || config === undefined) return config ?? requestedSettings;
  const { autoOffsetReset, autoOffsetResetDurationMs } = config.autoOffsetReset === 0 ? requestedSettings : config;
  return {
    deliveryCountLimit: config.deliveryCountLimit || requestedSettings.deliveryCountLimit,
    recordLockDurationMs: config.recordLockDurationMs || requestedSettings.recordLockDurationMs,
    retryBackoffMs: config.retryBackoffMs ?? requestedSettings.retryBackoffMs,
    retryBackoffMaxMs: config.retryBackoffMaxMs || requestedSettings.retryBackoffMaxMs,
    deadLetterTopic: config.deadLetterTopic || requestedSettings.deadLetterTopic,
    order: config.order || requestedSettings.order,
    autoOffsetReset,
    autoOffsetResetDurationMs,
    isolationLevel: config.isolationLevel || requestedSettings.isolationLevel,
    partitionMaxRecordLocks: config.partitionMaxRecordLocks || requestedSettings.partitionMaxRecordLocks,
    paused: config.paused,
    maxRecordsPerSecond: config.maxRecordsPerSecond || requestedSettings.maxRecordsPerSecond,
    filter: withConditions(config.filter) ?? requestedSettings.filter,
  };
}

/** The operator's new configuration. It keeps the controls that `given` omits, which earlier clients do not know. */
export function replacedConfig(
  current: v1.ShareGroupSettings | undefined,
  given: v1.ShareGroupSettings,
): v1.ShareGroupSettings {
  return {
    ...given,
    paused: (given.paused ?? current?.paused) || undefined,
    maxRecordsPerSecond: (given.maxRecordsPerSecond ?? current?.maxRecordsPerSecond) || undefined,
    filter: withConditions(given.filter ?? current?.filter),
  };
}

function withConditions(filter: v1.RecordFilter | undefined): v1.RecordFilter | undefined {
  return filter !== undefined && v1.RecordFilter.encode(filter).finish().length > 0 ? filter : undefined;
}

/** Throws INVALID_CONFIG or UNSUPPORTED_VERSION for an invalid pause, rate or filter. */
export function checkControls(
  settings: v1.ShareGroupSettings,
  owner: 'consumer' | 'operator',
  levels: FeatureLevels,
): void {
  const { paused = false, maxRecordsPerSecond: rate = 0 } = settings;
  const filter = withConditions(settings.filter);
  if (paused && owner === 'consumer') {
    const text = 'A consumer cannot set `paused`. Pause the group with "barnabas share-groups pause GROUP".';
    throw new BarnabasError('INVALID_CONFIG', text);
  }
  if (rate !== 0 && !(rate >= MIN_RECORDS_PER_SECOND && rate < Infinity)) {
    const text = `max_records_per_second must be 0 (no limit) or a finite number from ${MIN_RECORDS_PER_SECOND}, not ${rate}`;
    throw new BarnabasError('INVALID_CONFIG', text);
  }
  if (filter !== undefined) checkFilter(filter);
  if (paused || rate !== 0 || filter !== undefined) requireSupport(levels, 'durableCalls');
}

/** Throws INVALID_CONFIG if an operator's value is out of range. Consumers' values are clamped instead. */
export function checkLimits(config: v1.ShareGroupSettings, defaults: ShareDefaults): void {
  const { deliveryCountLimits, recordLockDurationLimits, maxRecordLocksLimits } = defaults;
  checkLimit('delivery.count.limit', config.deliveryCountLimit, deliveryCountLimits);
  checkLimit('record.lock.duration.ms', config.recordLockDurationMs, recordLockDurationLimits);
  checkLimit('partition.max.record.locks', config.partitionMaxRecordLocks ?? 0, maxRecordLocksLimits);
}

/** `name`: as in share.NAME of groups, group.share.min.NAME and group.share.max.NAME. */
function checkLimit(name: string, value: number, { min, max }: Limits): void {
  if (value === 0 || (value >= min && value <= max)) return;
  const bound = value < min ? `at least ${min} (group.share.min.${name})` : `at most ${max} (group.share.max.${name})`;
  throw new BarnabasError('INVALID_CONFIG', `share.${name} must be ${bound}, not ${value}`);
}

/** Throws INVALID_CONFIG with the name of the field. */
export function checkSettings(requestedSettings: v1.ShareGroupSettings): void {
  const {
    deliveryCountLimit,
    recordLockDurationMs,
    retryBackoffMs = 0,
    retryBackoffMaxMs,
    deadLetterTopic,
  } = requestedSettings;
  checkRange('delivery_count_limit', deliveryCountLimit, MAX_DELIVERY_COUNT_LIMIT);
  checkRange('record_lock_duration_ms', recordLockDurationMs, MAX_MS);
  checkRange('retry_backoff_ms', retryBackoffMs, MAX_MS);
  checkRange('retry_backoff_max_ms', retryBackoffMaxMs, MAX_MS);
  const { autoOffsetResetDurationMs = 0, isolationLevel = 0, partitionMaxRecordLocks = 0 } = requestedSettings;
  checkRange('auto_offset_reset_duration_ms', autoOffsetResetDurationMs, Number.MAX_SAFE_INTEGER);
  checkRange('partition_max_record_locks', partitionMaxRecordLocks, 2 ** 31 - 1);
  checkRange('isolation_level', isolationLevel, v1.IsolationLevel.READ_COMMITTED);
  if (deadLetterTopic === '') return;
  const problem = isInternalTopic(deadLetterTopic) ? 'it is an internal topic' : topicNameProblem(deadLetterTopic);
  if (problem !== undefined) throw new BarnabasError('INVALID_CONFIG', `dead_letter_topic: ${problem}`);
}

function checkRange(name: string, value: number, max: number): void {
  if (value >= 0 && value <= max) return;
  throw new BarnabasError('INVALID_CONFIG', `${name} must be from 0 (the default) to ${max}, not ${value}`);
}

/** The backoff before the next delivery. It doubles with each failed attempt. */
export function retryPauseMs({ retryBackoffMs, retryBackoffMaxMs }: ShareSettings, deliveries: number): number {
  return growingPauseMs({ minMs: retryBackoffMs, maxMs: retryBackoffMaxMs }, deliveries);
}
