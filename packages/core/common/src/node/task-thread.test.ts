import { TaskThread } from './task-thread.js';

test('a task that throws or cannot be sent fails alone', async () => {
  const thread = new TaskThread<{ basename(path: unknown): string }>('node:path');
  const outcomes = await Promise.allSettled(['/a/b', 1, () => {}, '/c'].map((input) => thread.run('basename', input)));
  await thread.release();
  expect(outcomes).toMatchObject([{ value: 'b' }, { status: 'rejected' }, { status: 'rejected' }, { value: 'c' }]);
});
