/**
 * The gateway role: follows the metadata log and routes the whole public API to leaders. Gateways are stateless, so any
 * number of them may run.
 *
 * Start:  follow metadata and serve HTTP (not ready) -> load the cluster's metadata -> ready.
 * Stop:   not ready -> end readers, member streams and watches, and stop reading produce streams -> respond to the
 *         accepted requests -> abort the rest.
 * The role fails (`failed`) on a broken invariant, or if the controllers belong to another cluster.
 */
import { hostname } from 'node:os';
import { BUILD_VERSION } from '@barnabas/common/build-info';
import { formatAddress } from '@barnabas/common/config';
import { BatchForwarder } from '@barnabas/client/internals';
import { ClusterClock, deferred, InvariantError, messageOf } from '@barnabas/common';
import type { Timer } from '@barnabas/common';
import type { Deferred } from '@barnabas/common';
import type { NamedAddress } from '@barnabas/common/config';
import { startHttpServer } from '@barnabas/common/node';
import type { HttpServer, HttpTls, MetricsPage } from '@barnabas/common/node';
import type { Edge, EdgeParts, EdgePort, MakeEdge } from '@barnabas/edge';
import type { MetadataSource } from '@barnabas/metadata';
import { ControllerClient, ControllerDirectory, MetadataFollower, PeerSurvey } from '@barnabas/metadata/follower';
import {
  LocalServer,
  adminForwarder,
  createMetadataService,
  delegationTokens,
  historyService,
  makeSharedTopic,
  requireMetadata,
  sessionStore,
  telemetry,
} from '@barnabas/api';
import type { CallerAccess, MetadataService, PortAccess } from '@barnabas/api';
import { ProduceHandler, WriteBudget } from '@barnabas/api/log';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { serverEnvironment, service, watchPauses } from '@barnabas/rpc';
import type {
  BoundAddress,
  Connector,
  DynamicServices,
  Environment,
  NotReady,
  Role,
  ServerEnvironment,
  ServiceRegistration,
} from '@barnabas/rpc';
import {
  RoutedShares,
  ServedGroupService,
  SubscribeMetrics,
  SubscribeService,
  TransactService,
} from '@barnabas/api/subscribe';
import { FanOut, NodeRouting, ReadBuffers } from '@barnabas/api/routing';
import { ClockCheck } from './cluster/clock-check.js';
import { GatewaySet } from './cluster/gateway-set.js';
import type { SetMember } from './cluster/gateway-set.js';
import type { GatewayConfig } from './config.js';
import { groupRequests } from './group/group-requests.js';
import { GatewayLogService } from './log-service.js';
import { GatewayMetrics } from './metrics.js';
import { leaderWriters } from './produce/leader-writer.js';
import { RecordQueues } from './produce/record-queues.js';
import { transactionRequests } from './transaction/transaction-requests.js';

export interface GatewayOptions {
  readonly config: GatewayConfig;
  readonly environment: Environment;
  /** Called once with the metadata source that the role follows. */
  readonly onMetadata?: (source: MetadataSource) => void;
  /** Called for each topic that is created automatically at this role's request. */
  readonly onAutoCreated?: (topic: string) => void;
  /** Connects to brokers, and also to controllers unless `controllers` is set. */
  readonly connector: Connector;
  /** Connects to controllers, if they need different settings than brokers. */
  readonly controllers?: Connector;
  /** inter.broker.listener.name, if configured: the listener on which nodes reach brokers. */
  readonly interBrokerListener?: string | undefined;
  /** Renders GET /metrics, for example PrometheusMetrics from @barnabas/common/node. */
  readonly metricsPage?: MetricsPage;
  /** For the HTTP readiness check: returns why another part of the node is not ready, or undefined if all are. */
  readonly notReady?: () => string | undefined;
  /**
   * Authenticates non-gRPC callers. Without it, the console and the HTTP records API are disabled regardless of the
   * configuration.
   */
  readonly callers?: CallerAccess | undefined;
  /** If absent, HTTP is served without TLS. */
  readonly httpTls?: HttpTls | undefined;
  /** Whether to compare the clock with the brokers', and to use their time for timestamps if it is wrong. */
  readonly checksClock?: boolean;
  /** If true, the gateway opens no port and is reachable only through `services`. */
  readonly isEmbedded?: boolean;
  /** Security settings for edge ports. Default: the same as for HTTP. */
  readonly accessAt?: (listener: NamedAddress) => Partial<PortAccess>;
  /** An alias of `callers`. */
  readonly console?: CallerAccess | undefined;
  /** The edges to serve in addition to the log. Default: none. */
  readonly edges?: readonly MakeEdge[];
}

