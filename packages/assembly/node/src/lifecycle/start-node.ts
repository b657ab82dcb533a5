/**
 * The composition root: builds a running node from roles, a configuration and a data directory. Used by `barnabas
 * start` and by tests that run whole clusters in one process.
 *
 * Owns the resources that a process's roles share: the environment, the data directory and its lock, and the network
 * between co-located roles. Nothing is left running after a failed start or after stop().
 */
import { hostname } from 'node:os';
import { logDirectories } from '@barnabas/broker/config';
import { MemoryBudget, messageOf } from '@barnabas/common';
import type { Logger, Metrics } from '@barnabas/common';
import { formatAddress, isLoopback } from '@barnabas/common/config';
import type { Address, ConfigLayer } from '@barnabas/common/config';
import { isWildcardHost } from '@barnabas/common/hosts';
import {
  OtlpTracer,
  PrometheusMetrics,
  startHttpServer,
  systemClock,
  systemRandom,
  systemTimers,
  tcpProbe,
} from '@barnabas/common/node';
import type { HttpServer, HttpServerOptions, MetricsPage } from '@barnabas/common/node';
import type { EdgeDefinition, MakeEdge } from '@barnabas/edge';
import type { MetadataSource } from '@barnabas/metadata';
import { ControllerClient, ControllerDirectory } from '@barnabas/metadata/follower';
import { LocalNetwork, createConnector } from '@barnabas/rpc';
import type { Connector, NotReady, ServerEnvironment } from '@barnabas/rpc';
import { CliError } from '@barnabas/common/exit';
import { limitMatchCpu } from '@barnabas/common/regex';
import { setTaskMemory } from '@barnabas/common/task-thread';
import { checkDefaultTrust } from '@barnabas/common/trust';
import { brokerJoins, protectedMetrics, reportAuditStatus } from '@barnabas/access';
import { NodeDisks, sampleDisks } from '../storage/disk-monitors.js';
import type { DiskDirectory } from '../storage/disk-monitors.js';
import { collectAfterPeaks, defaultBudgetBytes, sampleMemory } from '../process/memory-budget.js';
import type { RunningBroker } from '../machine/brokers.js';
import { brokersOfMachine, processCountOf } from '../machine/broker-settings.js';
import { generateClusterId } from '../storage/cluster-id.js';
import { openDataDirectory } from '../storage/data-directory.js';
import type { DataDirectory } from '../storage/data-directory.js';
import { EDGES, postgresListenerOf } from '../config/edges.js';
import { CopyInventory } from '../storage/copies/copy-inventory.js';
import type { CopyPlace } from '../storage/copies/find-copies.js';
import { NodeEncryption } from '../storage/encryption.js';
import type { NodeLogLevel } from '../config/log-level.js';
import { KafkaPort } from '../kafka/kafka-listener.js';
import { metadataCopiesIn } from '../storage/metadata-copies.js';
import { readNodeConfig } from '../config/node-config.js';
import type { NodeConfig } from '../config/node-config.js';
import {
  calledBrokerListener,
  controllerListener,
  interBrokerListener,
  nodeCallOptions,
} from '../security/node-connectors.js';
import { NodeSecurity } from '../security/node-security.js';
import { releaseReservedSpace, reserveSpace } from '../storage/reserved-space.js';
import { RackTraffic } from '../process/rack-traffic.js';
import { roleCode } from '../process/role-code.js';
import { setupOf } from './role-setups.js';
import type { CreatedRoles, NodeParts } from './role-setups.js';
import { RoleRunner } from './role-runner.js';
import { saveProgram } from '../process/program.js';
import { optimizeEarly, optimizeExports } from '../process/runtime-tuning.js';
import { ROLES } from '../config/role-set.js';
import type { RoleName } from '../config/role-set.js';

