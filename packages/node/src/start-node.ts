/**
 * The composition root: builds a running node from roles, a configuration and a data directory. Used by `barnabas
 * start` and by tests that run whole clusters in one process.
 *
 * Owns the resources that a process's roles share: the environment, the data directory and its lock, and the network
 * between co-located roles. Nothing is left running after a failed start or after stop().
 */
import { brokerConfig, createBroker, logDirectories } from '@barnabas/broker';
import type { BrokerConfig } from '@barnabas/broker';
import { present } from '@barnabas/common';
import type { Logger, Metrics } from '@barnabas/common';
import { formatAddress, isLoopback } from '@barnabas/common/config';
import type { Address, ConfigLayer, Listener } from '@barnabas/common/config';
import {
  OtlpTracer,
  PrometheusMetrics,
  startHttpServer,
  systemClock,
  systemRandom,
  systemTimers,
  tcpProbe,
} from '@barnabas/common/node';
import type { HttpServer, HttpServerOptions, HttpTls, MetricsPage } from '@barnabas/common/node';
import { createController } from '@barnabas/controller';
import type { EdgeDefinition, MakeEdge } from '@barnabas/edge';
import { createGateway } from '@barnabas/gateway';
import type { Gateway, GatewayOptions } from '@barnabas/gateway';
import type * as KafkaSource from '@barnabas/kafka-source';
import { LocalNetwork, NODE_HEADERS, createConnector } from '@barnabas/rpc';
import type { Connector, Environment, Role, ServiceRegistration } from '@barnabas/rpc';
import { openLogDisks } from '@barnabas/log';
import type { ObjectStore } from '@barnabas/store';
import { CliError } from '@barnabas/common/exit';
import type { MachineBrokers, RunningBroker } from './machine/brokers.js';
import { brokersOfMachine } from './machine/of-node.js';
import { generateClusterId } from './cluster-id.js';
import { openDataDirectory } from './data-directory.js';
import type { DataDirectory } from './data-directory.js';
import { sampleDisks } from './disk-metrics.js';
import { EDGES } from './edges.js';
import { readFirstUsers } from './first-users.js';
import { NodeEncryption } from './encryption.js';
import type { DiskDirectory } from './disk-metrics.js';
import type { NodeLogLevel } from './log-level.js';
import { KafkaPort } from './kafka-port.js';
import { readNodeConfig } from './node-config.js';
import type { NodeConfig } from './node-config.js';
import { NodeSecurity } from './node-security.js';
import { releaseRoom, reserveRoom } from './reserved-room.js';
import { openRemoteStore } from './remote-store.js';
import { RoleRunner } from './role-runner.js';
import type { ListenerSetup, RoleSetup } from './role-runner.js';
import { ROLES } from './role-set.js';
import type { RoleName } from './role-set.js';

export type FollowedMetadata = Parameters<NonNullable<GatewayOptions['onMetadata']>>[0];

export interface NodeOptions {
  /** All three unless told otherwise. */
  readonly roles?: readonly RoleName[];
  readonly dataDir: string;
  /** Values by key, which win over everything in `layers`. */
  readonly config?: Readonly<Record<string, unknown>>;
  /** File, environment and flags. */
  readonly layers?: readonly ConfigLayer[];
  readonly logger: Logger;
  /** What GET /metrics shows; the process's own metrics are in it unless another is given. */
  readonly metrics?: Metrics & MetricsPage;
  /** Called with the metadata that a broker or gateway of the node follows, before it serves. */
  readonly onMetadata?: (source: FollowedMetadata) => void;
  /** Told what the node's configuration and its cluster say of it. */
  readonly logLevel?: NodeLogLevel;
  /** Aborted: a start that is under way ends, with everything that it has begun. Does nothing once the node serves. */
  readonly signal?: AbortSignal;
  /** One of several brokers of a machine: the node that started it has the data directory, and serves HTTP. */
  readonly isOneOfSeveral?: boolean;
  /** What a gateway serves beside the log. Default: all of edges.ts. */
  readonly edges?: readonly EdgeDefinition[];
}

