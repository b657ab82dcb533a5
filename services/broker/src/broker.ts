/**
 * The broker role. It follows the metadata log, hosts its assigned replicas, serves the partitions that it leads, and
 * maintains its registration with the controller (lifecycle/lifecycle.ts).
 *
 * Startup:
 *   follow metadata -> learn the cluster id -> lock and open the log directory -> register -> get unfenced
 *   -> move stray logs aside -> serve
 * Shutdown:
 *   end group members' streams -> request a controlled shutdown -> reject new entries, end reads and watches,
 *   stop reading produce streams -> wait until all appends are stable and acknowledged -> abort the rest -> close logs
 *
 * An invariant violation, or a permanent rejection by the controller, terminates the role (`failed`). A failed log
 * takes only its own partition offline.
 */
import { BUILD_VERSION } from '@barnabas/common/build-info';
import { DestructionRule, deferred } from '@barnabas/common';
import { openLogDisks } from '@barnabas/log';
import { LogReaders } from '@barnabas/api/log';
import { configuredBroker } from '@barnabas/metadata';
import type { MetadataImage, MetadataSource } from '@barnabas/metadata';
import { ControllerClient, ControllerDirectory, MetadataFollower, PeerSurvey } from '@barnabas/metadata/follower';
import {
  adminForwarder,
  createMetadataService,
  delegationTokens,
  historyService,
  requireMetadata,
  telemetry,
} from '@barnabas/api';
import type { LocalLinks, MetadataService } from '@barnabas/api';
import { BarnabasError, toBarnabasError, v1 } from '@barnabas/protocol';
import { serverEnvironment, service } from '@barnabas/rpc';
import type {
  BoundAddress,
  Connector,
  Environment,
  NotReady,
  Role,
  ServerEnvironment,
  ServiceRegistration,
} from '@barnabas/rpc';
import { makeSchemasTopic, schemaService, SchemaRegistry } from '@barnabas/schemas/registry';
import type { ObjectStore } from '@barnabas/store';
import { RoutedShares, SubscribeMetrics, SubscribeService, TransactService } from '@barnabas/api/subscribe';
import { NodeRouting } from '@barnabas/api/routing';
import { brokerConfigEntries, logDirectories } from './config.js';
import type { BrokerConfig } from './config.js';
import { orderCoordinatorWrites } from './handlers/coordinator-writes.js';
import type { Assignor } from './group/core/index.js';
import { loadAssignors } from './group/assignor-modules.js';
import { groupService } from './group/group-service.js';
import type { JoinTransaction } from './group/handlers/commit-offsets.js';
import { localReplicas } from './replication/describe-replicas.js';
import { localLogDirs } from './handlers/log-dirs.js';
import type { ProducerIdBlock } from './produce/init-producer-id.js';
import { BrokerHistory } from './history/broker-history.js';
import { loginService } from './handlers/redeem-scram-exchange.js';
import { auditService } from './handlers/append-audit-records.js';
import { logService } from './handlers/log-service.js';
import type { Serving } from './handlers/log-service.js';
import { repairHandlers } from './repair/repair-handlers.js';
import { ReplicaPeers } from './repair/replica-peers.js';
import { replicationService } from './handlers/replication-service.js';
import { brokerStreams } from './replication/broker-streams.js';
import type { LinkAccess, OpenKafkaLink } from './mirror/source-cluster.js';
import { ReplicaNode } from './replica-node.js';
import type { ChangeCoordinator, OpenLogs } from './assembly/options.js';
import { internalTopicGoals } from './coordinator/internal-topic.js';
import { DiskReports } from './disks/disk-reports.js';
import { endpointsOf } from './lifecycle/endpoints.js';
import { BrokerClock } from './lifecycle/broker-clock.js';
import { BrokerReadiness } from './lifecycle/readiness.js';
import { whenInSync } from './lifecycle/startup-readiness.js';
import { BrokerLifecycle } from './lifecycle/lifecycle.js';
import { MetadataCopy } from './metadata/metadata-copy.js';
import { ReplicaPublisher } from './replicas/replica-publisher.js';
import { BrokerMetrics } from './metrics/broker-metrics.js';
import { TenantMeter } from './tenants/tenant-meter.js';
import { TopicConfigs } from './metadata/topic-configs.js';
import { localShares } from './share/share-service.js';
import { transactionServices } from './transaction/transaction-service.js';
import { notServingError, registeringError, stoppingError } from './lifecycle/not-available.js';

