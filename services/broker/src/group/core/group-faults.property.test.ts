/** Randomized runs of consumer groups. test-kit/randomized-run.ts lists the checks. GROUP_SEEDS=n runs n seeds. */
import { runs } from '../../../../../test/support/run-count.js';
import { RandomizedGroupRun } from './test-kit/randomized-run.js';

const SEEDS = Number(process.env['GROUP_SEEDS'] ?? runs(60));
const STEPS = 400;

test.each([
  ['honest members', false],
  ['members that misreport their state', true],
])('with %s, no partition has two owners, commits are durable and the group stabilizes', (_name, dishonestMembers) => {
  const total = { heartbeats: 0, commits: 0, rejectedCommits: 0, moves: 0, removals: 0 };
  for (let seed = 1; seed <= SEEDS; seed++) {
    const report = new RandomizedGroupRun(seed, { dishonestMembers }).run(STEPS);
    for (const key of Object.keys(total) as (keyof typeof total)[]) total[key] += report[key];
  }
  // Check that the runs covered every kind of event.
  expect(total.heartbeats).toBeGreaterThan(SEEDS * 50);
  expect(total.commits - total.rejectedCommits).toBeGreaterThan(SEEDS);
  expect(total.rejectedCommits).toBeGreaterThan(SEEDS);
  expect(total.moves).toBeGreaterThan(SEEDS * 5);
  expect(total.removals).toBeGreaterThan(SEEDS / 2);
});

test('a randomized run is deterministic for a given seed', () => {
  expect(new RandomizedGroupRun(7).run(STEPS)).toEqual(new RandomizedGroupRun(7).run(STEPS));
});
