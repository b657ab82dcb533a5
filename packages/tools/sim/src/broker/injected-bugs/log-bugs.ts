/** Injected bugs in the log and in the broker's use of it. */
import type { LeaderAppendResult, PartitionLog } from '@barnabas/log';
import { NO_PRODUCER, readBatchHeader, setProducerState } from '@barnabas/protocol';
import { withOverrides } from '../../kernel/overrides.js';
import { wrapEachLog } from './injected-bug.js';
import type { BrokerBug } from './injected-bug.js';

export const acknowledgeOnAppend: BrokerBug = {
  name: 'acknowledge-on-append',
  description: 'records count as stable while they are only in memory',
  caughtBy: ['durable', 'watermark', 'produce-response', 'one-record-an-offset'],
  needs: ['powerLoss'],
  logs: (logs) =>
    wrapEachLog(logs, (log) =>
      withOverrides(log, {
        get stableEndOffset() {
          return log.logEndOffset;
        },
        appendAsLeader: (batches, options) => ({ ...log.appendAsLeader(batches, options), stable: Promise.resolve() }),
      }),
    ),
};

/** Returns a copy of the batches without their producer information. */
function anonymous(batches: Buffer): Buffer {
  const copy = Buffer.from(batches);
  for (let index = 0; index < copy.length; index += readBatchHeader(copy, index).sizeInBytes)
    setProducerState(copy, index, NO_PRODUCER);
  return copy;
}

export const ignoreSequences: BrokerBug = {
  name: 'ignore-sequences',
  description: 'batches are appended without a sequence number check',
  caughtBy: ['no-duplicates', 'order'],
  logs: (logs) =>
    wrapEachLog(logs, (log) =>
      withOverrides(log, { appendAsLeader: (batches, options) => log.appendAsLeader(anonymous(batches), options) }),
    ),
};

export const forgetProducers: BrokerBug = {
  name: 'forget-producers',
  description: 'the state of idempotent producers is lost on restart',
  caughtBy: ['no-duplicates', 'order'],
  needs: ['kill'],
  logs: (logs) =>
    wrapEachLog(logs, (log) => {
      const existing = new Set<number>();
      const append = (...[batches, options]: Parameters<PartitionLog['appendAsLeader']>): LeaderAppendResult => {
        const { producerId } = readBatchHeader(batches);
        const result = log.appendAsLeader(batches, options);
        const wasForgotten = result.duplicate && !existing.has(producerId);
        existing.add(producerId);
        return wasForgotten ? log.appendAsLeader(anonymous(batches), options) : result;
      };
      return withOverrides(log, { appendAsLeader: append });
    }),
};

export const misplaceDuplicates: BrokerBug = {
  name: 'misplace-duplicates',
  description: 'a duplicate batch is acknowledged with the log end offset instead of its own',
  caughtBy: ['no-duplicates', 'one-record-an-offset', 'produce-response'],
  logs: (logs) =>
    wrapEachLog(logs, (log) =>
      withOverrides(log, {
        appendAsLeader: (batches, options) => {
          const result = log.appendAsLeader(batches, options);
          if (!result.duplicate) return result;
          const shift = log.logEndOffset - 1 - result.lastOffset;
          return { ...result, baseOffset: result.baseOffset + shift, lastOffset: result.lastOffset + shift };
        },
      }),
    ),
};

export const serveAboveHighWatermark: BrokerBug = {
  name: 'serve-above-high-watermark',
  description: 'consumers receive records above the high watermark',
  caughtBy: ['served'],
  logs: (logs) =>
    wrapEachLog(logs, (log) =>
      withOverrides(log, {
        readCached: () => undefined,
        read: async (request) => {
          const { batches, nextOffset } = await log.read({ ...request, maxOffset: log.logEndOffset });
          // Hides the bug from code that only compares nextOffset with the limit.
          return { batches, nextOffset: Math.min(nextOffset, request.maxOffset) };
        },
      }),
    ),
};

export const skipBatches: BrokerBug = {
  name: 'skip-batches',
  description: 'a read of several batches omits one of them',
  caughtBy: ['dense'],
  logs: (logs) =>
    wrapEachLog(logs, (log) =>
      withOverrides(log, {
        readCached: () => undefined,
        read: async (request) => {
          const result = await log.read(request);
          return { ...result, batches: result.batches.filter((_, index) => index !== 1) };
        },
      }),
    ),
};

export const confuseTopics: BrokerBug = {
  name: 'confuse-topics',
  description: 'a recreated topic reuses the log of the deleted one',
  caughtBy: ['fresh'],
  needs: ['deletedTopic', 'deletableTopic'],
  logs: (logs, { disk }) =>
    withOverrides(logs, {
      openLog: (partition, config) => {
        const old = disk.files.locations().find((item) => item.includes(`/${partition.topic}-${partition.partition}.`));
        const topicId = old?.slice(old.lastIndexOf('.') + 1) ?? partition.topicId;
        return logs.openLog({ ...partition, topicId }, config);
      },
      deleteLog: async () => {},
    }),
};

export const listUncommitted: BrokerBug = {
  name: 'list-uncommitted',
  description: 'a lookup by timestamp returns an offset past the log end',
  caughtBy: ['offsets'],
  logs: (logs) =>
    wrapEachLog(logs, (log) =>
      withOverrides(log, {
        offsetForTimestamp: async (timestamp, options) => {
          const timestampOffset = await log.offsetForTimestamp(timestamp, options);
          return timestampOffset === undefined ? undefined : { ...timestampOffset, offset: log.logEndOffset + 1 };
        },
      }),
    ),
};

const WRONG_ONE_IN = 300;

export const lowerHighWatermark: BrokerBug = {
  name: 'lower-high-watermark',
  description: 'the high watermark occasionally decreases',
  caughtBy: ['watermark'],
  partition: (partition, { rng }) => {
    if (partition.highWatermark === 0 || rng.below(WRONG_ONE_IN) > 0) return;
    const lower = partition.highWatermark - 1;
    Object.defineProperty(partition, 'highWatermark', { get: () => lower });
  },
};

export const raiseLogStart: BrokerBug = {
  name: 'raise-log-start',
  description: 'the log start offset occasionally exceeds the high watermark',
  caughtBy: ['bounds'],
  partition: (partition, { rng }) => {
    if (rng.below(WRONG_ONE_IN) > 0) return;
    const beyond = partition.highWatermark + 1;
    Object.defineProperty(partition, 'logStartOffset', { get: () => beyond });
  },
};
