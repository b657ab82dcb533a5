/**
 * The in-process cluster for Kafka's programs: three brokers with Kafka listeners, optionally behind two gateways.
 * Brokers that will be killed run as separate processes.
 */
import path from 'node:path';
import type { BarnabasClient } from '@barnabas/client';
import type { RunningNode } from '@barnabas/node';
import { formatAddress } from '@barnabas/common/config';
import { CONSUMER_OFFSETS_TOPIC, coordinatorPartition } from '@barnabas/protocol';
import { NodeProcess } from '../../support/node-process.js';
import { addressOf, reservePorts, Nodes } from '../../support/nodes.js';
import { waitFor } from '../../support/until.js';

const BROKERS = 3;
/** A short group session timeout, so that dead members are detected quickly. */
const PACE = {
  'group.initial.rebalance.delay.ms': 500,
  'group.streams.initial.rebalance.delay.ms': 500,
  'group.streams.session.timeout.ms': 6_000,
  'group.streams.heartbeat.interval.ms': 1_000,
};

export interface ClusterOptions {
  /** Default: 3. */
  readonly brokerCount?: number;
  /** The id of the first broker; the others follow. Default: 1. */
  readonly firstBroker?: number;
  /** The address that each broker advertises instead of its own, for clients that are routed to it by other means. */
  readonly advertised?: readonly string[];
  /** Configuration of all nodes. */
  readonly config?: Readonly<Record<string, unknown>>;
  /** Configuration of one broker, which may use the given directory. */
  readonly configOf?: (id: number, directory: string) => Readonly<Record<string, string>>;
  /** Each broker is a process of its own, with a log in the cluster's directory. */
  readonly canKill?: boolean;
}

export class Cluster {
  readonly #nodes = new Nodes({ productDefaults: true });
  readonly #processes = new Map<number, NodeProcess>();
  #quorum: Readonly<Record<string, unknown>> = {};
  #client: BarnabasClient | undefined;
  #schemas = '';
  /** Where brokers or gateways listen for Kafka clients. */
  #places: readonly string[] = [];

  constructor(
    private readonly at: 'brokers' | 'gateways',
    private readonly options: ClusterOptions = {},
  ) {}

  /** bootstrap.servers of Kafka clients: all of them. */
  get kafka(): string {
    return this.#places.join(',');
  }

  get client(): BarnabasClient {
    if (this.#client === undefined) throw new Error('the cluster has not started');
    return this.#client;
  }

  /** The URL of its schema registry. */
  get schemas(): string {
    return this.#schemas;
  }

  /** controller.quorum.voters */
  get voters(): string {
    return String(this.#quorum['controller.quorum.voters']);
  }

  get directory(): string {
    return this.#nodes.root;
  }

  async start(): Promise<void> {
    const { config = {} } = this.options;
    const controller = await this.#nodes.start({ name: 'controller', roles: ['controller'], config });
    this.#quorum = { ...config, 'controller.quorum.voters': `1@${addressOf(controller, 'controller')}` };
    const ports = await reservePorts(this.at === 'brokers' ? this.brokers.length : 2);
    this.#places = ports.map((port) => `127.0.0.1:${port}`);
    await Promise.all(this.brokers.map((id) => this.startBroker(id)));
    if (this.at === 'gateways') await Promise.all(this.#places.map((_, index) => this.#startGateway(index)));
    const own = await this.#nodes.start({ name: 'gateway', roles: ['gateway'], config: this.#quorum });
    this.#client = this.#nodes.client(own, { route: 'bootstrap' });
    this.#schemas = own.http === undefined ? '' : `http://${formatAddress(own.http)}`;
  }

  /** Stops the broker that coordinates the group, and starts it again: another takes over meanwhile. */
  async restartCoordinator(groupId: string, groups = CONSUMER_OFFSETS_TOPIC): Promise<number> {
    const [topic] = await this.client.admin().describeTopics([groups]);
    const { partitions = [] } = topic ?? {};
    const { leader = -1 } = partitions[coordinatorPartition(groupId, partitions.length)] ?? {};
    await this.restartBroker(leader);
    return leader;
  }

  /** Stops the broker gracefully, which moves its leaderships to other brokers, and starts it again. */
  async restartBroker(id: number): Promise<void> {
    // After its grace period, a broker leaves its databases open until the process exits, and this process does not.
    await this.#nodes.stop(`broker-${id}`, 60_000);
    await this.startBroker(id);
  }

  /** Restarts each gateway in turn, so that its clients fail over to another. */
  async restartServers(): Promise<void> {
    if (this.at === 'brokers') {
      for (const id of this.brokers) await this.restartBroker(id);
      return;
    }
    for (const index of this.#places.keys()) {
      await this.#nodes.stop(`gateway-${index}`);
      await this.#startGateway(index);
    }
  }

  processOf(id: number): NodeProcess {
    const broker = this.#processes.get(id);
    if (broker === undefined) throw new Error(`broker ${id} has no process of its own: the cluster needs canKill`);
    return broker;
  }

  /** SIGKILL. */
  async killBroker(id: number): Promise<void> {
    const broker = this.processOf(id);
    if (broker.hasExited) throw new Error(`broker ${id} exited unexpectedly: see its log in ${this.directory}`);
    await broker.kill();
  }

  /** Waits until each fully replicated partition has this many in-sync replicas. */
  untilInSync(count: number): Promise<void> {
    return waitFor(`${count} replicas in sync`, async () => {
      const topics = await this.client.admin().listTopics({ internal: true });
      const partitions = topics.flatMap((topic) => topic.partitions);
      return partitions.every(({ replicas, isr }) => replicas.length < this.brokers.length || isr.length === count);
    });
  }

  async close(): Promise<void> {
    await Promise.all([...this.#processes.values()].map((broker) => broker.kill()));
    await this.#nodes.close();
  }

  get brokers(): readonly number[] {
    const { firstBroker = 1, brokerCount = BROKERS } = this.options;
    return Array.from({ length: brokerCount }, (_, index) => firstBroker + index);
  }

  #startGateway(index: number): Promise<RunningNode> {
    const config = { ...this.#quorum, 'node.id': 11 + index, 'kafka.listener': this.#places[index] };
    return this.#nodes.start({ name: `gateway-${index}`, roles: ['gateway'], config });
  }

  async startBroker(id: number): Promise<void> {
    const index = this.brokers.indexOf(id);
    const advertised = this.options.advertised?.[index];
    const kafka = this.at !== 'brokers' ? {} : { 'kafka.listener': this.#places[index] };
    const reported = advertised === undefined ? {} : { 'kafka.advertised.listener': advertised };
    const ownConfig = this.options.configOf?.(id, this.directory);
    const config = { ...this.#quorum, ...kafka, ...reported, ...PACE, ...ownConfig, 'node.id': id };
    const name = `broker-${id}`;
    if (this.options.canKill !== true) {
      await this.#nodes.start({ name, roles: ['broker'], config });
      return;
    }
    const all = { listeners: 'CLIENT://127.0.0.1:0', 'broker.http.port': 0, ...config };
    const args = [
      ...['start', '--role', 'broker', '--data-dir', this.#nodes.directory(name), '--host', '127.0.0.1'],
      ...Object.entries(all).flatMap(([key, value]) => ['--set', `${key}=${value}`]),
      ...['--json', '--stop-with-stdin'],
    ];
    const broker = new NodeProcess({ args, logFile: path.join(this.directory, `${name}.log`) });
    this.#processes.set(id, broker);
    await broker.ready;
  }
}
