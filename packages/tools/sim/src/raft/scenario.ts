/**
 * Quorums of one, three and five real Raft nodes, each with its own disk, with clients and faults. After all faults are
 * healed, the quorum must commit again and all nodes must catch up.
 */
import { run } from '../kernel/scenario-run.js';
import type { Events, ScenarioRun } from '../kernel/scenario-run.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import { Administrator } from './administrator.js';
import { QuorumClient } from './client.js';
import { FIGURE_8_BUG, Figure8Run } from './directed.js';
import { QuorumNemesis } from './nemesis.js';
import { NO_QUORUM_BUG, QUORUM_BUGS } from './injected-bugs/index.js';
import type { QuorumBug } from './injected-bugs/injected-bug.js';
import { Quorum } from './quorum.js';

export const raftScenario: Scenario = {
  name: 'raft',
  events: 2000,
  bugs: QUORUM_BUGS,
  directed: [FIGURE_8_BUG],
  minCounts: {
    'commands acknowledged': 300,
    'reads completed': 30,
    'operations checked': 300,
    'voters added': 3,
    'voters removed': 3,
    'disks lost': 1,
    'leadership transfers': 3,
    leaderships: 50,
    'snapshots restored': 5,
    'rejected NOT_CONTROLLER': 30,
    'rejected REQUEST_TIMED_OUT': 5,
    'exits after a disk failure': 3,
    powerLoss: 3,
    kill: 3,
    freeze: 3,
    stall: 3,
    slowDisk: 3,
    failedWrite: 3,
    isolation: 3,
    deposeLeader: 3,
    oneWay: 3,
    split: 3,
  },
  run: (options: RunOptions) => run('raft', options, () => createRun(options)),
};

function createRun(options: RunOptions): ScenarioRun {
  const bug = QUORUM_BUGS.find(({ name }) => name === options.bug) ?? NO_QUORUM_BUG;
  const isDirected = (options.directed ?? bug.name) === FIGURE_8_BUG;
  return isDirected ? new Figure8Run(options.seed, bug) : new QuorumRun(options, bug);
}

class QuorumRun implements ScenarioRun {
  readonly sim: Quorum;
  readonly #clients: readonly QuorumClient[];
  readonly #nemesis: QuorumNemesis;

  constructor(
    private readonly options: RunOptions,
    bug: QuorumBug,
  ) {
    const quorum = new Quorum(options.seed, bug);
    this.sim = quorum;
    this.#clients = Array.from(
      { length: quorum.plan.clients },
      (_, index) => new QuorumClient(quorum, `client-${index}`),
    );
    this.#nemesis = new QuorumNemesis(quorum);
    new Administrator(quorum);
  }

  check(): void {
    this.sim.runChecks();
  }

  async act(events: Events): Promise<void> {
    await events.upTo(this.options.events);
    this.sim.isWindingDown = true;
    this.#nemesis.heal();
    const isDone = () => this.#clients.every((client) => client.isDone) && this.sim.isCaughtUp;
    await events.until('all clients complete, and all nodes catch up', isDone, () => this.sim.describe());
    this.sim.checkHistory();
  }
}
