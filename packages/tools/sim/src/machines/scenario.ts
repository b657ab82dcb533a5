/** Machines that vanish without a reset, or are cut off. The seeds cycle through the episodes of episode-run.ts. */
import { present } from '@barnabas/common';
import { NO_CLUSTER_BUG } from '../cluster/injected-bugs/injected-bug.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import { run } from '../kernel/scenario-run.js';
import { CLIENT_KINDS } from './clients.js';
import { EPISODES, EpisodeRun } from './episode-run.js';
import { MACHINE_BUGS } from './injected-bugs.js';
import type { MachineBug } from './injected-bugs.js';
import { DEFAULT_SESSION_MS, SHORT_SESSION_MS } from './plan.js';

export const machinesScenario: Scenario = {
  name: 'machines',
  events: 0,
  bugs: MACHINE_BUGS,
  minCounts: {
    ...Object.fromEntries(EPISODES.map((episode) => [episode, 4])),
    ...Object.fromEntries(CLIENT_KINDS.map(({ name }) => [`operations of ${name}`, 100])),
    'faults of the active controller': 4,
    'faults of a standby': 4,
  },
  async run(options: RunOptions) {
    const bug = MACHINE_BUGS.find(({ name }) => name === options.bug);
    const restore = bug?.patch?.();
    try {
      return await run('machines', options, () => createRun(options.seed, bug));
    } finally {
      restore?.();
    }
  },
};

function createRun(seed: number, bug: MachineBug | undefined): EpisodeRun {
  const episode = bug?.episode ?? present(EPISODES.at((seed - 1) % EPISODES.length), 'an episode');
  const sessionMs = seed % 2 === 0 ? DEFAULT_SESSION_MS : SHORT_SESSION_MS;
  return new EpisodeRun(
    seed,
    bug ?? NO_CLUSTER_BUG,
    episode,
    sessionMs,
    bug?.paths ?? ['leaders', 'gateway', 'service'],
  );
}
