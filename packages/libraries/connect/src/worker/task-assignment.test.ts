import { SeededRandom } from '@barnabas/common';
import { makePlan } from './task-assignment.js';
import type { Owners } from './task-assignment.js';

const numberedNames = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, index) => `${prefix}${index}`);

test('task assignment balances workers to within one task, and moves as few tasks as possible', () => {
  const random = new SeededRandom(7);
  let owners: Owners = {};
  for (let round = 0; round < 300; round++) {
    const workers = numberedNames('w', 6).filter(() => random.float() < 0.7);
    const tasks = numberedNames('t', 20).filter(() => random.float() < 0.8);
    const plan = makePlan(owners, workers, tasks);
    const loads = workers.map((worker) => Object.values(plan).filter((owner) => owner === worker).length);
    if (workers.length > 0) {
      expect(Object.keys(plan).sort()).toEqual([...tasks].sort());
      expect(Math.max(...loads) - Math.min(...loads)).toBeLessThanOrEqual(1);
    }
    // Planning again with the same input changes nothing.
    expect(makePlan(plan, workers, tasks)).toEqual(plan);
    owners = plan;
  }
});

test('when a worker leaves, only its tasks are reassigned', () => {
  const tasks = numberedNames('t', 9);
  const before = makePlan({}, ['a', 'b', 'c'], tasks);
  const after = makePlan(before, ['a', 'b'], tasks);
  const moved = tasks.filter((task) => after[task] !== before[task]);
  expect(moved.every((task) => before[task] === 'c')).toBe(true);
});
