import { MemoryBudget, VirtualTime } from '@barnabas/common';
import { QueryMemory } from './query-memory.js';

const MiB = 1024 * 1024;

test('a query that does not fit fails, and one whose rows are not fetched is cancelled to make space', async () => {
  const time = new VirtualTime();
  const budget = new MemoryBudget(64 * MiB, time);
  const start = () => {
    const memory = new QueryMemory({ budget, client: { protocol: 'sql', address: '', principal: '', clientId: '' } });
    async function* rows(): AsyncGenerator<number, void> {
      memory.take(30 * MiB);
      yield* [1, 2];
    }
    return memory.run(rows());
  };
  const idle = start();
  await idle.next();
  for (let second = 0; second < 4; second++) {
    await expect(start().next()).rejects.toMatchObject({ errorName: 'THROTTLING_QUOTA_EXCEEDED' });
    time.advance(1_000);
  }
  await new Promise(setImmediate);
  expect(budget.usedBytes).toBe(0);
  await expect(idle.next()).rejects.toThrow('not making progress');
  const rows: number[] = [];
  for await (const row of start()) rows.push(row);
  expect([rows, budget.accounts.size]).toEqual([[1, 2], 0]);
});
