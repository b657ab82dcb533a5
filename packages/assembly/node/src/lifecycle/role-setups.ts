/** Gives each role of a node its listeners, and creates it from the parts that the roles share. */
import { DestructionRule, present } from '@barnabas/common';
import { formatAddress } from '@barnabas/common/config';
import type { Listener } from '@barnabas/common/config';
import type { HttpTls, MetricsPage } from '@barnabas/common/node';
import type { MakeEdge } from '@barnabas/edge';
import type { Gateway } from '@barnabas/gateway';
import type * as KafkaSource from '@barnabas/kafka-source';
import type { MetadataSource } from '@barnabas/metadata';
import type { Connector, Role, ServerEnvironment, ServiceRegistration } from '@barnabas/rpc';
import { checkDatabaseFiles } from '@barnabas/store';
import type { MachineBrokers } from '../machine/brokers.js';
import { readFirstUsers } from '../storage/initial-users.js';
import { lastWriteMs } from '../storage/last-write.js';
import type { NodeEncryption } from '../storage/encryption.js';
import type { KafkaPort } from '../kafka/kafka-listener.js';
import { keepingUnreadable, openMetadataCopies } from '../storage/metadata-copies.js';
import type { NodeConfig } from '../config/node-config.js';
import { interBrokerListener } from '../security/node-connectors.js';
import type { NodeSecurity } from '../security/node-security.js';
import { openRemoteStore } from '../storage/remote-store.js';
import type { ListenerSetup, RoleRunner, RoleSetup } from './role-runner.js';
import { roleCode } from '../process/role-code.js';
import type { RoleName } from '../config/role-set.js';

const INTERNAL_SERVICES = 'barnabas.internal.';

/**
 * Only one of several listeners carries inter-node traffic. It is reserved for nodes if its name says so or it is named
 * in inter.broker.listener.name. Otherwise the first listener also serves clients, subject to ACLs and quotas.
 */
function secureListeners(listeners: readonly Listener[], role: RoleName, parts: NodeParts): readonly ListenerSetup[] {
  const internal = interBrokerListener(parts.config);
  const hasDedicatedInternalListener =
    role === 'broker' && listeners.some(({ name }) => name === internal) && listeners.length > 1;
  const isNamed = internal === 'INTERNAL' || parts.config.node['inter.broker.listener.name'] !== null;
  const isPublic = ({ definition }: ServiceRegistration) => !definition.fullName.startsWith(INTERNAL_SERVICES);
  return listeners.map((listener) => {
    const isInternal = role === 'controller' || (hasDedicatedInternalListener && isNamed && listener.name === internal);
    const { tls, identity, connectionAge, connectionGate, services, guard } = parts.security.listener(listener, {
      role,
      isInternal,
      isForClients: role === 'gateway' || (hasDedicatedInternalListener && listener.name !== internal),
    });
    const limits = { maxConnections: parts.config.node['max.connections'] };
    const options = { tls, identity, connectionAge, connectionGate, limits };
    return {
      ...listener,
      options,
      services,
      guard,
      ...(hasDedicatedInternalListener && listener.name !== internal ? { carries: isPublic } : {}),
    };
  });
}

export interface NodeParts {
  readonly dataDir: string;
  readonly config: NodeConfig;
  readonly environment: ServerEnvironment;
  readonly metricsPage: MetricsPage;
  /** Connects to brokers. */
  readonly connector: Connector;
  /** Connects to controllers. */
  readonly controllers: Connector;
  readonly security: NodeSecurity;
  readonly httpTls: HttpTls | undefined;
  readonly encryption: NodeEncryption;
  readonly onMetadata: (source: MetadataSource) => void;
  readonly made: CreatedRoles;
  /** Undefined if the broker runs in this process. */
  readonly brokers: MachineBrokers | undefined;
  /** The node's Kafka listener, if it has one. */
  readonly kafka: KafkaPort | undefined;
  readonly edges: readonly MakeEdge[];
}

/** The roles created so far, and their state. */
export interface CreatedRoles {
  gateway?: Gateway;
  broker?: Role;
  /** The metadata that one of the node's roles follows. */
  metadata?: MetadataSource;
  isServing?: boolean;
  runner?: RoleRunner;
}

