/**
 * A real controller and real brokers on in-memory disks and the in-process network, for the unit tests of roles. A test
 * can intercept any call to a node, and write any record to the metadata log.
 */
import { brokerConfig, createBroker } from '@barnabas/broker';
import { noMetrics, present, SeededRandom, silentLogger } from '@barnabas/common';
import { systemClock, systemTimers } from '@barnabas/common/system';
import { controllerConfig, createController } from '@barnabas/controller';
import type { ControllerRuntime } from '@barnabas/controller';
import { openLogManager } from '@barnabas/log';
import type { LogManager } from '@barnabas/log';
import { MetadataDelta, randomUuid } from '@barnabas/metadata';
import type { MetadataImage, MetadataSource } from '@barnabas/metadata';
import { internal } from '@barnabas/protocol';
import { createConnector, LocalNetwork } from '@barnabas/rpc';
import type { Connector, Environment, Handlers, Limits, Role, ServiceDefinition } from '@barnabas/rpc';
import { MemoryStoreFactory } from '@barnabas/store';
import { until } from './until.js';

export const CLUSTER_ID = 'test-cluster-000000000';
export const CONTROLLER_ADDRESS = 'controller.invalid:7800';
export const brokerAddress = (id: number): string => `broker-${id}.invalid:7700`;

type Config = Readonly<Record<string, unknown>>;
type RecordBody = NonNullable<internal.MetadataRecord['record']>;
type RequestOf<S extends ServiceDefinition, Method extends keyof S['methods']> = ReturnType<
  S['methods'][Method]['requestType']['decode']
>;
type AnyHandlers = Record<string, (...parameters: unknown[]) => unknown>;

/** A partition of a new topic. By default, its leader is its only replica. */
export interface Placement {
  readonly leader: number;
  readonly replicas?: number[];
  readonly isr?: number[];
}

const environmentOf = (seed: number): Environment => ({
  clock: systemClock,
  timers: systemTimers,
  random: new SeededRandom(seed),
  logger: silentLogger,
  metrics: noMetrics,
});

/** A role that is served on the in-process network. */
abstract class MemoryNode {
  abstract readonly role: Role;
  /** By service name. */
  readonly #intercepted = new Map<string, AnyHandlers>();

  constructor(
    private readonly network: LocalNetwork,
    readonly address: string,
    private readonly limits?: Partial<Limits>,
  ) {}

  /** Replaces handlers for all later calls. `replace` gets the current ones, and may delegate to them. */
  intercept<S extends ServiceDefinition>(definition: S, replace: (next: Handlers<S>) => Partial<Handlers<S>>): void {
    const next = this.#handlersOf(definition.fullName);
    this.#intercepted.set(definition.fullName, { ...next, ...replace(next as Handlers<S>) } as AnyHandlers);
  }

  /** Returns a list that grows by the request of each later call of a unary method. */
  record<S extends ServiceDefinition, Method extends keyof S['methods'] & string>(
    definition: S,
    method: Method,
  ): RequestOf<S, Method>[] {
    const requests: RequestOf<S, Method>[] = [];
    this.#before(definition, method, (request) => requests.push(request as RequestOf<S, Method>));
    return requests;
  }

