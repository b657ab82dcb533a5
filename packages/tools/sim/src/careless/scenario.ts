/**
 * A cluster with the default configuration, the usual faults, and an operator who runs dangerous commands and replaces
 * disks at arbitrary moments. Afterwards the runbooks must repair the cluster, and every record must be accounted for.
 */
import { BarnabasError } from '@barnabas/protocol';
import { ClusterAdmin } from '../cluster/clients/admin.js';
import { NO_CLUSTER_BUG } from '../cluster/injected-bugs/injected-bug.js';
import { ClusterNemesis } from '../cluster/nemesis.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import { run } from '../kernel/scenario-run.js';
import type { Events, ScenarioRun } from '../kernel/scenario-run.js';
import { Violation } from '../kernel/violation.js';
import { audit } from './audit.js';
import { Commands } from './commands.js';
import { CARELESS_BUGS } from './injected-bugs.js';
import { CarelessOperator } from './operator.js';
import { Runbooks } from './runbooks.js';
import { CarelessWorld } from './world.js';
import { CarelessWriter } from './writer.js';

/** The final writes and reads can uncover more damage, which is then repaired in turn. */
const MAX_REPAIRS = 10;

export const carelessScenario: Scenario = {
  name: 'careless',
  events: 6000,
  bugs: CARELESS_BUGS,
  minCounts: {
    'records read back': 800,
    recoveries: 20,
    'recoveries rejected': 3,
    'unclean elections': 3,
    'reassign succeeded': 10,
    'brokers wiped': 8,
    'brokers rolled back': 2,
    'controllers wiped': 10,
    'controllers rolled back': 4,
    'set aside: replica': 10,
  },
  run: (options: RunOptions) => run('careless', options, () => new CarelessRun(options)),
};

class CarelessRun implements ScenarioRun {
  readonly sim: CarelessWorld;
  readonly #commands: Commands;
  readonly #writer: CarelessWriter;

  constructor(private readonly options: RunOptions) {
    const bug = CARELESS_BUGS.find(({ name }) => name === options.bug) ?? NO_CLUSTER_BUG;
    this.sim = new CarelessWorld(options.seed, bug);
    this.#commands = new Commands(this.sim);
    this.#writer = new CarelessWriter(this.sim);
  }

  check(): void {
    this.sim.runChecks();
  }

  async act(events: Events): Promise<void> {
    const { sim } = this;
    const operator = new CarelessOperator(sim, this.#commands);
    await this.#untilHealthy(events);
    await events.of('a topic is created', operator.createTopic(), () => false);
    operator.start();
    new Runbooks(sim, this.#commands);
    await new ClusterNemesis(sim, new ClusterAdmin(sim)).healAfter(events, this.options.events);
    for (const broker of sim.brokers) broker.isAbsent = false;
    for (let attempt = 1; ; attempt++) {
      this.#writer.restart();
      await this.#untilHealthy(events);
      const { image } = sim;
      const failure = await events.of('every partition can be written and read', this.#verify(), () => false);
      if (failure === undefined) return;
      // A violation stands unless replicas or leaders changed during the audit. Another repair could erase its evidence.
      const isDisturbed =
        failure instanceof BarnabasError || (failure instanceof Violation && sim.image?.topics !== image?.topics);
      if (!isDisturbed || attempt === MAX_REPAIRS) throw failure;
    }
  }

  async #verify(): Promise<void> {
    const { sim } = this;
    const results = await Promise.all(sim.partitions().map((partition) => this.#writer.send(partition)));
    if (results.includes(false)) throw new BarnabasError('REQUEST_TIMED_OUT', 'A repaired partition rejects writes');
    await sim.checkLastCopies();
    await audit(sim);
  }

  #untilHealthy(events: Events): Promise<void> {
    return events.until(
      'the cluster is healthy',
      // Evaluating the conditions costs more than most events do.
      () => this.sim.scheduler.events % 20 === 0 && this.#unmetConditions().length === 0,
      () => this.#unmetConditions().join('; '),
    );
  }

  #unmetConditions(): string[] {
    const { sim } = this;
    const voters = sim.activeController?.status?.voters ?? [];
    const others = sim.controllers.filter(
      ({ status }) => !voters.some((voter) => voter.directoryId === status?.directoryId),
    );
    return [
      ...others.map(({ name }) => `${name} is not a voter of a working quorum`),
      ...(sim.isRecoveryAdvised ? ['a broker asks for a recovery'] : []),
      ...(this.#commands.isIdle ? [] : ['a command is running']),
      ...sim.unmetConditions(),
    ];
  }
}
