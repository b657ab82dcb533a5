/**
 * Moves stray logs aside. A stray log is on disk but no longer assigned to this broker: its topic was deleted or its
 * replica reassigned while the broker was down, or the metadata log has lost it. Strays are kept for `keepMs` and
 * reused if they are assigned again. Call this only after the broker has caught up on metadata, since a stale image
 * would make new logs look like strays.
 */
import type { Logger } from '@barnabas/common';
import type { LogManager } from '@barnabas/log';
import type { MetadataImage } from '@barnabas/metadata';

export async function quarantineStrayLogs(
  logs: LogManager,
  image: MetadataImage,
  nodeId: number,
  keepMs: number,
  logger: Logger,
): Promise<void> {
  for (const { topic, topicId, partition, directory } of await logs.storedLogs()) {
    if (image.topics.partition(topicId, partition)?.replicas.includes(nodeId) === true) continue;
    logger.warn('Moving a stray log aside because its partition is not assigned to this broker', {
      action: `no action is needed if the partition was deleted or moved; otherwise restore the metadata within barnabas.log.stray.delete.delay.ms (${keepMs} ms)`,
      topic,
      topicId,
      partition,
      directory,
    });
    await logs.deleteLog(topicId, partition, { keepMs });
  }
}
