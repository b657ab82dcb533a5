/**
 * Retention, compaction and tiering on a cluster of real brokers, with batches up to the size limit, odd timestamps, and
 * brokers that stay away beyond the retention times. After the faults end, all background work must finish (checks.ts).
 */
import { BarnabasError } from '@barnabas/protocol';
import { ClusterAdmin } from '../cluster/clients/admin.js';
import { ClusterNemesis } from '../cluster/nemesis.js';
import { Operator } from '../cluster/operator.js';
import { NO_CLUSTER_PLANT } from '../cluster/plants/plant.js';
import { run } from '../kernel/play.js';
import type { Events, Play } from '../kernel/play.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import { Violation } from '../kernel/violation.js';
import { findUnfinished } from './checks.js';
import { CLEANUP_PLANTS } from './plants.js';
import { CleanupWorld } from './world.js';
import { CleanupWriter } from './writer.js';

/** The logs are checked this often, until they pass or the attempts are used up. */
const CHECK_EVERY_MS = 5000;
const CHECKS = 8;

export const cleanupScenario: Scenario = {
  name: 'cleanup',
  events: 6000,
  plants: CLEANUP_PLANTS,
  expects: {
    'records acknowledged': 1000,
    tombstones: 200,
    'odd timestamps': 400,
    'batches near the size limit': 30,
    'brokers away beyond retention': 30,
    'outages of the remote store': 10,
  },
  run: (options: RunOptions) => run('cleanup', options, () => new CleanupRun(options)),
};

class CleanupRun implements Play {
  readonly stage: CleanupWorld;
  readonly #nemesis: ClusterNemesis;
  readonly #writer: CleanupWriter;

  constructor(private readonly options: RunOptions) {
    const plant = CLEANUP_PLANTS.find(({ name }) => name === options.plant) ?? NO_CLUSTER_PLANT;
    this.stage = new CleanupWorld(options.seed, plant);
    const admin = new ClusterAdmin(this.stage);
    this.#writer = new CleanupWriter(this.stage);
    this.#nemesis = new ClusterNemesis(this.stage, admin);
    new Operator(this.stage, admin);
  }

  check(): void {
    this.stage.look();
  }

  async act(events: Events): Promise<void> {
    const { stage } = this;
    await this.#nemesis.healAfter(events, this.options.events);
    for (let attempt = 1; ; attempt++) {
      const dueMs = stage.scheduler.elapsedMs + CHECK_EVERY_MS;
      await events.until(
        'every replica is in sync',
        () => stage.scheduler.elapsedMs >= dueMs && this.#missing().length === 0,
        () => this.#missing().join('; '),
      );
      const failure = await events.of('every log can be read', this.#checkLogs(), () => false);
      if (failure === undefined) return;
      // A read may also fail while the remote store is unavailable, or because retention overtakes it.
      const mayEnd = failure instanceof Violation || failure instanceof BarnabasError;
      if (!mayEnd || attempt === CHECKS) throw failure;
    }
  }

  async #checkLogs(): Promise<void> {
    const unfinished = await findUnfinished(this.stage);
    if (unfinished !== undefined) throw unfinished;
  }

  #missing(): string[] {
    if (!this.stage.isReady) return ['not every topic is there'];
    return this.#writer.isDone ? this.stage.whatIsMissing() : ['the writer waits'];
  }
}
