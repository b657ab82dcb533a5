/**
 * Queues on a cluster of real controllers and brokers. Workers that use the real client accept, release, reject, stop
 * responding and crash, while leaders and coordinators fail. After all faults are healed, every group must have
 * finished every record, and abandoned records must be in the dead letter topic.
 */
import { audit } from '../cluster/final-audit.js';
import { ClusterAdmin } from '../cluster/clients/admin.js';
import { ClusterNemesis } from '../cluster/nemesis.js';
import { Operator } from '../cluster/operator.js';
import { run } from '../kernel/scenario-run.js';
import type { Events, ScenarioRun } from '../kernel/scenario-run.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import { DIRECTED_QUEUE_SCENARIOS, DirectedQueuesRun } from './directed.js';
import { NO_QUEUE_BUG, OPERATION_BUGS, QUEUE_BUGS } from './injected-bugs.js';
import type { QueueBug } from './injected-bugs.js';
import { OperatedQueuesRun } from './operations.js';
import { QueueSender } from './sender.js';
import { WorkerSlot } from './worker.js';
import { QueuesWorld } from './world.js';

export const queuesScenario: Scenario = {
  name: 'queues',
  events: 4000,
  bugs: QUEUE_BUGS,
  directed: [...DIRECTED_QUEUE_SCENARIOS.keys()],
  minCounts: {
    'jobs suspended': 20,
    'requests that waited for memory': 5,
    'records delivered': 1000,
    'records delivered again': 200,
    'records with ACCEPT': 500,
    'records with RELEASE': 50,
    'records with REJECT': 20,
    'records with RENEW': 20,
    'coordinator faults': 40,
    'workers that died': 40,
    'workers that closed': 40,
    'records deleted by retention': 100,
    'dead letters redriven': 5,
    'dead letters discarded': 2,
  },
  run: (options: RunOptions) => run('queues', options, () => createRun(options)),
};

function createRun(options: RunOptions): ScenarioRun {
  const bug = QUEUE_BUGS.find(({ name }) => name === options.bug) ?? NO_QUEUE_BUG;
  const directed = DIRECTED_QUEUE_SCENARIOS.get(options.directed ?? bug.name);
  const isOperated = bug === NO_QUEUE_BUG ? options.seed % 4 === 3 : OPERATION_BUGS.includes(bug);
  if (isOperated && directed === undefined) return new OperatedQueuesRun(options, bug);
  return directed === undefined ? new QueuesRun(options, bug) : new DirectedQueuesRun(options.seed, bug, directed);
}

class QueuesRun implements ScenarioRun {
  readonly sim: QueuesWorld;
  readonly #nemesis: ClusterNemesis;
  readonly #admin: ClusterAdmin;
  readonly #sender: QueueSender;

  constructor(
    private readonly options: RunOptions,
    bug: QueueBug,
  ) {
    const world = new QueuesWorld(options.seed, bug);
    this.sim = world;
    this.#admin = new ClusterAdmin(world);
    this.#sender = new QueueSender(world);
    for (const group of world.queues.groups) {
      for (let index = 0; index < group.workers; index++) new WorkerSlot(world, group, `${group.groupId}-${index}`);
    }
    this.#nemesis = new ClusterNemesis(world, this.#admin);
    new Operator(world, this.#admin);
  }

  check(): void {
    this.sim.runChecks();
  }

  async act(events: Events): Promise<void> {
    const { sim } = this;
    await this.#nemesis.healAfter(events, this.options.events);
    await events.until(
      'every group has finished every record',
      () => this.#unmetConditions().length === 0,
      () => this.#unmetConditions().join('; '),
    );
    sim.ledger.verify(sim.queues.groups);
    const failure = await events.of(
      'every log can be read',
      audit(sim, (name) => sim.retention.unprunedFrom(name)),
      () => false,
    );
    if (failure !== undefined) throw failure;
  }

  #unmetConditions(): string[] {
    const { sim } = this;
    if (!this.#admin.isDone) return ['some topics do not exist yet'];
    if (!this.#sender.isDone) return ['the sender has sends in flight'];
    const unmetConditions = sim.unmetConditions();
    return unmetConditions.length > 0 ? unmetConditions : sim.unfinished();
  }
}
