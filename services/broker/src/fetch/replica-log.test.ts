import { setImmediate } from 'node:timers/promises';
import { VirtualTime } from '@barnabas/common';
import { v1 } from '@barnabas/protocol';
import { ReplicaLog } from './replica-log.js';
import type { ReplicaLogParts } from './replica-log.js';

test('a request counts the lag of at most 32 positions at a time', async () => {
  let [counting, maxCounting] = [0, 0];
  const countRecords = async (from: number, to: number): Promise<number> => {
    maxCounting = Math.max(maxCounting, ++counting);
    await setImmediate();
    counting--;
    return to - from;
  };
  const parts = {
    timers: new VirtualTime(),
    lookup: { partition: () => ({ leaderEpoch: 0, highWatermark: 100 }) },
    driver: { openForReading: async () => ({ countRecords }) },
    requireCurrentLeader: async () => undefined,
  } as unknown as ReplicaLogParts;
  const entries = Array.from({ length: 100 }, (_, lagFrom) =>
    v1.ListOffsetsEntry.create({ topic: 'orders', spec: { $case: 'latest', latest: true }, lagFrom }),
  );
  const lags: unknown[] = [];
  await new ReplicaLog(parts).findOffsets(
    { entries, isolationLevel: v1.IsolationLevel.READ_UNCOMMITTED, rack: '', timeoutMs: 1_000 },
    (index, { lag, error }) => (lags[index] = error ?? lag),
  );
  expect(lags).toEqual(entries.map((_, index) => 100 - index));
  expect(maxCounting).toBe(32);
});
