/**
 * The cluster scenario with self-healing at work: its faults and checks, the events of broker-events.ts, and the checks of
 * checks.ts. After the faults, the cluster must reach full replication without the lost broker, give the new broker
 * replicas, relieve the full disk, and then stop moving. Finally, health-checks.ts compares health with reality.
 */
import { NO_LEADER } from '@barnabas/metadata';
import type { Cluster } from '../cluster/cluster.js';
import { NO_CLUSTER_BUG } from '../cluster/injected-bugs/injected-bug.js';
import { ClusterRun } from '../cluster/scenario.js';
import { run } from '../kernel/scenario-run.js';
import type { Events, ScenarioRun } from '../kernel/scenario-run.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import { HealingChecks } from './checks.js';
import { HealthChecks } from './health-checks.js';
import { BrokerEvents } from './broker-events.js';
import { DELAY_MS, planHealing, planLargeCluster, TOPIC } from './plan.js';
import { PlacementChecks } from './placement-checks.js';
import { HEALING_BUGS, PLACEMENT_BUGS } from './injected-bugs.js';

export const healingScenario: Scenario = {
  name: 'healing',
  events: 12_000,
  bugs: HEALING_BUGS,
  minCounts: {
    'moves: gone': 40,
    'moves: fill': 40,
    'moves: disk': 5,
    'second broker down': 3,
    'rolling restart': 3,
    'health: healthy': 3,
    'health: healing-stuck': 3,
  },
  run: (options: RunOptions) => run('healing', options, () => new HealingRun(options)),
};

/** The same run with 30 brokers in three racks, and the checks of placement-checks.ts. */
export const largeScenario: Scenario = {
  name: 'large',
  events: 60_000,
  isSlow: true,
  bugs: PLACEMENT_BUGS,
  minCounts: { 'moves: gone': 40, 'moves: fill': 40, 'placements checked': 20 },
  run: (options: RunOptions) => run('large', options, () => new LargeRun(options)),
};

class HealingRun implements ScenarioRun {
  readonly sim: Cluster;
  readonly #run: ClusterRun;
  readonly #checks: HealingChecks;
  readonly #brokerEvents: BrokerEvents;
  #hasConverged = false;

  constructor(options: RunOptions, planOf = planHealing) {
    const bug = [...HEALING_BUGS, ...PLACEMENT_BUGS].find(({ name }) => name === options.bug) ?? NO_CLUSTER_BUG;
    this.#run = new ClusterRun(options, bug, planOf);
    this.sim = this.#run.sim;
    this.#checks = new HealingChecks(this.sim);
    this.#brokerEvents = new BrokerEvents(this.sim, this.#run.admin);
  }

  check(): void {
    this.#run.check();
    if (this.sim.isWindingDown && !this.#hasConverged) this.#restoreLostBrokerIfNeeded();
  }

  async act(events: Events): Promise<void> {
    const { sim } = this;
    await this.#run.act(events);
    const isQuiet = (): boolean => sim.scheduler.elapsedMs - this.#checks.lastMoveMs > 2 * DELAY_MS;
    await events.until(
      'self-healing converges',
      () => this.#brokerEvents.isOver && isQuiet() && this.#unmetConditions().length === 0,
      () => this.#unmetConditions().join('; ') || 'replicas keep moving',
    );
    this.#hasConverged = true;
    const health = new HealthChecks(sim, () => sim.brokers.some(({ id }) => this.#brokerEvents.usageOf(id) > 85));
    for (const compare of [() => health.compareAfterCleanup(), () => health.compareAfterLosses()]) {
      const failure = await events.of('the cluster settles', compare(), () => false);
      if (failure !== undefined) throw failure;
    }
  }

  /** The lost broker returns only if a partition was placed on it by hand, or has its last complete replica there. */
  #restoreLostBrokerIfNeeded(): void {
    const { lost } = this.#brokerEvents;
    const isNeeded = this.#partitions().some(
      ({ replicas, leader, isr, eligibleLeaderReplicas, isManual }) =>
        replicas.includes(lost.id) &&
        (isManual || (leader === NO_LEADER && [...isr, ...eligibleLeaderReplicas].includes(lost.id))),
    );
    if (!isNeeded || !lost.isAbsent) return;
    this.sim.counters.count('lost broker brought back');
    lost.isAbsent = false;
  }

  #partitions() {
    const { image } = this.sim;
    const topic = image?.topics.named(TOPIC);
    const manual = image?.controllerState.get(`manual/${topic?.id}`)?.split(',') ?? [];
    return (topic?.partitions ?? []).map((partition, number) => ({
      ...partition,
      isManual: manual.includes(String(number)),
    }));
  }

  #unmetConditions(): string[] {
    const { added } = this.#brokerEvents;
    const movable = this.#partitions().filter(({ isManual }) => !isManual);
    const count = (id: number): number => this.#partitions().filter(({ replicas }) => replicas.includes(id)).length;
    const full = this.sim.brokers.filter(
      ({ id }) => this.#brokerEvents.usageOf(id) > 85 && movable.some(({ replicas }) => replicas.includes(id)),
    );
    return [
      ...this.sim.unmetConditions(),
      ...full.map(({ name }) => `the disk of ${name} is full`),
      // The mean is 4 or 4.8.
      ...(count(added.id) < Math.min(2, movable.length - 2) ? [`${added.name} has ${count(added.id)} replicas`] : []),
    ];
  }
}

class LargeRun extends HealingRun {
  readonly eventScale = 5;

  constructor(options: RunOptions) {
    super(options, planLargeCluster);
    new PlacementChecks(this.sim);
  }
}
