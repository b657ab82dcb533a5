/** Maps the broker's configuration and the cluster's feature levels to the options of its logs. */
import type { LogManagerOptions, LogManager } from '@barnabas/log';
import { supports, wasDeleted } from '@barnabas/metadata';
import { logDirectories } from '../config.js';
import type { ReplicaNodeOptions } from './options.js';
import { DiskSpaceMonitor } from '../disks/disk-space-monitor.js';
import type { ReplicaDriver } from '../replicas/replica-driver.js';

/** Filled in once the logs are open. Only the driver opens logs, so none can go offline before it exists. */
export interface LogOwner {
  node?: { readonly logs: LogManager; readonly driver: Pick<ReplicaDriver, 'logFailed'> };
}

export function createDiskSpaceMonitor({ config, environment }: ReplicaNodeOptions, owner: LogOwner): DiskSpaceMonitor {
  return new DiskSpaceMonitor({
    nodeId: config['node.id'],
    minFreeBytes: config['barnabas.log.min.free.bytes'],
    logs: () => owner.node?.logs,
    clock: environment.clock,
    logger: environment.logger,
  });
}

export function logManagerOptions(
  { config, configs, environment, follower, newDirectoryId, peers }: ReplicaNodeOptions,
  owner: LogOwner,
  diskSpace: DiskSpaceMonitor,
): LogManagerOptions {
  const { clock, timers, logger, metrics } = environment;
  const [directory = config['log.dir'], ...moreDirectories] = logDirectories(config);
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
    mayUseValueFiles: () => supports(follower.image, 'valueFiles'),
    mayUseJournalLedger: () => supports(follower.image, 'journalLedger'),
    mayUseStateCheckpoints: () => supports(follower.image, 'stateCheckpoints'),
    mayUseUnclaimedFiles: () => supports(follower.image, 'unclaimedFiles'),
    wasTopicDeleted: (topicId) => wasDeleted(follower.image, topicId),
    mayRecordTruncations: () => supports(follower.image, 'truncations'),
    onOffline: (log, error) => owner.node?.driver.logFailed(log.topicId, log.partition, error),
    peers,
    minFreeBytes: config['barnabas.log.min.free.bytes'],
    isCordoned: (candidate) => configs.isCordoned(candidate) || diskSpace.isFull(candidate),
  };
}
