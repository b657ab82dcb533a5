/**
 * Builds the configuration of a node's roles from flags, the environment, a file and defaults.
 *
 * Every node accepts the keys of all roles, so that one file can configure a whole cluster. Each role reads its own
 * keys. The defaults that a node derives itself (its data directory, local addresses, its own controller as the quorum)
 * have the lowest precedence.
 */
import os from 'node:os';
import path from 'node:path';
import { brokerConfig } from '@barnabas/broker/config';
import type { BrokerConfig } from '@barnabas/broker';
import { assignLayers, formatAddress } from '@barnabas/common/config';
import type { Assignment, Assignments, ConfigLayer } from '@barnabas/common/config';
import { isWildcardHost } from '@barnabas/common/hosts';
import { controllerConfig } from '@barnabas/controller/config';
import type { ControllerConfig } from '@barnabas/controller';
import { gatewayConfig } from '@barnabas/gateway/config';
import type { GatewayConfig } from '@barnabas/gateway';
import type { Identity } from '../storage/data-directory.js';
import { EDGES } from './edges.js';
import { freePorts } from '../process/free-ports.js';
import { listenerConfig, nodeConfig, splitOverrides } from './listener-config.js';
import type { NodeWideConfig, SplitLayers } from './listener-config.js';
import type { RoleName } from './role-set.js';

/** Every key that some role knows. */
export const KNOWN_KEYS: ReadonlySet<string> = new Set([
  ...controllerConfig.names,
  ...brokerConfig.names,
  ...gatewayConfig.names,
  ...EDGES.flatMap(({ config }) => [...config.names]),
  ...nodeConfig.names,
  ...listenerConfig.names,
]);

/** The configuration of each role that this node runs. */
export interface NodeConfig {
  readonly nodeId: number;
  /** Undefined if only the controllers know. */
  readonly clusterId: string | undefined;
  readonly controller: ControllerConfig | undefined;
  readonly broker: BrokerConfig | undefined;
  readonly gateway: GatewayConfig | undefined;
  /** Node-wide settings. */
  readonly node: NodeWideConfig;
  /** The values from which the node's listeners are configured (listener-config.ts). */
  readonly given: Assignments;
  readonly overrides: SplitLayers['overrides'];
}

export interface NodeConfigOptions {
  readonly roles: readonly RoleName[];
  readonly layers: readonly ConfigLayer[];
  /** An absolute path. */
  readonly dataDir: string;
  /** The identity stored in the data directory. */
  readonly stored: Identity | undefined;
  /** Generates the id of a cluster that this node bootstraps. */
  readonly newClusterId: () => string;
}

const LOCALHOST = '127.0.0.1';
const DEFAULT_NODE_ID = 1;

export async function readNodeConfig(options: NodeConfigOptions): Promise<NodeConfig> {
  const { roles, layers, stored } = options;
  const split = splitOverrides(layers);
  const given = withKafkaListeners(assignLayers([nodeDefaults(options), ...split.layers], KNOWN_KEYS));
  const assignments = roles.includes('controller') ? await asQuorum(given, options.newClusterId) : given;
  const clusterId = assignments.get('cluster.id')?.value;
  return {
    nodeId: nodeIdOf(assignments) ?? stored?.nodeId ?? DEFAULT_NODE_ID,
    clusterId: typeof clusterId === 'string' && clusterId !== '' ? clusterId : undefined,
    controller: roles.includes('controller') ? controllerConfig.resolve(assignments) : undefined,
    broker: roles.includes('broker') ? brokerConfig.resolve(assignments) : undefined,
    gateway: roles.includes('gateway') ? gatewayConfig.resolve(assignments) : undefined,
    node: nodeConfig.resolve(assignments),
    given: assignments,
    overrides: split.overrides,
  };
}

/** Services listen only on loopback by default, because no security is configured yet. */
function nodeDefaults({ dataDir, stored, roles }: NodeConfigOptions): ConfigLayer {
  return {
    source: 'default',
    values: {
      'node.id': stored?.nodeId ?? DEFAULT_NODE_ID,
      'cluster.id': stored?.clusterId,
      'metadata.log.dir': path.join(dataDir, 'controller'),
      'log.dir': path.join(dataDir, 'broker'),
      // Gateway-only nodes may share a directory, and do not lock it.
      ...(roles.some((role) => role !== 'gateway') && { 'sql.state.dir': path.join(dataDir, 'sql') }),
      'barnabas.machine': os.hostname(),
      listeners: `CLIENT://${LOCALHOST}:7700`,
      'gateway.listeners': `CLIENT://${LOCALHOST}:7600`,
    },
  };
}

/** In Kafka's files, `listeners` includes the controller's listeners, which controller.listener.names identifies. */
function withKafkaListeners(given: Assignments): Assignments {
  const controllerListenerNames = nodeConfig.resolve(given)['controller.listener.names'];
  const listeners = given.get('listeners');
  if (controllerListenerNames.length === 0 || listeners === undefined) return given;
  const all = brokerConfig.parseValue('listeners', listeners.value);
  const [own, rest] = [true, false].map((isOwn) =>
    all.filter(({ name }) => controllerListenerNames.includes(name) === isOwn),
  );
  if (own === undefined || rest === undefined || own.length === 0) return given;
  const assignments = new Map(given);
  if (!given.has('controller.listeners')) assignments.set('controller.listeners', { ...listeners, value: own });
  if (rest.length > 0) assignments.set('listeners', { ...listeners, value: rest });
  else assignments.delete('listeners');
  return assignments;
}

/**
 * Completes a controller's configuration. A node with no configured peers is the whole quorum, and the only controller
 * of a new cluster generates the cluster id. Its port must be known before it listens, because the node's other roles
 * find it in the voter list.
 */
async function asQuorum(given: Assignments, newClusterId: () => string): Promise<Assignments> {
  const assignments = new Map(given);
  // A controller that joins a quorum learns the voters from its peers, and the cluster id from its disk.
  if (given.has('controller.quorum.bootstrap.servers')) return assignments;
  if (!given.has('controller.quorum.voters')) {
    const { 'node.id': id, 'controller.listeners': listeners } = controllerConfig.resolve(given);
    const { name = 'CONTROLLER', host = LOCALHOST, port = 0 } = listeners[0] ?? {};
    const reachable = isWildcardHost(host) ? LOCALHOST : host;
    const fixed = port === 0 ? ((await freePorts(reachable, 1))[0] ?? 0) : port;
    assignments.set('controller.listeners', defaultAssignment(`${name}://${formatAddress({ host, port: fixed })}`));
    assignments.set(
      'controller.quorum.voters',
      defaultAssignment(`${id}@${formatAddress({ host: reachable, port: fixed })}`),
    );
  }
  if (!assignments.has('cluster.id')) {
    const voters = String(assignments.get('controller.quorum.voters')?.value);
    if (!voters.includes(',')) assignments.set('cluster.id', defaultAssignment(newClusterId()));
  }
  return assignments;
}

function defaultAssignment(value: string): Assignment {
  return { value, source: 'default', where: undefined };
}

function nodeIdOf(assignments: Assignments): number | undefined {
  const assignment = assignments.get('node.id');
  return assignment === undefined ? undefined : controllerConfig.parseValue('node.id', assignment.value);
}
