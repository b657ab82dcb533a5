/**
 * Three controllers, three to five brokers, and clients, using the real roles and the real client on simulated disks
 * and a simulated network. First, any fault may occur while the checks run. Then all faults are healed: all pending
 * operations must complete, and all replicas must be in sync and identical.
 */
import { BarnabasError } from '@barnabas/protocol';
import { run } from '../kernel/scenario-run.js';
import type { Events, ScenarioRun } from '../kernel/scenario-run.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import { audit } from './final-audit.js';
import { ClusterAdmin } from './clients/admin.js';
import { ClusterConsumer } from './clients/consumer.js';
import { EndOffsetReader } from './clients/end-offset-reader.js';
import { ClusterProducer } from './clients/producer.js';
import { Cluster } from './cluster.js';
import { DirectedRun } from './directed/director.js';
import { DIRECTED_CLUSTER_SCENARIOS } from './directed/scenarios.js';
import { ClusterNemesis } from './nemesis.js';
import type { RoleNode } from './nodes/role-node.js';
import { Operator } from './operator.js';
import { planClusterWithLargeRecords } from './plan.js';
import { CLUSTER_BUGS } from './injected-bugs/index.js';
import { NO_CLUSTER_BUG } from './injected-bugs/injected-bug.js';
import type { ClusterBug } from './injected-bugs/injected-bug.js';

export const clusterScenario: Scenario = {
  name: 'cluster',
  events: 6000,
  bugs: CLUSTER_BUGS,
  directed: [...DIRECTED_CLUSTER_SCENARIOS.keys()],
  minCounts: {
    'records acknowledged': 3000,
    'records read': 4000,
    'topics created': 40,
    'logs read': 100,
    reassignment: 2,
    deletedTopic: 2,
    morePartitions: 2,
    election: 2,
    unsteadyFollower: 20,
    burst: 10,
    slowControllers: 2,
    kill: 2,
    powerLoss: 2,
    killOfAll: 1,
    powerLossOfAll: 2,
    restart: 2,
    freeze: 2,
    stall: 2,
    failedWrite: 2,
    failedSync: 2,
    outOfFiles: 2,
    'reads that failed': 1,
    'brokers restored': 1,
    'controllers restored': 1,
    reset: 2,
    isolation: 2,
    split: 2,
    oneWay: 2,
    slowLink: 2,
    leaderWithoutControllers: 2,
    leaderWithoutFollowers: 2,
    fullDisk: 2,
    clockStep: 2,
    'logs corrupted': 1,
    'deletion of records': 1,
    'large records sent': 10,
    'jobs suspended': 100,
    'worker tasks': 1,
    'requests that waited for memory': 10,
    'responses that waited for memory': 1,
    'calls ended for lack of memory': 1,
  },
  run: (options: RunOptions) => run('cluster', options, () => createRun(options)),
};

function createRun(options: RunOptions): ScenarioRun {
  const bug = CLUSTER_BUGS.find(({ name }) => name === options.bug) ?? NO_CLUSTER_BUG;
  const directed = DIRECTED_CLUSTER_SCENARIOS.get(options.directed ?? bug.name);
  return directed === undefined ? new ClusterRun(options, bug) : new DirectedRun(options.seed, bug, directed);
}

export class ClusterRun implements ScenarioRun {
  readonly sim: Cluster;
  readonly #nemesis: ClusterNemesis;
  readonly #admin: ClusterAdmin;
  readonly #producers: readonly ClusterProducer[];
  readonly #consumers: readonly ClusterConsumer[];

  constructor(
    private readonly options: RunOptions,
    bug: ClusterBug,
    planOf = planClusterWithLargeRecords,
  ) {
    const cluster = new Cluster(options.seed, bug, planOf);
    const { plan } = cluster;
    this.sim = cluster;
    this.#admin = new ClusterAdmin(cluster);
    this.#producers = Array.from({ length: plan.producers }, (_, index) => new ClusterProducer(cluster, index));
    this.#consumers = Array.from(
      { length: plan.consumers },
      (_, index) => new ClusterConsumer(cluster, index, () => this.#admin.isDone),
    );
    this.#nemesis = new ClusterNemesis(cluster, this.#admin);
    new EndOffsetReader(cluster);
    new Operator(cluster, this.#admin);
  }

  get admin(): ClusterAdmin {
    return this.#admin;
  }

  check(): void {
    this.sim.runChecks();
  }

  async act(events: Events): Promise<void> {
    const { sim } = this;
    await this.#nemesis.healAfter(events, this.options.events);
    await events.until(
      'all topics exist and all nodes are serving',
      () => this.#admin.isDone && sim.nodes.every(({ isServing, isAbsent }) => isServing || isAbsent),
      () => this.sim.unmetConditions().join('; '),
    );
    for (const producer of this.#producers) producer.finish(this.#partitions());
    for (const consumer of this.#consumers) consumer.renew();
    await events.until(
      'all pending operations complete',
      () => this.#isDone(),
      () => this.#describePending(),
    );
    await this.#untilRequestsAreReleased(events);
    await this.audit(events);
  }

  /** Nodes call each other all the time, so each one need only be without requests at some moment. */
  async #untilRequestsAreReleased(events: Events): Promise<void> {
    let holding = this.sim.nodes;
    const heldBy = ({ process }: RoleNode): number => process?.memory.bytesOf('requests') ?? 0;
    await events.until(
      'the memory of all requests is released',
      () => (holding = holding.filter((node) => heldBy(node) > 0)).length === 0,
      () => holding.map((node) => `${node.name} holds ${heldBy(node)} bytes`).join('; '),
    );
  }

  /**
   * Reads every log. This also finds corrupted replicas, which are emptied, refetched from their leader, and read
   * again.
   */
  protected async audit(events: Events): Promise<void> {
    const { sim } = this;
    for (;;) {
      // Self-healing may have started a move at any time.
      await events.until(
        'all replicas are complete',
        () => sim.unmetConditions().length === 0,
        () => sim.unmetConditions().join('; '),
      );
      const failure = await events.of('every log can be read', audit(sim), () => false);
      if (failure === undefined) return;
      const isCorruption =
        failure instanceof BarnabasError && failure.facts?.['corrupt'] === true && sim.truth.isAnyCorrupt();
      if (!isCorruption) throw failure;
      sim.counters.count('corruption found by the audit');
    }
  }

  #partitions(): readonly { readonly topic: string; readonly partition: number }[] {
    return this.sim.partitions();
  }

  #isDone(): boolean {
    const { sim } = this;
    return (
      this.#producers.every(({ isDone }) => isDone) && this.#lag().length === 0 && sim.unmetConditions().length === 0
    );
  }

  /** Consumers that have not read everything. */
  #lag(): string[] {
    const { image, truth } = this.sim;
    return this.#partitions().flatMap(({ topic, partition }) => {
      const name = `${topic}-${partition}`;
      const { endOffset = 0 } = truth.find(image?.topics.named(topic)?.id ?? '', partition) ?? {};
      const laggingConsumers = this.#consumers.filter((consumer) => consumer.position(name) < endOffset);
      return laggingConsumers.map(
        (consumer) => `${consumer.name} is at ${consumer.position(name)} of ${name}, not at ${endOffset}`,
      );
    });
  }

  #describePending(): string {
    const waiting = this.#producers.filter(({ isDone }) => !isDone).map((producer) => producer.describe());
    return [...this.sim.unmetConditions(), ...waiting, ...this.#lag()].join('; ');
  }
}