export interface NodeOptions {
  /** Default: all three roles. */
  readonly roles?: readonly RoleName[];
  readonly dataDir: string;
  /** Configuration values that override everything in `layers`. */
  readonly config?: Readonly<Record<string, unknown>>;
  /** File, environment and flags. */
  readonly layers?: readonly ConfigLayer[];
  readonly logger: Logger;
  /** The registry that GET /metrics exposes. The default one includes the process metrics. */
  readonly metrics?: Metrics & MetricsPage;
  /** Called with the metadata that a broker or gateway of the node follows, before it serves. */
  readonly onMetadata?: (source: MetadataSource) => void;
  /** Receives the log levels from the node's configuration and from the cluster. */
  readonly logLevel?: NodeLogLevel;
  /** Aborting cancels a start in progress and stops everything already started. No effect once the node is serving. */
  readonly signal?: AbortSignal;
  /** This is one of several brokers on a machine. The parent node locks the data directory and serves HTTP. */
  readonly isOneOfSeveral?: boolean;
  /** A test server's node. It reserves no disk space, and does not tune the process for a long run. */
  readonly isShortLived?: boolean;
  /** The edges that a gateway serves. Default: all those in edges.ts. */
  readonly edges?: readonly EdgeDefinition[];
}

export interface RunningNode {
  readonly nodeId: number;
  /** Undefined if the node was not given one. Its controllers know the id. */
  readonly clusterId: string | undefined;
  readonly dataDir: string;
  /** Where each role's gRPC server listens. */
  readonly addresses: ReadonlyMap<RoleName, Address>;
  /** The HTTP address. Undefined if none was configured and the default port was in use. */
  readonly http: Address | undefined;
  /** Whether HTTP is served over TLS. */
  readonly isHttpSecure: boolean;
  /** Whether a gateway serves the console there. */
  readonly hasConsole: boolean;
  /** The address of the gateway's PostgreSQL listener, if it has one. */
  readonly postgres: Address | undefined;
  /** The address that the node advertises to Kafka clients, if it has a listener for them. */
  readonly kafka?: Address | undefined;
  /** The bootstrap address for clients: the gateway, or else the broker. Undefined on a controller-only node. */
  readonly bootstrap: string | undefined;
  /** Whether all databases use the node's current key, or it has no key. Throws if re-encryption has failed. */
  readonly isRenewed: boolean;
  /** The broker processes that are currently serving. Empty if the node runs its broker in-process. */
  readonly brokers: readonly RunningBroker[];
  /** Resolves when all roles have started and the broker has caught up. */
  readonly ready: Promise<void>;
  /** Why the node is currently not ready. */
  readonly notReady?: NotReady | undefined;
  /** Rejects with the first fault of a role, after which the node must be stopped. Never resolves. */
  readonly failed: Promise<never>;
  /** Marks the node as not ready. It keeps serving until it is stopped. */
  drain(): void;
  /** Stops everything within `graceMs` and releases the data directory. */
  stop(graceMs: number): Promise<void>;
}

/** How long a stopping node waits for audit records that are not written yet. */
const AUDIT_FLUSH_MS = 1_000;

/** Starts a node. Resolves when every role is serving. */
export async function startNode(options: NodeOptions): Promise<RunningNode> {
  checkDefaultTrust();
  const roles = ROLES.filter((role) => (options.roles ?? ROLES).includes(role));
  // Gateways are stateless, so any number can be started in one directory.
  const hasStorage = roles.some((role) => role !== 'gateway') && options.isOneOfSeveral !== true;
  const directory = hasStorage ? openDataDirectory(options.dataDir) : undefined;
  try {
    const node = await startRoles(options, roles, directory);
    if (options.isShortLived === true) return node;
    void saveProgram();
    optimizeExports();
    optimizeEarly();
    return node;
  } catch (error) {
    directory?.release();
    throw error;
  }
}

