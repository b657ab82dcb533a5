/**
 * Streams applications, persistent SQL queries and Connect workers on a cluster of real brokers. A seed picks one
 * application, which goes through ordinary life (life-events.ts) while the nemesis injects faults into the cluster.
 * Afterwards it gets input in every partition, and must pass the checks in life/checks.ts.
 */
import { ClusterAdmin } from '../cluster/clients/admin.js';
import { NO_CLUSTER_BUG } from '../cluster/injected-bugs/injected-bug.js';
import { ClusterNemesis } from '../cluster/nemesis.js';
import { Operator } from '../cluster/operator.js';
import type { RunOptions, RunReport, Scenario } from '../kernel/report.js';
import { run } from '../kernel/scenario-run.js';
import type { Events, ScenarioRun } from '../kernel/scenario-run.js';
import { checkWorkloads } from '../life/checks.js';
import { OrdinaryLife } from '../life/ordinary-life.js';
import type { Application } from './application.js';
import { ConnectPipeline } from './connect-pipeline.js';
import { APPLICATION_BUGS } from './injected-bugs.js';
import type { ApplicationBug, ApplicationKind } from './injected-bugs.js';
import { lifeEventsOf } from './life-events.js';
import { SqlCount } from './sql-count.js';
import { StreamsCount } from './streams-count.js';
import { StreamsMerge } from './streams-merge.js';
import { ApplicationsWorld } from './world.js';

const APPLICATIONS: Readonly<Record<ApplicationKind, new (world: ApplicationsWorld) => Application>> = {
  'streams-count': StreamsCount,
  'streams-merge': StreamsMerge,
  sql: SqlCount,
  connect: ConnectPipeline,
};
const KINDS = Object.keys(APPLICATIONS) as ApplicationKind[];
const LIFE_EVERY_MS = 800;
const FEED_EVERY_MS = 1500;

export const applicationsScenario: Scenario = {
  name: 'applications',
  events: 4000,
  bugs: APPLICATION_BUGS,
  minCounts: {
    'input records': 500,
    results: 400,
    'deployment of the application': 5,
    'deployment of the brokers': 5,
    'idle for weeks': 5,
    'stopped for weeks': 5,
    'input topic replaced': 2,
    'applications repartitioned as advised': 1,
    'partition added': 5,
    'state topic altered': 3,
  },
  run: runWithBug,
};

async function runWithBug(options: RunOptions): Promise<RunReport> {
  const bug: ApplicationBug = APPLICATION_BUGS.find(({ name }) => name === options.bug) ?? NO_CLUSTER_BUG;
  const world = new ApplicationsWorld(options.seed, bug);
  const restore = bug.patch?.(world);
  try {
    return await run('applications', options, () => new ApplicationsRun(options, world));
  } finally {
    restore?.();
  }
}

class ApplicationsRun implements ScenarioRun {
  readonly #application: Application;
  readonly #nemesis: ClusterNemesis;
  readonly #life: OrdinaryLife;
  #isInstalled = false;
  #isIdle = false;
  #feeding = 0;

  constructor(
    private readonly options: RunOptions,
    readonly sim: ApplicationsWorld,
  ) {
    const kind = sim.bug.kind ?? sim.rng.pick(KINDS);
    sim.counters.count(`runs of ${kind}`);
    sim.trace.note(`  the application is ${kind}`);
    this.#application = new APPLICATIONS[kind](sim);
    const admin = new ClusterAdmin(sim);
    this.#nemesis = new ClusterNemesis(sim, admin);
    new Operator(sim, admin);
    const events = lifeEventsOf(sim, this.#application, (work) => this.#whileIdle(work)).map((event) => ({
      ...event,
      isPossible: () => this.#isInstalled && (event.isPossible?.() ?? true),
    }));
    this.#life = new OrdinaryLife(sim, LIFE_EVERY_MS, events);
    this.#installAndFeed().catch((error: unknown) => sim.fail(error));
  }

  check(): void {
    this.sim.runChecks();
  }

  async act(events: Events): Promise<void> {
    await this.#nemesis.healAfter(events, this.options.events);
    await this.#life.finish(events);
    // The second round shows that the application still runs, and gives a late duplicate time to appear.
    for (let round = 0; round < 2; round++) {
      await this.#untilFed(events);
      this.#feed(true);
      await this.#untilFed(events);
      await checkWorkloads(events, [this.#application]);
    }
  }

  #untilFed(events: Events): Promise<void> {
    const { sim } = this;
    return events.until(
      'the application is installed, and its input is written',
      () => this.#isInstalled && this.#feeding === 0 && sim.nodes.every(({ isServing }) => isServing),
      () => sim.unmetConditions().join('; '),
    );
  }

  async #installAndFeed(): Promise<void> {
    const { sim } = this;
    await this.#application.install(this.#life);
    this.#isInstalled = true;
    while (!sim.isWindingDown) {
      if (!this.#isIdle) this.#feed(false);
      await this.#life.sleep(sim.rng.between(1, 2 * FEED_EVERY_MS));
    }
  }

  #feed(isLast: boolean): void {
    this.#feeding += 1;
    this.#application.feed(isLast).then(
      () => (this.#feeding -= 1),
      (error: unknown) => this.sim.fail(error),
    );
  }

  async #whileIdle(work: () => Promise<void>): Promise<void> {
    this.#isIdle = true;
    await this.#life.until(() => this.#feeding === 0);
    await work();
    this.#isIdle = false;
  }
}
