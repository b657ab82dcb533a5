/**
 * Hung and stalled disks. The seeds cycle through the episodes of episode-run.ts, which check liveness with the default
 * timeouts, and through runs that check safety while hangs coincide with all other faults.
 */
import { NO_CLUSTER_BUG } from '../cluster/injected-bugs/injected-bug.js';
import { ClusterRun } from '../cluster/scenario.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import { run } from '../kernel/scenario-run.js';
import type { ScenarioRun } from '../kernel/scenario-run.js';
import { EPISODES, EpisodeRun } from './episode-run.js';
import { STALL_BUGS } from './injected-bugs.js';
import { planMixedFaults } from './plan.js';

const MIXED_RUNS_PER_CYCLE = 4;

export const stallsScenario: Scenario = {
  name: 'stalls',
  events: 8_000,
  bugs: STALL_BUGS,
  minCounts: { ...Object.fromEntries(EPISODES.map((episode) => [episode, 1])), stall: 10, 'disks that hung': 20 },
  run: (options: RunOptions) => run('stalls', options, () => createRun(options)),
};

function createRun(options: RunOptions): ScenarioRun {
  const bug = STALL_BUGS.find(({ name }) => name === options.bug);
  const episode = bug?.episode ?? EPISODES[(options.seed - 1) % (EPISODES.length + MIXED_RUNS_PER_CYCLE)];
  if (episode === undefined) return new ClusterRun(options, NO_CLUSTER_BUG, planMixedFaults);
  return new EpisodeRun(options.seed, bug ?? NO_CLUSTER_BUG, episode);
}
