/** Logs and counts the records that a share group gives up without a consumer having accepted them. */
import type { Logger } from '@barnabas/common';
import type { MetadataImage } from '@barnabas/metadata';
import type { AbandonedRecords } from './core/index.js';
import type { ShareMetrics } from './share-metrics.js';

export interface AbandonedReporting {
  readonly logger: Logger;
  readonly metrics: ShareMetrics;
  readonly image: () => MetadataImage;
}

/** Logs one line for each partition of a decision. */
export function reportAbandoned(
  all: readonly AbandonedRecords[],
  { logger, metrics, image }: AbandonedReporting,
): void {
  for (const { sharePartition, offsets, cause, reason, deadLetterTopic } of all) {
    const { groupId, topicId, partition } = sharePartition;
    const isDropped = deadLetterTopic === '';
    metrics.recordAbandoned(cause, isDropped, offsets.length);
    const facts = { groupId, topic: image().topics.withId(topicId)?.name ?? topicId, partition, cause, reason };
    if (!isDropped) {
      logger.debug('Moving share group records to the dead letter topic', { ...facts, offsets: offsets.join() });
      continue;
    }
    logger.warn(`Share group dropped records: ${CAUSES[cause]}`, {
      ...facts,
      offsets: offsets.join(),
      action: 'to keep such records, give the group a dead letter topic',
    });
  }
}

const CAUSES: Readonly<Record<AbandonedRecords['cause'], string>> = {
  delivery_limit: 'they reached the delivery count limit',
  rejected: 'a consumer rejected them',
  expired: 'they expired before delivery',
};
