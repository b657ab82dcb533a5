/**
 * Applies retention.ms and retention.bytes to every replica, every log.retention.check.interval.ms. A follower takes its log
 * start from the leader, but closes its own segments and removes expired records around delayed ones. So does the
 * leader of a mirror, which takes its log start from its source, as long as that topic exists.
 */
import { followsSourceStart } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import type { ReplicaPartition } from '../replicas/replica-driver.js';
import type { CleanupLogs } from './cleanup-logs.js';
import { PartitionTask } from './partition-task.js';
import type { Outcome, TaskEnvironment } from './partition-task.js';

export interface RetentionOptions extends TaskEnvironment {
  readonly logs: CleanupLogs;
  readonly image: () => MetadataImage;
  readonly hasLostSource: (partition: ReplicaPartition) => boolean;
  readonly intervalMs: number;
}

export function retentionTask(options: RetentionOptions): PartitionTask {
  const { logs, clock, logger } = options;
  const run = async (partition: ReplicaPartition): Promise<Outcome> => {
    const log = await logs.open(partition);
    if (log === undefined) return 'done';
    const { topic, highWatermark, isLeader } = partition;
    const image = options.image();
    const followsSource = followsSourceStart(image, image.topics.withId(partition.topicId));
    const isFollower = !isLeader || (followsSource && !options.hasLostSource(partition));
    const result = await log.applyRetention({ now: clock.now(), expiry: clock, highWatermark, isFollower });
    if (isLeader) logs.reportLogStart(partition, log);
    if (result.deletedSegments > 0) {
      logger.debug('Deleted segments that exceeded retention', { topic, partition: partition.partition, ...result });
    }
    return 'done';
  };
  return new PartitionTask({
    ...options,
    name: 'retention',
    select: () => logs.select(() => true),
    run,
    failure: {
      message: 'Failed to apply retention to partition',
      action: 'check the disk; retention is retried after log.retention.check.interval.ms',
    },
  });
}
