/**
 * A cluster with some of the product's features (plan.ts), the usual faults, and an operator who runs dangerous commands and replaces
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
import { DIRECTED_CARELESS_SCENARIOS, Director } from './directed.js';
import type { DirectedScenario } from './directed.js';
import { FEATURE_BUGS } from './feature-bugs.js';
import { CARELESS_BUGS } from './injected-bugs.js';
import { CarelessOperator } from './operator.js';
import { FinalReader, GroupReader } from './readers.js';
import { Runbooks } from './runbooks.js';
import { CarelessWorld } from './world.js';
import { CarelessWriter } from './writer.js';

/** The final writes and reads can uncover more damage, which is then repaired in turn. */
const MAX_REPAIRS = 10;
/** While a replica waits for another broker's copy of a damaged batch, reads of that batch fail at once. */
const REPAIR_BACKOFF_MS = 2_000;

const BUGS = [...CARELESS_BUGS, ...FEATURE_BUGS];

export const carelessScenario: Scenario = {
  name: 'careless',
  events: 6000,
  bugs: BUGS,
  directed: [...DIRECTED_CARELESS_SCENARIOS.keys()],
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
    'disks that were full': 20,
    'copies that fitted': 3,
    'copies that did not fit': 1,
    'damaged logs removed without a copy': 1,
    'transactions committed': 15,
    'transactions aborted': 15,
    'offsets committed': 80,
    'logs compacted': 30,
    'segments tiered': 25,
    'tiered segments removed from disks': 25,
    'records checked: visible': 400,
    'records checked: group-skip': 200,
  },
  run: (options: RunOptions) => run('careless', options, () => new CarelessRun(options)),
};

class CarelessRun implements ScenarioRun {
  readonly sim: CarelessWorld;
  readonly #commands: Commands;
  readonly #writer: CarelessWriter;
  readonly #group: GroupReader | undefined;
  readonly #directed: DirectedScenario | undefined;

  constructor(private readonly options: RunOptions) {
    const bug = BUGS.find(({ name }) => name === options.bug) ?? NO_CLUSTER_BUG;
    const name = options.directed ?? bug.name;
    this.#directed = DIRECTED_CARELESS_SCENARIOS.get(name);
    // A directed scenario has the features of its bug, even if the bug is not injected.
    const features = this.#directed && (BUGS.find((one) => one.name === name)?.features ?? []);
    this.sim = new CarelessWorld(options.seed, features === undefined ? bug : { ...bug, features });
    this.#commands = new Commands(this.sim);
    this.#writer = new CarelessWriter(this.sim);
    this.#group = this.sim.features.includes('groups') ? new GroupReader(this.sim) : undefined;
  }

  check(): void {
    this.sim.runChecks();
  }

  async act(events: Events): Promise<void> {
    const { sim } = this;
    await (this.#directed === undefined ? this.#operate(events) : this.#direct(events, this.#directed));
    for (const broker of sim.brokers) broker.isAbsent = false;
    for (let attempt = 1; ; attempt++) {
      this.#writer.restart();
      await this.#untilHealthy(events);
      const { image } = sim;
      const failure = await events.of('every partition can be written and read', this.#verify(attempt), () => false);
      if (failure === undefined) return;
      // A violation stands unless replicas or leaders changed during the audit. Another repair could erase its evidence.
      const isDisturbed =
        failure instanceof BarnabasError || (failure instanceof Violation && sim.image?.topics !== image?.topics);
      if (!isDisturbed || attempt === MAX_REPAIRS) throw failure;
      if (failure instanceof BarnabasError && failure.errorName === 'OFFSET_NOT_AVAILABLE') {
        const retryAtMs = sim.scheduler.elapsedMs + REPAIR_BACKOFF_MS;
        await events.until(
          'the backoff ends',
          () => sim.scheduler.elapsedMs >= retryAtMs,
          () => failure.message,
        );
      }
    }
  }

  async #operate(events: Events): Promise<void> {
    const { sim } = this;
    const operator = new CarelessOperator(sim, this.#commands);
    await this.#untilHealthy(events);
    await events.of('a topic is created', operator.createTopic(), () => false);
    operator.start();
    this.#group?.start();
    new Runbooks(sim, this.#commands);
    await new ClusterNemesis(sim, new ClusterAdmin(sim)).healAfter(events, this.options.events);
  }

  async #direct(events: Events, play: DirectedScenario): Promise<void> {
    const { sim } = this;
    const director = new Director(sim, this.#commands, events, () => this.#untilHealthy(events));
    sim.network.links.disableLateDelivery();
    await director.untilHealthy();
    new Runbooks(sim, this.#commands);
    await director.begin();
    await play(director);
    sim.isWindingDown = true;
  }

  async #verify(attempt: number): Promise<void> {
    const { sim } = this;
    const results = await Promise.all(sim.partitions().map((partition) => this.#writer.send(partition)));
    const tags = results.filter((tag) => tag !== undefined);
    if (tags.length < results.length)
      throw new BarnabasError('REQUEST_TIMED_OUT', 'A repaired partition rejects writes');
    await sim.checkLastCopies();
    await audit(sim);
    if (sim.features.length > 0) await new FinalReader(sim).readAll(`reader-${attempt}`, tags);
    await this.#group?.verify('group-skip', tags);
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
      ...(this.#writer.isIdle || !sim.isWindingDown ? [] : ['a transaction is running']),
      ...sim.unmetConditions(),
    ];
  }
}
