/**
 * Real gateways in front of a cluster, with thin clients that produce, transact, subscribe, work on a queue and append
 * conditionally, and a program with a table. Ordinary life (life-events.ts) continues beside the cluster's faults. Once
 * they are healed, every client must finish its work, and its output must be exact (life/checks.ts).
 */
import { ClusterAdmin } from '../cluster/clients/admin.js';
import { EndOffsetReader } from '../cluster/clients/end-offset-reader.js';
import { ClusterNemesis } from '../cluster/nemesis.js';
import { Operator } from '../cluster/operator.js';
import type { RunOptions, Scenario } from '../kernel/report.js';
import { run } from '../kernel/scenario-run.js';
import type { Events, ScenarioRun } from '../kernel/scenario-run.js';
import { checkWorkloads } from '../life/checks.js';
import type { Workload } from '../life/checks.js';
import { OrdinaryLife } from '../life/ordinary-life.js';
import { Inventory } from './clients/inventory.js';
import { Invoicing } from './clients/invoicing.js';
import { Ledgers } from './clients/ledgers.js';
import { OrderProducers } from './clients/order-producer.js';
import { Shipping } from './clients/shipping.js';
import { GATEWAY_BUGS, NO_GATEWAY_BUG } from './injected-bugs.js';
import { GatewayLife } from './life-events.js';
import { GatewaysWorld } from './world.js';

const OPERATION_EVERY_MS = 800;
const CHANGE_EVERY_MS = 1200;
const END_OFFSETS_EVERY_MS = 200;

/** Its directed scenario has idle weeks and then many writes, and no other event or fault. */
const IDLE_BUG = 'forget-active-producers';
const ROWS_AFTER_IDLE = 20;

export const gatewaysScenario: Scenario = {
  name: 'gateways',
  events: 4500,
  bugs: GATEWAY_BUGS,
  directed: [IDLE_BUG],
  minCounts: {
    'requests produced': 120,
    'responses lost': 80,
    'transactions committed': 120,
    'transactions recognized': 8,
    'orders delivered': 200,
    'conditional appends': 60,
    'append conflicts': 2,
    'rows written': 80,
    'partitions added': 32,
    'changes rejected with INVALID_PARTITIONS': 8,
    'settings changed': 16,
    'topics deleted': 2,
    'deployment of gateways': 2,
    'deployment of brokers': 2,
    'gateway fault': 4,
    'end offsets asked of deposed leaders': 40,
    'logs opened from a copy': 4,
  },
  run: (options: RunOptions) => run('gateways', options, () => new GatewaysRun(options)),
};

class GatewaysRun implements ScenarioRun {
  readonly sim: GatewaysWorld;
  /** Undefined in the directed scenario. */
  readonly #nemesis: ClusterNemesis | undefined;
  readonly #lives: readonly OrdinaryLife[];
  readonly #workloads: readonly Workload[];

  constructor(private readonly options: RunOptions) {
    const bug = GATEWAY_BUGS.find(({ name }) => name === options.bug) ?? NO_GATEWAY_BUG;
    const world = new GatewaysWorld(options.seed, bug);
    const admin = new ClusterAdmin(world);
    const [orders, ledgers, inventory] = [new OrderProducers(world), new Ledgers(world), new Inventory(world, bug)];
    this.sim = world;
    this.#workloads = [orders, ledgers, inventory, new Invoicing(world, orders), new Shipping(world, orders)];
    const isDirected = (options.directed ?? bug.name) === IDLE_BUG;
    this.#nemesis = isDirected ? undefined : new ClusterNemesis(world, admin);
    const { operations, changes } = new GatewayLife(world, inventory, ledgers);
    const isIdleDue = (): boolean => world.counters.of('rows written') > 0 && world.counters.of('idle weeks') === 0;
    const idle = operations
      .filter(({ name }) => name === 'idle weeks')
      .map((event) => ({ ...event, isPossible: isIdleDue }));
    this.#lives = isDirected
      ? [new OrdinaryLife(world, CHANGE_EVERY_MS, idle)]
      : [new OrdinaryLife(world, OPERATION_EVERY_MS, operations), new OrdinaryLife(world, CHANGE_EVERY_MS, changes)];
    new EndOffsetReader(world, END_OFFSETS_EVERY_MS);
    new Operator(world, admin);
  }

  check(): void {
    this.sim.runChecks();
  }

  async act(events: Events): Promise<void> {
    await (this.#nemesis?.healAfter(events, this.options.events) ?? this.#writeAfterIdleWeeks(events));
    for (const life of this.#lives) await life.finish(events);
    await checkWorkloads(events, this.#workloads);
  }

  async #writeAfterIdleWeeks(events: Events): Promise<void> {
    const { sim } = this;
    const until = (what: string, holds: () => boolean): Promise<void> => events.until(what, holds, () => what);
    sim.network.links.disableLateDelivery();
    await until('weeks have passed', () => sim.counters.of('idle weeks') > 0 && !sim.isPaused);
    const rows = sim.counters.of('rows written') + ROWS_AFTER_IDLE;
    const hasEnded = (): boolean => this.#workloads.some((workload) => workload.reportedError() !== undefined);
    await until('more rows are written', () => sim.counters.of('rows written') >= rows || hasEnded());
    sim.isWindingDown = true;
  }
}
