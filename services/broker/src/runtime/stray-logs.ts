/**
 * Moves stray logs aside. A stray log is on disk but no longer assigned to this broker: its topic was deleted or its
 * replica reassigned while the broker was down, or the metadata log has lost it. Strays are reused if they are assigned
 * again. Call this only after the broker has caught up on metadata, since a stale image would make new logs look like
 * strays.
 *
 * Invariant: a stray is deleted, after `keepMs`, only if the metadata shows that its topic was deleted or that its
 * partition is on other brokers. Any other may be the only copy of its records, and is kept indefinitely.
 */
import type { Logger } from '@barnabas/common';
import type { LogManager } from '@barnabas/log';
import { wasDeleted } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';

/** About 28,000 years. The time in a stray's name has at most 15 digits. */
export const KEEP_INDEFINITELY_MS = 9e14;

export interface StrayLogOptions {
  readonly nodeId: number;
  /** barnabas.log.stray.delete.delay.ms. */
  readonly keepMs: number;
  /** The controllers are known to have lost changes, which may include reassignments. */
  readonly isMetadataRolledBack: boolean;
  readonly logger: Logger;
}

export async function quarantineStrayLogs(
  logs: Pick<LogManager, 'storedLogs' | 'deleteLog'>,
  image: MetadataImage,
  { nodeId, keepMs, isMetadataRolledBack, logger }: StrayLogOptions,
): Promise<void> {
  for (const { topic, topicId, partition, directory } of await logs.storedLogs()) {
    const replicas = image.topics.partition(topicId, partition)?.replicas;
    if (replicas?.includes(nodeId) === true) continue;
    const isObsolete = replicas === undefined ? wasDeleted(image, topicId) : !isMetadataRolledBack;
    logger.warn('Moving a stray log aside because its partition is not assigned to this broker', {
      action: strayAction(isObsolete ? keepMs : KEEP_INDEFINITELY_MS),
      topic,
      topicId,
      partition,
      directory,
    });
    await logs.deleteLog(topicId, partition, { keepMs: isObsolete ? keepMs : KEEP_INDEFINITELY_MS });
  }
}

/** The advice in the log message about a stray. */
export function strayAction(keepMs: number): string {
  return keepMs === KEEP_INDEFINITELY_MS
    ? 'the controllers may have forgotten it, so it is kept indefinitely; see "Recover from quorum loss" in docs/operations.md'
    : `none; the partition was deleted or moved, and the log is removed after barnabas.log.stray.delete.delay.ms (${keepMs} ms)`;
}