/** The gateway role and the ports that it serves. */
export interface Gateway extends Role {
  readonly name: 'gateway';
  /** Undefined until the gateway has started. */
  readonly httpPort: number | undefined;
  /** Whether the HTTP port serves web pages, such as the console. */
  readonly hasPages?: boolean;
  /** The ports on which this gateway's edges listen. */
  readonly edgePorts: readonly EdgePort[];
  /** Creates a set for a port that advertises other gateways. The caller must join, leave and close it. */
  setOf(member: SetMember): GatewaySet;
}

const CLOCK_CHECK_TIMEOUT_MS = 5000;
const CATCH_UP_MS = 1000;

export function createGateway(options: GatewayOptions): Gateway {
  return new GatewayRole(options);
}

/** A record and its headers. At the default of barnabas.request.max.records, this gives the general request limit. */
const ELEMENTS_PER_RECORD = 10;

class GatewayRole implements Gateway {
  readonly name = 'gateway';
  readonly services: readonly ServiceRegistration[];
  readonly #options: GatewayOptions;
  readonly #environment: ServerEnvironment;
  readonly #clockCheck: ClockCheck | undefined;
  readonly #failure: Deferred<never> = deferred<never>();
  readonly #controller: ControllerClient;
  readonly #follower: MetadataFollower;
  readonly #metadataService: MetadataService;
  readonly #routing: NodeRouting;
  readonly #forwarder: BatchForwarder;
  readonly #records: RecordQueues;
  readonly #produce: ProduceHandler;
  readonly #fanOut: FanOut;
  readonly #logService: GatewayLogService;
  readonly #subscribe: SubscribeService;
  readonly #transact: TransactService;
  readonly #shares: RoutedShares;
  readonly #edges: readonly Edge[];
  readonly #localServer: LocalServer | undefined;
  readonly #survey: PeerSurvey;
  #pauses: Timer | undefined;
  #http: HttpServer | undefined;
  #notReady: string | undefined = 'starting';
  #handedOver: Promise<void> | undefined;
  #stopping: Promise<void> | undefined;

