import { MovedState } from './moved-state.js';

test('deletes the state of a task once it has been away for the delay, and not before', async () => {
  const destroyed: string[] = [];
  const stores = { destroy: async (location: string) => void destroyed.push(location) };
  const tasks = ['0_0', '0_1'].map((taskId) => ({ taskId, locations: [`app/${taskId}/counts`] }));
  const moved = new MovedState(tasks, stores, 100, 0);
  await moved.clean(new Set(['0_0', '0_1']), 90);
  await moved.clean(new Set(['0_0']), 189);
  expect(destroyed).toEqual([]);
  await moved.clean(new Set(['0_0']), 190);
  await moved.clean(new Set(['0_0']), 500);
  expect(destroyed).toEqual(['app/0_1/counts']);
  // It came back, and went again.
  await moved.clean(new Set(['0_0', '0_1']), 600);
  await moved.clean(new Set(['0_0']), 700);
  expect(destroyed).toEqual(['app/0_1/counts', 'app/0_1/counts']);
});