export interface RunningNode {
  readonly nodeId: number;
  /** Undefined for a node that was not told: its controllers know. */
  readonly clusterId: string | undefined;
  readonly dataDir: string;
  /** Where each role's gRPC server listens. */
  readonly addresses: ReadonlyMap<RoleName, Address>;
  /** Where the node serves HTTP; undefined if nothing asked for it and its usual port was taken. */
  readonly http: Address | undefined;
  /** Whether it does so by TLS. */
  readonly isHttpSecure: boolean;
  /** Whether a gateway serves the console there. */
  readonly hasConsole: boolean;
  /** Where a gateway serves PostgreSQL's clients; undefined where it does not. */
  readonly postgres: Address | undefined;
  /** Where clients begin: the gateway, or the broker if there is none; undefined for a controller alone. */
  readonly bootstrap: string | undefined;
  /** Whether all databases are encrypted with the node's current key, or it has none. Throws why one cannot be. */
  readonly isRenewed: boolean;
  /** The processes of its brokers that serve now; empty for a node that runs its broker itself. */
  readonly brokers: readonly RunningBroker[];
  /** Resolves when all roles are ready: another node may then be stopped. */
  readonly ready: Promise<void>;
  /** Rejects with the first fault of a role, after which the node must be stopped. Never resolves. */
  readonly failed: Promise<never>;
  /** Says that the node is not ready any more. It serves until it is stopped. */
  drain(): void;
  /** Stops everything within `graceMs` and gives the data directory free. */
  stop(graceMs: number): Promise<void>;
}

