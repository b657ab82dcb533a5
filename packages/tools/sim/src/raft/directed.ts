/**
 * Figure 8 of the Raft paper: an entry of an earlier term reaches a majority, and a later leader still replaces it.
 * The checks are those of a random run.
 */
import { present } from '@barnabas/common';
import type { RaftStatus } from '@barnabas/raft';
import type { Events, ScenarioRun } from '../kernel/scenario-run.js';
import type { QuorumBug } from './injected-bugs/injected-bug.js';
import type { QuorumPlan } from './plan.js';
import { Quorum } from './quorum.js';

/** The injected bug that the scenario exposes. */
export const FIGURE_8_BUG = 'commit-by-an-old-term';

const IDS = [1, 2, 3];

const planDirected = (plan: QuorumPlan): QuorumPlan => ({
  ...plan,
  nodes: 3,
  voters: 3,
  latency: { maxReadMs: 1, maxWriteMs: 1, maxSyncMs: 2 },
  maxNetworkMs: 2,
  loss: 0,
  duplication: 0,
  lateness: 0,
  clockRates: [1, 1, 1],
  // Entries are sent one at a time, so that an old term's entry arrives without its successor.
  config: { ...plan.config, maxAppendBytes: 1, maxInflightAppends: 1, snapshotAfterBytes: 1_000_000 },
});

export class Figure8Run implements ScenarioRun {
  readonly sim: Quorum;

  constructor(seed: number, bug: QuorumBug) {
    this.sim = new Quorum(seed, { ...bug, tune: planDirected });
  }

  check(): void {
    this.sim.runChecks();
  }

  async act(events: Events): Promise<void> {
    const { sim } = this;
    const until = (what: string, holds: () => boolean): Promise<void> =>
      events.until(what, holds, () => sim.describe());
    const leads = (id: number): boolean => this.#status(id).role === 'leader';
    await until('the quorum is founded', () => sim.logs.length > 0 && sim.isCaughtUp);
    const first = present(IDS.find(leads), 'a leader');
    const { term, lastIndex } = this.#status(first);
    const others = IDS.filter((id) => id !== first);

    // No entry of a later term reaches a log that would accept it.
    sim.network.drops = (message) =>
      message.type === 'append' &&
      message.entries.some((entry) => entry.term > term) &&
      present(message.entries[0], 'an entry').index <= this.#status(message.to).lastIndex + 1;
    this.#isolate(first);
    // The proposal fails, because its entry is replaced.
    sim.nodes[first - 1]?.process?.raft?.propose([Buffer.from('replaced r0')]).catch(() => {});
    await until('a second leader is elected', () => others.some(leads));
    const [second = 0, third = 0] = [others.find(leads), others.find((id) => !leads(id))];

    this.#isolate(second);
    await until('a majority has the old entry', () => this.#status(third).lastIndex > lastIndex);
    // The third node must not learn of a commit, or its own assertion would fail before a check does.
    sim.network.cut(first, third);
    const acknowledgedAtMs = sim.scheduler.elapsedMs + 50;
    await until('the first leader knows it', () => sim.scheduler.elapsedMs > acknowledgedAtMs);

    // The second leader's last entry has a later term than the old entry, so it wins the next election.
    this.#isolate(first);
    const { term: thirdTerm } = this.#status(first);
    sim.network.drops = () => false;
    await until('the second leader returns', () => leads(second) && this.#status(second).term > thirdTerm);
    await until('it commits its own entries', () => this.#status(second).commitIndex > lastIndex);
    sim.network.join();
    await until('all nodes catch up', () => sim.isCaughtUp);
  }

  #status(id: number): RaftStatus {
    return present(this.sim.nodes[id - 1]?.process?.raft?.status, `the status of node ${id}`);
  }

  /** Reconnects the other nodes. */
  #isolate(id: number): void {
    const { network } = this.sim;
    network.join();
    for (const other of IDS.filter((one) => one !== id)) {
      network.cut(id, other);
      network.cut(other, id);
    }
  }
}
