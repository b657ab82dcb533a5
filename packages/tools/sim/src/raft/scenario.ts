/**
 * Quorums of one, three and five real Raft nodes, each with its own disk, with clients and faults. After all faults are
 * healed, the quorum must commit again and all nodes must catch up.
 */
import { run } from '../kernel/play.js';
import type { Events, Play } from '../kernel/play.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import { Administrator } from './administrator.js';
import { QuorumClient } from './client.js';
import { QuorumNemesis } from './nemesis.js';
import { NO_QUORUM_PLANT, QUORUM_PLANTS } from './plants/index.js';
import { Quorum } from './quorum.js';

export const raftScenario: Scenario = {
  name: 'raft',
  events: 2000,
  plants: QUORUM_PLANTS,
  expects: {
    'commands acknowledged': 300,
    'reads answered': 30,
    'operations judged': 300,
    'voters added': 3,
    'voters removed': 3,
    'disks lost': 1,
    'leads handed over': 3,
    leaderships: 50,
    'snapshots restored': 5,
    'refused NOT_CONTROLLER': 30,
    'refused REQUEST_TIMED_OUT': 5,
    'nodes ended by their disk': 3,
    powerLoss: 3,
    kill: 3,
    freeze: 3,
    stall: 3,
    slowDisk: 3,
    failedWrite: 3,
    isolation: 3,
    deposition: 3,
    oneWay: 3,
    split: 3,
  },
  run: (options: RunOptions) => run('raft', options, () => new QuorumRun(options)),
};

class QuorumRun implements Play {
  readonly stage: Quorum;
  readonly #clients: readonly QuorumClient[];
  readonly #nemesis: QuorumNemesis;

  constructor(private readonly options: RunOptions) {
    const plant = QUORUM_PLANTS.find(({ name }) => name === options.plant) ?? NO_QUORUM_PLANT;
    const quorum = new Quorum(options.seed, plant);
    this.stage = quorum;
    this.#clients = Array.from({ length: quorum.plan.clients }, (_, at) => new QuorumClient(quorum, `client-${at}`));
    this.#nemesis = new QuorumNemesis(quorum);
    new Administrator(quorum);
  }

  check(): void {
    this.stage.look();
  }

  async act(events: Events): Promise<void> {
    await events.upTo(this.options.events);
    this.stage.isEnding = true;
    this.#nemesis.heal();
    const isDone = () => this.#clients.every((client) => client.isDone) && this.stage.isLevel;
    await events.until('every client is answered, and all nodes are level', isDone, () => this.stage.describe());
    this.stage.judgeHistory();
  }
}