export interface BrokerOptions {
  readonly config: BrokerConfig;
  readonly environment: Environment;
  /** Called for each topic that is created automatically at this role's request. */
  readonly onAutoCreated?: (topic: string) => void;
  /** Called once, to give the caller access to the role's metadata. */
  readonly onMetadata?: (source: MetadataSource) => void;
  /** Connects to brokers, and also to controllers unless `controllers` is set. */
  readonly connector: Connector;
  /** Connects to controllers, if they need a different connector than brokers. */
  readonly controllers?: Connector;
  /** inter.broker.listener.name, if set: the listener through which nodes reach brokers. */
  readonly interBrokerListener?: string | undefined;
  /** Endpoints to register in addition to those of the broker's listeners. */
  readonly endpoints?: () => readonly { readonly name: string; readonly host: string; readonly port: number }[];
  /** Defaults to LevelDB under log.dir. */
  readonly openLogs?: OpenLogs;
  /** When log directories were last written to. Starts the clock's history if an earlier release has stored none. */
  readonly lastWriteMs?: (directories: readonly string[]) => number | undefined;
  /** Tiered storage for older segments: remote.log.storage.location. */
  readonly objects?: ObjectStore;
  /** Connects mirrors to Apache Kafka clusters. If absent, such links are rejected. */
  readonly kafkaLink?: OpenKafkaLink;
  /** Replaces the network and the files that links use. By default they use gRPC and the file system. */
  readonly linkAccess?: LinkAccess;
  /** Overrides the group coordinator's options. The simulator uses it to inject bugs. */
  readonly coordinator?: ChangeCoordinator;
  /** Sample disks and groups every 30 seconds for HistoryService. Traffic is counted regardless. */
  readonly samplesHistory?: boolean;
  /** Where the broker keeps its copy of the metadata. If absent, it keeps none. */
  readonly metadataCopies?: Pick<ObjectStore, 'put' | 'read'>;
  /** Request producer ids before they are needed, so that producers can start without a controller quorum. */
  readonly reservesProducerIds?: boolean;
  /** barnabas.dns.cache.ms. */
  readonly dnsCacheMs?: number;
  /** Observes the role's internal state. */
  readonly observer?: BrokerObserver;
}

/** Read-only hooks that let the simulator inspect a running broker. */
export interface BrokerObserver {
  /** Called once, before the broker starts following the metadata log. */
  onMetadata(source: MetadataSource): void;
  /** Called once, when the log directory is open. */
  onNode(node: ReplicaNode): void;
}

/** Shares of the shutdown grace period: first for controlled shutdown, then for draining requests in flight. */
const CONTROLLED_SHUTDOWN_FRACTION = 0.6;
const DRAIN_FRACTION = 0.3;
/**
 * A clean close avoids log recovery, so it may outlast a short grace period. The limit keeps a dead disk from blocking
 * shutdown forever.
 */
const MIN_CLOSE_MS = 2_000;
/** How long a transactional offset commit waits for the transaction coordinator. */
const JOIN_TRANSACTION_MS = 10_000;

export function createBroker(options: BrokerOptions): Role {
  return new Broker(options);
}

