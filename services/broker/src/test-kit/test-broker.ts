/** The only broker of an in-memory cluster, with clients of its services. */
import { silentLogger } from '@barnabas/common';
import type { Logger, MemoryBudget } from '@barnabas/common';
import type { LogManager } from '@barnabas/log';
import { v1 } from '@barnabas/protocol';
import { serve } from '@barnabas/rpc';
import type { Connector, Role, RunningServer, ServiceClient } from '@barnabas/rpc';
import type { MemoryStore, MemoryStoreFactory } from '@barnabas/store';
import { brokerAddress, MemoryBroker, MemoryCluster } from '../../../../test/support/memory-cluster.js';
import type { MemoryController } from '../../../../test/support/memory-cluster.js';
import { CountedMetrics } from './counted-metrics.js';

export const BROKER_ADDRESS = brokerAddress(1);

/** Makes each log write to its own store, which a test can then stall or break. */
export const WITHOUT_JOURNAL = { 'barnabas.log.journal.bytes': 0 };

export interface TestBrokerOptions {
  readonly config?: Readonly<Record<string, unknown>>;
  readonly disks?: MemoryStoreFactory;
  readonly logger?: Logger;
  readonly memory?: MemoryBudget;
  readonly interBrokerListener?: string;
  /** The number of buffered bytes at which write() returns false on the local network. */
  readonly writeHighWaterBytes?: number;
}

export class TestBroker {
  readonly node: MemoryBroker;
  readonly controller: MemoryController;
  readonly connector: Connector;
  readonly disks: MemoryStoreFactory;
  readonly role: Role;
  readonly log: ServiceClient<typeof v1.LogServiceDefinition>;
  readonly admin: ServiceClient<typeof v1.AdminServiceDefinition>;
  readonly metadata: ServiceClient<typeof v1.MetadataServiceDefinition>;
  readonly groups: ServiceClient<typeof v1.GroupServiceDefinition>;
  readonly metrics = new CountedMetrics();
  #server: RunningServer | undefined;

  private constructor(
    private readonly cluster: MemoryCluster,
    { logger = silentLogger, memory, writeHighWaterBytes, ...options }: TestBrokerOptions,
  ) {
    this.node = new MemoryBroker(cluster, 1, {
      ...options,
      config: { 'broker.heartbeat.interval.ms': 20, 'initial.broker.registration.timeout.ms': 5000, ...options.config },
      environment: { logger, memory, metrics: this.metrics },
      ...(writeHighWaterBytes !== undefined && { limits: { writeHighWaterBytes } }),
    });
    this.controller = cluster.controller;
    this.connector = cluster.connector;
    this.disks = this.node.disks;
    this.role = this.node.role;
    const channel = this.connector.channel(BROKER_ADDRESS);
    this.log = channel.client(v1.LogServiceDefinition);
    this.admin = channel.client(v1.AdminServiceDefinition);
    this.metadata = channel.client(v1.MetadataServiceDefinition);
    this.groups = channel.client(v1.GroupServiceDefinition);
  }

  /** Starts only the controller. `node.start()` starts the broker. */
  static async create(options: TestBrokerOptions = {}): Promise<TestBroker> {
    return new TestBroker(await MemoryCluster.start(), options);
  }

  static async start(options: TestBrokerOptions = {}): Promise<TestBroker> {
    const broker = await TestBroker.create(options);
    await broker.node.start();
    return broker;
  }

  get logs(): LogManager | undefined {
    return this.node.logs;
  }

  /** Stops the broker unless it has stopped, and starts another process on its disks. */
  async restart(options: TestBrokerOptions = {}): Promise<TestBroker> {
    await this.node.stop();
    const next = new TestBroker(this.cluster, { ...options, disks: this.disks });
    await next.node.start();
    return next;
  }

  /** Serves the same role over gRPC and returns its address. */
  async serveGrpc(): Promise<string> {
    this.#server = await serve({
      listen: { host: '127.0.0.1', port: 0 },
      services: this.role.services,
      logger: silentLogger,
    });
    return `127.0.0.1:${this.#server.port}`;
  }

  /** Creates a topic led by this broker, and waits until the broker knows. */
  topic(name: string, partitions = 1, config: Readonly<Record<string, string>> = {}): Promise<string> {
    return this.controller.createTopic(name, new Array<number>(partitions).fill(1), config);
  }

  /** The memory store under a partition's log; its database must be open. It needs WITHOUT_JOURNAL. */
  store(topicId: string, partition = 0): MemoryStore {
    for (const location of this.disks.locations()) {
      const isMatch = location.endsWith(`-${partition}.${topicId}`);
      const store = this.disks.store(location);
      if (isMatch && store !== undefined) return store;
    }
    throw new Error(`no open store of ${topicId}-${partition} among ${this.disks.locations().join(', ')}`);
  }

  /** Stops the whole cluster. */
  async stop(): Promise<void> {
    await this.cluster.stop();
    await this.#server?.stop(0);
  }
}
