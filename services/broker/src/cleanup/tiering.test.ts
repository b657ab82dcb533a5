/** The tiering steps that leaders and followers run for each topic configuration. @barnabas/log tests the uploads. */
import { noMetrics, silentLogger, VirtualTime } from '@barnabas/common';
import type { LogConfig } from '@barnabas/log';
import { CleanupLogs } from './cleanup-logs.js';
import type { CleanupLogsOptions } from './cleanup-logs.js';
import { Tiering } from './tiering.js';
import type { TieringOptions } from './tiering.js';

const MAX_TRANSACTION_MS = 1500;
const ENABLED = { remoteStorageEnable: true };
const DELETE_ON_DISABLE = { remoteLogDeleteOnDisable: true };

function setUp(config: Partial<LogConfig>, { isLeader = true, hasRemote = true, objects = 1 } = {}) {
  const done: string[] = [];
  const recordStep = (step: string, result?: unknown) => async () => (done.push(step), result);
  const time = new VirtualTime();
  const tier = {
    isUsed: false,
    localStartOffset: 20,
    uncopiedBytes: 1,
    leadershipMoved: () => undefined,
    copy: recordStep('copy', 0),
    deleteExpired: recordStep('delete expired', 0),
    applyLocalRetention: recordStep('free the disk', { droppedSegments: 0 }),
  };
  const log = { tier, logStartOffset: 0, deleteRecordsBefore: async (offset: number) => (log.logStartOffset = offset) };
  const offsets = { logEndOffset: 50, highWatermark: 50, lastStableOffset: 50 };
  const leading = isLeader ? { followers: () => [{ logStartOffset: 25 }] } : undefined;
  const partition = { topic: 't', topicId: 'T', partition: 0, isLeader, leading, log: { kind: 'online' }, ...offsets };
  const driver = {
    partitions: () => [partition],
    openedLog: () => log,
    logStartMoved: (_: unknown, start: number) => done.push(`starts at ${start}`),
  };
  const logs = { driver, clock: time, maxTransactionMs: MAX_TRANSACTION_MS } as unknown as CleanupLogsOptions;
  const remote = { segments: recordStep('list', Array.from({ length: objects })), deleteAll: recordStep('delete all') };
  const tiering = new Tiering({
    logs: new CleanupLogs(logs),
    remote: hasRemote ? remote : undefined,
    configs: { logConfig: () => ({ cleanupPolicy: ['delete'], ...config }) },
    clock: time,
    timers: time,
    logger: silentLogger,
    metrics: noMetrics,
    intervalMs: 1000,
    maxBytesPerSecond: 1e9,
  } as unknown as TieringOptions);
  tiering.task.start();
  const run = async (times = 1): Promise<string[]> => {
    for (let remaining = times; remaining > 0; remaining--) {
      time.advance(1000);
      await new Promise((resolve) => setImmediate(resolve));
    }
    return done;
  };
  return { run, tier, partition, stalls: () => tiering.task.stalls() };
}

test.each<[Partial<LogConfig>, string[], string[]]>([
  [ENABLED, ['copy', 'free the disk', 'delete expired'], ['free the disk']],
  [{ ...ENABLED, remoteLogCopyDisable: true }, ['list', 'delete expired'], []],
  [{ ...ENABLED, cleanupPolicy: ['compact'] }, ['list', 'delete expired'], []],
  [{}, ['list', 'delete expired'], []],
  [DELETE_ON_DISABLE, ['starts at 25', 'delete all'], ['starts at 20']],
])(
  'the leader and a follower each run their tiered storage tasks for the topic configuration %j',
  async (config, onLeader, onFollower) => {
    expect(await setUp(config).run()).toEqual(onLeader);
    expect(await setUp(config, { isLeader: false }).run()).toEqual(onFollower);
  },
);

test('lists remote storage only once for a partition that was never tiered', async () => {
  expect(await setUp({}, { objects: 0 }).run(3)).toEqual(['list']);
});

test('failing uploads are reported as a stall, and block neither local retention nor deletion', async () => {
  const { run, tier, stalls } = setUp(ENABLED);
  tier.copy = () => Promise.reject(new Error('denied'));
  expect(await run()).toEqual(['free the disk', 'delete expired']);
  await run(2);
  expect(stalls()).toMatchObject([{ task: 'tiering', reason: 'denied' }]);
});

test('a tiered topic on a broker without remote storage is reported as a stall', async () => {
  const { run, stalls } = setUp(ENABLED, { hasRemote: false });
  await run();
  expect(stalls()).toMatchObject([{ reason: expect.stringContaining('remote.log.storage.location') }]);
});

test('a transaction that outlasts transaction.max.timeout.ms is reported as a tiering stall', async () => {
  const { run, partition, stalls } = setUp(ENABLED);
  partition.lastStableOffset = 30;
  await run(2);
  expect(stalls()).toEqual([]);
  await run();
  expect(stalls()).toMatchObject([{ reason: expect.stringContaining('open at offset 30') }]);
  partition.lastStableOffset = 40;
  await run();
  expect(stalls()).toEqual([]);
});