class Broker implements Role {
  readonly name = 'broker';
  readonly services: readonly ServiceRegistration[];
  readonly failed: Promise<never>;
  readonly #failure = deferred<never>();
  readonly #environment: ServerEnvironment;
  readonly #clock: BrokerClock;
  readonly #metrics: BrokerMetrics;
  readonly #tenants: TenantMeter;
  readonly #history: BrokerHistory;
  readonly #configs: TopicConfigs;
  readonly #publisher: ReplicaPublisher;
  readonly #follower: MetadataFollower;
  readonly #controller: ControllerClient;
  readonly #controllers: ControllerDirectory;
  readonly #copy: MetadataCopy | undefined;
  readonly #metadataService: MetadataService;
  readonly #lifecycle: BrokerLifecycle;
  readonly #readiness: BrokerReadiness;
  readonly #readers = new LogReaders(() => this.#requireServing().reads);
  /** Routes the fetches and offset commits of group members' streams to any broker in the cluster. */
  readonly #routing: NodeRouting;
  readonly #subscribe: SubscribeService;
  readonly #transact: TransactService;
  readonly #shares: RoutedShares;
  readonly #schemas: SchemaRegistry;
  readonly #repair = repairHandlers(
    () => this.#node,
    () => this.#follower.image,
  );
  /** Set once the log directory is open. */
  #node: ReplicaNode | undefined;
  #isServing = false;
  #starting: Promise<void> | undefined;
  #safeToStop: Promise<void> | undefined;
  #handedOver: Promise<void> | undefined;
  #stopping: Promise<void> | undefined;

  constructor(private readonly options: BrokerOptions) {
    const { config, connector, interBrokerListener } = options;
    const toControllers = options.controllers ?? connector;
    const nodeId = config['node.id'];
    const controllers = ControllerDirectory.of(config);
    const environment = serverEnvironment(options.environment);
    const logger = environment.logger.child({ role: 'broker', nodeId });
    const { timers, random, metrics } = environment;
    const clock = new BrokerClock({
      clock: environment.clock,
      logger,
      trustDelayMs: () => this.#configs.clockTrustDelayMs,
    });
    this.#clock = clock;
    metrics.sampled(
      {
        name: 'barnabas_clock_suspect',
        help: "1 while the broker's system clock has jumped or differs from the cluster's.",
      },
      () => Number(clock.isSuspect),
    );
    const configured = configuredBroker(nodeId, brokerConfigEntries(config));
    this.#environment = { ...environment, logger, clock };
    this.failed = this.#failure.promise;
    // The program that runs the role awaits `failed`. If nothing does, the rejection must not crash the process.
    this.failed.catch(() => {});
    this.#configs = new TopicConfigs(configured);
    this.#publisher = new ReplicaPublisher(nodeId, this.#configs);
    this.#controller = new ControllerClient({
      connector: toControllers,
      controllers,
      clock,
      timers,
      random,
      logger,
      onAutoCreated: options.onAutoCreated,
    });
    this.#follower = new MetadataFollower({ connector: toControllers, controllers, nodeId, timers, random, logger });
    const source = this.#follower;
    this.#tenants = new TenantMeter({ clock, metrics, image: () => source.image, driver: () => this.#node?.driver });
    this.#history = new BrokerHistory(nodeId, clock);
    this.#metrics = new BrokerMetrics(metrics, this.#tenants, this.#history);
    this.#metadataService = createMetadataService({ source, controllers, controller: this.#controller, clock });
    this.#controllers = controllers;
    this.#copy =
      options.metadataCopies &&
      new MetadataCopy({
        nodeId,
        files: options.metadataCopies,
        logConfigIn: (image, topic) => this.#configs.logConfigIn(image, topic),
        rule: new DestructionRule(this.#environment),
        timers,
        logger,
      });
    if (this.#copy !== undefined) this.#follower.addPublisher(this.#copy);
    // Replicas first: a client that learns here that this broker leads a partition must find its leader ready.
    this.#follower.addPublisher(this.#publisher);
    this.#follower.addPublisher(this.#tenants);
    this.#follower.addPublisher({ name: 'groups', publish: (changes) => this.#node?.metadataChanged(changes) });
    this.#routing = new NodeRouting({
      source,
      controller: this.#controller,
      connector,
      interBrokerListener,
      environment: this.#environment,
      requestTimeoutMs: config['request.timeout.ms'],
    });
    this.#subscribe = new SubscribeService({
      router: this.#routing.router,
      metrics: new SubscribeMetrics(metrics, 'broker'),
      rack: config['broker.rack'] ?? undefined,
      bufferBytes: config['barnabas.fetch.stream.buffer.bytes'],
      maxMessageBytes: config['fetch.max.bytes'],
      onFault: this.#fail,
    });
    this.#transact = new TransactService({ router: this.#routing.router, onFault: this.#fail });
    this.#shares = new RoutedShares({
      router: this.#routing.router,
      local: localShares({
        router: this.#routing.router,
        random,
        onFault: this.#fail,
        sessionTimeoutMs: () => this.#lifecycle.sessionTimeoutMs,
        coordinator: () => (this.#isServing ? this.#node?.shares?.coordinator : undefined),
      }),
    });
    const makeTopic = () => makeSchemasTopic({ source, controller: this.#controller });
    this.#schemas = new SchemaRegistry({ router: this.#routing.router, makeTopic });
    this.#follower.addPublisher(this.#routing.view);
    this.#follower.addPublisher(this.#metadataService.publisher);
    options.observer?.onMetadata(source);
    options.onMetadata?.(source);
    this.#lifecycle = this.#makeLifecycle();
    this.#readiness = this.#makeReadiness();
    const replicas = localReplicas({
      brokerId: nodeId,
      clock,
      timers,
      driver: () => this.#node?.driver,
      mirror: (partition) => this.#node?.mirrors?.progress(partition),
    });
    const notStarted = { sourceClusterId: '', problems: ["The link's coordinator is starting"] };
    const links: LocalLinks = {
      brokerId: nodeId,
      status: (link) => this.#node?.mirrors?.status(link) ?? notStarted,
      cannotFollow: async (link, topics) => {
        const { mirrors } = this.#node ?? {};
        if (mirrors === undefined) throw notServingError();
        return mirrors.cannotFollow(link, topics);
      },
    };
    this.services = [
      logService(() => this.#requireServing(), this.#readers, clock, this.#fail, this.#routing.view),
      loginService(clock),
      auditService(() => this.#requireServing().produce, clock, this.#fail),
      groupService(
        () => (this.#isServing ? this.#node?.groups : undefined),
        this.#fail,
        this.#subscribe.handler,
        this.#joinTransaction,
        timers,
      ),
      ...transactionServices(
        () => (this.#isServing ? this.#node?.transactions : undefined),
        this.#transact.handlers,
        this.#fail,
      ),
      service(v1.ShareServiceDefinition, this.#shares.handlers, this.#fail),
      schemaService(this.#schemas, this.#fail),
      this.#metadataService.registration,
      replicationService(() => (this.#isServing ? this.#node : undefined), this.#repair, timers, this.#fail),
      adminForwarder({
        source,
        controller: this.#controller,
        connector,
        interBrokerListener,
        broker: configured,
        memory: this.#environment.memory,
        replicas,
        logDirs: localLogDirs({
          brokerId: nodeId,
          source,
          logs: () => this.#node?.logs,
          stalls: () => this.#node?.cleanup.stalls() ?? [],
          isCordoned: (directory) => this.#configs.isCordoned(directory),
        }),
        links,
      }),
      delegationTokens({
        source,
        controller: this.#controller,
        clock,
        maxLifetimeMs: config['delegation.token.max.lifetime.ms'],
        expiryTimeMs: config['delegation.token.expiry.time.ms'],
      }),
      telemetry({ source, clock, metrics }),
      historyService({ source, connector, interBrokerListener, history: this.#history }),
    ].map((registration) => this.#requireMetadata(orderCoordinatorWrites(registration, { clock, nodeId, source })));
  }

  /** Guards the calls that this broker routes as a gateway does. Its own partitions' calls wait for `#isServing`. */
  #requireMetadata(registration: ServiceRegistration): ServiceRegistration {
    const source = this.#follower;
    // The first image may come from a controller that is replaying its log. One with this registration cannot.
    const isCurrent = ({ brokers }: MetadataImage): boolean =>
      brokers.get(this.options.config['node.id'])?.incarnationId === this.#lifecycle.incarnationId;
    switch (registration.definition.fullName) {
      case v1.TransactionServiceDefinition.fullName:
        return requireMetadata(registration, { source, isCurrent, methods: Object.keys(this.#transact.handlers) });
      case v1.GroupServiceDefinition.fullName:
        return requireMetadata(registration, { source, methods: ['subscribe'] });
      case v1.ShareServiceDefinition.fullName:
        // Other nodes forward these calls, and must be able to look for the new coordinator at once.
        return requireMetadata(registration, { source, maxWaitMs: 0 });
      case v1.SchemaServiceDefinition.fullName:
        return requireMetadata(registration, { source });
      default:
        return registration;
    }
  }

  #requireServing(): Serving {
    if (!this.#isServing || this.#node === undefined) throw notServingError();
    return this.#node.serving;
  }

  start(bound: BoundAddress): Promise<void> {
    this.#starting ??= this.#start(bound);
    return this.#starting;
  }

  ready(): Promise<void> {
    return whenInSync({
      nodeId: this.options.config['node.id'],
      source: this.#follower,
      timeoutMs: this.options.config['barnabas.ready.timeout.ms'],
      logger: this.#environment.logger,
    });
  }

  checkReadiness(): Promise<NotReady | undefined> {
    return this.#readiness.check();
  }

  stop(graceMs: number): Promise<void> {
    this.#stopping ??= this.#stop(graceMs);
    return this.#stopping;
  }

  waitUntilSafeToStop(graceMs: number): Promise<void> {
    this.#safeToStop ??= this.#waitUntilSafeToStop(graceMs);
    return this.#safeToStop;
  }

  handOver(graceMs: number): Promise<void> {
    this.#handedOver ??= this.#handOver(graceMs);
    return this.#handedOver;
  }

  async #start(bound: BoundAddress): Promise<void> {
    const assignors = await loadAssignors(this.options.config['group.consumer.assignors'], this.#environment.logger);
    if (this.#copy !== undefined) this.#controllers.learnRecoveryEpoch(await this.#copy.load());
    this.#follower.failed.catch(this.#fail);
    const id = this.options.config['node.id'];
    this.#follower.start({ role: v1.NodeRole.BROKER, id, address: '', version: BUILD_VERSION });
    await this.#metadataLoaded();
    const node = await this.#openNode(assignors);
    const { clusterId } = this.#follower.image;
    const { interBrokerListener } = this.options;
    const endpoints = endpointsOf(this.options.config, bound, interBrokerListener);
    if (interBrokerListener !== undefined && !endpoints.some(({ name }) => name === interBrokerListener)) {
      this.#environment.logger.warn(
        'Inter-broker listener is not advertised; other brokers will use a different listener',
        {
          'inter.broker.listener.name': interBrokerListener,
          advertised: endpoints.map(({ name }) => name),
          action: 'add it to advertised.listeners',
        },
      );
    }
    const others = (this.options.endpoints?.() ?? []).map((endpoint) => ({ ...endpoint }));
    if (this.options.dnsCacheMs !== undefined) await this.#readiness.waitForDnsCaches(this.options.dnsCacheMs);
    this.#assertStarting();
    const previousRun = this.#copy && (await this.#copy.examine(node.logs, this.#follower.image));
    await this.#lifecycle.start([...endpoints, ...others], clusterId, node, previousRun);
    await node.begin(this.#copy && (await this.#copy.begin(this.#follower.image, this.#lifecycle.wasMetadataOlder)));
    if (this.options.reservesProducerIds === true) await node.serving.producerIds.keepReserve();
    this.#assertStarting();
    this.#isServing = true;
    this.#environment.logger.info('Started broker', { clusterId });
  }

  async #metadataLoaded(): Promise<void> {
    const { timers } = this.#environment;
    const timeoutMs = this.options.config['initial.broker.registration.timeout.ms'];
    const timeout = deferred<never>();
    const timer = timers.after(timeoutMs, () =>
      timeout.reject(
        new BarnabasError(
          'BROKER_NOT_AVAILABLE',
          `No controller responded within ${timeoutMs} ms. Check that the controllers are running, and check controller.quorum.voters or controller.quorum.bootstrap.servers.`,
        ),
      ),
    );
    try {
      await Promise.race([this.#follower.ready, timeout.promise]);
    } finally {
      timer.cancel();
    }
  }

  async #openNode(assignors: readonly Assignor[]): Promise<ReplicaNode> {
    this.#assertStarting();
    const { config, openLogs = openLogDisks, coordinator, objects, kafkaLink, linkAccess } = this.options;
    const lastWriteMs = this.options.lastWriteMs?.(logDirectories(config));
    this.#node = await ReplicaNode.open({
      config,
      newDirectoryId: this.#lifecycle.incarnationId,
      openLogs,
      ...(coordinator === undefined ? {} : { coordinator }),
      ...(objects === undefined ? {} : { objects }),
      kafkaLink,
      linkAccess,
      assignors,
      confirmLeadership: (sinceMs) => this.#lifecycle.confirmLeadership(sinceMs),
      reportDisks: () => this.#lifecycle.reportNow(),
      environment: this.#environment,
      configs: this.#configs,
      publisher: this.#publisher,
      follower: this.#follower,
      metrics: this.#metrics,
      tenants: this.#tenants,
      ...(this.options.samplesHistory === true && { history: this.#history }),
      schemas: this.#schemas,
      allocateProducerIds: this.#allocateProducerIds,
      router: this.#routing.router,
      mirrorController: this.#controller,
      controller: this.#controller,
      peers: new ReplicaPeers({
        nodeId: config['node.id'],
        timeoutMs: config['barnabas.log.repair.timeout.ms'],
        image: () => this.#follower.image,
        connector: this.options.connector,
        interBrokerListener: this.options.interBrokerListener,
        readLocal: this.#repair.readRange,
      }),
      replication: {
        openStream: brokerStreams(
          this.options.connector,
          this.#environment.timers,
          () => this.#follower.image,
          this.options.interBrokerListener,
        ),
        controller: this.#controller,
        brokerEpoch: () => this.#lifecycle.currentEpoch,
      },
      onFault: this.#fail,
    });
    this.#clock.restore(this.#node.logs.identity?.mark?.clock, lastWriteMs);
    this.#assertStarting();
    this.options.observer?.onNode(this.#node);
    return this.#node;
  }

  #assertStarting(): void {
    if (this.#safeToStop !== undefined) throw new BarnabasError('BROKER_NOT_AVAILABLE', 'The broker was stopped');
  }

  async #waitUntilSafeToStop(graceMs: number): Promise<void> {
    this.#environment.logger.info('Stopping broker', { graceMs });
    const waitMs = Math.min(this.options.config['barnabas.shutdown.wait.ms'], graceMs / 2);
    if (waitMs > 0 && this.#isServing) await this.#readiness.waitUntilSafeToStop(waitMs);
  }

  async #handOver(graceMs: number): Promise<void> {
    // End these streams first, so that their clients resume elsewhere while this broker hands over its leaderships.
    this.#subscribe.stop(stoppingError());
    this.#transact.stop(stoppingError());
    this.#shares.stop(stoppingError());
    // Without a controller, nobody can take over the leaderships.
    if (this.#isServing && this.options.config['controlled.shutdown.enable'] && !this.#controller.isLeaderless) {
      await this.#lifecycle.leave(graceMs * CONTROLLED_SHUTDOWN_FRACTION, () => this.#controller.isLeaderless);
    }
    await this.#drain(graceMs * DRAIN_FRACTION);
  }

  async #stop(totalGraceMs: number): Promise<void> {
    const { logger, clock } = this.#environment;
    const startMs = clock.monotonic();
    await this.waitUntilSafeToStop(totalGraceMs);
    const graceMs = totalGraceMs - Math.min(totalGraceMs / 2, clock.monotonic() - startMs);
    await this.handOver(graceMs);
    this.#isServing = false;
    await this.#lifecycle.stop();
    await this.#schemas.close();
    this.#routing.close();
    this.#follower.stop();
    // A startup in progress notices the shutdown, and fails along with whatever it was waiting for.
    await this.#starting?.catch(() => {});
    if (this.#copy !== undefined) await this.#withTimeout(this.#copy.stop(), MIN_CLOSE_MS);
    if (this.#node !== undefined) await this.#withTimeout(this.#node.close(), Math.max(MIN_CLOSE_MS, graceMs));
    logger.info('Stopped broker');
  }

  /** Ends clients' open streams and sends pending responses, so that the server need not wait for its clients. */
  async #drain(timeoutMs: number): Promise<void> {
    const stable = this.#node?.drain();
    const responded = this.#node?.serving.produce.stop(stoppingError());
    this.#readers.stop(stoppingError());
    this.#metadataService.stop();
    await this.#withTimeout(Promise.all([stable, responded]), timeoutMs);
    this.#node?.serving.produce.breakOff(stoppingError());
  }

  /** Resolves when the work completes or the timeout expires. */
  async #withTimeout(work: Promise<unknown>, ms: number): Promise<void> {
    const timedOut = deferred<void>();
    const timer = this.#environment.timers.after(ms, () => timedOut.resolve());
    await Promise.race([work, timedOut.promise]);
    timer.cancel();
  }

  #makeReadiness(): BrokerReadiness {
    const { config, connector, controllers: toControllers = connector, interBrokerListener } = this.options;
    const { clock, logger } = this.#environment;
    const nodeId = config['node.id'];
    const source = this.#follower;
    const survey = new PeerSurvey({
      brokerId: nodeId,
      source,
      controllers: this.#controllers,
      toControllers,
      toBrokers: connector,
      interBrokerListener,
      clock,
    });
    return new BrokerReadiness({
      nodeId,
      source,
      minIsrOf: (topic) => this.#configs.topicConfig(topic)['min.insync.replicas'],
      hasUsableDisk: () =>
        this.#node?.logs.identity?.haveAllFailed !== true && this.#node?.hungDisks.report([])?.areAllHung !== true,
      isolation: async () => (this.#lifecycle.isOutOfContact ? survey.isolation() : undefined),
      hasStaleMetadata: () => this.#lifecycle.hasStaleMetadata,
      isClusterStopping: async () => this.#controller.isLeaderless || survey.areAllBrokersStopping(),
      catchUpTimeoutMs: config['barnabas.ready.timeout.ms'],
      clock,
      logger,
    });
  }

  #makeLifecycle(): BrokerLifecycle {
    const { config } = this.options;
    const { clock, timers, random, logger, probe } = this.#environment;
    const disks = new DiskReports(logDirectories(config), clock);
    return new BrokerLifecycle({
      nodeId: config['node.id'],
      rack: config['broker.rack'] ?? '',
      machine: config['barnabas.machine'] ?? undefined,
      flushIntervalMessages: config['log.flush.interval.messages'],
      controller: this.#controller,
      watch: probe && ((request, signal) => this.#controller.watchBroker(request, signal)),
      source: this.#follower,
      tenants: this.#tenants,
      fullReplicas: () => this.#node?.fullReplicas() ?? [],
      haveAllDisksFailed: () => this.#node?.logs.identity?.haveAllFailed === true,
      stalledDisks: () => this.#node?.hungDisks.report(this.#node.driver.partitions()),
      disks: () => this.#node && disks.next(this.#node.logs),
      internalTopics: internalTopicGoals(config),
      clusterClock: this.#clock,
      heartbeatIntervalMs: config['broker.heartbeat.interval.ms'],
      registrationTimeoutMs: config['initial.broker.registration.timeout.ms'],
      clock,
      timers,
      random,
      logger,
      onFault: this.#fail,
    });
  }

  readonly #joinTransaction: JoinTransaction = async (transaction, groupId) => {
    await this.#node?.gate?.join(transaction, { groupId, timeoutMs: JOIN_TRANSACTION_MS });
  };

  readonly #allocateProducerIds = async (): Promise<ProducerIdBlock> => {
    const { config } = this.options;
    const request = { brokerId: config['node.id'], brokerEpoch: this.#lifecycle.brokerEpoch };
    try {
      return await this.#controller.allocateProducerIds(request, { timeoutMs: config['request.timeout.ms'] });
    } catch (error) {
      // The stale epoch is the broker's. Do not pass the error on, or the producer would treat it as fatal.
      if (toBarnabasError(error).errorName !== 'STALE_BROKER_EPOCH') throw error;
      throw registeringError();
    }
  };

  readonly #fail = (fault: Error): void => {
    if (this.#safeToStop !== undefined) return;
    this.#isServing = false;
    this.#environment.logger.error('Stopping broker because of a fatal error', {
      action: 'restart the broker; if the error recurs, report it with this log line',
      error: fault,
    });
    this.#failure.reject(fault);
  };
}