export function setupOf(name: RoleName, parts: NodeParts): RoleSetup {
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
  const roleConfig = present(config.controller, 'the configuration of a controller');
  const { createController, scrubProgressFile } = roleCode.controller();
  const self = [
    ...(roleConfig['controller.quorum.voters'] ?? []).filter((voter) => voter.id === roleConfig['node.id']),
    ...(roleConfig['controller.advertised.listeners'] ?? []),
  ];
  return {
    name: 'controller',
    listen: secureListeners(roleConfig['controller.listeners'], 'controller', parts),
    portSetting: '--controller-port',
    create: () =>
      createController({
        config: roleConfig,
        environment,
        connector: controllers,
        brokers: { connector: parts.connector, listener: parts.config.node['inter.broker.listener.name'] ?? undefined },
        store: encryption.stores,
        checkFiles: checkDatabaseFiles,
        scrubProgress: scrubProgressFile,
        firstUsers: readFirstUsers(parts.dataDir),
        watchesRecoveries: true,
        handsOverOnStop: true,
        dnsCacheMs: config.node['barnabas.dns.cache.ms'],
      }),
    aliases: self.map(formatAddress),
  };
}

function brokerSetup(parts: NodeParts): RoleSetup {
  const { config, environment, connector, controllers, encryption, onMetadata, kafka, made } = parts;
  const roleConfig = present(config.broker, 'the configuration of a broker');
  const [{ createBroker }, { openLogDisks }] = [roleCode.broker(), roleCode.log()];
  const listenerName = config.node['inter.broker.listener.name'] ?? undefined;
  const remoteStore = () => {
    const objects = openRemoteStore(roleConfig, environment.logger);
    return objects && { objects: encryption.objects(objects) };
  };
  return {
    name: 'broker',
    listen: secureListeners(roleConfig.listeners, 'broker', parts),
    portSetting: '--broker-port',
    create: () =>
      (made.broker = createBroker({
        config: roleConfig,
        environment,
        connector,
        controllers,
        interBrokerListener: listenerName,
        onMetadata,
        onAutoCreated: parts.security.audit.autoCreated,
        openLogs: (options) => openLogDisks({ ...options, encrypt: encryption.encrypt }),
        lastWriteMs,
        endpoints: () => kafka?.endpoints ?? [],
        samplesHistory: true,
        dnsCacheMs: config.node['barnabas.dns.cache.ms'],
        reservesProducerIds: true,
        metadataCopies: encryption.renewing(
          keepingUnreadable(
            encryption.objects(openMetadataCopies(parts.dataDir)),
            parts.dataDir,
            new DestructionRule(environment),
          ),
        ),
        kafkaLink,
        ...remoteStore(),
      })),
    aliases: (roleConfig['advertised.listeners'] ?? []).map(formatAddress),
  };
}

/** Most brokers mirror no Kafka cluster, so this code is loaded when the first such link is created. */
const kafkaLink: typeof KafkaSource.kafkaLink = (options) =>
  (require('@barnabas/kafka-source') as typeof KafkaSource).kafkaLink(options);

/** Broker processes bind their own ports, and this process's roles call them like remote brokers. */
function brokersSetup(brokers: MachineBrokers): RoleSetup {
  const elsewhere = () => brokers.running[0]?.address;
  return { name: 'broker', listen: [], elsewhere, portSetting: '--broker-port', create: () => brokers, aliases: [] };
}

function gatewaySetup(parts: NodeParts): RoleSetup {
  const { config, environment, metricsPage, connector, controllers, onMetadata, made, brokers, edges } = parts;
  const roleConfig = present(config.gateway, 'the configuration of a gateway');
  const { createGateway } = roleCode.gateway();
  const { 'gateway.listeners': listeners } = roleConfig;
  return {
    name: 'gateway',
    listen: secureListeners(listeners, 'gateway', parts),
    portSetting: '--port',
    create: () => {
      made.gateway = createGateway({
        checksClock: true,
        config: roleConfig,
        environment,
        connector,
        controllers,
        interBrokerListener: config.node['inter.broker.listener.name'] ?? undefined,
        metricsPage,
        notReady: () => made.runner?.notReady ?? brokers?.notReady,
        onMetadata,
        onAutoCreated: parts.security.audit.autoCreated,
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
