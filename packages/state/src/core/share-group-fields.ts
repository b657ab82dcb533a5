/** Share group settings. This is a separate module so that they can be imported without loading anything else. */
import type { ShareGroupConfig } from '@barnabas/client';

/** The fields of the API by Kafka’s keys, and by our own for what Kafka does not have. */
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
} as const satisfies Readonly<Record<string, keyof ShareGroupConfig>>;
