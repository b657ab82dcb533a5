/**
 * A second member joins while the first is too busy to release a partition. No fault occurs, and the checks are those
 * of a random run.
 */
import { ClusterAdmin } from '../cluster/clients/admin.js';
import { ClientProcess } from '../cluster/clients/client-process.js';
import { ClusterProducer } from '../cluster/clients/producer.js';
import type { ClusterPlan } from '../cluster/plan.js';
import type { Events, ScenarioRun } from '../kernel/scenario-run.js';
import type { GroupBug } from './injected-bugs/injected-bug.js';
import { FetchSessionMember } from './members/fetch-session-member.js';
import { GroupsWorld } from './world.js';

/** The injected bug that the scenario exposes. */
export const BUSY_OWNER_BUG = 'assign-before-revoked';

const TOPIC = 'strict';
const PARTITIONS = [`${TOPIC}-0`, `${TOPIC}-1`];
/** Longer than several heartbeats. */
const BUSY_MS = 8000;

const planDirected = (plan: ClusterPlan): ClusterPlan => ({
  ...plan,
  topics: plan.topics.slice(0, 1).map((topic) => ({ ...topic, partitions: PARTITIONS.length })),
});

export class BusyOwnerRun implements ScenarioRun {
  readonly sim: GroupsWorld;

  constructor(seed: number, bug: GroupBug) {
    this.sim = new GroupsWorld(seed, bug, planDirected);
    this.sim.network.links.disableLateDelivery();
  }

  check(): void {
    this.sim.runChecks();
  }

  async act(events: Events): Promise<void> {
    const { sim } = this;
    const until = (what: string, holds: () => boolean): Promise<void> => events.until(what, holds, () => what);
    const admin = new ClusterAdmin(sim);
    await until('the topic exists', () => admin.isDone && sim.unmetConditions().length === 0);
    new ClusterProducer(sim, 0);
    const first = this.#join('first');
    await until('the first member has both partitions', () => PARTITIONS.every((name) => first.isProcessing(name)));
    first.busy(BUSY_MS);
    const second = this.#join('second');
    await until('the second member has a partition', () => PARTITIONS.some((name) => second.isProcessing(name)));
    const settledMs = sim.scheduler.elapsedMs + 1000;
    await until('it has begun to read', () => sim.scheduler.elapsedMs > settledMs);
  }

  #join(name: string): FetchSessionMember {
    const { sim: world } = this;
    return new FetchSessionMember(
      {
        world,
        groupId: 'directed',
        plan: { name, kind: 'membership', instanceId: '', assignor: '', maxPollMs: 2 * BUSY_MS, commitEveryMs: 500 },
        process: new ClientProcess(world, name),
        topicSubscription: [TOPIC],
        onEnded: (reason) => world.fail(new Error(`Member ${name} ended: ${reason}`)),
      },
      undefined,
    );
  }
}