async function startRoles(
  options: NodeOptions,
  roles: readonly RoleName[],
  directory: DataDirectory | undefined,
): Promise<RunningNode> {
  const dataDir = directory?.path ?? options.dataDir;
  const layers: readonly ConfigLayer[] = [...(options.layers ?? []), { source: 'flag', values: options.config ?? {} }];
  const config = await readNodeConfig({
    roles,
    layers,
    dataDir,
    stored: directory?.identity,
    newClusterId: generateClusterId,
  });
  const edges = await loadEdges(options.edges ?? EDGES, config);
  const ownMetrics = options.metrics ?? new PrometheusMetrics({ processMetrics: true });
  const tracer = tracerOf(config, roles, options.logger);
  const budgetBytes = config.node['barnabas.memory.budget.bytes'] ?? defaultBudgetBytes(processCountOf(config));
  const memory = new MemoryBudget(budgetBytes, systemTimers);
  setTaskMemory(memory);
  limitMatchCpu();
  sampleMemory(ownMetrics, memory);
  const system = { clock: systemClock, timers: systemTimers, random: systemRandom, probe: tcpProbe };
  const shared: ServerEnvironment = { ...system, logger: options.logger, metrics: ownMetrics, tracer, memory };
  const logLevel = options.logLevel?.now ?? 'info';
  const brokers = options.isOneOfSeveral
    ? undefined
    : brokersOfMachine({ config, layers, dataDir, logLevel, environment: shared });
  directory?.claim({ clusterId: config.clusterId, nodeId: config.nodeId });

  const directories = directoriesOf(config, brokers === undefined);
  sampleDisks(ownMetrics, directories);
  const copies = new CopyInventory({ ...shared, places: copyPlacesOf(directories, dataDir) });
  const disks = new NodeDisks({ ...shared, directories, dataDir, timeoutMs: config.node['barnabas.disk.timeout.ms'] });
  const environment: ServerEnvironment = { ...shared, disks: disks.monitors, copiesIn: copies.of };
  const directoryPaths = directories.map((one) => one.directory);
  const released = releaseReservedSpace(directoryPaths);
  if (released.length > 0) {
    const action =
      'free up disk space, especially if another program is filling the disk; then restart the node to reserve space again';
    options.logger.warn('Starting with the reserved space because the disk is full', {
      action,
      directories: released,
    });
  }
  // One file may configure a whole cluster. A gateway stores nothing, so it does not need the encryption keys.
  const isStateless = roles.every((role) => role === 'gateway');
  const encryption = new NodeEncryption(isStateless ? null : config.node['encryption.keys.location']);
  const local = new LocalNetwork();
  const { logger } = environment;
  const { node, given, overrides } = config;
  const security = new NodeSecurity({
    config: node,
    given,
    overrides,
    logger,
    metrics: ownMetrics,
    nodeName: nodeNameOf(config),
  });
  const { audit } = security;
  const made: CreatedRoles = {};
  const rackTraffic = new RackTraffic({
    rack: (config.broker ?? config.gateway)?.['broker.rack'] ?? undefined,
    brokers: () => made.metadata?.image.brokers,
    metrics: ownMetrics,
    timers: systemTimers,
  });
  const connectors: Connector[] = [];
  const connectorTo = (listener: string, hasAlternative = false) => {
    const { tls, interceptors } = nodeCallOptions(security, listener);
    const connector = createConnector({
      local,
      clientId: `node-${config.nodeId}`,
      logger,
      tls,
      interceptors,
      limits: {
        hasAlternative: () => hasAlternative,
        onConnected: (address, socket) => rackTraffic.add(address, socket),
      },
    });
    connectors.push(connector);
    return connector;
  };
  let http: HttpServer | undefined;
  let kafka: KafkaPort | undefined;
  let stopAuditReports: (() => void) | undefined;
  const collector = collectAfterPeaks(memory, systemTimers);
  const close = async () => {
    collector.cancel();
    copies.close();
    stopAuditReports?.();
    await disks.close();
    await audit.close(0);
    await http?.close();
    await tracer?.close();
    for (const connector of connectors) connector.close();
    rackTraffic.close();
    security.close();
  };
  const onMetadata = (source: MetadataSource): void => {
    // The broker is created before the gateway.
    if (made.metadata === undefined && config.broker !== undefined && brokers === undefined) {
      source.addPublisher?.(brokerJoins(audit, config.nodeId, () => made.isServing === true));
    }
    made.metadata ??= source;
    security.follow(source);
    options.logLevel?.follow(source, config);
    options.onMetadata?.(source);
  };
  let runner: RoleRunner | undefined;
  try {
    disks.attach();
    const connector = connectorTo(calledBrokerListener(config, security, logger));
    const controllers = connectorTo(controllerListener(config), true);
    const seeds = config.gateway ?? config.broker;
    const routing = { connector, interBrokerListener: node['inter.broker.listener.name'] ?? undefined };
    security.auditTopic.routes = seeds && {
      ...routing,
      controller: new ControllerClient({
        ...environment,
        connector: controllers,
        controllers: ControllerDirectory.of(seeds),
      }),
    };
    const { routes } = security.auditTopic;
    if (routes && (audit.isEnabled || node['audit.log.enable'] === false))
      stopAuditReports = reportAuditStatus(audit, nodeNameOf(config), routes.controller, environment);
    if (routes && !audit.isEnabled && node['authorizer.class.name'] !== null)
      logger.warn('The audit log is disabled on this node', {
        action: 'remove audit.log.enable=false to record changes and denials',
      });
    security.arbiters.routes = { ...routing, brokerId: config.broker && config.nodeId };
    const httpTls = security.httpTls();
    const metricsPage = metricsPageOf(brokers?.mergedMetricsPage(ownMetrics) ?? ownMetrics, config, security, options);
    // Brokers that run as child processes each have their own port.
    if (brokers === undefined) {
      kafka = KafkaPort.of({
        config,
        environment,
        security,
        innerGateway: (own) =>
          roleCode.gateway().createGateway({
            config: own,
            environment,
            ...routing,
            controllers,
            onAutoCreated: audit.autoCreated,
            isEmbedded: true,
          }),
      });
    }
    await kafka?.listen();
    const parts: NodeParts = {
      dataDir,
      config,
      environment,
      metricsPage,
      connector,
      controllers,
      security,
      httpTls,
      encryption,
      made,
      onMetadata,
      brokers,
      kafka,
      edges,
    };
    const setups = roles.map((role) => setupOf(role, parts));
    runner = new RoleRunner({
      setups,
      local,
      logger,
      memory,
      clock: environment.clock,
      dnsCacheMs: node['barnabas.dns.cache.ms'],
      closePorts: async (graceMs) => kafka?.close(graceMs),
    });
    made.runner = runner;
    const served = { notReady: () => runner?.notReady ?? brokers?.notReady, metricsPage, tls: httpTls };
    if (!roles.includes('gateway') && !options.isOneOfSeveral)
      http = await serveHttp(config, roles, logger, { ...served, memory });
    await runner.start(options.signal);
    made.isServing = true;
    disks.start();
    if (made.metadata !== undefined) await kafka?.serve(made, made.metadata);
    if (options.isShortLived !== true) await reserveSpace(directoryPaths);
  } catch (error) {
    await kafka?.close(0);
    await runner?.stop(0);
    await close();
    throw error;
  }
  copies.start();
  encryption.startRenewal({
    copies: () => copies.current(),
    metadataLog: config.controller?.['metadata.log.dir'],
    timers: environment.timers,
    logger,
  });
  const { addresses, ready } = runner;
  const failed = Promise.race([runner.failed, ...(kafka === undefined ? [] : [kafka.failed])]);
  // Prevents an unhandled rejection if the caller does not await faults.
  failed.catch(() => {});
  const front = addresses.get('gateway') ?? addresses.get('broker');
  const httpPort = made.gateway?.httpPort ?? http?.port;
  return {
    nodeId: config.nodeId,
    clusterId: config.clusterId,
    dataDir,
    addresses,
    http: httpPort === undefined ? undefined : { host: node['http.host'], port: httpPort },
    isHttpSecure: node['http.ssl.enable'],
    hasConsole: made.gateway?.hasPages === true,
    postgres: made.gateway?.edgePorts.find(({ name }) => name === 'postgres')?.address,
    kafka: kafka?.endpoints[0],
    bootstrap: front === undefined ? undefined : formatAddress(reachable(front)),
    get brokers() {
      return brokers?.running ?? [];
    },
    ready,
    get notReady() {
      return made.runner?.problem;
    },
    failed,
    get isRenewed() {
      return encryption.isRenewed;
    },
    drain() {
      kafka?.drain();
      runner.drain();
    },
    async stop(graceMs) {
      // First, while this node's broker may still lead the audit topic.
      await audit.flush(Math.min(graceMs, AUDIT_FLUSH_MS));
      await encryption.stopRenewal();
      // A gateway has no partitions, so its Kafka clients can move at once.
      if (made.broker === undefined) await kafka?.close(graceMs);
      await runner.stop(graceMs);
      // The calls that finished during the shutdown.
      await audit.close(Math.min(graceMs, AUDIT_FLUSH_MS));
      await close();
      directory?.release();
    },
  };
}

