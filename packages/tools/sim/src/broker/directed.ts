/**
 * Directed scenarios for one broker: the power fails at a chosen moment, and no other fault occurs. A power failure
 * keeps a random part of the unsynced writes, so the steps are repeated. The checks are those of a random run.
 */
import type { Events, ScenarioRun } from '../kernel/scenario-run.js';
import { Violation } from '../kernel/violation.js';
import { Admin } from './admin.js';
import { audit } from './checks/audit.js';
import { StateCheck } from './checks/state.js';
import type { BrokerBug } from './injected-bugs/injected-bug.js';
import type { BrokerPlan } from './plan.js';
import { SimulatedProducer } from './producer.js';
import { World } from './world.js';

/** The power fails as soon as the counter has risen by this much. */
interface Moment {
  readonly counter: string;
  readonly increase: number;
}

/** By the name of the injected bug that each exposes. */
export const DIRECTED_BROKER_SCENARIOS: ReadonlyMap<string, Moment> = new Map([
  ['acknowledge-before-sync-of-file', { counter: 'batches acknowledged', increase: 3 }],
  ['end-file-before-entries', { counter: 'batches acknowledged', increase: 10 }],
  ['forget-log-start', { counter: 'record deletions', increase: 1 }],
]);

const ROUNDS = 20;
const PRODUCERS = 4;
/** Every batch goes to a value file, and no journal has a second copy. */
const LIMITS = { journalBytes: 0, minValueFileBytes: 1 };

const planDirected = (plan: BrokerPlan): BrokerPlan => ({
  ...plan,
  topics: plan.topics.slice(0, 1),
  faults: [],
  latency: { maxReadMs: 1, maxWriteMs: 1, maxSyncMs: 2 },
});

export class DirectedBrokerRun implements ScenarioRun {
  readonly sim: World;
  readonly #check: StateCheck;

  constructor(
    seed: number,
    bug: BrokerBug,
    private readonly moment: Moment,
  ) {
    this.sim = new World(seed, { ...bug, limits: LIMITS }, planDirected);
    this.#check = new StateCheck(this.sim);
  }

  check(): void {
    this.#check.run();
    for (const { log, topic, partition } of this.sim.broker?.node?.driver.partitions() ?? []) {
      if (log.kind === 'offline')
        throw new Violation('durable', 'a power failure has left a log unreadable', { topic, partition });
    }
  }

  async act(events: Events): Promise<void> {
    const { sim } = this;
    const { counter, increase } = this.moment;
    const until = (what: string, holds: () => boolean): Promise<void> => events.until(what, holds, () => what);
    const producers = Array.from({ length: PRODUCERS }, (_, index) => new SimulatedProducer(sim, `producer ${index}`));
    new Admin(sim);
    for (let round = 0; round < ROUNDS; round++) {
      const target = sim.counters.of(counter) + increase;
      await until(`there are ${target} ${counter}`, () => sim.counters.of(counter) >= target);
      sim.losePower();
      sim.startBroker();
    }
    sim.isWindingDown = true;
    await until('all writes complete', () => sim.broker?.isSettled === true && producers.every(({ isDone }) => isDone));
    const failure = sim.broker && (await events.of('every log can be read', audit(sim, sim.broker), () => false));
    if (failure !== undefined) throw failure;
  }
}
