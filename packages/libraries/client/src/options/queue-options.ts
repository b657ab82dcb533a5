/** Options of a queue and its workers. Times are in milliseconds. Names are Kafka's share group keys in camel case. */
import { isShareReset } from '@barnabas/protocol';
import type { ShareReset } from '@barnabas/protocol';
import { isRecordFilter } from '../records/record-filter.js';
import type { RecordFilter } from '../records/record-filter.js';
import { flag, integer, oneOf, optional, resolveOptions, customType, text } from './option-table.js';
import type { OptionTable } from './option-table.js';

/** Options of `BarnabasClient.queue`. */
export interface QueueOptions {
  /** The share group. Consumers with the same group id share the records. Default the queue's name (group.id). */
  readonly groupId?: string | undefined;
  /** Maximum number of delivery attempts for a record. Default 5 (group.share.delivery.count.limit). */
  readonly deliveryCountLimit?: number;
  /**
   * How long a consumer holds the lock on a record unless it renews it. ms, default 30,000
   * (group.share.record.lock.duration.ms).
   */
  readonly recordLockDurationMs?: number;
  /** Initial backoff before a released record is redelivered, doubled with each delivery. ms, default 1,000. */
  readonly retryBackoffMs?: number;
  /** Maximum backoff before a redelivery. ms, default 60,000. */
  readonly retryBackoffMaxMs?: number;
  /**
   * The dead letter topic, for records that are rejected, expire or reach the delivery limit. Set it to `''` to drop
   * them. Default the queue's name and `.dead` (errors.deadletterqueue.topic.name).
   */
  readonly deadLetterTopic?: string | undefined;
  /**
   * With `key`, records with the same key are delivered one at a time, in order. With `none`, no record waits for
   * another. Default `key`.
   */
  readonly order?: 'key' | 'none';
  /**
   * Where a new group starts: `earliest`, `latest`, or `by_duration:PT1H` for the last hour's records. Default
   * `earliest` (share.auto.offset.reset).
   */
  readonly autoOffsetReset?: ShareReset;
  /** The group receives only the records that match, and counts the others as finished. Default all records. */
  readonly filter?: RecordFilter | undefined;
  /** Maximum deliveries per second, across all of the group's consumers. Default no limit. */
  readonly maxRecordsPerSecond?: number | undefined;
  /** Create missing topics automatically, if the cluster allows it. Default true (allow.auto.create.topics). */
  readonly allowAutoCreateTopics?: boolean;
}

export const QUEUE_OPTIONS: OptionTable<Required<QueueOptions>> = {
  groupId: { kafka: 'group.id', type: optional(text), default: undefined },
  deliveryCountLimit: { kafka: 'group.share.delivery.count.limit', type: integer(1, 10_000), default: 5 },
  recordLockDurationMs: {
    kafka: 'group.share.record.lock.duration.ms',
    type: integer(1, 604_800_000),
    default: 30_000,
  },
  retryBackoffMs: { type: integer(0, 604_800_000), default: 1_000 },
  retryBackoffMaxMs: { type: integer(0, 604_800_000), default: 60_000 },
  deadLetterTopic: { kafka: 'errors.deadletterqueue.topic.name', type: optional(text), default: undefined },
  order: { type: oneOf('key', 'none'), default: 'key' },
  autoOffsetReset: {
    kafka: 'share.auto.offset.reset',
    type: customType<ShareReset>('one of earliest, latest, by_duration:PnDTnHnMnS', isShareReset),
    default: 'earliest',
  },
  filter: {
    type: optional(
      customType<RecordFilter>(
        'an object with key, keyPrefix or headers, whose values are strings or bytes',
        isRecordFilter,
      ),
    ),
    default: undefined,
  },
  maxRecordsPerSecond: {
    type: optional(
      customType<number>('a number of at least 0.001', (value) => Number.isFinite(value) && Number(value) >= 0.001),
    ),
    default: undefined,
  },
  allowAutoCreateTopics: { kafka: 'allow.auto.create.topics', type: flag, default: true },
};

export function resolveQueueOptions(given: QueueOptions): Readonly<Required<QueueOptions>> {
  return resolveOptions('queue', QUEUE_OPTIONS, given);
}
