import { BarnabasError } from '@barnabas/protocol';
import { groupProgress } from './group-lag.js';
import type { GroupLagParts, GroupProgress } from './group-lag.js';

test("a group's consumed records exclude gaps, include deleted records, and survive an unavailable leader", async () => {
  const records = [0, 1, 1e10, 1e10 + 1, 1e10 + 2];
  const committed = { topic: 'orders', topicId: 'id', partition: 0, offset: 0 };
  const shard = { groups: () => [{ id: 'billing', offsets: [committed] }] };
  const groups = { runners: () => [{ kind: 'active', runner: { shard } }] };
  const parts = { groups, router: { environment: { timers: {} } } } as unknown as GroupLagParts;
  let [start, end] = [0, 1e10 + 3];
  let progress: ReadonlyMap<string, GroupProgress> = new Map();
  const sampleAt = async (offset: number, hasLeader = true) => {
    committed.offset = offset;
    progress = await groupProgress(parts, progress, async (_, queries) =>
      queries.map(({ spec, lagFrom = 0, lagTo = Infinity }) => {
        if (!hasLeader) return new BarnabasError('LEADER_NOT_AVAILABLE', 'No leader');
        const lag = records.filter((one) => one >= Math.max(start, lagFrom) && one < lagTo).length;
        return { ...committed, offset: spec === 'earliest' ? start : end, timestamp: -1, leaderEpoch: 0, lag };
      }),
    );
    return progress.get('billing');
  };
  expect(await sampleAt(1)).toMatchObject({ lag: 4, consumed: 0 });
  expect(await sampleAt(1e10 + 1)).toMatchObject({ lag: 2, consumed: 2, committed: 1e10 + 1 });
  expect(await sampleAt(1e10 + 2, false)).toMatchObject({ lag: Number.NaN, consumed: 2 });
  expect(await sampleAt(1e10 + 3)).toMatchObject({ lag: 0, consumed: 4 });
  records.push(1e10 + 3, 1e10 + 4, 1e10 + 5);
  [start, end] = [1e10 + 5, 1e10 + 6];
  expect(await sampleAt(end)).toMatchObject({ lag: 0, consumed: 7 });
});
