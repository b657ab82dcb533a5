/**
 * The cluster scenario with latent damage on all replicas, amid crashes and network faults. No loss is accepted. After
 * the faults, the scrubbers must remove all damage before the audit reads the logs.
 */
import { NO_CLUSTER_BUG } from '../cluster/injected-bugs/injected-bug.js';
import { planCluster } from '../cluster/plan.js';
import type { ClusterFault, ClusterPlan, RunRequirement } from '../cluster/plan.js';
import { ClusterRun } from '../cluster/scenario.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import type { Rng } from '../kernel/rng.js';
import { run } from '../kernel/scenario-run.js';
import type { Events } from '../kernel/scenario-run.js';
import { REPAIR_BUGS } from './injected-bugs.js';
import { LatentDamage } from './latent-damage.js';

const FAULTS: readonly ClusterFault[] = [
  'kill',
  'powerLossOfAll',
  'restart',
  'stall',
  'reset',
  'isolation',
  'election',
];

export const repairScenario: Scenario = {
  name: 'repair',
  events: 6000,
  bugs: REPAIR_BUGS,
  minCounts: { 'batches damaged': 50, 'all replicas damaged at once': 5, powerLoss: 2 },
  run: (options: RunOptions) => run('repair', options, () => new RepairRun(options)),
};

class RepairRun extends ClusterRun {
  readonly #damage: LatentDamage;

  constructor(options: RunOptions) {
    super(options, REPAIR_BUGS.find(({ name }) => name === options.bug) ?? NO_CLUSTER_BUG, planRepair);
    this.#damage = new LatentDamage(this.sim);
  }

  protected override async audit(events: Events): Promise<void> {
    const unmet = (): string[] => [...this.#damage.remaining(), ...this.sim.unmetConditions()];
    await events.until(
      'all latent damage is repaired',
      () => unmet().length === 0,
      () => unmet().join('; '),
    );
    await super.audit(events);
  }
}

function planRepair(rng: Rng, needs: readonly RunRequirement[]): ClusterPlan {
  const plan = planCluster(rng, needs);
  return {
    ...plan,
    topics: plan.topics.filter(({ name }) => name === 'strict'),
    faults: ['powerLoss', ...FAULTS.filter(() => rng.chance(0.5))],
    faultEveryMs: rng.between(1_000, 3_000),
    brokerConfig: {
      ...plan.brokerConfig,
      'barnabas.scrub.interval.ms': rng.pick([1_000, 5_000]),
      // Batches reach the partitions' own files at this interval.
      'replica.high.watermark.checkpoint.interval.ms': rng.pick([200, 500]),
    },
  };
}
