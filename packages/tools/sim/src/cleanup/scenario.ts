/**
 * Retention, compaction and tiering on a cluster of real brokers, with batches up to the size limit, odd timestamps, and
 * brokers that stay away beyond the retention times. After the faults end, all background work must finish (checks.ts).
 */
import { BarnabasError } from '@barnabas/protocol';
import { ClusterAdmin } from '../cluster/clients/admin.js';
import { ClusterNemesis } from '../cluster/nemesis.js';
import { Operator } from '../cluster/operator.js';
import { NO_CLUSTER_BUG } from '../cluster/injected-bugs/injected-bug.js';
import { run } from '../kernel/scenario-run.js';
import type { Events, ScenarioRun } from '../kernel/scenario-run.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import { Violation } from '../kernel/violation.js';
import { findUnfinished } from './checks.js';
import { CLEANUP_BUGS } from './injected-bugs.js';
import { CleanupWorld } from './world.js';
import { CleanupWriter } from './writer.js';
import { injectWrongClock } from './wrong-clock.js';

/** The logs are checked this often, until they pass or the attempts are used up. */
const CHECK_EVERY_MS = 5000;
const CHECKS = 8;

export const cleanupScenario: Scenario = {
  name: 'cleanup',
  events: 6000,
  bugs: CLEANUP_BUGS,
  minCounts: {
    'records acknowledged': 1000,
    tombstones: 200,
    'transactions committed': 40,
    'transactions aborted': 30,
    'odd timestamps': 400,
    'batches near the size limit': 30,
    'brokers away beyond retention': 30,
    'outages of the remote store': 10,
    'wrong clocks': 10,
    'wrong clocks that nodes share': 2,
    'wrong clocks on most nodes': 2,
  },
  run: (options: RunOptions) => run('cleanup', options, () => new CleanupRun(options)),
};

class CleanupRun implements ScenarioRun {
  readonly sim: CleanupWorld;
  readonly #nemesis: ClusterNemesis;
  readonly #writer: CleanupWriter;

  constructor(private readonly options: RunOptions) {
    const bug = CLEANUP_BUGS.find(({ name }) => name === options.bug) ?? NO_CLUSTER_BUG;
    this.sim = new CleanupWorld(options.seed, bug);
    const admin = new ClusterAdmin(this.sim);
    this.#writer = new CleanupWriter(this.sim);
    this.#nemesis = new ClusterNemesis(this.sim, admin);
    injectWrongClock(this.sim);
    // The checks permit no loss, so the operator must not accept one that waiting avoids.
    new Operator(this.sim, admin, true);
  }

  check(): void {
    this.sim.runChecks();
  }

  async act(events: Events): Promise<void> {
    const { sim } = this;
    await this.#nemesis.healAfter(events, this.options.events);
    for (let attempt = 1; ; attempt++) {
      const dueMs = sim.scheduler.elapsedMs + CHECK_EVERY_MS;
      await events.until(
        'every replica is in sync',
        () => sim.scheduler.elapsedMs >= dueMs && this.#unmetConditions().length === 0,
        () => this.#unmetConditions().join('; '),
      );
      const failure = await events.of('every log can be read', this.#checkLogs(), () => false);
      if (failure === undefined) return;
      // A read may also fail while the remote store is unavailable, or because retention overtakes it.
      const mayEnd = failure instanceof Violation || failure instanceof BarnabasError;
      if (!mayEnd || attempt === CHECKS) throw failure;
    }
  }

  async #checkLogs(): Promise<void> {
    const unfinished = await findUnfinished(this.sim);
    if (unfinished !== undefined) throw unfinished;
  }

  #unmetConditions(): string[] {
    if (!this.sim.isReady) return ['some topics do not exist yet'];
    return this.#writer.isDone ? this.sim.unmetConditions() : ['the writer has sends in flight'];
  }
}
