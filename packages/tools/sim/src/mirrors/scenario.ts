/**
 * Two clusters that mirror each other through failovers, failbacks and the rest of ordinary life, with the production
 * mirrors, `barnabas mirrors` commands, backups, restores and file sink.
 *
 *   output     whenever the link reports that it has caught up, both clusters have the acknowledged records, and in the
 *              end the sink has written each order once
 *   progress   the link, the commands and the sink finish once the faults are healed
 */
import { NO_CLUSTER_BUG } from '../cluster/injected-bugs/injected-bug.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import { run } from '../kernel/scenario-run.js';
import type { Events, ScenarioRun } from '../kernel/scenario-run.js';
import { checkWorkloads } from '../life/checks.js';
import { OrdinaryLife } from '../life/ordinary-life.js';
import { Datacenters } from './datacenters.js';
import { MIRRORS_BUGS } from './injected-bugs.js';
import type { MirrorsBug } from './injected-bugs.js';
import { MirrorsWorld } from './world.js';

const LIFE_EVERY_MS = 1200;

export const mirrorsScenario: Scenario = {
  name: 'mirrors',
  events: 3500,
  bugs: MIRRORS_BUGS,
  minCounts: {
    comparisons: 42,
    'records acknowledged': 1500,
    disaster: 15,
    'planned failover': 4,
    'failbacks that truncated': 5,
    'failovers that lost orders': 5,
    'sink positions rewound': 3,
    'copied again (tombstones)': 4,
    'copied again (replaced)': 4,
    'copied again (retains)': 1,
    'partitions that only the mirror had': 1,
    'reversals rejected': 3,
    'settings rejected': 10,
    'partitions added': 5,
    'topic recreated': 5,
    'topic restored': 8,
    'restores interrupted': 1,
    'retention changed': 5,
    'secret rotated': 3,
    deployment: 3,
    'idle weeks': 5,
  },
  async run(options: RunOptions) {
    const bug: MirrorsBug = MIRRORS_BUGS.find(({ name }) => name === options.bug) ?? NO_CLUSTER_BUG;
    const restore = bug.patch?.();
    try {
      return await run('mirrors', options, () => new MirrorsRun(options, bug));
    } finally {
      restore?.();
    }
  },
};

class MirrorsRun implements ScenarioRun {
  readonly sim: MirrorsWorld;
  readonly #datacenters: Datacenters;
  readonly #life: OrdinaryLife;

  constructor(
    private readonly options: RunOptions,
    bug: MirrorsBug,
  ) {
    this.sim = new MirrorsWorld(options.seed, bug);
    this.#datacenters = new Datacenters(this.sim);
    this.#life = new OrdinaryLife(this.sim, LIFE_EVERY_MS, this.#datacenters.events);
  }

  /** The checks run when the operator compares the clusters. */
  check(): void {}

  async act(events: Events): Promise<void> {
    await this.#finish(events, 'the link is set up', this.#datacenters.install(this.#life));
    await events.upTo(this.options.events);
    this.sim.heal();
    await this.#finish(
      events,
      'the last event of ordinary life ends',
      this.#life.until(() => this.#life.isIdle),
    );
    await this.#finish(events, 'the mirrors catch up', this.#datacenters.finish(this.#life));
    await checkWorkloads(events, [this.#datacenters.sink]);
  }

  async #finish(events: Events, what: string, work: Promise<void>): Promise<void> {
    let isDone = false;
    work.then(
      () => (isDone = true),
      (error: unknown) => this.sim.fail(error),
    );
    await events.until(
      what,
      () => isDone,
      () => this.#datacenters.operator.waitingFor ?? 'a command or the writer',
    );
  }
}
