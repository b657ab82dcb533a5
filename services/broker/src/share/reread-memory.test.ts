import { deferred, MemoryBudget, VirtualTime } from '@barnabas/common';
import { RereadMemory } from './reread-memory.js';

const MiB = 1024 * 1024;

test('a reread waits for memory for any time, and releases it even if it fails', async () => {
  const time = new VirtualTime();
  const budget = new MemoryBudget(32 * MiB, time);
  const memory = new RereadMemory(budget, 'test');
  const [firstRead, secondRead, onWait] = [deferred<void>(), jest.fn(async () => {}), jest.fn()];
  const first = memory.during(20 * MiB, () => firstRead.promise, onWait);
  const second = memory.during(8 * MiB, secondRead, onWait);
  time.advance(60_000);
  await new Promise(setImmediate);
  expect([budget.usedBytes, onWait.mock.calls.length, secondRead.mock.calls.length]).toEqual([20 * MiB, 1, 0]);
  firstRead.reject(new Error('failed'));
  await expect(first).rejects.toThrow('failed');
  time.advance(1);
  await second;
  expect([budget.usedBytes, budget.accounts.size, secondRead.mock.calls.length]).toEqual([0, 0, 1]);
});
