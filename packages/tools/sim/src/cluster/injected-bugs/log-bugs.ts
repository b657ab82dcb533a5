/** Injected bugs in the brokers' use of their disks and logs. */
import { requestedBelow } from '@barnabas/log';
import type { LogManager, PartitionLog, TopicPartition } from '@barnabas/log';
import { NO_PRODUCER, readBatchHeader, setProducerState } from '@barnabas/protocol';
import { unsynced } from '../../disk/faulty-stores.js';
import { withOverrides } from '../../kernel/overrides.js';
import type { ClusterBug, BugContext } from './injected-bug.js';

/** The checks that detect data loss in a partition. */
export const DATA_LOSS_CHECKS = ['electable', 'leader-completeness', 'committed-prefix', 'watermark', 'audit'];

/** Wraps each log when it is opened, so that an injected bug can alter it before the broker sees it. */
export function wrapEachLog(
  logs: LogManager,
  wrap: (log: PartitionLog, at: TopicPartition) => PartitionLog | Promise<PartitionLog>,
): LogManager {
  const wrapped = new WeakMap<PartitionLog, PartitionLog>();
  const existing = (log: PartitionLog): PartitionLog => wrapped.get(log) ?? log;
  return withOverrides(logs, {
    openLog: async (at, config, options) => {
      const log = await logs.openLog(at, config, options);
      if (!wrapped.has(log)) wrapped.set(log, await wrap(log, at));
      return existing(log);
    },
    log: (topicId, partition) => {
      const log = logs.log(topicId, partition);
      return log === undefined ? undefined : existing(log);
    },
    logs: () => logs.logs().map(existing),
  });
}

function replicasOf(topic: string, { plan }: BugContext): number {
  return plan.topics.find(({ name }) => name === topic)?.replicationFactor ?? 1;
}

export const acknowledgeBeforeFsync: ClusterBug = {
  name: 'acknowledge-before-fsync',
  description: 'replicas count unsynced writes as stable',
  caughtBy: DATA_LOSS_CHECKS,
  needs: ['powerLossOfAll', 'powerLoss'],
  files: (files) =>
    withOverrides(files, {
      open: async (location, options) => unsynced(await files.open(location, options), () => true),
    }),
};

export const followerAcknowledgesOnAppend: ClusterBug = {
  name: 'follower-acknowledges-on-append',
  description: 'a follower acknowledges records before they are on its disk',
  caughtBy: DATA_LOSS_CHECKS,
  needs: ['powerLossOfAll', 'powerLoss'],
  logs: (logs) =>
    wrapEachLog(logs, (log) => {
      let follows = false;
      return withOverrides(log, {
        get stableEndOffset() {
          return follows ? log.logEndOffset : log.stableEndOffset;
        },
        appendAsLeader: (batches, options) => {
          follows = false;
          return log.appendAsLeader(batches, options);
        },
        appendAsFollower: (batches, options) => {
          follows = true;
          return { ...log.appendAsFollower(batches, options), stable: Promise.resolve() };
        },
      });
    }),
};

export const truncateToHighWatermark: ClusterBug = {
  name: 'truncate-to-high-watermark',
  description: 'a restarted replica truncates its log to its saved high watermark (KIP-101)',
  caughtBy: DATA_LOSS_CHECKS,
  needs: ['killOfAll', 'kill'],
  logs: (logs, context) =>
    wrapEachLog(logs, async (log, { topic }) => {
      if (replicasOf(topic, context) > 1 && log.highWatermark < log.logEndOffset)
        await log.truncateTo(log.highWatermark, requestedBelow(log, 'DeleteRecords', Infinity));
      return log;
    }),
};

export const ignoreSequences: ClusterBug = {
  name: 'ignore-sequences',
  description: 'a leader appends batches without a sequence number check',
  caughtBy: ['no-duplicates', 'order'],
  needs: ['reset', 'kill'],
  logs: (logs) =>
    wrapEachLog(logs, (log) =>
      withOverrides(log, {
        appendAsLeader: (batches, options) => {
          const copy = Buffer.from(batches);
          for (let index = 0; index < copy.length; index += readBatchHeader(copy, index).sizeInBytes) {
            setProducerState(copy, index, NO_PRODUCER);
          }
          return log.appendAsLeader(copy, options);
        },
      }),
    ),
};
