/**
 * The state of a run: time, disk, network, the current broker process, and the history of its responses. Starts and
 * stops the broker. Clients and operators belong to the scenario.
 */
import { SimulatedDisk } from '../disk/simulated-disk.js';
import { Simulation } from '../kernel/simulation.js';
import { FakeController } from './fake-controller.js';
import { BrokerProcess } from './broker-process.js';
import { History } from './history.js';
import { planRun } from './plan.js';
import type { BrokerPlan } from './plan.js';
import type { BrokerBug } from './injected-bugs/injected-bug.js';
import type { BrokerEnvironment } from './environment.js';
import type { TopicPlan } from './topics.js';

export class World extends Simulation implements BrokerEnvironment {
  readonly plan: BrokerPlan;
  readonly disk: SimulatedDisk;
  readonly metadataController: FakeController;
  readonly history = new History();
  /** How far the broker's clock is ahead of true time. */
  skewMs = 0;
  #broker: BrokerProcess | undefined;
  #incarnationCount = 0;

  constructor(
    seed: number,
    readonly bug: BrokerBug,
    tune: (plan: BrokerPlan) => BrokerPlan = (plan) => plan,
  ) {
    super(seed);
    this.plan = tune(planRun(this.rng, bug.needs ?? []));
    this.disk = new SimulatedDisk(this.scheduler, this.rng, this.plan.latency);
    this.metadataController = new FakeController(this.rng, (changes, image) =>
      this.#broker?.publishMetadata(changes, image),
    );
    for (const topic of this.plan.topics) this.createTopic(topic);
    this.startBroker();
  }

  /** The current broker process, or undefined while the broker is down. */
  get broker(): BrokerProcess | undefined {
    return this.#broker;
  }

  createTopic(topic: TopicPlan): void {
    this.history.created(topic, this.metadataController.create(topic));
  }

  removeTopic(topic: TopicPlan): void {
    const topicId = this.metadataController.remove(topic.name);
    if (topicId !== undefined) this.history.removed(topicId);
  }

  startBroker(): void {
    if (this.#broker !== undefined) return;
    this.#incarnationCount += 1;
    const broker = new BrokerProcess(this, this.#incarnationCount, this.bug);
    this.#broker = broker;
    broker.start().catch((error: unknown) => {
      this.trace.note(`  the broker did not start: ${String(error)}`);
      if (this.#broker === broker) this.#end(broker, () => this.disk.loseProcess());
    });
  }

  /** Kills the process. The machine keeps running. */
  killBroker(): void {
    if (this.#broker !== undefined) this.#end(this.#broker, () => this.disk.loseProcess());
  }

  losePower(): void {
    const holes = this.rng.chance(0.5);
    this.trace.note(`  power lost${holes ? ', with holes' : ''}`);
    this.history.powerLost();
    this.#broker?.die();
    this.#broker = undefined;
    this.disk.losePower(holes);
  }

  /** Shuts down gracefully. Anything that cannot be closed is left as after a crash. */
  stopBroker(): void {
    const broker = this.#broker;
    if (broker === undefined) return;
    void broker.stop().then(
      () => {
        if (this.#broker === broker) this.#end(broker, () => this.disk.loseProcess());
      },
      (error: unknown) => this.fail(error),
    );
  }

  #end(broker: BrokerProcess, then: () => Promise<void>): void {
    broker.die();
    this.#broker = undefined;
    then().catch((error: unknown) => this.fail(error));
  }
}
