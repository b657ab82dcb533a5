import { WorkQueue } from './work-queue.js';

test('the work queue schedules new items immediately, finished items after the interval, and failed items with a backoff', () => {
  const queue = new WorkQueue({ intervalMs: 60_000 });
  queue.add('a', 0);
  queue.add('b', 1);
  expect([queue.take(1), queue.take(1), queue.take(1)]).toEqual(['a', 'b', undefined]);
  queue.succeeded('a');
  queue.failed('b', 1);
  expect([queue.waitMs(1), queue.take(1_001)]).toEqual([1_000, 'b']);
  queue.failed('b', 1_001);
  expect(queue.waitMs(1_001)).toBe(2_000);
  queue.add('b', 1_500);
  expect(queue.take(1_500)).toBe('b');
  queue.succeeded('b');
  queue.remove('b');
  expect([queue.waitMs(1_500), queue.take(60_001)]).toEqual([58_501, 'a']);
});

test('the work queue wakes a waiting worker when an item is added', async () => {
  const queue = new WorkQueue({ intervalMs: 60_000 });
  const added = queue.changed();
  queue.add('a', 0);
  await added;
  expect(queue.take(0)).toBe('a');
});

test('the work queue never gives one item to two workers at once, and requeues an item that changed during processing', () => {
  const queue = new WorkQueue({ intervalMs: 60_000 });
  queue.add('a', 0);
  expect(queue.take(0)).toBe('a');
  queue.add('a', 5);
  expect([queue.take(5), queue.waitMs(5)]).toEqual([undefined, 60_000]);
  queue.succeeded('a');
  expect(queue.take(6)).toBe('a');
});