  constructor(options: GatewayOptions) {
    const { config, connector, interBrokerListener } = options;
    const toControllers = options.controllers ?? connector;
    const logger = options.environment.logger.child({ role: 'gateway' });
    const checkedClock =
      options.checksClock === true ? new ClusterClock({ clock: options.environment.clock, logger }) : undefined;
    const environment = serverEnvironment({
      ...options.environment,
      logger,
      clock: checkedClock ?? options.environment.clock,
    });
    const { clock, timers, random } = environment;
    const controllers = ControllerDirectory.of(config);
    this.#options = options;
    this.#environment = environment;
    // The role's owner normally awaits `failed`. If it does not, avoid an unhandled rejection.
    this.#failure.promise.catch(() => {});

    const controller = new ControllerClient({
      connector: toControllers,
      controllers,
      clock,
      timers,
      random,
      logger,
      onAutoCreated: options.onAutoCreated,
    });
    this.#controller = controller;
    this.#follower = new MetadataFollower({
      connector: toControllers,
      controllers,
      nodeId: -1,
      timers,
      random,
      logger,
    });
    this.#survey = new PeerSurvey({
      source: this.#follower,
      controllers,
      toControllers,
      toBrokers: connector,
      interBrokerListener,
      clock,
    });
    this.#metadataService = createMetadataService({ source: this.#follower, controllers, controller, clock });
    this.#routing = new NodeRouting({
      source: this.#follower,
      controller,
      connector,
      interBrokerListener,
      environment,
      requestTimeoutMs: config['request.timeout.ms'],
    });
    options.onMetadata?.(this.#follower);
    const { view, router } = this.#routing;
    this.#clockCheck = checkedClock && this.#makeClockCheck(checkedClock);
    this.#follower.addPublisher(view);
    this.#follower.addPublisher(this.#metadataService.publisher);

    this.#forwarder = new BatchForwarder(router, {
      maxInFlight: MAX_IN_FLIGHT,
      maxRequestSize: MAX_FORWARD_BYTES,
      requestTimeoutMs: config['request.timeout.ms'],
    });
    this.#records = new RecordQueues({
      router,
      forwarder: this.#forwarder,
      configOf: (topic) => view.ownConfig(topic),
      settings: {
        lingerMs: config['linger.ms'],
        batchSize: config['batch.size'],
        compression: config['gateway.compression.type'],
        deliveryTimeoutMs: config['delivery.timeout.ms'],
      },
      messageMaxBytes: config['message.max.bytes'],
    });
    const metrics = new GatewayMetrics(environment.metrics);
    this.#produce = new ProduceHandler({
      logger,
      port: leaderWriters({ router, view, forwarder: this.#forwarder, records: this.#records, clock }),
      limits: {
        maxRequestBytes: config['socket.request.max.bytes'],
        maxRecords: config['barnabas.request.max.records'],
      },
      budget: new WriteBudget({
        totalBytes: config['queued.max.request.bytes'],
        callerBytes: config['buffer.memory'],
        streamBytes: config['barnabas.queued.max.stream.bytes'],
      }),
      clock,
      timers,
      metrics,
      tracer: environment.tracer,
    });
    const buffers = new ReadBuffers({
      streamBytes: config['barnabas.fetch.stream.buffer.bytes'],
      totalBytes: config['barnabas.fetch.buffer.bytes'],
    });
    const rack = config['broker.rack'] ?? undefined;
    this.#fanOut = new FanOut(router, environment.memory, (fault) => this.#fail(fault));
    this.#logService = new GatewayLogService({
      produce: this.#produce,
      fetch: {
        router,
        view,
        metrics,
        buffers,
        fanOut: this.#fanOut,
        rack,
        bufferBytes: config['barnabas.fetch.stream.buffer.bytes'],
        maxSubscriptions: config['barnabas.fetch.max.stream.subscriptions'],
        maxMessageBytes: config['fetch.max.bytes'],
      },
      metrics,
      onFault: (fault) => this.#fail(fault),
    });
    this.#subscribe = new SubscribeService({
      router,
      metrics: new SubscribeMetrics(environment.metrics, 'gateway'),
      buffers,
      fanOut: this.#fanOut,
      rack,
      bufferBytes: config['barnabas.fetch.stream.buffer.bytes'],
      maxMessageBytes: config['fetch.max.bytes'],
      onFault: (fault) => this.#fail(fault),
    });
    this.#transact = new TransactService({ router, onFault: (fault) => this.#fail(fault) });
    this.#shares = new RoutedShares({ router });
    const callers = options.callers ?? options.console;
    const parts: EdgeParts = {
      environment,
      router,
      callers,
      accessAt: options.accessAt ?? (() => ({})),
      hosts: [config['http.host'], ...config['console.allowed.hosts']],
      messageMaxBytes: config['message.max.bytes'],
      localServer: () => this.#localServer,
      services: () => this.services,
      follow: (publisher) => this.#follower.addPublisher(publisher),
      catchUp: () => this.#catchUp(),
      sessions: sessionStore(this.#follower, controller),
      makeTopic: (name) => makeSharedTopic(name, { source: this.#follower, controller }),
      onFault: (error) =>
        logger.error('Gateway component failed; produce and fetch are unaffected', { action: REPORT_ACTION, error }),
    };
    this.#edges = (options.edges ?? []).map((make) => make(parts));
    const groups = { ...groupRequests({ router }), subscribe: this.#subscribe.handler };
    const routed = [
      service(ServedGroupService, groups, (fault) => this.#fail(fault)),
      service(v1.TransactionServiceDefinition, transactionRequests(router, this.#transact), (fault) =>
        this.#fail(fault),
      ),
      service(v1.ShareServiceDefinition, this.#shares.handlers, (fault) => this.#fail(fault)),
      ...this.#edges.flatMap(({ services = [] }) => services),
    ];
    this.services = [
      // Until the metadata is loaded, the view fails each entry of a request.
      { ...this.#logService.registration, maxElements: config['barnabas.request.max.records'] * ELEMENTS_PER_RECORD },
      ...routed.map((registration) => requireMetadata(registration, { source: this.#follower })),
      this.#metadataService.registration,
      adminForwarder({
        source: this.#follower,
        controller,
        connector,
        interBrokerListener,
        memory: environment.memory,
      }),
      delegationTokens({
        source: this.#follower,
        controller,
        clock,
        maxLifetimeMs: config['delegation.token.max.lifetime.ms'],
        expiryTimeMs: config['delegation.token.expiry.time.ms'],
      }),
      telemetry({ source: this.#follower, clock, metrics: environment.metrics }),
      historyService({ source: this.#follower, connector, interBrokerListener }),
    ];
    this.#localServer = callers && new LocalServer(callers, this.services, environment);
  }

  get failed(): Promise<never> {
    return this.#failure.promise;
  }

  get dynamicServices(): DynamicServices | undefined {
    return this.#edges.find(({ dynamicServices }) => dynamicServices !== undefined)?.dynamicServices;
  }

  get httpPort(): number | undefined {
    return this.#http?.port;
  }

  get hasPages(): boolean {
    return (
      this.#http !== undefined && this.#localServer !== undefined && this.#edges.some(({ isFront }) => isFront === true)
    );
  }

  get edgePorts(): readonly EdgePort[] {
    return this.#edges.flatMap(({ port }) => port ?? []);
  }

  setOf(member: SetMember): GatewaySet {
    return new GatewaySet(member, this.#controller, this.#environment);
  }

  async start(bound: BoundAddress): Promise<void> {
    this.#follower.failed.catch((error: unknown) => this.#fail(error));
    this.#pauses = watchPauses(this.#environment.clock, this.#environment.timers);
    this.#follower.start(describeSelf(bound));
    // Serve HTTP while metadata loads, so that health probes reach the gateway from the start.
    const http = this.#options.isEmbedded === true ? undefined : await this.#serveHttp();
    if (this.#handedOver !== undefined) {
      await http?.close();
      throw stopping();
    }
    this.#http = http;
    await this.#follower.ready;
    if (this.#handedOver !== undefined) throw stopping();
    this.#clockCheck?.start();
    const callers = this.#options.callers ?? this.#options.console;
    for (const edge of this.#edges) {
      if (this.#localServer !== undefined && callers !== undefined) await edge.start?.(this.#localServer, callers);
      if (this.#handedOver !== undefined) throw stopping();
    }
    this.#notReady = undefined;
    if (http === undefined) return;
    const { clusterId } = this.#follower.image;
    this.#environment.logger.info('Started gateway', { clusterId, httpPort: http.port });
  }

  async checkReadiness(): Promise<NotReady | undefined> {
    const reason = this.#controller.isLeaderless ? await this.#survey.isolation() : this.#survey.isolationFromBrokers();
    return reason === undefined ? undefined : { reason };
  }

  async #catchUp(): Promise<void> {
    if (this.#controller.isLeaderless) return;
    try {
      const { metadataOffset } = await this.#controller.autoCreateTopics({ names: [] }, { timeoutMs: CATCH_UP_MS });
      await this.#follower.waitFor((image) => image.offset >= metadataOffset, CATCH_UP_MS);
    } catch {
      // Without a controller, the metadata does not change.
    }
  }

  #makeClockCheck(clock: ClusterClock): ClockCheck {
    const { view, router } = this.#routing;
    return new ClockCheck({
      clock,
      timers: this.#environment.timers,
      brokers: () => [...this.#follower.image.brokers.values()].filter(({ fenced }) => !fenced),
      timeOf: async (brokerId) => {
        const address = view.broker(brokerId)?.address;
        if (address === undefined) return undefined;
        const request = { topics: [], allowAutoTopicCreation: false, brokersOnly: true };
        const metadata = router.channel(address).client(v1.MetadataServiceDefinition);
        return (await metadata.getMetadata(request, { timeoutMs: CLOCK_CHECK_TIMEOUT_MS })).timeMs;
      },
    });
  }

  async #serveHttp(): Promise<HttpServer> {
    const { config, metricsPage, httpTls: tls } = this.#options;
    const { 'http.host': host, 'http.port': port } = config;
    const localServer = this.#localServer;
    const served = this.#edges.map((edge) => ({ edge, sites: (localServer && edge.sites?.(localServer)) ?? [] }));
    const site = served.find(({ edge }) => edge.isFront)?.sites[0];
    const moreSites = served.flatMap(({ sites }) => sites).filter((one) => one !== site);
    try {
      return await startHttpServer({
        host,
        port,
        notReady: () => this.#notReady ?? this.#options.notReady?.(),
        metricsPage,
        site,
        moreSites,
        memory: this.#environment.memory,
        logger: this.#environment.logger,
        tls,
      });
    } catch (error) {
      const text = messageOf(error);
      throw new BarnabasError(
        'INVALID_CONFIG',
        `Cannot serve HTTP on ${host}:${port}: ${text}. Choose a different http.port.`,
      );
    }
  }

  stop(graceMs: number): Promise<void> {
    this.#stopping ??= this.#stop(graceMs);
    return this.#stopping;
  }

  handOver(graceMs: number): Promise<void> {
    this.#handedOver ??= this.#handOver(graceMs);
    return this.#handedOver;
  }

  /** Completes the accepted writes, and sends clients with open streams to other gateways. */
  async #handOver(graceMs: number): Promise<void> {
    this.#notReady = 'stopping';
    this.#pauses?.cancel();
    this.#clockCheck?.stop();
    await this.#stopEdges((edge) => edge.stop?.(graceMs));
    this.#localServer?.close();
    this.#subscribe.stop(stopping());
    this.#transact.stop(stopping());
    this.#shares.stop(stopping());
    this.#logService.stop(stopping());
    this.#metadataService.stop();
    await this.#drained(graceMs);
  }

  async #stop(graceMs: number): Promise<void> {
    await this.handOver(graceMs);
    await this.#stopEdges((edge) => edge.close?.());
    this.#records.close(closed());
    this.#forwarder.close();
    this.#fanOut.close();
    this.#routing.close();
    this.#follower.stop();
    await this.#http?.close();
  }

  /** Calls `end` on every edge. A failing edge does not block the shutdown of the others or of the log. */
  async #stopEdges(end: (edge: Edge) => Promise<void> | undefined): Promise<void> {
    const { logger } = this.#environment;
    const ending = this.#edges.map(async (edge) => {
      try {
        await end(edge);
      } catch (error) {
        logger.warn('Failed to stop a gateway component cleanly', { action: REPORT_ACTION, error });
      }
    });
    await Promise.all(ending);
  }

  /** Resolves when all accepted produce requests have completed or the grace period ends. */
  #drained(graceMs: number): Promise<void> {
    const { timers } = this.#environment;
    return new Promise((resolve) => {
      const limit = timers.after(graceMs, () => {
        stop();
        resolve();
      });
      const stop = this.#produce.budget.whenEmpty(() => {
        limit.cancel();
        resolve();
      });
    });
  }

  #fail(error: unknown): void {
    const fault = error instanceof Error ? error : new InvariantError(String(error));
    this.#environment.logger.error('Stopping gateway because of a fatal error', {
      action: `restart the gateway; ${REPORT_ACTION}`,
      error: fault,
    });
    this.#failure.reject(fault);
  }
}

const REPORT_ACTION = 'if the error recurs, report it with this log line';
/** Maximum in-flight requests per leader, across all clients. */
const MAX_IN_FLIGHT = 32;
/** Maximum size of a request that combines batches from several clients. */
const MAX_FORWARD_BYTES = 1024 * 1024;

function closed(): BarnabasError {
  const reason =
    'The gateway stopped before the acknowledgement arrived. The records may or may not have been appended.';
  return new BarnabasError('REQUEST_TIMED_OUT', reason);
}

function stopping(): BarnabasError {
  return new BarnabasError('BROKER_NOT_AVAILABLE', 'This gateway is shutting down. Retry on another gateway.');
}

/** A gateway without a port is an internal part of another role, and is not listed as a node. */
function describeSelf({ host, port }: BoundAddress): v1.NodeVersion {
  const address = formatAddress({ host: ['0.0.0.0', '::'].includes(host) ? hostname() : host, port });
  return { role: port === 0 ? v1.NodeRole.UNSPECIFIED : v1.NodeRole.GATEWAY, id: -1, address, version: BUILD_VERSION };
}
