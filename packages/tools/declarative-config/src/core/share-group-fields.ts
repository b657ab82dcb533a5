/** Share group settings. This is a separate module so that they can be imported without loading anything else. */
import type { ShareGroupConfig } from '@barnabas/client';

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
} as const satisfies Readonly<Record<string, keyof ShareGroupConfig>>;
