/** The events of ordinary life in a cluster with gateways, and the faults that only this scenario has. */
import type { Admin } from '@barnabas/client';
import { WEEK_MS } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import { ClientProcess } from '../cluster/clients/client-process.js';
import { Outages } from '../cluster/outages.js';
import { deploy } from '../life/deployment.js';
import type { LifeEvent, OrdinaryLife } from '../life/ordinary-life.js';
import { passTime } from '../life/pass-time.js';
import type { Inventory } from './clients/inventory.js';
import type { Ledgers } from './clients/ledgers.js';
import { restartFromCopy } from './expired-requests.js';
import { ACCOUNTS, INVOICES, ORDERS, STOCK } from './plan.js';
import type { GatewaysWorld } from './world.js';

const MAX_PARTITIONS = 4;
const SETTINGS = [
  ['compression.type', ['producer', 'uncompressed']],
  ['max.message.bytes', ['10000', '2000000']],
  ['segment.ms', ['1000', '604800000']],
  ['message.timestamp.before.max.ms', ['31536000000']],
] as const;

export class GatewayLife {
  readonly #admin: Admin;

  constructor(
    private readonly world: GatewaysWorld,
    private readonly inventory: Inventory,
    private readonly ledgers: Ledgers,
  ) {
    this.#admin = new ClientProcess(world, 'owner').client.admin();
  }

  /** These take seconds. */
  get operations(): readonly LifeEvent[] {
    const { world } = this;
    return this.#whenReady([
      { name: 'deployment of gateways', run: (life) => deploy(life, world.gateways) },
      { name: 'deployment of brokers', run: (life) => deploy(life, world.brokers) },
      { name: 'gateway fault', run: (life) => this.#failGateway(life) },
      { name: 'fast failover', run: (life) => this.#firewall(life) },
      { name: 'gateway fault', run: (life) => this.#failGateway(life) },
      { name: 'recreated topic', run: (life) => this.#whilePaused(life, () => this.#recreate(life)) },
      { name: 'idle weeks', run: (life) => this.#whilePaused(life, () => this.#idle(life)) },
    ]);
  }

  /** These also occur during the operations. */
  get changes(): readonly LifeEvent[] {
    return this.#whenReady([
      { name: 'orders grow', run: () => this.#grow(ORDERS) },
      { name: 'table grows', run: () => this.#grow(STOCK) },
      { name: 'another topic grows', run: () => this.#growAnother() },
      { name: 'changed setting', run: () => this.#changeSetting() },
    ]);
  }

  #whenReady(events: readonly LifeEvent[]): readonly LifeEvent[] {
    return events.map((event) => ({ ...event, isPossible: () => this.world.isReady }));
  }

  async #failGateway(life: OrdinaryLife): Promise<void> {
    const { rng, gateways, controllers, nodes } = this.world;
    const [gateway, ms] = [rng.pick(gateways), rng.between(200, 3000)];
    const way = rng.pick(['freeze', 'isolation', 'stale metadata', 'kill', 'slow start'] as const);
    const outages = new Outages(this.world);
    this.world.trace.note(`  ${gateway.name}: ${way}`);
    if (way === 'freeze') gateway.freeze(ms);
    else if (way === 'isolation') outages.separate([gateway], nodes, ms);
    else if (way === 'stale metadata') {
      outages.separate([gateway], controllers, ms);
      await this.#grow(ORDERS);
    } else {
      gateway.kill();
      if (way === 'slow start') outages.slow(gateway, controllers, ms, ms);
      await life.sleep(100);
      gateway.start();
    }
  }

  /** A broker's port refuses the other nodes, so the controller replaces it at once and unnoticed. Clients reach it. */
  async #firewall(life: OrdinaryLife): Promise<void> {
    const { rng, brokers, controllers, network, firewalled } = this.world;
    const [broker, ms] = [rng.pick(brokers), rng.between(1000, 2500)];
    firewalled.add(broker.name);
    new Outages(this.world).separate([broker], [...controllers, ...brokers], ms);
    for (const controller of controllers) network.resetAtServer(broker.name, controller.name);
    await life.sleep(ms);
    firewalled.delete(broker.name);
  }

  async #grow(name: string): Promise<void> {
    const totalCount = this.world.partitionCount(name) + this.world.rng.pick([1, 1, 2]);
    if (totalCount <= MAX_PARTITIONS)
      await this.#try('partitions added', this.#admin.createPartitions([{ name, totalCount }]));
  }

  /** An operator who is told that a key index forbids more partitions sometimes turns it off meanwhile. */
  async #growAnother(): Promise<void> {
    const { rng } = this.world;
    if (rng.chance(0.3)) return this.#grow(INVOICES);
    // An empty topic may grow, but only before its producers start.
    if (!this.ledgers.hasAppended) return undefined;
    if (rng.chance(0.8)) return this.#grow(ACCOUNTS);
    this.ledgers.mayLackIndex = true;
    await this.#set(ACCOUNTS, 'key.index.enable', 'false');
    await this.#grow(ACCOUNTS);
    await this.#set(ACCOUNTS, 'key.index.enable', 'true');
  }

  #changeSetting(): Promise<void> {
    const { rng, plan } = this.world;
    const [key, values] = rng.pick(SETTINGS);
    return this.#set(rng.pick(plan.topics).name, key, rng.pick<string>(values));
  }

  #set(name: string, key: string, value: string): Promise<void> {
    const changes = [{ resource: { type: 'topic', name } as const, ops: [{ key, value }] }];
    return this.#try('settings changed', this.#admin.incrementalAlterConfigs(changes));
  }

  /** The cluster's administrator creates the topic again, with its original partition count. */
  async #recreate(life: OrdinaryLife): Promise<void> {
    const idOf = (): string | undefined => this.world.image?.topics.named(STOCK)?.id;
    const before = idOf();
    while (idOf() === before) {
      await this.#try('topics deleted', this.#admin.deleteTopics([STOCK]));
      await life.sleep(300);
    }
    this.inventory.recreated();
    await life.until(() => this.world.isReady && this.inventory.knowsTopic);
  }

  async #idle(life: OrdinaryLife): Promise<void> {
    const { rng, brokers, requestProducers } = this.world;
    const old = new Set(requestProducers);
    const broker = rng.pick(brokers);
    const { process } = broker;
    this.inventory.becomesIdle();
    await passTime(life, rng.between(1, 3) * WEEK_MS);
    if (broker.isServing && broker.process === process) await restartFromCopy(this.world, life, broker, old);
  }

  /** Request ids expire after 10 minutes, and a deleted topic takes its records with it, so no request may be open. */
  async #whilePaused(life: OrdinaryLife, run: () => Promise<void>): Promise<void> {
    const { world } = this;
    world.isPaused = true;
    await life.until(() => world.openRequests === 0);
    await run();
    world.isPaused = false;
  }

  async #try(what: string, work: Promise<unknown>): Promise<void> {
    try {
      await work;
      this.world.counters.count(what);
    } catch (error) {
      if (!(error instanceof BarnabasError)) throw error;
      this.world.trace.note(`  a change was rejected: ${error.errorName} ${error.message}`);
      this.world.counters.count(`changes rejected with ${error.errorName}`);
    }
  }
}
