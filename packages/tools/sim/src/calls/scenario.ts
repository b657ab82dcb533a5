/**
 * Gateways that store the calls of a registered service and push them to a target, while the target, the gateways and
 * the cluster fail. ledger.ts lists the checks. In addition, `leak` fails if a gateway still holds a call or the memory
 * of a request after all calls have ended.
 */
import { MINUTE_MS } from '@barnabas/common';
import { ClusterAdmin } from '../cluster/clients/admin.js';
import { ClusterNemesis } from '../cluster/nemesis.js';
import { Operator } from '../cluster/operator.js';
import { Outages } from '../cluster/outages.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import { run } from '../kernel/scenario-run.js';
import type { Events, ScenarioRun } from '../kernel/scenario-run.js';
import { Violation } from '../kernel/violation.js';
import { deploy } from '../life/deployment.js';
import { OrdinaryLife } from '../life/ordinary-life.js';
import type { LifeEvent } from '../life/ordinary-life.js';
import { Caller } from './caller.js';
import { CALL_BUGS, NO_CALL_BUG } from './injected-bugs.js';
import { Owner } from './owner.js';
import { hasLongOutage, isCalm, TARGET_TIMEOUT_MS } from './plan.js';
import { OUTAGES } from './target-server.js';
import { CallsWorld } from './world.js';

const CALLERS = 4;
const LONG_OUTAGE_MS = 2 * MINUTE_MS;
/** The time for the last writes, such as dead letters and those of calls whose callers have left. */
const SETTLING_MS = 40_000;

export const callsScenario: Scenario = {
  name: 'calls',
  events: 9000,
  bugs: CALL_BUGS,
  minCounts: {
    'one-way calls that got OK': 400,
    'requests that got OK': 250,
    'requests that got NOT_FOUND': 30,
    'calls retried': 400,
    'calls cancelled': 60,
    'calls that timed out': 200,
    'calls delivered again': 400,
    'calls pushed back': 60,
    'crashing calls processed': 80,
    'dead letters at the delivery limit': 30,
    'dead letters that expired': 80,
    'dead letters with a final status': 30,
    'records deleted by retention': 300,
    'dead letters redriven': 30,
    'dead letters discarded': 30,
    'target stopped': 80,
    'target behind a proxy': 4,
    'target hung': 4,
    'outages of minutes': 3,
    'slow target': 20,
    pauses: 15,
    'registrations repeated': 8,
    'partitions added': 8,
    'deployment of gateways': 4,
    'killed gateway': 4,
    'isolated gateway': 4,
    'killed broker': 3,
  },
  run: (options: RunOptions) => run('calls', options, () => new CallsRun(options)),
};

class CallsRun implements ScenarioRun {
  readonly sim: CallsWorld;
  readonly #nemesis: ClusterNemesis;
  readonly #callers: readonly Caller[];
  readonly #owner: Owner;
  readonly #lives: readonly OrdinaryLife[];

  constructor(private readonly options: RunOptions) {
    const world = new CallsWorld(options.seed, CALL_BUGS.find(({ name }) => name === options.bug) ?? NO_CALL_BUG);
    const admin = new ClusterAdmin(world);
    this.sim = world;
    this.#nemesis = new ClusterNemesis(world, admin);
    this.#callers = Array.from({ length: CALLERS }, (_, index) => new Caller(world, `caller-${index + 1}`));
    this.#owner = new Owner(world, () => this.#callers.every(({ isDone }) => isDone));
    const lifeOf = (events: readonly LifeEvent[]): OrdinaryLife =>
      new OrdinaryLife(
        world,
        2500,
        events.map((event) => ({ ...event, isPossible: () => world.isReady })),
      );
    this.#lives = [lifeOf(targetFaults(world)), lifeOf(isCalm(options.seed) ? [] : nodeFaults(world))];
    new Operator(world, admin);
  }

  check(): void {
    this.sim.runChecks();
  }

  async act(events: Events): Promise<void> {
    const { scheduler, ledger, gateways } = this.sim;
    if (hasLongOutage(this.options.seed)) await this.#longOutage(events);
    await this.#nemesis.healAfter(events, scheduler.events + this.options.events);
    for (const life of this.#lives) await life.finish(events);
    const pending = (): string[] => [
      ...this.sim.unmetConditions(),
      ...(this.#owner.isQueueEmpty ? [] : [`calls wait: ${ledger.unfinished().join(', ')}. ${this.#owner.problem}`]),
    ];
    await events.until(
      'the callers finish, and the queue is empty',
      () => this.#owner.isQueueEmpty && pending().length === 0,
      () => pending().join('; '),
    );
    const leftovers = (): string[] => gateways.flatMap((gateway) => gateway.leftovers);
    const deadlineMs = scheduler.elapsedMs + SETTLING_MS;
    while (scheduler.elapsedMs < deadlineMs && leftovers().length + ledger.unfinished().length > 0)
      await events.upTo(scheduler.events + 1);
    if (ledger.unfinished().length > 0)
      throw new Violation('lost', 'calls are lost', { ids: ledger.unfinished().join() });
    if (leftovers().length > 0) throw new Violation('leak', leftovers().join('; '));
    ledger.verifyOrder();
  }

  async #longOutage(events: Events): Promise<void> {
    const { scheduler, server, rng, counters } = this.sim;
    const runUntil = async (condition: () => boolean): Promise<void> => {
      while (!condition()) await events.upTo(scheduler.events + 1);
    };
    await events.until(
      'the service is registered',
      () => this.sim.isReady && server.isUp,
      () => this.#owner.problem,
    );
    counters.count('outages of minutes');
    server.goDown(rng.pick(OUTAGES), LONG_OUTAGE_MS);
    for (const caller of this.#callers) caller.pace = 30;
    await runUntil(() => server.isUp);
    for (const caller of this.#callers) caller.pace = 1;
  }
}

function targetFaults({ server, rng }: CallsWorld): LifeEvent[] {
  const during = (name: string, change: { latencyMs: number } | { overload: number }): LifeEvent => ({
    name,
    async run(life) {
      const { latencyMs, overload } = server;
      Object.assign(server, change);
      await life.sleep(rng.between(500, 3000));
      Object.assign(server, { latencyMs, overload });
    },
  });
  return [
    during('slow target', { latencyMs: 1.2 * TARGET_TIMEOUT_MS }),
    during('overloaded target', { overload: 0.5 }),
    { name: 'target outage', run: () => server.goDown(rng.pick(OUTAGES), rng.between(200, 6000)) },
  ];
}

function nodeFaults(world: CallsWorld): LifeEvent[] {
  const { rng, gateways, brokers, nodes } = world;
  const outageMs = (): number => rng.between(200, 3000);
  return [
    { name: 'deployment of gateways', run: (life) => deploy(life, gateways) },
    { name: 'restarted broker', run: (life) => deploy(life, [rng.pick(brokers)]) },
    { name: 'killed broker', run: () => rng.pick(brokers).kill() },
    { name: 'killed gateway', run: () => rng.pick(gateways).kill() },
    { name: 'frozen gateway', run: () => rng.pick(gateways).freeze(outageMs()) },
    { name: 'isolated gateway', run: () => new Outages(world).separate([rng.pick(gateways)], nodes, outageMs()) },
  ];
}
