/** Share group settings. This is a separate module so that they can be imported without loading the planner. */
import type { RecordFilter, ShareGroupConfig } from '@barnabas/client';
import { isObject } from '@barnabas/common';

/** Maps share group configuration keys (Kafka's, plus keys for features that Kafka lacks) to API fields. */
export const SHARE_GROUP_FIELDS = {
  'errors.deadletterqueue.topic.name': 'deadLetterTopic',
  'share.auto.offset.reset': 'autoOffsetReset',
  'share.isolation.level': 'isolationLevel',
  'share.partition.max.record.locks': 'maxRecordLocks',
  'share.delivery.count.limit': 'deliveryCountLimit',
  'share.record.lock.duration.ms': 'recordLockDurationMs',
  'barnabas.share.order': 'order',
  'barnabas.share.retry.backoff.ms': 'retryBackoffMs',
  'barnabas.share.retry.backoff.max.ms': 'retryBackoffMaxMs',
  'barnabas.share.paused': 'paused',
  'barnabas.share.max.records.per.second': 'maxRecordsPerSecond',
  'barnabas.share.filter': 'filter',
} as const satisfies Readonly<Record<string, keyof ShareGroupConfig>>;

/** The values that remove the controls, which the API leaves unchanged if they are absent. */
export const NO_SHARE_CONTROLS = {
  paused: false,
  maxRecordsPerSecond: 0,
  filter: {},
} as const satisfies ShareGroupConfig;

export const SHARE_FILTER_SYNTAX = 'JSON with key, keyPrefix or headers, such as {"headers":{"region":"eu"}}';

/** Returns undefined unless the text is a filter with at least one condition. */
export function parseShareFilter(text: string): RecordFilter | undefined {
  let parsed: unknown;
  try {
    parsed = JSON.parse(text);
  } catch {
    return undefined;
  }
  if (!isObject(parsed)) return undefined;
  const { key, keyPrefix, headers = {}, ...unknown } = parsed;
  if (!isObject(headers) || Object.keys(unknown).length > 0) return undefined;
  const conditions = [key, keyPrefix].filter((given) => given !== undefined);
  conditions.push(...Object.values(headers).map((value) => (value === true ? '' : (value ?? null))));
  return conditions.length > 0 && conditions.every((value) => typeof value === 'string') ? parsed : undefined;
}

/** A setting as text. Equal filters have equal texts. */
export function formatShareSetting(value: NonNullable<ShareGroupConfig[keyof ShareGroupConfig]>): string {
  if (typeof value !== 'object') return String(value);
  const headers = Object.entries(value.headers ?? {}).sort(([one], [other]) => (one < other ? -1 : 1));
  const { key, keyPrefix } = value;
  return JSON.stringify({ key, keyPrefix, headers: headers.length === 0 ? undefined : Object.fromEntries(headers) });
}
