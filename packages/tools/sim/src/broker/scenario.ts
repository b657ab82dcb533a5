/**
 * One broker with clients and faults, in two phases. First, any fault may occur while the checks run. Then all faults
 * are healed, and all pending operations must complete within a bounded virtual time.
 */
import { run } from '../kernel/scenario-run.js';
import type { Events, ScenarioRun } from '../kernel/scenario-run.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import { Violation } from '../kernel/violation.js';
import { Admin } from './admin.js';
import { audit } from './checks/audit.js';
import { StateCheck } from './checks/state.js';
import { SimulatedConsumer } from './consumer.js';
import { DIRECTED_BROKER_SCENARIOS, DirectedBrokerRun } from './directed.js';
import { Nemesis } from './nemesis.js';
import { BROKER_BUGS, NO_BUG } from './injected-bugs/index.js';
import type { BrokerBug } from './injected-bugs/injected-bug.js';
import { SimulatedProducer } from './producer.js';
import { World } from './world.js';

/** The maximum number of operator interventions after all faults are healed. */
const MAX_RECOVERY_ATTEMPTS = 20;

export const brokerScenario: Scenario = {
  name: 'broker',
  events: 600,
  bugs: BROKER_BUGS,
  directed: [...DIRECTED_BROKER_SCENARIOS.keys()],
  minCounts: {
    'batches acknowledged': 1000,
    'batches acknowledged again': 30,
    'records served': 3000,
    'record deletions': 20,
    'jobs suspended': 50,
    'rejected OUT_OF_ORDER_SEQUENCE_NUMBER': 1,
    'rejected REQUEST_TIMED_OUT': 10,
    'rejected KAFKA_STORAGE_ERROR': 20,
    'restarts for an offline partition': 3,
    'logs resumed from a checkpoint': 20,
    'logs moved': 10,
    powerLoss: 3,
    kill: 3,
    restart: 3,
    stall: 3,
    failedWrite: 3,
    brokenLink: 3,
    clockJump: 3,
    newSetting: 3,
    election: 3,
    fencing: 3,
    deletedTopic: 3,
    corruption: 1,
  },
  run: (options: RunOptions) => run('broker', options, () => createRun(options)),
};

function createRun(options: RunOptions): ScenarioRun {
  const bug = BROKER_BUGS.find(({ name }) => name === options.bug) ?? NO_BUG;
  const directed = DIRECTED_BROKER_SCENARIOS.get(options.directed ?? bug.name);
  if (directed !== undefined) return new DirectedBrokerRun(options.seed, bug, directed);
  return new BrokerRun(options, bug === NO_BUG && options.seed % 4 === 0 ? { ...bug, needs: ['logMoves'] } : bug);
}

class BrokerRun implements ScenarioRun {
  readonly sim: World;
  readonly #clients: readonly (SimulatedProducer | SimulatedConsumer)[];
  readonly #nemesis: Nemesis;
  readonly #check: StateCheck;

  constructor(
    private readonly options: RunOptions,
    bug: BrokerBug,
  ) {
    const world = new World(options.seed, bug);
    const { plan } = world;
    this.sim = world;
    this.#clients = [
      ...Array.from({ length: plan.producers }, (_, index) => new SimulatedProducer(world, `producer ${index}`)),
      ...Array.from({ length: plan.consumers }, (_, index) => new SimulatedConsumer(world, `consumer ${index}`)),
    ];
    new Admin(world);
    this.#nemesis = new Nemesis(world);
    this.#check = new StateCheck(world);
  }

  check(): void {
    this.#check.run();
  }

  async act(events: Events): Promise<void> {
    const { sim } = this;
    await events.upTo(this.options.events * sim.plan.lengthFactor);
    sim.isWindingDown = true;
    this.#nemesis.heal();
    for (let attempts = 1; !(await this.#finishes(events)); attempts++) {
      if (attempts > MAX_RECOVERY_ATTEMPTS)
        throw new Violation('progress', 'the broker keeps failing after all faults were healed');
    }
  }

  /** Returns false if a late failure still needs the operator's intervention. */
  async #finishes(events: Events): Promise<boolean> {
    const { sim } = this;
    await events.until(
      'all pending operations complete',
      () => this.#isDone(),
      () => this.#describePending(),
    );
    const { broker } = sim;
    if (broker === undefined) return false;
    const isRemoved = (): boolean => sim.broker !== broker || !broker.isSettled;
    const failure = await events.of('every log can be read', audit(sim, broker), isRemoved);
    // A write that failed before the faults were healed may only now have reported its error.
    if (isRemoved() || !this.#isDone()) return false;
    if (failure !== undefined) throw failure;
    return true;
  }

  #isDone(): boolean {
    return this.sim.broker?.isSettled === true && this.#clients.every(({ isDone }) => isDone);
  }

  #describePending(): string {
    const waiting = this.#clients.filter(({ isDone }) => !isDone).map((client) => client.describe());
    return [this.sim.broker?.isSettled === true ? 'the broker is serving' : 'the broker is down', ...waiting].join(
      '; ',
    );
  }
}