/** A controller has no users, and its metrics contain no names. One of several brokers serves no HTTP. */
function metricsPageOf(
  page: MetricsPage,
  config: NodeConfig,
  security: NodeSecurity,
  options: NodeOptions,
): MetricsPage {
  const listeners = config.gateway?.['gateway.listeners'] ?? config.broker?.listeners;
  if (!config.node['http.metrics.require.credentials'] || listeners === undefined || options.isOneOfSeveral)
    return page;
  const internal = interBrokerListener(config);
  const clientsFirst = listeners.toSorted(
    (one, other) => Number(one.name === internal) - Number(other.name === internal),
  );
  return protectedMetrics(page, security.callerAccess(config.gateway === undefined ? clientsFirst : listeners));
}

/** Gateways have no id. */
function nodeNameOf({ broker, controller, nodeId }: NodeConfig): string {
  return broker === undefined && controller === undefined ? hostname() : `${hostname()}/${nodeId}`;
}

/** Loads the edges that the configuration enables. */
async function loadEdges(
  edges: readonly EdgeDefinition[],
  { gateway, broker, controller, given }: NodeConfig,
): Promise<readonly MakeEdge[]> {
  if (gateway === undefined) return [];
  const isLocal = isLoopback(gateway['http.host']);
  const listeners = [
    ...gateway['gateway.listeners'],
    ...(broker?.listeners ?? []),
    ...(controller?.['controller.listeners'] ?? []),
    gateway['kafka.listener'],
    postgresListenerOf(given),
  ];
  const isLoopbackOnly = isLocal && listeners.every((listener) => listener === null || isLoopback(listener.host));
  const loaded = await Promise.all(edges.map((edge) => edge.load(given, isLocal, isLoopbackOnly)));
  return loaded.filter((make) => make !== undefined);
}

