/**
 * Queues on a cluster of real controllers and brokers. Workers that use the real client accept, release, reject, stop
 * responding and crash, while leaders and coordinators fail. After all faults are healed, every group must have
 * finished every record, and abandoned records must be in the dead letter topic.
 */
import { audit } from '../cluster/checks/audit.js';
import { ClusterAdmin } from '../cluster/clients/admin.js';
import { ClusterNemesis } from '../cluster/nemesis.js';
import { Operator } from '../cluster/operator.js';
import { run } from '../kernel/play.js';
import type { Events, Play } from '../kernel/play.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import { DIRECTED_QUEUE_SCENARIOS, DirectedQueuesRun } from './directed.js';
import { NO_QUEUE_PLANT, QUEUE_PLANTS } from './plants.js';
import type { QueuePlant } from './plants.js';
import { QueueSender } from './sender.js';
import { WorkerSlot } from './worker.js';
import { QueuesWorld } from './world.js';

export const queuesScenario: Scenario = {
  name: 'queues',
  events: 4000,
  plants: QUEUE_PLANTS,
  directed: [...DIRECTED_QUEUE_SCENARIOS.keys()],
  expects: {
    'records delivered': 1000,
    'records delivered again': 200,
    'records with ACCEPT': 500,
    'records with RELEASE': 50,
    'records with REJECT': 20,
    'records with RENEW': 20,
    'coordinators that went': 40,
    'workers that died': 40,
    'workers that closed': 40,
  },
  run: (options: RunOptions) => run('queues', options, () => playOf(options)),
};

function playOf(options: RunOptions): Play {
  const plant = QUEUE_PLANTS.find(({ name }) => name === options.plant) ?? NO_QUEUE_PLANT;
  const directed = DIRECTED_QUEUE_SCENARIOS.get(options.directed ?? plant.name);
  return directed === undefined ? new QueuesRun(options, plant) : new DirectedQueuesRun(options.seed, plant, directed);
}

class QueuesRun implements Play {
  readonly stage: QueuesWorld;
  readonly #nemesis: ClusterNemesis;
  readonly #admin: ClusterAdmin;
  readonly #sender: QueueSender;

  constructor(
    private readonly options: RunOptions,
    plant: QueuePlant,
  ) {
    const world = new QueuesWorld(options.seed, plant);
    this.stage = world;
    this.#admin = new ClusterAdmin(world);
    this.#sender = new QueueSender(world);
    for (const group of world.queues.groups) {
      for (let at = 0; at < group.workers; at++) new WorkerSlot(world, group, `${group.groupId}-${at}`);
    }
    this.#nemesis = new ClusterNemesis(world, this.#admin);
    new Operator(world, this.#admin);
  }

  check(): void {
    this.stage.look();
  }

  async act(events: Events): Promise<void> {
    const { stage } = this;
    await this.#nemesis.healAfter(events, this.options.events);
    await events.until(
      'every group is done with every record',
      () => this.#missing().length === 0,
      () => this.#missing().join('; '),
    );
    stage.ledger.judge(stage.queues.groups);
    const failure = await events.of('every log can be read', audit(stage), () => false);
    if (failure !== undefined) throw failure;
  }

  #missing(): string[] {
    const { stage } = this;
    if (!this.#admin.isDone) return ['not every topic is there'];
    if (!this.#sender.isDone) return ['the sender waits'];
    const early = stage.whatIsMissing();
    return early.length > 0 ? early : stage.unfinished();
  }
}