  /** Rejects the next calls of a unary method, one with each error. */
  rejectNext<S extends ServiceDefinition>(
    definition: S,
    method: keyof S['methods'] & string,
    ...errors: Error[]
  ): void {
    this.#before(definition, method, () => {
      const error = errors.shift();
      if (error !== undefined) throw error;
    });
  }

  /** Serves the role's services. The constructor of a subclass calls it. */
  connect(): void {
    const services = this.role.services.map((service) => {
      const { fullName, methods } = service.definition;
      const dispatch =
        (name: string) =>
        (...parameters: unknown[]) =>
          this.#handlersOf(fullName)[name]?.(...parameters);
      return { ...service, handlers: Object.fromEntries(Object.keys(methods).map((name) => [name, dispatch(name)])) };
    });
    this.network.register(this.address, services, { limits: this.limits });
  }

  /** Ends all calls and interceptions, and serves the role again. */
  reset(): void {
    this.disconnect();
    this.#intercepted.clear();
    this.connect();
  }

  /** Breaks and rejects all calls to the node, which keeps running. */
  disconnect(): void {
    this.network.unregister(this.address);
  }

  start(): Promise<void> {
    const [host = '', port] = this.address.split(':');
    return this.role.start({ host, port: Number(port) });
  }

  async stop(graceMs = 1000): Promise<void> {
    await this.role.stop(graceMs);
    this.disconnect();
  }

  #before({ fullName }: ServiceDefinition, method: string, run: (request: unknown) => void): void {
    const next = this.#handlersOf(fullName);
    const handler = async (request: unknown, context: unknown): Promise<unknown> => {
      run(request);
      return next[method]?.(request, context);
    };
    this.#intercepted.set(fullName, { ...next, [method]: handler });
  }

  #handlersOf(name: string): AnyHandlers {
    const own = this.role.services.find(({ definition }) => definition.fullName === name);
    return this.#intercepted.get(name) ?? (present(own, `the service ${name}`).handlers as AnyHandlers);
  }
}

export class MemoryController extends MemoryNode {
  readonly role: Role;
  /** The nodes for which a write waits. */
  readonly followers = new Set<MetadataSource>();
  readonly #random = new SeededRandom(1);
  #runtime: ControllerRuntime | undefined;

