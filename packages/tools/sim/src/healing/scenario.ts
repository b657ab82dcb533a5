/**
 * The cluster scenario with self-healing at work: its faults and checks, the episodes of episodes.ts, and the checks of
 * checks.ts. After the faults, the cluster must reach full replication without the lost broker, give the new broker
 * replicas, relieve the full disk, and then stop moving.
 */
import { NO_LEADER } from '@barnabas/metadata';
import type { Cluster } from '../cluster/cluster.js';
import { NO_CLUSTER_PLANT } from '../cluster/plants/plant.js';
import { ClusterRun } from '../cluster/scenario.js';
import { run } from '../kernel/play.js';
import type { Events, Play } from '../kernel/play.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import { HealingChecks } from './checks.js';
import { Episodes } from './episodes.js';
import { DELAY_MS, planHealing, TOPIC } from './plan.js';
import { HEALING_PLANTS } from './plants.js';

export const healingScenario: Scenario = {
  name: 'healing',
  events: 12_000,
  plants: HEALING_PLANTS,
  expects: { 'moves: gone': 40, 'moves: fill': 40, 'moves: disk': 5, 'second broker down': 3, 'rolling restart': 3 },
  run: (options: RunOptions) => run('healing', options, () => new HealingRun(options)),
};

class HealingRun implements Play {
  readonly stage: Cluster;
  readonly #run: ClusterRun;
  readonly #checks: HealingChecks;
  readonly #episodes: Episodes;

  constructor(options: RunOptions) {
    const plant = HEALING_PLANTS.find(({ name }) => name === options.plant) ?? NO_CLUSTER_PLANT;
    this.#run = new ClusterRun(options, plant, planHealing);
    this.stage = this.#run.stage;
    this.#checks = new HealingChecks(this.stage);
    this.#episodes = new Episodes(this.stage, this.#run.admin);
  }

  check(): void {
    this.#run.check();
    if (this.stage.isEnding) this.#bringBackIfNeeded();
  }

  async act(events: Events): Promise<void> {
    const { stage } = this;
    await this.#run.act(events);
    const isQuiet = (): boolean => stage.scheduler.elapsedMs - this.#checks.lastMoveMs > 2 * DELAY_MS;
    await events.until(
      'self-healing converges',
      () => this.#episodes.isOver && isQuiet() && this.#whatIsMissing().length === 0,
      () => this.#whatIsMissing().join('; ') || 'replicas keep moving',
    );
  }

  /** The lost broker returns only if a partition was placed on it by hand, or has its last complete replica there. */
  #bringBackIfNeeded(): void {
    const { lost } = this.#episodes;
    const isNeeded = this.#partitions().some(
      ({ replicas, leader, isr, eligibleLeaderReplicas, isManual }) =>
        replicas.includes(lost.id) &&
        (isManual || (leader === NO_LEADER && [...isr, ...eligibleLeaderReplicas].includes(lost.id))),
    );
    if (!isNeeded || !lost.isAbsent) return;
    this.stage.tally.count('lost broker brought back');
    lost.isAbsent = false;
  }

  #partitions() {
    const { image } = this.stage;
    const topic = image?.topics.named(TOPIC);
    const manual = image?.controllerState.get(`manual/${topic?.id}`)?.split(',') ?? [];
    return (topic?.partitions ?? []).map((partition, number) => ({
      ...partition,
      isManual: manual.includes(String(number)),
    }));
  }

  #whatIsMissing(): string[] {
    const { added } = this.#episodes;
    const movable = this.#partitions().filter(({ isManual }) => !isManual);
    const count = (id: number): number => this.#partitions().filter(({ replicas }) => replicas.includes(id)).length;
    const full = this.stage.brokers.filter(
      ({ id }) => this.#episodes.usageOf(id) > 85 && movable.some(({ replicas }) => replicas.includes(id)),
    );
    return [
      ...this.stage.whatIsMissing(),
      ...full.map(({ name }) => `the disk of ${name} is full`),
      // The mean is 4 or 4.8.
      ...(count(added.id) < Math.min(2, movable.length - 2) ? [`${added.name} has ${count(added.id)} replicas`] : []),
    ];
  }
}
