/**
 * Transactions on a cluster of real controllers and brokers. Writers commit, abort and crash while coordinators and
 * leaders fail and consumers read committed records. Other clients make conditional appends (conditions/). After all
 * faults are healed, everything is read and checked for Jepsen's anomalies (ledger.ts) and against the conditions.
 */
import { audit } from '../cluster/checks/audit.js';
import { ClusterAdmin } from '../cluster/clients/admin.js';
import { ClusterNemesis } from '../cluster/nemesis.js';
import { Operator } from '../cluster/operator.js';
import { NO_CLUSTER_PLANT } from '../cluster/plants/plant.js';
import { run } from '../kernel/play.js';
import type { Events, Play } from '../kernel/play.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import { Attempts } from './conditions/attempts.js';
import { Decider } from './conditions/decider.js';
import { CONDITION_PLANTS } from './conditions/plants.js';
import { Ledger } from './ledger.js';
import type { Place } from './ledger.js';
import { TRANSACTION_PLANTS } from './plants.js';
import { CommittedReader } from './reader.js';
import { TransactionsWorld } from './world.js';
import { TransactionalWriter } from './writer.js';

const WRITERS = 2;
const DECIDERS = 2;
const PLANTS = [...TRANSACTION_PLANTS, ...CONDITION_PLANTS];

export const transactionsScenario: Scenario = {
  name: 'transactions',
  events: 6000,
  plants: PLANTS,
  expects: {
    'transactions committed': 200,
    'transactions aborted': 50,
    'records read': 1000,
    'writers that died': 10,
    'appends on a condition': 200,
    'appends refused by their condition': 100,
    'histories read': 50,
  },
  run: (options: RunOptions) => run('transactions', options, () => new TransactionsRun(options)),
};

class TransactionsRun implements Play {
  readonly stage: TransactionsWorld;
  readonly #ledger = new Ledger();
  readonly #attempts = new Attempts();
  readonly #admin: ClusterAdmin;
  readonly #nemesis: ClusterNemesis;
  readonly #writers: readonly TransactionalWriter[];
  readonly #deciders: readonly Decider[];
  readonly #reader: CommittedReader;

  constructor(private readonly options: RunOptions) {
    const plant = PLANTS.find(({ name }) => name === options.plant) ?? NO_CLUSTER_PLANT;
    const world = new TransactionsWorld(options.seed, plant);
    this.stage = world;
    this.#admin = new ClusterAdmin(world);
    this.#writers = Array.from({ length: WRITERS }, (_, at) => new TransactionalWriter(world, this.#ledger, at));
    this.#deciders = Array.from({ length: DECIDERS }, (_, at) => new Decider(world, this.#attempts, at));
    this.#reader = new CommittedReader(world, this.#ledger);
    this.#nemesis = new ClusterNemesis(world, this.#admin);
    new Operator(world, this.#admin);
  }

  check(): void {
    this.stage.look();
  }

  async act(events: Events): Promise<void> {
    const { stage } = this;
    await this.#nemesis.healAfter(events, this.options.events);
    await events.until(
      'every writer commits, every decider appends, and every node serves',
      () =>
        this.#admin.isDone &&
        [...this.#writers, ...this.#deciders].every(({ isDone }) => isDone) &&
        stage.whatIsMissing().length === 0,
      () => stage.whatIsMissing().join('; '),
    );
    let found: ReadonlyMap<string, readonly Place[]> = new Map();
    const reading = this.#reader.readAll().then((all) => void (found = all));
    const unread = await events.of('all that is committed can be read', reading, () => false);
    if (unread !== undefined) throw unread;
    this.#ledger.judge(found);
    this.#attempts.judge(found);
    const histories = await events.of('every history can be read', this.#readHistories(found), () => false);
    if (histories !== undefined) throw histories;
    const failure = await events.of('every log can be read', audit(stage), () => false);
    if (failure !== undefined) throw failure;
  }
  async #readHistories(found: ReadonlyMap<string, readonly Place[]>): Promise<void> {
    const [reader] = this.#deciders;
    for (const { partition, key, offsets } of this.#attempts.histories(found))
      await reader?.readHistory(partition, key, offsets);
  }
}
