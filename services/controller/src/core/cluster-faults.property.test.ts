import { runs } from '../../../../test/support/run-count.js';
import { RandomizedClusterRun } from '../test-kit/randomized-run.js';
import type { RunOptions } from '../test-kit/randomized-run.js';

const SEEDS = 20;

function runCluster(seed: number, options: RunOptions = {}): RandomizedClusterRun {
  const run = new RandomizedClusterRun(seed, options);
  run.run();
  return run;
}

test('invariants hold and no committed record is lost under random broker and replica failures', () => {
  const seen = { isr: 0, elr: 0, unclean: 0, reassignments: 0 };
  for (let seed = 1; seed <= runs(SEEDS); seed++) {
    const { elections, endedReassignments } = runCluster(seed);
    seen.isr += elections.isr;
    seen.elr += elections.elr;
    seen.unclean += elections.unclean;
    seen.reassignments += endedReassignments;
  }
  // Check that the runs covered every kind of event.
  for (const count of Object.values(seen)) expect(count).toBeGreaterThan(runs(20, 0));
});

test('invariants hold and no committed record is lost if other events happen between the slices of elections', () => {
  let elections = 0;
  for (let seed = 1; seed <= runs(SEEDS); seed++)
    elections += runCluster(seed, { sliceSize: 1 + (seed % 3), steps: 250 }).elections.isr;
  expect(elections).toBeGreaterThan(runs(20, 0));
});

test.each(['watermark-below-min-isr', 'early-admission'] as const)(
  'the controller’s invariant checks detect the injected bug %s',
  (bug) => {
    const find = () => {
      for (let seed = 1; seed <= SEEDS; seed++) runCluster(seed, { bug });
    };
    expect(find).toThrow(/a leader holds everything that was committed/);
  },
);
