/** Injected bugs of the cleanup scenario, one for each check. Most are bugs that the product once had. */
import type { LogTier, PartitionLog } from '@barnabas/log';
import { BarnabasError, splitBatches } from '@barnabas/protocol';
import type { BatchHeader } from '@barnabas/protocol';
import type { ClusterBug } from '../cluster/injected-bugs/injected-bug.js';
import { withOverrides } from '../kernel/overrides.js';

/** Replaces members of every log. */
function eachLog(overrides: (log: PartitionLog) => Partial<PartitionLog>): NonNullable<ClusterBug['logs']> {
  return (logs) => {
    const wrapped = new WeakMap<PartitionLog, PartitionLog>();
    const wrap = (log: PartitionLog): PartitionLog => {
      const existing = wrapped.get(log) ?? withOverrides(log, overrides(log));
      wrapped.set(log, existing);
      return existing;
    };
    return withOverrides(logs, { openLog: async (...args) => wrap(await logs.openLog(...args)) });
  };
}

/** `limited` lowers a high watermark to the first matching batch that this replica has appended as the leader. */
function firstBatch(log: PartitionLog, matches: (header: BatchHeader) => boolean) {
  let first = Infinity;
  const appendAsLeader: PartitionLog['appendAsLeader'] = (batches, options) => {
    if ([...splitBatches(batches)].some(({ header }) => matches(header))) first = Math.min(first, log.logEndOffset);
    return log.appendAsLeader(batches, options);
  };
  const limited = <Input extends { readonly highWatermark: number }>(input: Input): Input => ({
    ...input,
    highWatermark: Math.min(input.highWatermark, first),
  });
  return { appendAsLeader, limited };
}

function withTier(log: PartitionLog, overrides: Partial<LogTier>): Partial<PartitionLog> {
  return log.tier === undefined ? {} : { tier: withOverrides(log.tier, overrides) };
}

export const CLEANUP_BUGS: readonly ClusterBug[] = [
  {
    name: 'expiry-by-the-median',
    description: "retention trusts the cluster's time, which is wrong if most clocks are",
    caughtBy: ['clock'],
    logs: eachLog((log) => ({ applyRetention: (input) => log.applyRetention({ ...input, expiry: {} }) })),
  },
  {
    name: 'missed-tombstone',
    description: 'a follower continues its log although a tombstone expired while it was away',
    caughtBy: ['same-keys', 'hanging'],
    logs: eachLog(() => ({ tombstonesExpiredTo: 0 })),
  },
  {
    name: 'markers-stay',
    description: 'compaction never removes a transaction marker',
    caughtBy: ['markers'],
    logs: eachLog((log) => ({ compact: (options) => log.compact({ ...options, mayRemoveMarkers: false }) })),
  },
  {
    name: 'large-batch-stops-compaction',
    description: 'compaction does not get past a batch of more than 512 KiB',
    caughtBy: ['compaction'],
    logs: eachLog((log) => {
      const { appendAsLeader, limited } = firstBatch(log, ({ sizeInBytes }) => sizeInBytes > 512 * 1024);
      return { appendAsLeader, compact: (options) => log.compact(limited(options)) };
    }),
  },
  {
    name: 'no-timestamp-stops-retention',
    description: 'retention does not get past a batch without a timestamp',
    caughtBy: ['retention'],
    logs: eachLog((log) => {
      const { appendAsLeader, limited } = firstBatch(log, ({ maxTimestamp }) => maxTimestamp === -1);
      return { appendAsLeader, applyRetention: (input) => log.applyRetention(limited(input)) };
    }),
  },
  {
    name: 'followers-keep-open-segments',
    description: 'only the leader closes the active segment of an idle log',
    caughtBy: ['tiering'],
    logs: eachLog((log) => ({
      applyRetention: async (input) =>
        input.isFollower === true
          ? { logStartOffset: log.logStartOffset, deletedSegments: 0, deletedBytes: 0 }
          : log.applyRetention(input),
    })),
  },
  {
    name: 'value-files-stay',
    description: 'value files stay on the disk after their records are gone',
    caughtBy: ['disk-use'],
    files: (files) =>
      withOverrides(files, {
        valueFiles: (location) => {
          const real = files.valueFiles(location);
          return real && withOverrides(real, { remove: () => Promise.resolve() });
        },
      }),
  },
  {
    name: 'objects-never-expire',
    description: 'every attempt to delete expired objects fails',
    caughtBy: ['stall'],
    logs: eachLog((log) =>
      withTier(log, { deleteExpired: () => Promise.reject(new BarnabasError('KAFKA_STORAGE_ERROR', 'denied')) }),
    ),
  },
];