  constructor(cluster: MemoryCluster, config: Config) {
    super(cluster.network, CONTROLLER_ADDRESS);
    this.role = createController({
      config: controllerConfig.parse({
        'node.id': 0,
        'cluster.id': CLUSTER_ID,
        'metadata.log.dir': 'metadata',
        'auto.create.topics.enable': false,
        // A busy machine must not fence a broker.
        'broker.session.timeout.ms': 600_000,
        ...config,
      }),
      environment: environmentOf(0),
      connector: cluster.connector,
      store: new MemoryStoreFactory(),
      observer: (runtime) => (this.#runtime = runtime),
    });
    this.connect();
  }

  get image(): MetadataImage {
    return present(this.#runtime, 'the runtime').timeline.committed;
  }

  /** Commits the records as one unit, without the controller's checks. Resolves when all followers have applied it. */
  async write(...bodies: RecordBody[]): Promise<void> {
    await this.commit(...bodies);
    await this.applied();
  }

  /** Like `write`, but does not wait for the followers. */
  commit(...bodies: RecordBody[]): Promise<void> {
    const unit = bodies.map((record) => ({ record }));
    return present(this.#runtime, 'the runtime').submit((image) => {
      const delta = new MetadataDelta(image);
      for (const record of unit) delta.replay(record);
      const next = delta.apply({ offset: image.offset + unit.length, term: image.term });
      return { units: [unit], image: next, response: undefined };
    }, Number.MAX_SAFE_INTEGER);
  }

  /** Resolves when all followers have applied everything that is committed. */
  async applied(): Promise<void> {
    const { offset } = this.image;
    await until(() => [...this.followers].every(({ image }) => image.offset >= offset));
  }

  /** Replaces a topic of the same name. A number is a leader. Returns the topic's id. */
  async createTopic(name: string, partitions: readonly (Placement | number)[], config: Config = {}): Promise<string> {
    const topicId = randomUuid(this.#random);
    const replaced = this.image.topics.named(name)?.id;
    await this.write(
      ...(replaced === undefined ? [] : [{ $case: 'removeTopic', removeTopic: { topicId: replaced } } as const]),
      { $case: 'topic', topic: { name, topicId } },
      ...partitions.map((placement, partition): RecordBody => {
        const {
          leader,
          replicas = [leader],
          isr = [leader],
        }: Placement = typeof placement === 'number' ? { leader: placement } : placement;
        return {
          $case: 'partition',
          partition: internal.PartitionRecord.create({ topicId, partition, leader, replicas, isr }),
        };
      }),
      ...Object.entries(config).map(([key, value]) => configRecord('TOPIC', name, key, String(value))),
    );
    return topicId;
  }

  deleteTopic(topic: string): Promise<void> {
    return this.write({ $case: 'removeTopic', removeTopic: { topicId: this.#idOf(topic) } });
  }

  /** A leader of -1 is none. Any leader starts a new epoch. */
  changePartition(topic: string, partition: number, change: Partial<Placement>): Promise<void> {
    const { leader, isr, replicas } = change;
    const ids = { isr: isr && { ids: isr }, replicas: replicas && { ids: replicas } };
    return this.write({
      $case: 'partitionChange',
      partitionChange: { topicId: this.#idOf(topic), partition, leader, ...ids },
    });
  }

  setConfig(topic: string, key: string, value: string): Promise<void> {
    return this.write(configRecord('TOPIC', topic, key, value));
  }

  /** `broker` is an id, or empty for all. */
  setBrokerConfig(broker: string, key: string, value: string): Promise<void> {
    return this.write(configRecord('BROKER', broker, key, value));
  }

  setFeatureLevel(name: string, level: number): Promise<void> {
    return this.write({ $case: 'featureLevel', featureLevel: { name, level } });
  }

  /** `topic` is a name or an id. */
  #idOf(topic: string): string {
    const { topics } = this.image;
    return present(topics.named(topic) ?? topics.withId(topic), `the topic ${topic}`).id;
  }
}

function configRecord(type: 'TOPIC' | 'BROKER', resourceName: string, key: string, value: string): RecordBody {
  return {
    $case: 'config',
    config: { resourceType: internal.ConfigRecordResourceType[type], resourceName, key, value },
  };
}

export interface MemoryBrokerOptions {
  readonly config?: Config;
  readonly disks?: MemoryStoreFactory;
  readonly environment?: Partial<Environment>;
  readonly interBrokerListener?: string;
  /** The limits of the calls that it serves. */
  readonly limits?: Partial<Limits>;
}

export class MemoryBroker extends MemoryNode {
  readonly role: Role;
  readonly disks: MemoryStoreFactory;
  /** Set once the broker has opened them. */
  logs: LogManager | undefined;
  #source: MetadataSource | undefined;

  constructor(
    readonly cluster: MemoryCluster,
    readonly id: number,
    { config, disks = new MemoryStoreFactory(), environment, interBrokerListener, limits }: MemoryBrokerOptions = {},
  ) {
    super(cluster.network, brokerAddress(id), limits);
    this.disks = disks;
    this.role = createBroker({
      config: brokerConfig.parse({
        'node.id': id,
        'log.dir': 'logs',
        'controller.quorum.voters': `0@${CONTROLLER_ADDRESS}`,
        ...config,
      }),
      environment: { ...environmentOf(cluster.brokers.push(this)), ...environment },
      connector: cluster.connector,
      interBrokerListener,
      onMetadata: (source) => (this.#source = source),
      openLogs: async (options) => (this.logs = await openLogManager({ ...options, factory: disks })),
    });
    this.connect();
  }

  override async start(): Promise<void> {
    await super.start();
    this.cluster.controller.followers.add(present(this.#source, 'the metadata'));
  }

  override stop(graceMs?: number): Promise<void> {
    this.cluster.controller.followers.delete(present(this.#source, 'the metadata'));
    return super.stop(graceMs);
  }
}

export class MemoryCluster {
  readonly connector: Connector;
  readonly controller: MemoryController;
  /** All that were ever created, in order. */
  readonly brokers: MemoryBroker[] = [];

  private constructor(
    config: Config,
    readonly network: LocalNetwork,
  ) {
    this.connector = createConnector({ local: network });
    this.controller = new MemoryController(this, config);
  }

  /** Starts a controller with this configuration. Add brokers with `new MemoryBroker`. */
  static async start(config: Config = {}, network = new LocalNetwork()): Promise<MemoryCluster> {
    const cluster = new MemoryCluster(config, network);
    await cluster.controller.start();
    return cluster;
  }

  /** Stops the controller first, so that the brokers need not hand over their partitions. */
  async stop(): Promise<void> {
    await this.controller.stop(0);
    await Promise.all(this.brokers.map((broker) => broker.stop(0)));
    this.connector.close();
  }
}
