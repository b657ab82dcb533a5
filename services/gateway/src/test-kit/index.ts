/** A gateway in front of an in-memory cluster, for the gateway's tests. */
import { deferred, present, silentLogger } from '@barnabas/common';
import type { Timer, Timers, VirtualTime } from '@barnabas/common';
import { PrometheusMetrics, systemClock, systemRandom, systemTimers } from '@barnabas/common/node';
import { STORAGE_VERSION } from '@barnabas/metadata';
import type { MetadataSource } from '@barnabas/metadata';
import { BatchBuilder, v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';
import type { MakeEdge } from '@barnabas/edge';
import { createConnector, LocalNetwork, serve } from '@barnabas/rpc';
import type { Connector, Environment, MessageStream, RunningServer } from '@barnabas/rpc';
import { CONTROLLER_ADDRESS, MemoryBroker, MemoryCluster } from '../../../../test/support/memory-cluster.js';
import type { MemoryController } from '../../../../test/support/memory-cluster.js';
import { gatewayConfig } from '../config.js';
import { createGateway } from '../gateway.js';
import type { Gateway } from '../gateway.js';
import { ObservedBroker } from './observed-broker.js';

export { CLUSTER_ID } from '../../../../test/support/memory-cluster.js';

const GATEWAY_ADDRESS = 'gateway.invalid:7600';
const MAX_VIRTUAL_MS = 600_000;

/** The timers for the deadlines of calls, which each test replaces with its own. */
class ReplaceableTimers implements Timers {
  current: Timers = systemTimers;

  after(delayMs: number, callback: () => void): Timer {
    return this.current.after(delayMs, callback);
  }
}

async function startBackend(brokers: number, controllerConfig?: Readonly<Record<string, unknown>>) {
  const timers = new ReplaceableTimers();
  const cluster = await MemoryCluster.start(controllerConfig, new LocalNetwork(timers));
  // A gateway cannot tell how a broker stores records, and the journal and value files would copy them again.
  await cluster.controller.setFeatureLevel(STORAGE_VERSION, 0);
  const config = { 'message.max.bytes': 10_000_000 };
  for (let id = 1; id <= brokers; id += 1) await new MemoryBroker(cluster, id, { config }).start();
  return { cluster, timers };
}

let shared: ReturnType<typeof startBackend> | undefined;
afterAll(async () => (await shared)?.cluster.stop());

export interface TestClusterOptions {
  readonly config?: Readonly<Record<string, unknown>>;
  /** By default, the tests of a file share a controller and two brokers, with their topics. This starts others. */
  readonly own?: { readonly brokers: number; readonly controllerConfig?: Readonly<Record<string, unknown>> };
  readonly edges?: readonly MakeEdge[];
  /** With it, the gateway's timeouts and backoffs expire only during `run`, so the machine's speed cannot affect a test. */
  readonly time?: VirtualTime | undefined;
}

/** A running gateway. `log` and the other service fields are clients of its public API. */
export class TestCluster {
  readonly local: LocalNetwork;
  readonly controller: MemoryController;
  readonly brokers: readonly ObservedBroker[];
  readonly metrics = new PrometheusMetrics({ processMetrics: false });
  readonly connector: Connector;
  readonly gateway: Gateway;
  #source: MetadataSource | undefined;
  #server: RunningServer | undefined;
  #overGrpc: Connector | undefined;
  readonly #others: Connector[] = [];

  private constructor(
    private readonly cluster: MemoryCluster,
    private readonly options: TestClusterOptions,
  ) {
    const { config, edges, time } = options;
    this.local = cluster.network;
    this.controller = cluster.controller;
    this.brokers = cluster.brokers.map((node) => new ObservedBroker(node));
    this.connector = createConnector({ local: this.local, clientId: 'test' });
    const environment: Environment = {
      clock: time ?? systemClock,
      timers: time ?? systemTimers,
      random: systemRandom,
      logger: silentLogger,
      metrics: this.metrics,
    };
    this.gateway = createGateway({
      config: gatewayConfig.parse({
        'controller.quorum.voters': `0@${CONTROLLER_ADDRESS}`,
        'http.port': 0,
        ...config,
      }),
      environment,
      connector: createConnector({ local: this.local }),
      metricsPage: this.metrics,
      onMetadata: (source) => (this.#source = source),
      ...(edges && { edges }),
    });
    this.local.register(GATEWAY_ADDRESS, this.gateway.services);
  }

  /** Creates the gateway, but does not start it. */
  static async create(options: TestClusterOptions = {}): Promise<TestCluster> {
    const backend = await (options.own === undefined
      ? (shared ??= startBackend(2))
      : startBackend(options.own.brokers, options.own.controllerConfig));
    backend.timers.current = options.time ?? systemTimers;
    return new TestCluster(backend.cluster, options);
  }

  static async start(options: TestClusterOptions = {}): Promise<TestCluster> {
    const cluster = await TestCluster.create(options);
    await cluster.startGateway();
    return cluster;
  }

  async startGateway(): Promise<void> {
    await this.gateway.start({ host: 'gateway.invalid', port: 7600 });
    this.controller.followers.add(present(this.#source, 'the metadata'));
  }

  /** Awaits `work`. Virtual time advances to the next timer whenever all in-process messages have arrived. */
  async run<T>(work: Promise<T>): Promise<T> {
    const { time } = this.options;
    const finished = work.then(
      () => true,
      () => true,
    );
    while (time !== undefined && !(await Promise.race([finished, settled()]))) {
      const deadline = time.nextDeadline() ?? Infinity;
      if (deadline > MAX_VIRTUAL_MS) throw new Error(`The work did not finish within ${MAX_VIRTUAL_MS} virtual ms`);
      time.advance(Math.ceil(deadline - time.monotonic()));
    }
    return work;
  }

  /** Makes the broker the only replica of an empty partition. With -1, the partition has no leader. */
  moveLeader(topic: string, partition: number, leader: number): Promise<void> {
    const replicas = leader < 0 ? {} : { replicas: [leader], isr: [leader] };
    return this.controller.changePartition(topic, partition, { leader, ...replicas });
  }

  broker(id: number): ObservedBroker {
    const broker = this.brokers.find((each) => each.node.id === id);
    if (broker === undefined) throw new Error(`there is no broker ${id}`);
    return broker;
  }

  get log() {
    return this.connector.channel(GATEWAY_ADDRESS).client(v1.LogServiceDefinition);
  }

  /** Returns clients of the gateway's API on a new connection. */
  client(clientId: string) {
    const connector = createConnector({ local: this.local, clientId });
    this.#others.push(connector);
    return connector.channel(GATEWAY_ADDRESS).client(v1.LogServiceDefinition);
  }

  get metadata() {
    return this.connector.channel(GATEWAY_ADDRESS).client(v1.MetadataServiceDefinition);
  }

  get admin() {
    return this.connector.channel(GATEWAY_ADDRESS).client(v1.AdminServiceDefinition);
  }

  /** Serves the gateway over real gRPC, as a client in another process would reach it. */
  async overGrpc() {
    this.#server ??= await serve({ listen: { host: '127.0.0.1', port: 0 }, services: this.gateway.services });
    this.#overGrpc ??= createConnector();
    return this.#overGrpc.channel(`127.0.0.1:${this.#server.port}`).client(v1.LogServiceDefinition);
  }

  async close(): Promise<void> {
    this.connector.close();
    this.#overGrpc?.close();
    for (const connector of this.#others) connector.close();
    await this.run(this.gateway.stop(0));
    await this.#server?.stop(0);
    if (this.options.own !== undefined) return this.cluster.stop();
    this.local.unregister(GATEWAY_ADDRESS);
    this.controller.followers.delete(present(this.#source, 'the metadata'));
    for (const broker of this.cluster.brokers) broker.reset();
  }
}

/** A batch of records with these values. */
export function batchOf(...values: readonly (string | Buffer)[]): Buffer {
  const builder = new BatchBuilder({ compression: 'none', maxBytes: 10_000_000, maxBatchBytes: 10_000_000 });
  for (const value of values) builder.tryAppend({ key: null, value: Buffer.from(value), headers: [], timestamp: 1000 });
  return builder.build();
}

export function batchEntry(topic: string, partition: number | undefined, batch: Buffer): v1.ProduceEntry {
  return { topic, partition, payload: { $case: 'batch', batch } };
}

export function recordsEntry(
  topic: string,
  values: readonly string[],
  more: Partial<v1.Record> & { partition?: number } = {},
) {
  const { partition, ...record } = more;
  const records = values.map((value) => v1.Record.create({ value: Buffer.from(value), ...record }));
  return { topic, partition, payload: { $case: 'records' as const, records: { records } } };
}

export function request(...entries: v1.ProduceEntry[]): v1.ProduceRequest {
  return { acks: v1.Acks.ALL, timeoutMs: 0, entries, transactionalId: undefined, requestId: undefined };
}

/** Collects the messages of a stream. */
export class Inbox<In, Out> {
  readonly messages: In[] = [];
  readonly #closed = deferred<BarnabasError | undefined>();
  readonly #waiting: { ready: () => boolean; resolve: () => void }[] = [];

  constructor(readonly stream: MessageStream<In, Out>) {
    stream.handle({
      onMessage: (message) => {
        this.messages.push(message);
        for (const waiter of this.#waiting) if (waiter.ready()) waiter.resolve();
      },
      onClose: (error) => this.#closed.resolve(error),
    });
  }

  get closed(): Promise<BarnabasError | undefined> {
    return this.#closed.promise;
  }

  until(ready: () => boolean): Promise<void> {
    return ready() ? Promise.resolve() : new Promise((resolve) => this.#waiting.push({ ready, resolve }));
  }
}

/** Waits for enough event loop turns that all in-process messages have arrived. */
export async function settled(): Promise<void> {
  for (let turn = 0; turn < 50; turn += 1) await new Promise((resolve) => setImmediate(resolve));
}
