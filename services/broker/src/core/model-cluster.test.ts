/** Real replica managers connected by a lossy simulated network; see test-kit/model-cluster.ts. */
import { SeededRandom } from '@barnabas/common';
import { runs } from '../../../../test/support/run-count.js';
import { ModelCluster } from './test-kit/model-cluster.js';
import type { ModelOptions, InjectedBug } from './test-kit/model-cluster.js';

const SEEDS = Number(process.env['MODEL_SEEDS'] ?? runs(150));
const FIRST = Number(process.env['MODEL_SEED'] ?? 1);
const STEPS = 1500;

function runModel(seed: number, options: Partial<ModelOptions> = {}): ModelCluster {
  const cluster = new ModelCluster({ random: new SeededRandom(seed), ...options });
  try {
    for (let step = 0; step < STEPS; step++) cluster.step();
    cluster.heal();
  } catch (error) {
    throw new Error(
      `seed ${seed}, step ${cluster.counts.steps}: ${error instanceof Error ? error.stack : error}\n${cluster.describe()}`,
    );
  }
  return cluster;
}

it('a simulated cluster never loses or contradicts committed records under random faults, and recovers afterwards', () => {
  const total = { truncations: 0, rebuilds: 0, admissions: 0, restarts: 0, acknowledged: 0 };
  for (let seed = FIRST; seed < FIRST + SEEDS; seed++) {
    const { counts, acknowledged } = runModel(seed, { minIsr: 1 + (seed % 2) });
    total.truncations += counts.truncations;
    total.rebuilds += counts.rebuilds;
    total.admissions += counts.admissions;
    total.restarts += counts.restarts;
    total.acknowledged += acknowledged.length;
  }
  // Check that the runs covered every kind of event.
  if (process.env['MODEL_SEEDS'] !== undefined) process.stdout.write(`${JSON.stringify(total)}\n`);
  for (const count of Object.values(total)) expect(count).toBeGreaterThan(SEEDS / 10);
});

/** Injected bugs that the model must detect, each within a few randomized runs. */
it.each<[string, InjectedBug, number]>([
  ['followers acknowledge records that are not on disk', { acknowledgesUnsynced: true }, 1],
  ['a corrupt log is emptied while other replicas depend on it', { rebuildsAtOnce: true }, 2],
  ['the leader ignores an in-flight ISR proposal', { forgetsProposals: true }, 1],
  ['followers skip the divergence check', { skipsDivergenceCheck: true }, 1],
])('the simulated cluster’s checks detect the injected replication bug: %s', (_, bug, minIsr) => {
  const attempts = Array.from({ length: 60 }, (_unused, index) => () => runModel(index + 1, { bug, minIsr }));
  expect(attempts.some(fails)).toBe(true);
});

function fails(run: () => unknown): boolean {
  try {
    run();
    return false;
  } catch {
    return true;
  }
}
