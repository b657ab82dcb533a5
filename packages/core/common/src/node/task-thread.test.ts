import { MemoryBudget } from '../memory/memory-budget.js';
import { VirtualTime } from '../time.js';
import { TaskThread } from './task-thread.js';

test('a task that throws or cannot be sent fails alone', async () => {
  const thread = new TaskThread<{ basename(path: unknown): string }>('node:path');
  const outcomes = await Promise.allSettled(['/a/b', 1, () => {}, '/c'].map((input) => thread.run('basename', input)));
  await thread.release();
  expect(outcomes).toMatchObject([{ value: 'b' }, { status: 'rejected' }, { status: 'rejected' }, { value: 'c' }]);
});

const MiB = 1024 * 1024;
const evaluator = () => new TaskThread<{ runInThisContext(code: string): unknown }>('node:vm');
const COUNT = 'globalThis.count = (globalThis.count ?? 0) + 1';

test('all owners take turns in one thread, and an unwanted task does not run (TSK1)', async () => {
  const [one, other] = [evaluator(), evaluator()];
  const beforeStart = (): void => {
    throw new Error('overdue');
  };
  const skipped = evaluator().run('runInThisContext', COUNT, { beforeStart }).catch(String);
  const counts = await Promise.all([one, one, one, other].map((thread) => thread.run('runInThisContext', COUNT)));
  await one.release();
  expect([await skipped, ...counts]).toEqual(['Error: overdue', 1, 3, 4, 2]);
});

test('the thread is charged until it exits, which it does once it is large (TSK2, TSK3)', async () => {
  const [thread, memory] = [evaluator(), new MemoryBudget(100 * MiB, new VirtualTime())];
  const run = (code: string) => thread.run('runInThisContext', code, { memory, bytes: 200 * MiB });
  const first = run(COUNT);
  await Promise.resolve();
  expect(memory.bytesOf('worker')).toBeGreaterThan(200 * MiB);
  await first;
  expect(memory.usedBytes).toBeGreaterThan(0);
  expect(memory.usedBytes).toBeLessThan(100 * MiB);
  expect(await run(`globalThis.kept = new ArrayBuffer(${200 * MiB}); ${COUNT}`)).toBe(2);
  expect(memory.usedBytes).toBe(0);
  expect(await run(COUNT)).toBe(1);
  await expect(run('process.exit(3)')).rejects.toThrow('exited with status 3');
  expect(memory.usedBytes).toBe(0);
});

test('a task is rejected or ended if the process is close to its memory limit (TSK4)', async () => {
  const thread = evaluator();
  const resident = jest.spyOn(process.memoryUsage, 'rss').mockReturnValue(Number.MAX_SAFE_INTEGER);
  try {
    await expect(thread.run('runInThisContext', COUNT)).rejects.toThrow('too little memory');
    resident.mockReturnValueOnce(0);
    await expect(thread.run('runInThisContext', 'for (;;);')).rejects.toThrow('too little memory');
  } finally {
    resident.mockRestore();
  }
  expect(await thread.run('runInThisContext', COUNT)).toBe(1);
  await thread.release();
});
