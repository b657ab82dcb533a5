/** Maps the broker's configuration and the cluster's feature levels to the options of its logs. */
import type { LogManagerOptions } from '@barnabas/log';
import {
  JOURNAL_LEDGER_STORAGE_VERSION,
  STATE_CHECKPOINTS_STORAGE_VERSION,
  STORAGE_VERSION,
  METADATA_VERSION,
  TRUNCATIONS_METADATA_VERSION,
  VALUE_FILES_STORAGE_VERSION,
} from '@barnabas/metadata';
import { logDirectories } from '../config.js';
import type { ReplicaNodeOptions } from './options.js';

export function logManagerOptions(
  { config, environment, follower, newDirectoryId }: ReplicaNodeOptions,
  onOffline: NonNullable<LogManagerOptions['onOffline']>,
): LogManagerOptions {
  const { clock, timers, logger, metrics } = environment;
  const [directory = config['log.dir'], ...moreDirectories] = logDirectories(config);
  const levelOf = (feature: string): number => follower.image.features.get(feature) ?? 0;
  return {
    clock,
    timers,
    logger,
    metrics,
    memory: environment.memory,
    directory,
    moreDirectories,
    disks: environment.disks,
    clusterId: follower.image.clusterId,
    nodeId: config['node.id'],
    ...(newDirectoryId === undefined ? {} : { newDirectoryId }),
    limits: {
      maxOpenDatabases: config['barnabas.log.max.open.partitions'],
      tailCacheBytes: config['barnabas.log.tail.cache.bytes'],
      journalBytes: config['barnabas.log.journal.bytes'],
      producerIdExpirationMs: config['producer.id.expiration.ms'],
      checkpointIntervalMs: config['replica.high.watermark.checkpoint.interval.ms'],
    },
    mayUseValueFiles: () => levelOf(STORAGE_VERSION) >= VALUE_FILES_STORAGE_VERSION,
    mayUseJournalLedger: () => levelOf(STORAGE_VERSION) >= JOURNAL_LEDGER_STORAGE_VERSION,
    mayUseStateCheckpoints: () => levelOf(STORAGE_VERSION) >= STATE_CHECKPOINTS_STORAGE_VERSION,
    mayRecordTruncations: () => levelOf(METADATA_VERSION) >= TRUNCATIONS_METADATA_VERSION,
    onOffline,
  };
}
