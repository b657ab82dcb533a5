import { MemoryBudget, VirtualTime } from '@barnabas/common';
import { MemoryStoreFactory } from '../../index.js';
import * as fc from 'fast-check';
import { DatabasePool } from './database-pool.js';

test('the users of a database start in the order of their calls, also while the pool is full', async () => {
  const calls = fc.array(fc.tuple(fc.constantFrom('a', 'b', 'c'), fc.nat(12)), { minLength: 4, maxLength: 20 });
  await fc.assert(
    fc.asyncProperty(calls, fc.integer({ min: 1, max: 2 }), async (steps, maxOpen) => {
      const time = new VirtualTime();
      const sizes = { maxOpen, idleCloseMs: 1000, writeBufferBytes: 1, totalWriteBufferBytes: 1 };
      const pool = new DatabasePool({
        factory: new MemoryStoreFactory(),
        clock: time,
        timers: time,
        memory: MemoryBudget.unlimited(time),
        onCloseError: jest.fn(),
        ...sizes,
      });
      const started = { a: [] as number[], b: [] as number[], c: [] as number[] };
      const uses = [];
      for (const [index, [location, ticks]] of steps.entries()) {
        uses.push(pool.use(location, async () => started[location].push(index)));
        for (let tick = 0; tick < ticks; tick++) await Promise.resolve();
      }
      await Promise.all(uses);
      await pool.closeAll();
      for (const order of Object.values(started)) expect(order).toEqual([...order].sort((x, y) => x - y));
    }),
    { seed: 1, numRuns: 300 },
  );
});