/** Resolves when every role serves. */
export async function startNode(options: NodeOptions): Promise<RunningNode> {
  const roles = ROLES.filter((role) => (options.roles ?? ROLES).includes(role));
  // A gateway keeps nothing, so any number of them may be started in one place.
  const keepsData = roles.some((role) => role !== 'gateway') && options.isOneOfSeveral !== true;
  const directory = keepsData ? openDataDirectory(options.dataDir) : undefined;
  try {
    return await startRoles(options, roles, directory);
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
  const environment: Environment = { ...createEnvironment(options.logger, ownMetrics), tracer };
  const logLevel = options.logLevel?.now ?? 'info';
  const brokers = options.isOneOfSeveral
    ? undefined
    : brokersOfMachine({ config, layers, dataDir, logLevel, environment });
  directory?.claim({ clusterId: config.clusterId, nodeId: config.nodeId });

  const metricsPage = brokers?.pageWith(ownMetrics) ?? ownMetrics;
  const directories = directoriesOf(config, brokers === undefined);
  sampleDisks(ownMetrics, directories);
  const places = directories.map((one) => one.directory);
  const released = releaseRoom(places);
  if (released.length > 0) {
    const action =
      'make room on it, above all if another program fills it; then restart the node to have room reserved again';
    options.logger.warn('The disk is full: the node starts in the room that it had reserved', {
      action,
      directories: released,
    });
  }
  // One file may serve a whole cluster: a gateway, which stores nothing, need not have the keys that it names.
  const storesNothing = roles.every((role) => role === 'gateway');
  const encryption = new NodeEncryption(storesNothing ? null : config.node['encryption.keys.location']);
  const local = new LocalNetwork();
  const { logger } = environment;
  const { node, given, overrides } = config;
  const security = new NodeSecurity({ config: node, given, overrides, logger, metrics: ownMetrics });
  const connectors: Connector[] = [];
  const connectorTo = (listener: string) => {
    const tls = security.callsTo(listener);
    const interceptors = [...security.credentialsFor(listener), { headers: () => NODE_HEADERS }];
    const connector = createConnector({ local, clientId: `node-${config.nodeId}`, logger, tls, interceptors });
    connectors.push(connector);
    return connector;
  };
  let http: HttpServer | undefined;
  let kafka: KafkaPort | undefined;
  const close = async () => {
    await http?.close();
    await tracer?.close();
    for (const connector of connectors) connector.close();
    security.close();
  };
  const made: MadeRoles = {};
  const onMetadata = (source: FollowedMetadata): void => {
    made.metadata ??= source;
    security.users.follow(source);
    options.logLevel?.follow(source, config);
    options.onMetadata?.(source);
  };
  let runner: RoleRunner | undefined;
  try {
    const connector = connectorTo(interBrokerListener(config));
    const controllers = connectorTo(controllerListener(config));
    const httpTls = security.httpTls();
    // Brokers in processes of their own have a port each.
    if (brokers === undefined) {
      kafka = KafkaPort.of({
        config,
        environment,
        security,
        innerGateway: (own) => {
          const interBrokerListener = node['inter.broker.listener.name'] ?? undefined;
          const ways = { connector, controllers, interBrokerListener };
          return createGateway({ config: own, environment, ...ways, isInner: true });
        },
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
    runner = new RoleRunner({ setups, local, logger, clock: environment.clock });
    const served = { notReady: () => runner?.notReady ?? brokers?.notReady, metricsPage, tls: httpTls };
    if (!roles.includes('gateway') && !options.isOneOfSeveral) http = await serveHttp(config, roles, logger, served);
    await runner.start(options.signal);
    if (made.metadata !== undefined) await kafka?.serve(made, made.metadata);
    await reserveRoom(places);
  } catch (error) {
    await kafka?.close(0);
    await runner?.stop(0);
    await close();
    throw error;
  }
  encryption.beginRenewal({
    metadataLog: config.controller?.['metadata.log.dir'],
    timers: environment.timers,
    logger,
  });
  const { addresses, ready } = runner;
  const failed = Promise.race([runner.failed, ...(kafka === undefined ? [] : [kafka.failed])]);
  // Without this, a caller that does not wait for faults would end by an unhandled rejection.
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
    bootstrap: front === undefined ? undefined : formatAddress(reachable(front)),
    get brokers() {
      return brokers?.running ?? [];
    },
    ready,
    failed,
    get isRenewed() {
      return encryption.isRenewed;
    },
    drain() {
      made.isDraining = true;
      kafka?.drain();
      runner.drain();
    },
    async stop(graceMs) {
      await encryption.stopRenewal();
      await kafka?.close(graceMs);
      await runner.stop(graceMs);
      await close();
      directory?.release();
    },
  };
}

/** Those that the configuration has on. */
async function loadEdges(
  edges: readonly EdgeDefinition[],
  { gateway, given }: NodeConfig,
): Promise<readonly MakeEdge[]> {
  if (gateway === undefined) return [];
  const isLocal = isLoopback(gateway['http.host']);
  const loaded = await Promise.all(edges.map((edge) => edge.load(given, isLocal)));
  return loaded.filter((make) => make !== undefined);
}

function createEnvironment(logger: Logger, metrics: Metrics): Environment {
  return { clock: systemClock, timers: systemTimers, random: systemRandom, probe: tcpProbe, logger, metrics };
}

function tracerOf({ node }: NodeConfig, roles: readonly RoleName[], logger: Logger): OtlpTracer | undefined {
  const endpoint = node['barnabas.tracing.endpoint'];
  if (endpoint === '') return undefined;
  const serviceName = roles.length === 1 ? `barnabas-${roles[0] ?? ''}` : 'barnabas';
  return new OtlpTracer({ endpoint, serviceName, sampleRatio: node['barnabas.tracing.sample.ratio'], logger });
}

/** Brokers in processes of their own look after theirs. */
function directoriesOf({ broker, controller }: NodeConfig, runsBroker: boolean): readonly DiskDirectory[] {
  const directories: DiskDirectory[] = [];
  const disks = broker === undefined || !runsBroker ? [] : logDirectories(broker);
  for (const directory of disks) directories.push({ role: 'broker', directory, isOneOfSeveral: disks.length > 1 });
  if (controller !== undefined) directories.push({ role: 'controller', directory: controller['metadata.log.dir'] });
  return directories;
}

/** For a process without a gateway, which serves HTTP itself. Several nodes of a machine need no ports of their own for it. */
async function serveHttp(
  { node, given }: NodeConfig,
  roles: readonly RoleName[],
  logger: Logger,
  served: Pick<HttpServerOptions, 'notReady' | 'metricsPage' | 'tls'>,
): Promise<HttpServer | undefined> {
  const key = roles.includes('broker') ? 'broker.http.port' : 'controller.http.port';
  const host = node['http.host'];
  const port = node[key];
  try {
    return await startHttpServer({ host, port, ...served });
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    if (given.has(key)) throw new CliError(`cannot serve HTTP on ${host}:${port}: ${text}; choose another with ${key}`);
    logger.warn('The usual port for HTTP is taken: this node shows no metrics', { action: `set ${key}`, port });
    return undefined;
  }
}

/** By which other brokers reach brokers. */
function interBrokerListener({ node, given }: NodeConfig): string {
  const listeners = given.get('listeners');
  const all = listeners === undefined ? [] : brokerConfig.parseValue('listeners', listeners.value);
  const names = all.map(({ name }) => name);
  return node['inter.broker.listener.name'] ?? (names.includes('INTERNAL') ? 'INTERNAL' : (names[0] ?? 'CLIENT'));
}

/** By which controllers are reached. */
function controllerListener({ node, controller }: NodeConfig): string {
  return node['controller.listener.names'][0] ?? controller?.['controller.listeners'][0]?.name ?? 'CONTROLLER';
}

const INTERNAL_SERVICES = 'barnabas.internal.';

/**
 * Of several listeners, only one carries what nodes say to each other. It is for nodes alone if it is called so, or
 * named in inter.broker.listener.name; the first of others serves clients too, under access rules and quotas.
 */
function secured(listeners: readonly Listener[], role: RoleName, parts: NodeParts): readonly ListenerSetup[] {
  const internal = interBrokerListener(parts.config);
  const isApart = role === 'broker' && listeners.some(({ name }) => name === internal) && listeners.length > 1;
  const isNamed = internal === 'INTERNAL' || parts.config.node['inter.broker.listener.name'] !== null;
  const isPublic = ({ definition }: ServiceRegistration) => !definition.fullName.startsWith(INTERNAL_SERVICES);
  return listeners.map((listener) => {
    const isInternal = role === 'controller' || (isApart && isNamed && listener.name === internal);
    const { tls, identity, connectionAge, connectionGate, services, guard } = parts.security.listener(listener, {
      role,
      isInternal,
      isForClients: role === 'gateway' || (isApart && listener.name !== internal),
    });
    const limits = { maxConnections: parts.config.node['max.connections'] };
    const options = { tls, identity, connectionAge, connectionGate, limits };
    return {
      ...listener,
      options,
      services,
      guard,
      ...(isApart && listener.name !== internal ? { carries: isPublic } : {}),
    };
  });
}

interface NodeParts {
  readonly dataDir: string;
  readonly config: NodeConfig;
  readonly environment: Environment;
  readonly metricsPage: MetricsPage;
  /** To brokers. */
  readonly connector: Connector;
  /** To controllers. */
  readonly controllers: Connector;
  readonly security: NodeSecurity;
  readonly httpTls: HttpTls | undefined;
  readonly encryption: NodeEncryption;
  readonly onMetadata: (source: FollowedMetadata) => void;
  readonly made: MadeRoles;
  /** Undefined where the broker runs in this process. */
  readonly brokers: MachineBrokers | undefined;
  /** Where the node serves clients of Apache Kafka, if it does. */
  readonly kafka: KafkaPort | undefined;
  readonly edges: readonly MakeEdge[];
}

/** What there is, once it is made, and becomes of it. */
interface MadeRoles {
  gateway?: Gateway;
  broker?: Role;
  /** That a role of the node follows. */
  metadata?: FollowedMetadata;
  /** The node is to stop soon. */
  isDraining?: boolean;
}

function setupOf(name: RoleName, parts: NodeParts): RoleSetup {
  switch (name) {
    case 'controller':
      return controllerSetup(parts);
    case 'broker':
      return parts.brokers === undefined ? brokerSetup(parts) : brokersSetup(parts.brokers);
    case 'gateway':
      return gatewaySetup(parts);
  }
}

function controllerSetup(parts: NodeParts): RoleSetup {
  const { config, environment, controllers, encryption } = parts;
  const own = present(config.controller, 'the configuration of a controller');
  const self = [
    ...(own['controller.quorum.voters'] ?? []).filter((voter) => voter.id === own['node.id']),
    ...(own['controller.advertised.listeners'] ?? []),
  ];
  return {
    name: 'controller',
    listen: secured(own['controller.listeners'], 'controller', parts),
    portSetting: '--controller-port',
    create: () =>
      createController({
        config: own,
        environment,
        connector: controllers,
        store: encryption.stores,
        firstUsers: readFirstUsers(parts.dataDir),
      }),
    aliases: self.map(formatAddress),
  };
}

function brokerSetup(parts: NodeParts): RoleSetup {
  const { config, environment, connector, controllers, encryption, onMetadata, kafka, made } = parts;
  const own = present(config.broker, 'the configuration of a broker');
  const named = config.node['inter.broker.listener.name'] ?? undefined;
  return {
    name: 'broker',
    listen: secured(own.listeners, 'broker', parts),
    portSetting: '--broker-port',
    create: () =>
      (made.broker = createBroker({
        config: own,
        environment,
        connector,
        controllers,
        interBrokerListener: named,
        onMetadata,
        openLogs: (options) => openLogDisks({ ...options, encrypt: encryption.encrypt }),
        endpoints: () => kafka?.endpoints ?? [],
        samplesHistory: true,
        kafkaLink,
        ...remoteStoreOf(own, encryption, environment.logger),
      })),
    aliases: (own['advertised.listeners'] ?? []).map(formatAddress),
  };
}

/** Most brokers mirror no Kafka cluster: its code is loaded with the first link to one. */
const kafkaLink: typeof KafkaSource.kafkaLink = (options) =>
  (require('@barnabas/kafka-source') as typeof KafkaSource).kafkaLink(options);

/** They listen themselves, and roles of this process call them as those of any other node do. */
function brokersSetup(brokers: MachineBrokers): RoleSetup {
  const elsewhere = () => brokers.running[0]?.address;
  return { name: 'broker', listen: [], elsewhere, portSetting: '--broker-port', create: () => brokers, aliases: [] };
}

function remoteStoreOf(
  config: BrokerConfig,
  encryption: NodeEncryption,
  logger: Logger,
): { readonly objects?: ObjectStore } {
  const objects = openRemoteStore(config, logger);
  return objects === undefined ? {} : { objects: encryption.objects(objects) };
}

function gatewaySetup(parts: NodeParts): RoleSetup {
  const { config, environment, metricsPage, connector, controllers, onMetadata, made, brokers, edges } = parts;
  const own = present(config.gateway, 'the configuration of a gateway');
  const { 'gateway.listeners': listeners } = own;
  return {
    name: 'gateway',
    listen: secured(listeners, 'gateway', parts),
    portSetting: '--port',
    create: () => {
      made.gateway = createGateway({
        config: own,
        environment,
        connector,
        controllers,
        interBrokerListener: config.node['inter.broker.listener.name'] ?? undefined,
        metricsPage,
        notReady: () => (made.isDraining === true ? 'stopping' : brokers?.notReady),
        onMetadata,
        callers: parts.security.callerAccess(listeners),
        httpTls: parts.httpTls,
        accessAt: (listener) => parts.security.postgresAccess(listener, listeners),
        edges,
      });
      return made.gateway;
    },
    aliases: [],
  };
}

/** "Every interface" is no address to connect to; this machine's own is. */
function reachable({ host, port }: Address): Address {
  return { host: host === '' || host === '0.0.0.0' || host === '::' ? '127.0.0.1' : host, port };
}