function tracerOf({ node }: NodeConfig, roles: readonly RoleName[], logger: Logger): OtlpTracer | undefined {
  const endpoint = node['barnabas.tracing.endpoint'];
  if (endpoint === '') return undefined;
  const serviceName = roles.length === 1 ? `barnabas-${roles[0] ?? ''}` : 'barnabas';
  return new OtlpTracer({ endpoint, serviceName, sampleRatio: node['barnabas.tracing.sample.ratio'], logger });
}

/** Brokers that run as child processes manage their own directories. */
function directoriesOf({ broker, controller }: NodeConfig, runsBroker: boolean): readonly DiskDirectory[] {
  const directories: DiskDirectory[] = [];
  const disks = broker === undefined || !runsBroker ? [] : logDirectories(broker);
  for (const directory of disks) directories.push({ role: 'broker', directory, isOneOfSeveral: disks.length > 1 });
  if (controller !== undefined) directories.push({ role: 'controller', directory: controller['metadata.log.dir'] });
  return directories;
}

function copyPlacesOf(directories: readonly DiskDirectory[], dataDir: string): readonly CopyPlace[] {
  const places = directories.map(
    ({ role, directory }): CopyPlace => ({ holds: role === 'broker' ? 'logs' : 'metadata-log', directory }),
  );
  const hasBroker = directories.some(({ role }) => role === 'broker');
  return hasBroker ? [...places, { holds: 'metadata-copies', directory: metadataCopiesIn(dataDir) }] : places;
}

/**
 * Serves HTTP in a process without a gateway (a gateway serves it itself). Nodes that share a machine need not each
 * configure an HTTP port.
 */
async function serveHttp(
  { node, given }: NodeConfig,
  roles: readonly RoleName[],
  logger: Logger,
  served: Pick<HttpServerOptions, 'notReady' | 'metricsPage' | 'tls' | 'memory'>,
): Promise<HttpServer | undefined> {
  const key = roles.includes('broker') ? 'broker.http.port' : 'controller.http.port';
  const host = node['http.host'];
  const port = node[key];
  try {
    return await startHttpServer({ host, port, logger, ...served });
  } catch (error) {
    const text = messageOf(error);
    if (given.has(key))
      throw new CliError(`Cannot serve HTTP on ${host}:${port}: ${text}. Choose another port with ${key}.`);
    logger.warn('Metrics are unavailable because the default HTTP port is in use', { action: `set ${key}`, port });
    return undefined;
  }
}

/** A client cannot connect to a wildcard address, so use the local address instead. */
function reachable({ host, port }: Address): Address {
  return { host: isWildcardHost(host) ? '127.0.0.1' : host, port };
}
